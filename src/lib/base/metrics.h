/* Counters, gauges and histograms, and their Prometheus text form.
 * A metric is a static object that registers itself at start; its update is one relaxed atomic
 * addition, so that any thread may do it. A thread that counts for every request takes a lane,
 * and then shares no cache line with other threads. Readers add up the lanes.
 * Thread: any.
 * Names and labels are those of etcd: tests/facts/metrics.tsv. */
#pragma once

#include "base/buf.h"

#include <stdatomic.h>

/* A summary is observed like a histogram without buckets: it has a sum and a count. */
enum metric_kind { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM, METRIC_SUMMARY };
#define METRIC_BUCKETS_MAX 24

#define METRIC_LANES 32

struct metric_cells {
    _Atomic int64_t value;   /* counters, gauges; in units of scale */
    _Atomic uint64_t sum_ns; /* histograms: sum of observations in 1e-9 units */
    _Atomic uint64_t buckets[METRIC_BUCKETS_MAX + 1]; /* not cumulative; last is +Inf */
};

struct metric {
    const char *name;
    const char *help;
    enum metric_kind kind;
    const char *labels; /* a="b",c="d" without braces, or NULL; borrowed while registered */
    double scale;       /* 0 = 1: what one unit of value is worth */
    double bucket_start, bucket_factor;
    const double *bounds; /* where they are no geometric row; borrowed for ever */
    unsigned bucket_count;
    /* For series that come and go: appends their lines, in place of the metric's own value. */
    err (*put_series)(const struct metric *self, struct buf *out);
    struct metric_cells common;          /* of gauges, and of threads without a lane */
    _Atomic(struct metric_lane *) lanes; /* METRIC_LANES of them, made at the first use of one */
    atomic_bool registered;
    struct metric *next; /* until it is put in order */
};

/* Idempotent; a repeated call costs one load. So a member may register again when it restarts
 * within its process, and a series that should appear with its first observation can be registered
 * at every observation. */
void metric_register(struct metric *self);
/* Takes the series off the pages, so that its owner may free it. No thread may still update it. */
void metric_unregister(struct metric *self);
void metric_add(struct metric *self, int64_t n);
/* Not for a counter that is also added to. */
static inline void metric_set(struct metric *self, int64_t n)
{
    atomic_store_explicit(&self->common.value, n, memory_order_relaxed);
}
/* Histograms over seconds: the observation in nanoseconds. */
void metric_observe_ns(struct metric *self, uint64_t ns);
/* Histograms over another unit: the observation in that unit. */
void metric_observe(struct metric *self, double value);
/* Records `count` observations that took ns in total, each with an equal share. */
void metric_observe_many_ns(struct metric *self, uint64_t ns, uint64_t count);

/* The sum of all lanes. */
struct metric_reading {
    int64_t value;
    uint64_t sum_ns, count; /* of all observations */
    uint64_t buckets[METRIC_BUCKETS_MAX + 1];
};
struct metric_reading metric_read(const struct metric *self);
/* The calling thread gets a lane if one is free, until it leaves it. Its counts stay. */
void metrics_take_lane(void);
void metrics_leave_lane(void);

/* The upper bound of a histogram's bucket, in seconds. */
double metric_bucket_bound(const struct metric *self, unsigned bucket);
/* Called before text is made, to refresh gauges that are read from elsewhere. A later ctx of the
 * same function takes the place of the one before. */
void metrics_on_collect(void (*fn)(void *ctx), void *ctx);
/* Calls those functions. */
void metrics_collect(void);

/* All registered metrics, by name and labels. Other readers wait until metrics_unlock. */
struct metrics_list {
    const struct metric *const *all;
    size_t count;
};
struct metrics_list metrics_lock(void);
void metrics_unlock(struct metrics_list *self);

/* Writes all metrics, grouped by name, in pieces, because two thousand lines take milliseconds if
 * caches are cold. Series may come and go between two pieces. */
struct metrics_page {
    const char *name; /* of the last series that was written */
    char *labels;
};

void metrics_page_begin(struct metrics_page *self);
/* Puts those that are registered by now in order, so that the first page need not. */
void metrics_order(void);
/* The next lines, until about so many bytes have come to out. *ret_more false: that was the end.
 * Fails: ERR_LIMIT of the buffer. */
err metrics_page_put(struct metrics_page *self, struct buf *out, size_t bytes, bool *ret_more);
void metrics_page_done(struct metrics_page *self);
/* The whole at once. Fails: ERR_LIMIT of the buffer. */
err metrics_text(struct buf *out);
