#include "proxy/proxy_bounds.h"

#include "client/relay.h"
#include "conns/bounds.h"

#define MIB ((size_t)1 << 20)

struct proxy_bounds proxy_bounds;

void proxy_bounds_init(uint64_t memory_bytes)
{
    proxy_bounds = (struct proxy_bounds){
        .request_bytes = bounds_fit(256 * MIB, memory_bytes),
        .answer_bytes = bounds_fit(256 * MIB, memory_bytes),
        .payload_bytes = bounds_fit(256 * MIB, memory_bytes),
        .cache_bytes = bounds_fit(64 * MIB, memory_bytes),
        .conn_answer_bytes = bounds_fit(32 * MIB, memory_bytes),
        .backlog_bytes = bounds_fit(4 * MIB, memory_bytes),
        .client_held_bytes = bounds_fit(32 * MIB, memory_bytes),
        .held_feeds = (unsigned)(bounds_fit(64 * MIB, memory_bytes) / RELAY_WINDOW_BYTES),
    };
}
