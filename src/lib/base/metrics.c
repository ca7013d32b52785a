#include "base/metrics.h"

#include "base/array.h"
#include "base/check.h"

#include <float.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COLLECTORS_MAX   16
#define NUMBER_MAX       48
#define LANE_ALIGN_BYTES 128 /* processors fetch cache lines in pairs */

#define WHOLE_DIGITS_MAX 15
#define WHOLE_MAX        1e15 /* below it every whole number is its digits, none shorter */

/* Not yet in order, so that a start with a thousand of them is cheap. */
static struct metric *newcomers;
/* As text has them. Kept, since to compare a thousand names that no cache holds takes
 * milliseconds. */
static struct {
    pthread_mutex_t lock;
    const struct metric **all;
    size_t count, cap;
} in_order = {.lock = PTHREAD_MUTEX_INITIALIZER};
static struct {
    void (*fn)(void *ctx);
    void *ctx;
} collectors[COLLECTORS_MAX];
static unsigned collector_count;

static int metric_compare(const struct metric *a, const struct metric *b)
{
    int c = a->name == b->name ? 0 : strcmp(a->name, b->name); /* the series of one share it */
    if (c)
        return c;
    return strcmp(a->labels ? a->labels : "", b->labels ? b->labels : "");
}

void metric_register(struct metric *self)
{
    CHECK(self->name && self->help);
    CHECK(self->bucket_count <= METRIC_BUCKETS_MAX);
    if (atomic_load_explicit(&self->registered, memory_order_relaxed) ||
        atomic_exchange_explicit(&self->registered, true, memory_order_relaxed))
        return;
    self->next = __atomic_load_n(&newcomers, __ATOMIC_RELAXED);
    /* Text may be made at the same time: it meets the new one whole, or not at all. */
    while (!__atomic_compare_exchange_n(&newcomers, &self->next, self, true, __ATOMIC_RELEASE,
                                        __ATOMIC_RELAXED)) {
    }
}

double metric_bucket_bound(const struct metric *self, unsigned bucket)
{
    if (self->bounds)
        return self->bounds[bucket];
    double bound = self->bucket_start;
    for (unsigned i = 0; i < bucket; i++)
        bound *= self->bucket_factor;
    return bound;
}

/* ---- Lanes ------------------------------------------------------------------------------- */

struct metric_lane {
    alignas(LANE_ALIGN_BYTES) struct metric_cells cells;
};

static atomic_bool lanes_taken[METRIC_LANES];
static thread_local unsigned own_lane; /* counted from 1; 0: none */

void metrics_take_lane(void)
{
    for (unsigned i = 0; i < METRIC_LANES && !own_lane; i++)
        if (!atomic_exchange(&lanes_taken[i], true))
            own_lane = i + 1;
}

void metrics_leave_lane(void)
{
    if (own_lane)
        atomic_store(&lanes_taken[own_lane - 1], false);
    own_lane = 0;
}

static struct metric_lane *lanes_make(struct metric *self)
{
    struct metric_lane *made = aligned_alloc(LANE_ALIGN_BYTES, METRIC_LANES * sizeof(*made));
    struct metric_lane *others = NULL;
    CHECK(made);
    memset(made, 0, METRIC_LANES * sizeof(*made));
    if (atomic_compare_exchange_strong(&self->lanes, &others, made))
        return made;
    free(made);
    return others;
}

static struct metric_cells *own_cells(struct metric *self)
{
    if (!own_lane || self->kind == METRIC_GAUGE)
        return &self->common;
    struct metric_lane *lanes = atomic_load_explicit(&self->lanes, memory_order_acquire);
    return &(lanes ? lanes : lanes_make(self))[own_lane - 1].cells;
}

static void cells_sum(const struct metric_cells *cells, unsigned buckets,
                      struct metric_reading *sum)
{
    sum->value += atomic_load_explicit(&cells->value, memory_order_relaxed);
    sum->sum_ns += atomic_load_explicit(&cells->sum_ns, memory_order_relaxed);
    for (unsigned i = 0; i < buckets; i++) {
        uint64_t count = atomic_load_explicit(&cells->buckets[i], memory_order_relaxed);
        sum->buckets[i] += count;
        sum->count += count;
    }
}

struct metric_reading metric_read(const struct metric *self)
{
    struct metric_reading sum = {0};
    const struct metric_lane *lanes = atomic_load_explicit(&self->lanes, memory_order_acquire);
    cells_sum(&self->common, self->bucket_count + 1, &sum);
    for (unsigned i = 0; lanes && i < METRIC_LANES; i++)
        cells_sum(&lanes[i].cells, self->bucket_count + 1, &sum);
    return sum;
}

/* ---- Counting ---------------------------------------------------------------------------- */

void metric_add(struct metric *self, int64_t n)
{
    atomic_fetch_add_explicit(&own_cells(self)->value, n, memory_order_relaxed);
}

void metric_observe_ns(struct metric *self, uint64_t ns)
{
    metric_observe_many_ns(self, ns, 1);
}

void metric_observe(struct metric *self, double value)
{
    double billionths = value > 0 ? value * 1e9 : 0;
    metric_observe_ns(self, billionths < 0x1p64 ? (uint64_t)billionths : UINT64_MAX);
}

void metric_observe_many_ns(struct metric *self, uint64_t ns, uint64_t count)
{
    if (count == 0)
        return;
    double seconds = (double)ns / (double)count / 1e9;
    unsigned i = 0;
    double bound = self->bucket_start;
    for (; i < self->bucket_count && seconds > (self->bounds ? self->bounds[i] : bound); i++)
        bound *= self->bucket_factor;
    struct metric_cells *cells = own_cells(self);
    atomic_fetch_add_explicit(&cells->buckets[i], count, memory_order_relaxed);
    atomic_fetch_add_explicit(&cells->sum_ns, ns, memory_order_relaxed);
}

/* ---- Text -------------------------------------------------------------------------------- */

void metrics_on_collect(void (*fn)(void *ctx), void *ctx)
{
    for (unsigned i = 0; i < collector_count; i++) {
        if (collectors[i].fn == fn) {
            collectors[i].ctx = ctx;
            return;
        }
    }
    CHECK(collector_count < COLLECTORS_MAX);
    collectors[collector_count].fn = fn;
    collectors[collector_count].ctx = ctx;
    collector_count++;
}

/* What nearly all are: counts. False: it is none. */
static bool count_text(double v, char out[NUMBER_MAX])
{
    char digits[WHOLE_DIGITS_MAX + 1];
    if (!(v >= 0 && v < WHOLE_MAX) || v != (double)(uint64_t)v)
        return false;
    unsigned at = WHOLE_DIGITS_MAX;
    digits[at] = 0;
    uint64_t rest = (uint64_t)v;
    do {
        digits[--at] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest);
    unsigned exponent = WHOLE_DIGITS_MAX - 1 - at;
    if (exponent < 6) {
        memcpy(out, digits + at, exponent + 2);
        return true;
    }
    unsigned end = WHOLE_DIGITS_MAX;
    while (digits[end - 1] == '0')
        end--;
    digits[end] = 0;
    snprintf(out, NUMBER_MAX, "%c%s%se+%02u", digits[at], end > at + 1 ? "." : "", digits + at + 1,
             exponent);
    return true;
}

/* The shortest digits that read back equal; with an exponent below 1e-04 and from 1e+06 on, as
 * Go prints a float64 with 'g' and so what etcd's metrics look like. */
static void number_text(double v, char out[NUMBER_MAX])
{
    if (!isfinite(v)) {
        snprintf(out, NUMBER_MAX, "%s", isnan(v) ? "NaN" : v > 0 ? "+Inf" : "-Inf");
        return;
    }
    if (count_text(v, out))
        return;
    /* What has up to 15 digits reads back from those 15, so the shortest are without their zeros.
     */
    int digits = DBL_DIG;
    for (;; digits++) {
        snprintf(out, NUMBER_MAX, "%.*e", digits - 1, v);
        if (digits == DBL_DECIMAL_DIG || strtod(out, NULL) == v)
            break;
    }
    for (const char *last = strchr(out, 'e') - 1; digits > 1 && *last == '0'; last--)
        digits--;
    snprintf(out, NUMBER_MAX, "%.*e", digits - 1, v);
    long exponent = strtol(strchr(out, 'e') + 1, NULL, 10);
    if (exponent < -4 || exponent >= 6)
        return;
    int decimals = digits - 1 > exponent ? digits - 1 - (int)exponent : 0;
    snprintf(out, NUMBER_MAX, "%.*f", decimals, v);
}

static err put(struct buf *out, const char *text)
{
    return buf_append(out, bytes_str(text));
}

static err put_labels(struct buf *out, const char *labels, const char *le)
{
    if (!le && !*labels)
        return OK;
    TRY(put(out, "{"));
    TRY(put(out, labels));
    if (le) {
        TRY(put(out, *labels ? ",le=\"" : "le=\""));
        TRY(put(out, le));
        TRY(put(out, "\""));
    }
    return put(out, "}");
}

/* A page is two thousand of these, made between two requests: no formats. */
static err put_sample(struct buf *out, const struct metric *m, const char *suffix, const char *le,
                      const char *value)
{
    TRY(put(out, m->name));
    TRY(put(out, suffix));
    TRY(put_labels(out, m->labels ? m->labels : "", le));
    TRY(put(out, " "));
    TRY(put(out, value));
    return put(out, "\n");
}

static err put_histogram(struct buf *out, const struct metric *m)
{
    char le[NUMBER_MAX];
    char value[NUMBER_MAX];
    const struct metric_reading reading = metric_read(m);
    uint64_t count = 0;
    for (unsigned i = 0; i < m->bucket_count; i++) {
        count += reading.buckets[i];
        number_text(metric_bucket_bound(m, i), le);
        number_text((double)count, value);
        TRY(put_sample(out, m, "_bucket", le, value));
    }
    number_text((double)reading.count, value);
    if (m->kind == METRIC_HISTOGRAM)
        TRY(put_sample(out, m, "_bucket", "+Inf", value));
    char sum[NUMBER_MAX];
    number_text((double)reading.sum_ns / 1e9, sum);
    TRY(put_sample(out, m, "_sum", NULL, sum));
    return put_sample(out, m, "_count", NULL, value);
}

static int compare_entries(const void *a, const void *b)
{
    return metric_compare(*(const struct metric *const *)a, *(const struct metric *const *)b);
}

/* The place of the first series that comes after this one. */
static size_t place_after(const struct metric *metric)
{
    size_t lo = 0, hi = in_order.count;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (metric_compare(in_order.all[mid], metric) <= 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

/* Of two that are the same one is shown: a page that somebody looks at must not end the process. */
static void order_one(const struct metric *metric)
{
    size_t at = place_after(metric);
    if (at > 0 && metric_compare(in_order.all[at - 1], metric) == 0)
        return;
    memmove(in_order.all + at + 1, in_order.all + at, (in_order.count - at) * sizeof(void *));
    in_order.all[at] = metric;
    in_order.count++;
}

static void order_new(void)
{
    const struct metric *first = __atomic_exchange_n(&newcomers, NULL, __ATOMIC_ACQUIRE);
    size_t news = 0, old = in_order.count;
    for (const struct metric *m = first; m; m = m->next)
        news++;
    for (const struct metric *m = first; m; m = m->next) {
        in_order.all = array_grow(in_order.all, in_order.count, &in_order.cap, sizeof(void *));
        if (news <= old)
            order_one(m);
        else
            in_order.all[in_order.count++] = m;
    }
    if (news <= old)
        return;
    qsort(in_order.all, in_order.count, sizeof(void *), compare_entries);
    size_t kept = in_order.count > 0;
    for (size_t i = 1; i < in_order.count; i++)
        if (metric_compare(in_order.all[kept - 1], in_order.all[i]) != 0)
            in_order.all[kept++] = in_order.all[i];
    in_order.count = kept;
}

struct metrics_list metrics_lock(void)
{
    CHECK(pthread_mutex_lock(&in_order.lock) == 0);
    order_new();
    return (struct metrics_list){in_order.all, in_order.count};
}

void metrics_unlock(struct metrics_list *self)
{
    *self = (struct metrics_list){0};
    CHECK(pthread_mutex_unlock(&in_order.lock) == 0);
}

void metrics_order(void)
{
    struct metrics_list list = metrics_lock();
    metrics_unlock(&list);
}

void metric_unregister(struct metric *self)
{
    struct metrics_list list = metrics_lock();
    size_t at = place_after(self);
    if (at > 0 && list.all[at - 1] == self) {
        memmove(in_order.all + at - 1, in_order.all + at, (list.count - at) * sizeof(void *));
        in_order.count--;
    }
    metrics_unlock(&list);
    free(atomic_exchange(&self->lanes, NULL));
    atomic_store(&self->registered, false);
}

void metrics_collect(void)
{
    for (unsigned i = 0; i < collector_count; i++)
        collectors[i].fn(collectors[i].ctx);
}

void metrics_page_begin(struct metrics_page *self)
{
    metrics_collect();
    *self = (struct metrics_page){.name = ""};
}

static err put_metric(struct buf *out, const struct metric *m)
{
    if (m->put_series)
        return m->put_series(m, out);
    if (m->kind == METRIC_HISTOGRAM || m->kind == METRIC_SUMMARY)
        return put_histogram(out, m);
    char value[NUMBER_MAX];
    double scale = m->scale != 0 ? m->scale : 1;
    number_text((double)metric_read(m).value * scale, value);
    return put_sample(out, m, "", NULL, value);
}

static err put_heading(struct buf *out, const struct metric *m)
{
    static const char *const kinds[] = {[METRIC_COUNTER] = "counter",
                                        [METRIC_GAUGE] = "gauge",
                                        [METRIC_HISTOGRAM] = "histogram",
                                        [METRIC_SUMMARY] = "summary"};
    return buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help, m->name,
                      kinds[m->kind]);
}

/* A name's series together under one heading. */
err metrics_page_put(struct metrics_page *self, struct buf *out, size_t bytes, bool *ret_more)
{
    struct metrics_list list AUTO(metrics_unlock) = metrics_lock();
    size_t at = place_after(&(struct metric){.name = self->name, .labels = self->labels});
    const struct metric *m = NULL;
    for (size_t end = out->len + bytes; at < list.count && out->len < end; at++) {
        m = list.all[at];
        if (self->name != m->name && strcmp(self->name, m->name) != 0)
            TRY(put_heading(out, m));
        TRY(put_metric(out, m));
        self->name = m->name;
    }
    if (m) {
        free(self->labels);
        self->labels = strdup(m->labels ? m->labels : "");
        CHECK(self->labels);
    }
    *ret_more = at < list.count;
    return OK;
}

void metrics_page_done(struct metrics_page *self)
{
    free(TAKE(self->labels));
}

err metrics_text(struct buf *out)
{
    struct metrics_page page;
    bool more = true;
    err e = OK;
    metrics_page_begin(&page);
    while (more && err_ok(e))
        e = metrics_page_put(&page, out, SIZE_MAX / 2, &more);
    metrics_page_done(&page);
    return e;
}
