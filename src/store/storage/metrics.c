#include "base/metrics.h"
#include "storage/storage_internal.h"

static struct metric free_bytes = {.name = "coracle_disk_free_bytes",
                                   .help = "Free space on the store's disk, as of the last write.",
                                   .kind = METRIC_GAUGE};

static struct metric commit_seconds = {
    .name = "etcd_disk_backend_commit_duration_seconds",
    .help = "The latency distributions of commit called by backend.",
    .kind = METRIC_HISTOGRAM,
    .bucket_start = 0.001,
    .bucket_factor = 2,
    .bucket_count = 14,
};

static struct metric write_seconds = {
    .name = "etcd_debugging_disk_backend_commit_write_duration_seconds",
    .help = "Time that handing changes to the disk took, without making and sealing files.",
    .kind = METRIC_HISTOGRAM,
    .bucket_start = 0.001,
    .bucket_factor = 2,
    .bucket_count = 14};

void store_note_commit(uint64_t took_ns)
{
    metric_observe_ns(&commit_seconds, took_ns);
}

void store_note_write(uint64_t took_ns)
{
    metric_observe_ns(&write_seconds, took_ns);
}

void store_note_free_space(uint64_t bytes)
{
    metric_set(&free_bytes, (int64_t)bytes);
}

void storage_store_register_metrics(void)
{
    metric_register(&free_bytes);
    metric_register(&commit_seconds);
    metric_register(&write_seconds);
}
