#include "flow/window.h"

#include "base/check.h"

enum {
    /* A write waits for the sync under way and for its own. Twice that lets the rate grow. */
    NARROW_FLIGHTS = 4,
    /* The queue that keeps a disk busy between syncs. A fast disk needs less time for that. */
    QUEUE_MS = 200,
    QUEUE_BYTES_MAX = 1 << 20,
    LIGHT_BYTES = 64 << 10,
    BASE_STEP_MS = 10,
    SHORT_FLIGHT_MS = 25, /* QUEUE_BYTES_MAX alone carries 40 MiB/s */
    LONG_FLIGHT_MS = 100, /* more than large writes take on a busy host with a fast disk */
    ASSUMED_RATE = 256 << 20,
    RATE_MEMORY_MS = 500,
    PERIOD_MS = 1000,
    LATE_PERIODS = 2, /* one is spoilt by a single stall */
    SLOW_PERIODS = 4,
    STALL_FACTOR = 6, /* times as long as its bytes need: the flight has stalled */
    QUEUE_FACTOR = 3, /* times as long as an idle flight: it has met a queue */
    OVERLOAD_MEMORY_MS = 5000,
};

static uint64_t lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t greater(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

/* --- the size ---------------------------------------------------------------------------- */

/* Bytes a second. The clock may hide up to a millisecond. */
static uint64_t rate_of(const struct flow_window *self)
{
    return self->answered_bytes * 1000 / (self->busy_us / 1000 + 1);
}

static uint64_t cluster_rate_of(const struct flow_window *self)
{
    return self->applied_bytes * 1000 / (self->busy_us / 1000 + 1);
}

/* Members share the disks. If each went by its own rate alone, the one that allows the longest
 * flights would slowly take all. */
static uint64_t fair_rate_of(const struct flow_window *self)
{
    return (7 * rate_of(self) + cluster_rate_of(self)) / 8;
}

static uint64_t bytes_in(uint64_t ms, uint64_t rate)
{
    return rate * ms / 1000;
}

uint64_t flow_window_pipeline_ms(const struct flow_window *self)
{
    return lesser(NARROW_FLIGHTS * greater(self->base_ms, self->guessed_base_ms), self->wide_ms);
}

static uint64_t narrow_ms(const struct flow_window *self)
{
    return flow_window_pipeline_ms(self) + QUEUE_MS;
}

/* If each flight takes long, a burst would miss its deadlines before its rate is known. */
static uint64_t assumed_bytes(const struct flow_window *self)
{
    uint64_t bytes = bytes_in(self->idle_ms + 1, ASSUMED_RATE);
    return self->idle_ms < LONG_FLIGHT_MS ? lesser(bytes, QUEUE_BYTES_MAX) : bytes;
}

size_t flow_window_bytes(const struct flow_window *self, uint64_t now_ms)
{
    uint64_t rate = fair_rate_of(self);
    if (flow_window_is_overloaded(self, now_ms))
        return FLOW_WINDOW_BYTES_MIN + bytes_in(narrow_ms(self), rate);
    /* In a busy cluster no write is light, so base_ms may not know that the links are long. */
    uint64_t link_ms = self->idle_ms > SHORT_FLIGHT_MS ? self->idle_ms : 0;
    uint64_t measured_bytes = bytes_in(greater(flow_window_pipeline_ms(self), link_ms), rate) +
                              lesser(bytes_in(QUEUE_MS, rate), QUEUE_BYTES_MAX);
    return FLOW_WINDOW_BYTES_MIN + greater(measured_bytes, assumed_bytes(self));
}

bool flow_window_hurries(const struct flow_window *self, const struct flow_write *write,
                         uint64_t now_ms)
{
    return flow_write_has_used(write, 1, now_ms + 2 * self->latest_ms) &&
           !flow_window_is_overloaded(self, now_ms);
}

/* The first answers after a stall show too low a rate. */
size_t flow_window_wide_bytes(const struct flow_window *self)
{
    return bytes_in(self->wide_ms, greater(rate_of(self), self->period.first_rate));
}

/* --- periods ----------------------------------------------------------------------------- */

bool flow_window_is_overloaded(const struct flow_window *self, uint64_t now_ms)
{
    return now_ms < self->overloaded_until_ms;
}

static void begin_period(struct flow_window *self, uint64_t now_ms)
{
    self->period = (struct flow_period){.since_ms = now_ms,
                                        .first_rate = rate_of(self),
                                        .least_ms = UINT64_MAX,
                                        .peak_bytes = self->flight_bytes};
}

/* While writes are held none is light, so base_ms would never learn that syncs have become slower,
 * or that a member without a window fills the queue. The signs are a fallen rate, and flights too
 * long for this window. Under overload the guess fades, because a wrong one keeps a long queue. */
static void review_base(struct flow_window *self, uint64_t now_ms)
{
    const struct flow_period *period = &self->period;
    if (period->had_light)
        self->base_ms = lesser(period->least_ms, 2 * self->base_ms + BASE_STEP_MS);
    if (!period->had_pressure || period->least_ms == UINT64_MAX) {
        self->usual_rate = self->slow_periods = 0;
        return;
    }
    uint64_t rate = cluster_rate_of(self);
    bool was_wide = period->peak_bytes > 2 * flow_window_bytes(self, now_ms) + QUEUE_BYTES_MAX;
    bool is_slow = !was_wide && (rate < self->usual_rate / 2 ||
                                 period->least_ms > narrow_ms(self) + self->wide_ms / 3);
    self->slow_periods = is_slow ? self->slow_periods + 1 : 0;
    if (self->slow_periods >= SLOW_PERIODS) {
        self->guessed_base_ms = period->least_ms;
        self->usual_rate = rate;
        self->overloaded_until_ms = lesser(self->overloaded_until_ms, now_ms);
        self->late_periods = 0;
    } else if (!is_slow) {
        self->usual_rate = self->usual_rate ? (3 * self->usual_rate + rate) / 4 : rate;
        if (flow_window_is_overloaded(self, now_ms))
            self->guessed_base_ms = self->guessed_base_ms * 15 / 16;
    }
}

/* With slow syncs a narrow window lowers the rate, which narrows the window further. Then even a
 * light load would keep the overload alive. The sign is less demand than this member has served.
 * If the disk has lost bandwidth instead, both the guess and that rate fade. */
static void review_demand(struct flow_window *self, uint64_t now_ms)
{
    const struct flow_period *period = &self->period;
    if (!flow_window_is_overloaded(self, now_ms)) {
        if (now_ms > self->overloaded_until_ms + OVERLOAD_MEMORY_MS)
            self->best_rate = self->calm_periods = 0;
        return;
    }
    self->best_rate = greater(self->best_rate, rate_of(self));
    bool is_calm = period->arrived_bytes < bytes_in(now_ms - period->since_ms, self->best_rate);
    self->calm_periods = is_calm ? self->calm_periods + 1 : 0;
    if (self->calm_periods >= SLOW_PERIODS) {
        self->guessed_base_ms = self->latest_ms;
        self->best_rate = self->best_rate * 3 / 4;
        self->calm_periods = 0;
    }
}

/* Writes are late in an outage too, but after it they need a large window. */
static void review_overload(struct flow_window *self, uint64_t now_ms)
{
    const struct flow_period *period = &self->period;
    if (!period->had_progress)
        return;
    bool has_queue = period->had_pressure ||
                     (period->peak_bytes > QUEUE_BYTES_MAX && self->latest_ms > self->wide_ms);
    bool is_late = has_queue && period->late_bytes > period->ended_bytes / 4;
    self->late_periods = is_late ? self->late_periods + 1 : 0;
    if (self->late_periods >= LATE_PERIODS) {
        self->overloaded_until_ms = now_ms + OVERLOAD_MEMORY_MS;
        self->idle_ms = 0;
    }
}

/* --- events ------------------------------------------------------------------------------ */

void flow_window_init(struct flow_window *self, uint64_t timeout_ms)
{
    /* By default 3 s of 7 s, which leaves a margin under clients' usual deadline of 5 s. */
    *self = (struct flow_window){.wide_ms = timeout_ms * 3 / 7};
    begin_period(self, 0);
}

static uint64_t age_ms(const struct flow_write *write, uint64_t now_ms)
{
    return greater(now_ms, write->sent_ms) - write->sent_ms;
}

/* True if the bytes before the write and in its batch do not explain so long a flight. */
static bool has_idled(const struct flow_window *self, const struct flow_write *write,
                      uint64_t flight_ms)
{
    size_t bytes = greater(write->ahead_bytes, self->batch_bytes);
    return !write->was_held &&
           (bytes <= LIGHT_BYTES || bytes_in(flight_ms, rate_of(self)) >= STALL_FACTOR * bytes);
}

void flow_window_awaits(struct flow_window *self, const struct flow_write *oldest, uint64_t now_ms)
{
    uint64_t flight_ms = age_ms(oldest, now_ms);
    self->latest_ms = greater(self->latest_ms, flight_ms);
    if (flight_ms <= self->idle_ms)
        return;
    if (has_idled(self, oldest, flight_ms))
        self->idle_ms = flight_ms;
    else if (flight_ms > QUEUE_FACTOR * (self->idle_ms + 1))
        self->idle_ms = 0;
}

void flow_window_held(struct flow_window *self, uint64_t now_ms)
{
    self->held_ms = now_ms;
    self->period.had_pressure = true;
}

void flow_window_prolong_overload(struct flow_window *self, uint64_t now_ms)
{
    self->overloaded_until_ms = now_ms + OVERLOAD_MEMORY_MS;
}

void flow_window_sent(struct flow_window *self, struct flow_write *write, uint64_t now_ms)
{
    if (now_ms > self->counted_ms + OVERLOAD_MEMORY_MS)
        self->late_periods = 0;
    /* After a rest. Time in which writes waited for the store is busy time. */
    if (self->flight_bytes == 0 && now_ms > self->held_ms + QUEUE_MS) {
        self->counted_ms = now_ms;
        self->batch_bytes = 0;
    }
    write->sent_ms = now_ms;
    write->ahead_bytes = self->flight_bytes;
    self->flight_bytes += write->bytes;
    self->period.peak_bytes = greater(self->period.peak_bytes, self->flight_bytes);
    self->period.had_pressure |= write->crowds;
}

static void count_time(struct flow_window *self, uint64_t now_ms)
{
    uint64_t passed_ms = now_ms - self->counted_ms;
    /* Answers come in batches, so the memory must span a flight. */
    uint64_t memory_ms = greater(RATE_MEMORY_MS, self->latest_ms);
    self->answered_bytes = self->answered_bytes * memory_ms / (memory_ms + passed_ms);
    self->applied_bytes = self->applied_bytes * memory_ms / (memory_ms + passed_ms);
    self->busy_us = self->busy_us * memory_ms / (memory_ms + passed_ms) + passed_ms * 1000;
    self->counted_ms = now_ms;
}

static void count_end(struct flow_window *self, const struct flow_write *write, bool is_late,
                      uint64_t now_ms)
{
    if (now_ms >= self->period.since_ms + PERIOD_MS) {
        review_base(self, now_ms);
        review_overload(self, now_ms);
        review_demand(self, now_ms);
        begin_period(self, now_ms);
    }
    if (now_ms > self->counted_ms)
        count_time(self, now_ms);
    self->period.ended_bytes += write->bytes;
    self->period.late_bytes += is_late ? write->bytes : 0;
}

/* True if next to nothing was ahead of the write, so that its flight shows the time without a
 * queue. The first write of a burst does not count, because it shares its sync with the others. */
static bool was_light(const struct flow_window *self, const struct flow_write *write,
                      uint64_t flight_ms)
{
    uint64_t others_bytes = self->applied_bytes - self->answered_bytes;
    return write->ahead_bytes <= LIGHT_BYTES && write->sent_ms > self->held_ms + PERIOD_MS &&
           others_bytes * flight_ms * 1000 <= LIGHT_BYTES * self->busy_us;
}

/* A short deadline is missed without a queue too. That must not get others' writes refused. */
static bool has_queued_long(const struct flow_window *self, const struct flow_write *write,
                            uint64_t now_ms)
{
    return write->crowds || flow_write_has_used(write, 2, write->sent_ms) ||
           now_ms >= write->arrived_ms + self->wide_ms;
}

void flow_window_answered(struct flow_window *self, const struct flow_write *write, uint64_t now_ms)
{
    flow_window_awaits(self, write, now_ms);
    count_end(self, write, now_ms >= write->due_ms && has_queued_long(self, write, now_ms), now_ms);
    uint64_t flight_ms = age_ms(write, now_ms);
    self->answered_bytes += write->bytes;
    self->applied_bytes += write->bytes;
    self->latest_ms = flight_ms;
    self->period.had_progress = true;
    self->guessed_base_ms = lesser(self->guessed_base_ms, flight_ms);
    self->idle_ms = lesser(self->idle_ms, flight_ms);
    self->batch_bytes = self->flight_bytes - write->bytes;
    self->base_ms = lesser(self->base_ms, flight_ms);
    self->period.had_light |= was_light(self, write, flight_ms);
    self->period.least_ms = lesser(self->period.least_ms, flight_ms);
}

void flow_window_missed(struct flow_window *self, const struct flow_write *write, uint64_t now_ms)
{
    count_end(self, write, true, now_ms);
}

void flow_window_ended(struct flow_window *self, const struct flow_write *write)
{
    CHECK(self->flight_bytes >= write->bytes);
    self->flight_bytes -= write->bytes;
}
