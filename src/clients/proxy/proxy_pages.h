/* The proxy's HTTP pages.
 *
 *     /health, /proxy/health    whether a linearizable read through the proxy succeeds
 *     /metrics                  the metrics of a member
 *     /proxy/metrics            the proxy's own
 *     /debug/pprof/             with --enable-pprof
 *
 * Requests that arrive while a member is being asked share its answer.
 * Thread: the loop's.  Owns: a thread that fetches a member's metrics. */
#pragma once

#include "proxy/proxy_context.h"

struct proxy_pages;

/* Fails: as io_workers_new. */
err proxy_pages_new(struct proxy_context *proxy, struct proxy_pages **ret_pages);
/* After all exchanges have closed. */
void proxy_pages_free(struct proxy_pages *self);
void proxy_pages_serve(struct proxy_pages *self, struct http_exchange *exchange);
/* For each exchange that closes, served or not. */
void proxy_pages_closed(struct http_exchange *exchange);
