/* Decides when each write of one member is sent, so that overload hurts its sender.
 *
 *     arrived ──┬───────────────────────────────┬──> in flight ──> answered
 *               └── there is no space ────> held ┴──> refused
 *
 * 1. While the window (window.h), the store and the link have space, writes leave in their order,
 *    and nothing is allocated. The link holds back only large writes.
 * 2. Held writes leave by turns of their senders (turns.h). Those in danger also leave by age:
 *    among hundreds of senders, an equal share is too little for a large write or a busy sender.
 * 3. Small writes have their own turns, and half a window that large ones cannot fill. So a small
 *    write does not wait here for large ones, even of its own sender.
 * 4. Senders without held writes share a small reserve, to pass those that fill the window.
 * 5. The member's own writes are never held. The cleanup after an abandoned lock must not be
 *    overtaken by the next attempt to take that lock.
 * docs/internals/overload.md gives the reasons.
 * Thread: one at a time. It reads no clock.  Owns: no writes. */
#pragma once

#include "flow/turns.h"
#include "flow/window.h"

enum flow_link { FLOW_NO_LINK, FLOW_TO_FOLLOWERS, FLOW_TO_LEADER };

struct flow {
    struct flow_window window;
    struct list arrived; /* newer than all that are held */
    struct flow_turns small, large;
    struct list in_flight; /* oldest first */
    size_t flight_bytes, small_flight_bytes, reserve_flight_bytes, away_bytes;
    size_t store_space_bytes; /* a second bound on the bytes in flight */
    size_t unsent_bytes;      /* as last set, plus the writes that were sent since */
    enum flow_link link;
    uint64_t term;
    uint64_t answered_ms;
    uint64_t moved_ms;                 /* when a write was last sent or answered */
    uint64_t held_from_ms, held_at_ms; /* when the queue began, and when a write last joined it */
    uint64_t overloaded_until_ms;
};

void flow_init(struct flow *self);
/* All writes must have been removed. */
void flow_done(struct flow *self);

void flow_add(struct flow *self, struct flow_write *write);
/* Queues a write again, wherever it is, ahead of its sender's others. */
void flow_put_back(struct flow *self, struct flow_write *write);
/* Idempotent. */
void flow_remove(struct flow *self, struct flow_write *write);
/* Writes that were sent in another term may be lost, so they free their space. */
void flow_set_term(struct flow *self, uint64_t term);
/* Changes that the store has not written yet. From bytes_max on, writes only trickle. */
void flow_set_store_backlog(struct flow *self, size_t bytes, size_t bytes_max);
/* Bytes that the network has not taken yet on the way to a quorum. A lone voter has no link. */
void flow_set_link_backlog(struct flow *self, enum flow_link link, size_t unsent_bytes);

/* The write that may be sent now, or NULL. Pass it to flow_sent or flow_remove. Ask again after
 * answers, and as time passes. */
struct flow_write *flow_next(struct flow *self, uint64_t now_ms);
void flow_sent(struct flow *self, struct flow_write *write, uint64_t now_ms);
/* The leader has sent the write's entry to this member. Idempotent. */
void flow_returned(struct flow *self, struct flow_write *write);
/* Removes the write. Those that were sent before it count as lost, and free their space too. */
void flow_answered(struct flow *self, struct flow_write *write, uint64_t now_ms);
/* Removes a write that has timed out, was cancelled, or has failed in another way. */
void flow_failed(struct flow *self, struct flow_write *write, uint64_t now_ms);

/* True if the owner must fail and remove this write, which has not been sent. Ask after flow_add
 * and flow_next, and regularly for all writes while flow_holds_any. */
bool flow_refuses(const struct flow *self, const struct flow_write *write, uint64_t now_ms);

/* True for some seconds after a write has run out of time in a queue that has stood. */
static inline bool flow_is_overloaded(const struct flow *self, uint64_t now_ms)
{
    return now_ms < self->overloaded_until_ms;
}

static inline bool flow_holds_any(const struct flow *self)
{
    return flow_turns_oldest(&self->small) || flow_turns_oldest(&self->large);
}
