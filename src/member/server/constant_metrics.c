#include "server/constant_metrics.h"

#include "base/array.h"
#include "base/metrics.h"

// clang-format off
#define STEP(name_) \
    {.name = (name_), .kind = METRIC_HISTOGRAM, .help = "Always 0: this store has no such step.", \
     .bucket_start = .001, .bucket_factor = 2, .bucket_count = 14}
#define PROXY(kind_, name_) {.name = (name_), .kind = (kind_), .help = "Always 0 in a member."}
// clang-format on

static struct metric idle[] = {
    STEP("etcd_debugging_disk_backend_commit_rebalance_duration_seconds"),
    STEP("etcd_debugging_disk_backend_commit_spill_duration_seconds"),
    STEP("etcd_debugging_snap_save_marshalling_duration_seconds"),
    PROXY(METRIC_GAUGE, "etcd_grpc_proxy_cache_hits_total"),
    PROXY(METRIC_GAUGE, "etcd_grpc_proxy_cache_keys_total"),
    PROXY(METRIC_GAUGE, "etcd_grpc_proxy_cache_misses_total"),
    PROXY(METRIC_COUNTER, "etcd_grpc_proxy_events_coalescing_total"),
    PROXY(METRIC_GAUGE, "etcd_grpc_proxy_watchers_coalescing_total"),
};

void constant_metrics_register(void)
{
    for (size_t i = 0; i < COUNT(idle); i++)
        metric_register(&idle[i]);
}
