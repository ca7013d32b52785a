/* What `etcd-backup follow --metrics-addr HOST:PORT` serves at /metrics. Thread: any. */
#pragma once

#include "base/metrics.h"

struct follow_metrics {
    struct metric age, revision, base_time, written_bytes, gaps, timelines;
    struct metric healthy, faults, prunings, merges, cluster_errors, target_errors;
    struct metric passed_drills, failed_drills, drill_skipped, past_drill_failed;
    struct metric oldest_time, lost, merge_failed, merge_refused;
};

extern struct follow_metrics follow_metrics;

/* Registers them. The age counts from now until follow_metrics_set_current is called. */
void follow_metrics_begin(uint64_t interval_ms);
/* The archive holds every change that the cluster had made by this monotonic time. */
void follow_metrics_set_current(uint64_t mono_ms);
/* A check's result. It expires if the next check, due at that monotonic time, does not finish. */
void follow_metrics_set_healthy(bool is_healthy, uint64_t next_ms);
