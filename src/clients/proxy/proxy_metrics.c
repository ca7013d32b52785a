#include "proxy/proxy_metrics.h"

/* The first five have etcd's names and kinds. */
struct proxy_metrics proxy_metrics = {
    .cache_keys = {"etcd_grpc_proxy_cache_keys_total", "Answers in the cache.", METRIC_GAUGE},
    .cache_hits = {"etcd_grpc_proxy_cache_hits_total", "Serializable ranges found in the cache.",
                   METRIC_GAUGE},
    .cache_misses = {"etcd_grpc_proxy_cache_misses_total",
                     "Serializable ranges passed on to a member.", METRIC_GAUGE},
    .watchers_coalescing = {"etcd_grpc_proxy_watchers_coalescing_total",
                            "Watchers that need no watch of their own at a member.", METRIC_GAUGE},
    .events_coalescing = {"etcd_grpc_proxy_events_coalescing_total",
                          "Responses with events that the members did not have to send.",
                          METRIC_COUNTER},
    .member_watches = {"coracle_grpc_proxy_member_watches",
                       "Watches that the proxy has at the members.", METRIC_GAUGE},
    .slow_watches = {"coracle_grpc_proxy_slow_watches",
                     "Watches at the members that are paused for a client that does not read.",
                     METRIC_GAUGE},
};

void proxy_metrics_register(void)
{
    metric_register(&proxy_metrics.cache_keys);
    metric_register(&proxy_metrics.cache_hits);
    metric_register(&proxy_metrics.cache_misses);
    metric_register(&proxy_metrics.watchers_coalescing);
    metric_register(&proxy_metrics.events_coalescing);
    metric_register(&proxy_metrics.member_watches);
    metric_register(&proxy_metrics.slow_watches);
}
