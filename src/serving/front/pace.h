/* How much credit one connection's large writes may borrow beyond its front's equal part: three
 * times what the cluster has lately answered at once, if it answers that much in 1.5 s. More would
 * only queue on narrow peer links, ahead of all other clients' writes.
 * docs/internals/connections.md argues the rule.
 * Thread: the front's.  Owns: nothing.  A zeroed pace is that of a new connection. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct pace {
    size_t taken_bytes, room_bytes;
    uint64_t batch_ms; /* when the newest batch of answers began */
    size_t batch_bytes, last_batch_bytes;
};

/* One write's part. */
struct pace_loan {
    size_t bytes;     /* 0: it has none */
    size_t all_bytes; /* that were taken at taken_ms, with its own */
    uint64_t taken_ms;
};

struct pace_loan pace_take(struct pace *self, size_t bytes, uint64_t now_ms);
/* The write has been answered, or has failed. Empties the loan. */
void pace_give_back(struct pace *self, struct pace_loan *loan, uint64_t now_ms);
bool pace_has_room(const struct pace *self, size_t equal_part_bytes);

/* So long before its deadline, a write goes on even if its connection has no room. sync_ms is the
 * least that this member's log takes, and timeout_ms the longest wait at the core. */
uint64_t pace_notice_ms(uint64_t sync_ms, uint64_t timeout_ms);
