/* The gRPC proxy's own bounds on memory (docs/reference/client-behaviour.md). They shrink with a
 * container's limit as those of conns/bounds.h do. However small they are, one request or answer of
 * any size passes.
 * Thread: the loop's; there is one proxy in a process. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct proxy_bounds {
    size_t request_bytes;     /* requests that wait in the proxy or at members */
    size_t answer_bytes;      /* large answers that are on their way from members */
    size_t payload_bytes;     /* answers and events that are kept; above it memory is short */
    size_t cache_bytes;       /* a part of those */
    size_t conn_answer_bytes; /* unread answers of one connection; above it its calls wait */
    size_t backlog_bytes;     /* how far the readers of one feed may drift apart */
    size_t client_held_bytes; /* events in the held feeds of one stream */
    /* Each held feed costs the proxy a backlog and a window, and the member about 256 KiB. */
    unsigned held_feeds;
};

extern struct proxy_bounds proxy_bounds;

/* memory_bytes: what the process may use; UINT64_MAX if it has no limit. */
void proxy_bounds_init(uint64_t memory_bytes);
