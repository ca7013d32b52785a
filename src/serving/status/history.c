/* The last hour of a few figures, so that the charts are full when the page opens.
 *
 * The first front reads the metrics every five seconds. It calls no collector, because some of them
 * read /proc. The samples outlive a received snapshot, but not the process.
 *
 * Samples and events are not stored on disk. They must work when the disk is full or broken,
 * and the log and Prometheus keep the past. */
#include "status/parts.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "status/query.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>

#define SAMPLE_MS    5000
#define SAMPLE_COUNT (3600 * MS_PER_S / SAMPLE_MS)
#define SLICE_ROWS   120

enum timed { TIMED_READ, TIMED_WRITE, TIMED_SYNC, TIMED_COUNT };

/* Each timed thing has its mean and then its p99, in seconds. */
enum column { REQUESTS, FAILED, IN_USE_BYTES, KEYS, TIMES, COLUMN_COUNT = TIMES + 2 * TIMED_COUNT };
#define COLUMN_NAMES                                                                     \
    "\"at_ms\",\"requests\",\"failed\",\"in_use_bytes\",\"keys\",\"read\",\"read_p99\"," \
    "\"write\",\"write_p99\",\"sync\",\"sync_p99\""

struct sample {
    uint64_t at_ms;
    double values[COLUMN_COUNT]; /* NAN: unknown */
};

static struct {
    pthread_mutex_t mutex;
    uint64_t count;
    struct sample ring[SAMPLE_COUNT];
} history = {.mutex = PTHREAD_MUTEX_INITIALIZER};

/* The sum of histograms that have the same bounds. */
struct durations {
    const struct metric *bounds_of;
    uint64_t sum_ns;
    uint64_t buckets[METRIC_BUCKETS_MAX + 1];
};

/* Since the start of the process. */
struct totals {
    uint64_t at_ms;
    int64_t started, failed;
    struct durations timed[TIMED_COUNT];
};

struct sampler {
    struct front *front;
    struct io_timer timer;
    struct totals before;
};

/* ── Taking samples ─────────────────────────────────────────────────────────────────────────── */

static bool has_label(const struct metric *metric, const char *quoted)
{
    return metric->labels && strstr(metric->labels, quoted);
}

static void add_durations(struct durations *self, const struct metric *metric)
{
    self->bounds_of = metric;
    const struct metric_reading reading = metric_read(metric);
    self->sum_ns += reading.sum_ns;
    for (unsigned i = 0; i <= metric->bucket_count; i++)
        self->buckets[i] += reading.buckets[i];
}

static void add_histogram(struct totals *self, const struct metric *metric)
{
    if (strcmp(metric->name, "etcd_disk_wal_fsync_duration_seconds") == 0)
        add_durations(&self->timed[TIMED_SYNC], metric);
    if (strcmp(metric->name, "etcd_server_request_duration_seconds") != 0)
        return;
    if (has_label(metric, "\"Range\"") || has_label(metric, "\"ReadonlyTxn\""))
        add_durations(&self->timed[TIMED_READ], metric);
    if (has_label(metric, "\"Put\"") || has_label(metric, "\"DeleteRange\"") ||
        has_label(metric, "\"Txn\""))
        add_durations(&self->timed[TIMED_WRITE], metric);
}

static void add_counter(struct totals *self, const struct metric *metric)
{
    int64_t value = metric_read(metric).value;
    if (value == 0) /* as nearly all are */
        return;
    if (strcmp(metric->name, "grpc_server_started_total") == 0)
        self->started += value;
    if (strcmp(metric->name, "grpc_server_handled_total") == 0 && !has_label(metric, "\"OK\"") &&
        !has_label(metric, "\"Canceled\""))
        self->failed += value;
}

static struct totals read_totals(void)
{
    struct totals totals = {.at_ms = clock_mono_ms()};
    struct metrics_list list AUTO(metrics_unlock) = metrics_lock();
    for (size_t i = 0; i < list.count; i++) {
        const struct metric *metric = list.all[i];
        if (metric->kind == METRIC_COUNTER)
            add_counter(&totals, metric);
        else if (metric->kind == METRIC_HISTOGRAM)
            add_histogram(&totals, metric);
    }
    return totals;
}

/* The p99 is its bucket's upper bound, and unknown in the last bucket. */
static void measure(const struct durations *before, const struct durations *now, double out[2])
{
    uint64_t count = 0, below = 0;
    for (unsigned i = 0; i <= METRIC_BUCKETS_MAX; i++)
        count += now->buckets[i] - before->buckets[i];
    out[0] = out[1] = NAN;
    if (count == 0)
        return;
    out[0] = (double)(now->sum_ns - before->sum_ns) / (double)count / NS_PER_S;
    for (unsigned i = 0; i < now->bounds_of->bucket_count && isnan(out[1]); i++) {
        below += now->buckets[i] - before->buckets[i];
        if (below * 100 >= count * 99)
            out[1] = metric_bucket_bound(now->bounds_of, i);
    }
}

static void take_sample(void *ctx)
{
    struct sampler *self = ctx;
    struct totals now = read_totals();
    double seconds = (double)(now.at_ms - self->before.at_ms) / MS_PER_S;
    struct sample sample = {.at_ms = now.at_ms};
    sample.values[REQUESTS] = (double)(now.started - self->before.started) / seconds;
    sample.values[FAILED] = (double)(now.failed - self->before.failed) / seconds;
    for (size_t i = 0; i < TIMED_COUNT; i++)
        measure(&self->before.timed[i], &now.timed[i], &sample.values[TIMES + 2 * i]);
    self->before = now;

    front_guard_enter(self->front);
    const struct replica_view *view = front_view(self->front);
    sample.values[IN_USE_BYTES] = (double)view->size_in_use_bytes;
    sample.values[KEYS] = (double)mvcc_root_live(view->mvcc->root);
    front_guard_leave(self->front);

    pthread_mutex_lock(&history.mutex);
    history.ring[history.count++ % SAMPLE_COUNT] = sample;
    pthread_mutex_unlock(&history.mutex);
    io_loop_timer_lazy(self->front->config.loop, &self->timer, SAMPLE_MS);
}

void *status_history_open(struct front *front)
{
    if (front->config.index != 0)
        return NULL;
    struct sampler *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->front = front;
    self->before = read_totals();
    io_timer_init(&self->timer, take_sample, self);
    io_loop_timer_lazy(front->config.loop, &self->timer, SAMPLE_MS);
    return self;
}

void status_history_close(void *state)
{
    struct sampler *self = state;
    io_loop_timer_stop(self->front->config.loop, &self->timer);
    free(self);
}

/* ── The page ───────────────────────────────────────────────────────────────────────────────── */

/* Copies the oldest SLICE_ROWS samples after this time, or all if they are fewer. */
static size_t copy_after(uint64_t after_ms, struct sample out[SLICE_ROWS])
{
    size_t count = 0;
    pthread_mutex_lock(&history.mutex);
    uint64_t first = history.count > SAMPLE_COUNT ? history.count - SAMPLE_COUNT : 0;
    for (uint64_t i = first; i < history.count && count < SLICE_ROWS; i++)
        if (history.ring[i % SAMPLE_COUNT].at_ms > after_ms)
            out[count++] = history.ring[i % SAMPLE_COUNT];
    pthread_mutex_unlock(&history.mutex);
    return count;
}

static void put_sample(struct json_writer *json, const struct sample *sample)
{
    json_begin_array(json, NULL);
    json_put_uint(json, NULL, sample->at_ms);
    for (unsigned i = 0; i < COLUMN_COUNT; i++)
        if (isfinite(sample->values[i]))
            json_put_number(json, NULL, "%.8g", sample->values[i]);
        else
            json_put_null(json, NULL);
    json_end_array(json);
}

err status_history_put(struct status_reply *reply)
{
    uint64_t *after_ms = reply->state;
    if (!after_ms) {
        reply->state = after_ms = ARENA_NEW(&reply->request->arena, uint64_t);
        TRY(status_query_number(reply->request, "after", after_ms));
        json_begin_object(&reply->json, NULL);
        json_put_raw(&reply->json, "columns", BYTES_LIT("[" COLUMN_NAMES "]"));
        json_begin_array(&reply->json, "rows");
    }
    struct sample samples[SLICE_ROWS];
    size_t count = copy_after(*after_ms, samples);
    for (size_t i = 0; i < count; i++) {
        put_sample(&reply->json, &samples[i]);
        *after_ms = samples[i].at_ms;
    }
    reply->more = count == SLICE_ROWS;
    if (reply->more)
        return OK;
    json_end_array(&reply->json);
    json_end_object(&reply->json);
    return OK;
}
