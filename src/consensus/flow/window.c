#include "flow/window.h"

#include <sys/param.h>

enum {
    FLOOR_BYTES = 128 << 10,
    WIDE_BYTES = 1 << 20,
    BURST_BYTES = 32 << 20, /* a burst has no time to measure the rate */
    QUEUE_MS = 500,
    WIDE_MS = 3000,
    DEADLINE_MS = 5000, /* of most clients */
    PERIOD_MS = 4000,
    BACKLOG_MS = 8000, /* a burst, or the backlog after a stall, is gone sooner */
    DRAIN_BYTES = 32 << 10,
    DRAIN_MAX_MS = 8000,
    BUSY_BASES = 2, /* a write awaits the sync under way, and then its own */
    NARROW_BASES = 4,
    PERIOD_BASES = 4,
    MARGIN_WINDOWS = 2, /* a write must have time left for so many narrow windows */
    NOISE_DIVISOR = 8,  /* a smaller fall of latency does not count */
    OTHERS_DIVISOR = 6,
    SERVED_QUARTERS = 3, /* of the arriving bytes; with fewer, there is an excess */
};

static uint64_t narrow_ms(const struct flow_window *self)
{
    return QUEUE_MS + NARROW_BASES * self->base_ms;
}

/* A drain needs answers, so its margin grows until they come in time. */
bool flow_window_is_too_late(const struct flow_window *self, uint64_t due_ms, uint64_t now_ms)
{
    uint64_t drained_ms = self->drain_from_ms ? now_ms - self->drain_from_ms : 0;
    return now_ms + MAX(MARGIN_WINDOWS * narrow_ms(self), drained_ms) >= due_ms;
}

size_t flow_window_bytes(const struct flow_window *self)
{
    if (self->drain_from_ms)
        return DRAIN_BYTES;
    if (self->narrow_from_ms)
        return FLOOR_BYTES + self->rate * narrow_ms(self) / 1000;
    uint64_t wide_ms = MIN(WIDE_MS + BUSY_BASES * self->base_ms, DEADLINE_MS);
    bool has_queue = self->latest_ms > QUEUE_MS + BUSY_BASES * self->base_ms;
    return MAX(WIDE_BYTES + self->rate * wide_ms / 1000, has_queue ? 0 : BURST_BYTES);
}

static void widen(struct flow_window *self, uint64_t now_ms)
{
    self->narrow_from_ms = self->drain_from_ms = 0;
    self->free_at_ms = now_ms;
}

void flow_window_review(struct flow_window *self, const struct flow_write *oldest, uint64_t now_ms)
{
    if (oldest)
        self->held_at_ms = now_ms;
    else
        self->free_at_ms = now_ms;
    bool gives_up = self->drain_from_ms && now_ms >= self->drain_from_ms + DRAIN_MAX_MS;
    if (gives_up && self->least_ms != UINT64_MAX)
        self->base_ms = self->least_ms;
    if (gives_up || now_ms >= self->held_at_ms + WIDE_MS)
        widen(self, now_ms);
    if (self->drain_from_ms || !oldest)
        return;
    self->least_ms = UINT64_MAX;
    if (!self->narrow_from_ms) {
        if (flow_write_has_used(oldest, 2, now_ms) && now_ms >= self->free_at_ms + BACKLOG_MS)
            self->narrow_from_ms = self->drain_from_ms = now_ms;
        self->had_excess = true;
    } else if (now_ms >= self->period_from_ms + PERIOD_MS + PERIOD_BASES * self->base_ms) {
        if (self->excess_bytes > 0 || self->had_excess)
            self->drain_from_ms = now_ms;
        else /* a narrow window costs throughput, so it may itself be the cause of the backlog */
            widen(self, now_ms);
        self->had_excess = self->excess_bytes > 0;
    }
}

/* A drain lasts until the others' queues are gone too. So members come to drain together. */
static void measure_drain(struct flow_window *self, const struct flow_write *write,
                          uint64_t others_bytes, uint64_t now_ms)
{
    bool has_fallen = self->latest_ms + self->latest_ms / NOISE_DIVISOR < self->least_ms;
    if (has_fallen && others_bytes <= self->rate * MAX(self->latest_ms, QUEUE_MS) / 1000) {
        self->least_ms = self->latest_ms;
        self->period_from_ms = now_ms;
    } else if (!has_fallen && write->sent_ms >= self->period_from_ms) {
        self->base_ms = self->least_ms;
        self->drain_from_ms = 0;
        self->excess_bytes = 0;
        if (self->base_ms > QUEUE_MS)
            widen(self, now_ms);
    }
}

static void measure_rate(struct flow_window *self, const struct flow_write *write,
                         uint64_t others_bytes, uint64_t now_ms)
{
    const struct flow_counts *then = &write->counts;
    uint64_t bytes = self->counts.answered_bytes - then->answered_bytes;
    if (self->narrow_from_ms) /* else one member would slowly take all */
        bytes += others_bytes / OTHERS_DIVISOR;
    uint64_t rate = bytes * 1000 / (MAX(now_ms, then->answered_ms + 1) - then->answered_ms);
    /* An average over one window. A write with little ahead of it shows too low a rate. */
    uint64_t weight = self->narrow_from_ms ? flow_window_bytes(self) : then->flight_bytes;
    if (rate > self->rate && !self->narrow_from_ms)
        self->rate = rate;
    else if (rate > self->rate || then->flight_bytes >= MAX(weight / 2, FLOOR_BYTES))
        self->rate = self->rate + rate * write->bytes / (weight + write->bytes) -
                     self->rate * write->bytes / (weight + write->bytes);
}

void flow_window_answered(struct flow_window *self, const struct flow_write *write, uint64_t now_ms)
{
    uint64_t others_bytes = self->counts.others_bytes - write->counts.others_bytes;
    bool was_alone = write->counts.flight_bytes + others_bytes < FLOOR_BYTES;
    self->latest_ms = MAX(now_ms, write->sent_ms) - write->sent_ms;
    if (self->latest_ms < self->base_ms || (was_alone && !self->narrow_from_ms))
        self->base_ms = self->latest_ms;
    self->counts.answered_bytes += write->bytes;
    self->counts.answered_ms = now_ms;
    self->excess_bytes -= (int64_t)(write->bytes * 4 / SERVED_QUARTERS);
    if (!self->drain_from_ms)
        measure_rate(self, write, others_bytes, now_ms);
    else if (write->sent_ms >= self->drain_from_ms)
        measure_drain(self, write, others_bytes, now_ms);
}
