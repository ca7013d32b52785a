/* How many bytes of one member's writes may be in flight: sent, and not yet answered.
 *
 * Every later write and every linearizable read queues behind these bytes, on links and at disks.
 * So the window should be just large enough to keep both busy. It is the largest of three sizes:
 *
 *     measured   the rate of answers, for a few flights and a short queue
 *     assumed    a high rate for one idle flight, until a flight has met a queue
 *     wide       the rate of answers for seconds; only while a write's deadline is in danger
 *
 * Delay alone does not tell a full disk from one whose syncs have become slow. The first needs a
 * small window, and the second a large one. To take the second for the first fails writes that
 * etcd, which has no window, would serve. So the wide window is always tried first, and only missed
 * deadlines prove overload. Then the measured size alone holds, until the backlog is gone.
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "flow/write.h"

/* Overload and base_ms are reviewed after each period. */
struct flow_period {
    uint64_t since_ms;
    uint64_t first_rate;
    uint64_t arrived_bytes, ended_bytes, late_bytes;
    uint64_t least_ms; /* of its flights */
    size_t peak_bytes; /* in flight */
    bool had_light;
    bool had_progress; /* a write of any member was applied */
    bool had_pressure; /* a write was held, or crowded its connection */
};

struct flow_window {
    uint64_t wide_ms;
    size_t flight_bytes;
    size_t batch_bytes; /* in flight after the last answer, so they may share a sync */

    /* Rates are bytes for each busy time, in which writes were in flight. All three fade. */
    uint64_t answered_bytes;
    uint64_t applied_bytes; /* of all members' writes */
    uint64_t busy_us;
    uint64_t counted_ms;
    /* Durations of flights. */
    uint64_t base_ms;         /* without a queue: falls at once, and rises slowly */
    uint64_t guessed_base_ms; /* under lasting pressure; 0: no guess */
    uint64_t idle_ms;         /* like base_ms, but rises at once; 0: a queue has been met since */
    uint64_t latest_ms;       /* or the age of the oldest, if that is more */

    uint64_t usual_rate; /* of all members, under pressure; 0: there is none */
    uint64_t best_rate;  /* of this member, in this overload */
    uint64_t held_ms;    /* when a write last had to wait */
    uint64_t overloaded_until_ms;
    struct flow_period period;
    unsigned late_periods, slow_periods, calm_periods; /* in a row */
};

/* timeout_ms: after which the member fails any write. */
void flow_window_init(struct flow_window *self, uint64_t timeout_ms);
size_t flow_window_bytes(const struct flow_window *self, uint64_t now_ms);
/* True if this held write is in danger, and no overload is proven. Then the wide size holds too. */
bool flow_window_hurries(const struct flow_window *self, const struct flow_write *write,
                         uint64_t now_ms);
size_t flow_window_wide_bytes(const struct flow_window *self);
bool flow_window_is_overloaded(const struct flow_window *self, uint64_t now_ms);
/* What a flight may take without a queue. */
uint64_t flow_window_pipeline_ms(const struct flow_window *self);

/* Call before asking for the size, if writes are in flight. */
void flow_window_awaits(struct flow_window *self, const struct flow_write *oldest, uint64_t now_ms);
/* A write must wait, for the window or for the store. */
void flow_window_held(struct flow_window *self, uint64_t now_ms);
void flow_window_prolong_overload(struct flow_window *self, uint64_t now_ms);
/* Each write that was sent must end. If it was answered or has missed its deadline, say that first.
 * A held write can miss it too. */
void flow_window_sent(struct flow_window *self, struct flow_write *write, uint64_t now_ms);
void flow_window_answered(struct flow_window *self, const struct flow_write *write,
                          uint64_t now_ms);
void flow_window_missed(struct flow_window *self, const struct flow_write *write, uint64_t now_ms);
void flow_window_ended(struct flow_window *self, const struct flow_write *write);

static inline void flow_window_arrived(struct flow_window *self, const struct flow_write *write)
{
    self->period.arrived_bytes += write->bytes;
}

/* Another member's write was applied. */
static inline void flow_window_applied(struct flow_window *self, size_t bytes)
{
    self->applied_bytes += self->flight_bytes ? bytes : 0;
    self->period.had_progress = true;
}

#define FLOW_WINDOW_BYTES_MIN ((size_t)32 << 10)
