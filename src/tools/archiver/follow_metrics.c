#include "archiver/follow_metrics.h"

#include "base/array.h"
#include "base/clock.h"

/* The archive is not healthy if a check or a change is overdue by so much. */
#define OVERDUE_MS 30000

#define ERRORS(side)                                                 \
    {.name = "coracle_archive_errors_total",                         \
     .kind = METRIC_COUNTER,                                         \
     .help = "Attempts that failed, by the side that was at fault.", \
     .labels = "side=\"" side "\""}

#define DRILLS(result)                                   \
    {.name = "coracle_archive_drills_total",             \
     .kind = METRIC_COUNTER,                             \
     .help = "Drills of the archiver, by their result.", \
     .labels = "result=\"" result "\""}

struct follow_metrics follow_metrics = {
    .age = {.name = "coracle_archive_age_seconds",
            .help = "Time since the archive last held every change of the cluster.",
            .kind = METRIC_GAUGE,
            .scale = 1e-3},
    .revision = {.name = "coracle_archive_revision",
                 .help = "The newest revision in the archive.",
                 .kind = METRIC_GAUGE},
    .base_time = {.name = "coracle_archive_base_timestamp_seconds",
                  .help = "When the newest base was taken; 0 if there is none.",
                  .kind = METRIC_GAUGE},
    .written_bytes = {.name = "coracle_archive_written_bytes_total",
                      .help = "Bytes written to the archive, after compression.",
                      .kind = METRIC_COUNTER},
    .gaps = {.name = "coracle_archive_gaps_total",
             .help = "Times that a compaction removed changes before they were archived.",
             .kind = METRIC_COUNTER},
    .timelines = {.name = "coracle_archive_timelines_total",
                  .help = "Times that the cluster did not continue the archived history.",
                  .kind = METRIC_COUNTER},
    .healthy = {.name = "coracle_archive_healthy",
                .help = "Whether the stored objects restore the present, with its users and times.",
                .kind = METRIC_GAUGE},
    .faults = {.name = "coracle_archive_faults_total",
               .help = "Times that a check found a missing or damaged object, or falling times.",
               .kind = METRIC_COUNTER},
    .prunings = {.name = "coracle_archive_prunings_total",
                 .help = "Times that the retention was applied, also if nothing was old enough.",
                 .kind = METRIC_COUNTER},
    .merges = {.name = "coracle_archive_merges_total",
               .help = "Times that old changes were merged, also if there was nothing to do.",
               .kind = METRIC_COUNTER},
    .passed_drills = DRILLS("passed"),
    .failed_drills = DRILLS("failed"),
    .drill_skipped =
        {.name = "coracle_archive_drill_skipped",
         .help = "Whether the archiver lacked the disk space or memory for its last drill.",
         .kind = METRIC_GAUGE},
    .past_drill_failed = {.name = "coracle_archive_past_drill_failed",
                          .help = "Whether the last drill could not restore its older moment.",
                          .kind = METRIC_GAUGE},
    .oldest_time =
        {.name = "coracle_archive_oldest_restore_point_timestamp_seconds",
         .help = "When the oldest base of the retained timelines was taken; 0 if there is none.",
         .kind = METRIC_GAUGE},
    .lost = {.name = "coracle_archive_lost_seconds",
             .help = "How much of the past was deleted although the retention covers it.",
             .kind = METRIC_GAUGE},
    .merge_failed = {.name = "coracle_archive_merge_failed",
                     .help = "Whether the last attempt to merge old changes failed.",
                     .kind = METRIC_GAUGE},
    .merge_refused = {.name = "coracle_archive_merge_refused",
                      .help = "Whether merging pauses because the storage refuses deletions.",
                      .kind = METRIC_GAUGE},
    .cluster_errors = ERRORS("cluster"),
    .target_errors = ERRORS("target"),
};

static _Atomic uint64_t current_ms, healthy_until_ms;
static uint64_t age_ms_max;

static void collect(void *ctx)
{
    uint64_t since_ms = atomic_load(&current_ms);
    uint64_t now_ms = clock_mono_ms(), age_ms = now_ms - since_ms;
    metric_set(&follow_metrics.age, (int64_t)age_ms);
    metric_set(&follow_metrics.healthy,
               now_ms < atomic_load(&healthy_until_ms) && age_ms < age_ms_max);
}

void follow_metrics_begin(uint64_t interval_ms)
{
    struct follow_metrics *m = &follow_metrics;
    struct metric *const all[] = {
        &m->age,           &m->revision,       &m->base_time,     &m->written_bytes,
        &m->gaps,          &m->timelines,      &m->healthy,       &m->faults,
        &m->prunings,      &m->cluster_errors, &m->target_errors, &m->passed_drills,
        &m->failed_drills, &m->drill_skipped,  &m->merges,        &m->past_drill_failed,
        &m->oldest_time,   &m->lost,           &m->merge_failed,  &m->merge_refused};
    for (size_t i = 0; i < COUNT(all); i++)
        metric_register(all[i]);
    follow_metrics_set_current(clock_mono_ms());
    age_ms_max = 2 * interval_ms + OVERDUE_MS;
    metrics_on_collect(collect, NULL);
}

void follow_metrics_set_current(uint64_t mono_ms)
{
    atomic_store(&current_ms, mono_ms);
}

void follow_metrics_set_healthy(bool is_healthy, uint64_t next_ms)
{
    atomic_store(&healthy_until_ms, is_healthy ? next_ms + OVERDUE_MS : 0);
}
