/* How many bytes of one member's writes may be in flight: sent, and not yet answered. Every later
 * write and linearizable read queues behind them. docs/internals/overload.md argues the rule.
 * Thread: one at a time.  Owns: nothing.  A zeroed window has its full size. */
#pragma once

#include "flow/write.h"

struct flow_window {
    uint64_t own_bytes, others_bytes; /* applied lately: they are halved in each new period */
    uint64_t period;
    uint64_t latency_ms, measured_ms; /* of the slowest write in the last round trip */
    size_t limit_bytes;               /* for a cluster that cannot finish a full pipeline in time */
    uint64_t limit_until_ms;
};

size_t flow_window_bytes(const struct flow_window *self, uint64_t now_ms);
/* Call for each applied write. is_own: this member still awaited it. */
void flow_window_count(struct flow_window *self, size_t bytes, bool is_own, uint64_t now_ms);
/* Call when a write in flight is answered or times out. */
void flow_window_measure(struct flow_window *self, const struct flow_write *write, uint64_t now_ms);
