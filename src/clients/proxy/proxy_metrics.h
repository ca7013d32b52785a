/* The series of /proxy/metrics.  Thread: any. */
#pragma once

#include "base/metrics.h"

struct proxy_metrics {
    struct metric cache_keys, cache_hits, cache_misses;
    struct metric watchers_coalescing, events_coalescing;
    struct metric member_watches, slow_watches;
};

extern struct proxy_metrics proxy_metrics;

void proxy_metrics_register(void);
