/* Reads a server's /metrics, in Prometheus' text form.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "client/page.h"

/* Blocks. Empty if the page cannot be had. tls may be NULL. */
struct bytes client_metrics_fetch(const char *url, struct tls_context *tls, uint64_t timeout_ms,
                                  struct arena *arena);
/* The value of a series: a name, with its labels as they are printed. `absent` unless a line has
 * the series and a number. */
int64_t client_metrics_value(struct bytes page, const char *series, int64_t absent);
