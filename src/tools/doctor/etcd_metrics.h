/* What the metrics of an etcd member add to its chart: quota, size, leader and syncs.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "peer/chart.h"

struct tls_context;

/* One series of a page, named with its labels. */
bool etcd_metrics_find(struct bytes page, const char *series, int64_t *ret_value);
/* Takes Prometheus' text form. Lines that make no sense are passed over. */
void etcd_metrics_read(Doctorpb__Chart *chart, struct bytes page, struct arena *arena);
/* Fetches the page from a client URL, and blocks meanwhile. If that fails, the chart stays as it
 * is. tls may be NULL. */
void etcd_metrics_fetch(Doctorpb__Chart *chart, const char *url, struct tls_context *tls,
                        struct arena *arena);
