/* How many bytes of one member's writes may be in flight: sent, and not yet answered. Every later
 * write and linearizable read queues behind them. docs/internals/consensus.md states the rule.
 *
 * Delay alone does not tell a full disk from slow syncs. The first needs a small window, and the
 * second a large one. So the member drains the queue and measures the latency, as TCP's BBR does.
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "flow/write.h"

struct flow_window {
    struct flow_counts counts;
    uint64_t rate;                          /* of answers, in bytes a second */
    uint64_t latest_ms, base_ms;            /* latencies: the last, and that without a queue */
    uint64_t held_at_ms, free_at_ms;        /* when writes last waited, and when none did */
    uint64_t narrow_from_ms, drain_from_ms; /* 0: it is wide; it does not drain */
    uint64_t least_ms, period_from_ms; /* the least latency of the last drain begins a period */
    int64_t excess_bytes; /* in this period: what has arrived, less 4/3 of what was answered */
    bool had_excess;      /* in the period before */
};

/* Call before asking for the size. oldest: of the held writes, or NULL. */
void flow_window_review(struct flow_window *self, const struct flow_write *oldest, uint64_t now_ms);
/* For a narrow window: true if a write that leaves now would hardly be answered by due_ms. */
bool flow_window_is_too_late(const struct flow_window *self, uint64_t due_ms, uint64_t now_ms);
size_t flow_window_bytes(const struct flow_window *self);
void flow_window_answered(struct flow_window *self, const struct flow_write *write,
                          uint64_t now_ms);
