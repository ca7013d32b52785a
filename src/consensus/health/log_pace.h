/* How long this member's log takes to answer, and whether it is slow or hangs.
 * `oldest_ms` is when the oldest append that waits was issued, or now_ms if none waits.
 * Thread: one at a time. */
#pragma once

#include <stdint.h>

/* The doctor's bound: the first one of the syncs' histogram above the recommended 10 ms. */
#define LOG_PACE_SLOW_MS 16

/* Begins as zeros. */
struct log_pace {
    uint64_t sync_ms; /* the longest of the last few syncs, the one under way included */
    uint64_t answered_ms;
    uint64_t patient_until_ms;          /* it has been slow, so a sync may take longer until then */
    uint64_t slow_count, slow_since_ms; /* of the slow appends since the last fast one */
    bool is_slow;                       /* for seconds, and not because of one stall */
    /* As of the last tick. */
    bool is_stalled; /* the log has stopped answering, or is overdue */
    bool is_overdue; /* an append has waited so long that calls would miss their usual deadlines */
};

/* The oldest append is one of those that were answered. */
void log_pace_answered(struct log_pace *self, uint64_t oldest_ms, uint64_t election_ms,
                       uint64_t now_ms);
void log_pace_synced(struct log_pace *self, uint64_t issued_ms, uint64_t now_ms);
void log_pace_tick(struct log_pace *self, uint64_t oldest_ms, uint64_t election_ms,
                   uint64_t now_ms);
