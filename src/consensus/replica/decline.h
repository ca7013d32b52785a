/* When this member sends its clients on to the others.
 *
 * Clients spread their calls over all members. A member that cannot serve its share answers with
 * ERR_DECLINED at once, and they repeat the call at another. They repeat even writes, so a write is
 * declined only if raft was never given it.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct decline {
    /* Since it last heard a leader or, as the leader, a follower. Ticks and not time, because a
     * process that stood still has yet to read what was sent to it. */
    unsigned silent_ticks;
    bool catches_up; /* see decline_until_caught_up */
    bool has_swept; /* since the last tick; calls that have arrived since were checked on arrival */
};

/* True if this member declines writes and linearizable reads. */
bool decline_is_due(const struct replica *self);
/* True if it does so for lack of a leader. It then declines questions about leases too, which need
 * the leader but not this member's disk. */
bool decline_is_cut_off(const struct replica *self);
/* False for a call that waits instead, because its client has no better member. */
bool decline_may(const struct replica *self, uint64_t token);
/* True if such a write stays unsent: this member would not learn its result. */
bool decline_holds_writes(const struct replica *self);
/* The reason to decline has gone. Calls that came back at once would wait for all that the member
 * has missed, or go into a link that works only one way yet. */
void decline_until_caught_up(struct replica *self);
/* Call after raft has stepped the message. */
void decline_heard(struct replica *self, const struct raft_message *message);
void decline_tick(struct replica *self);
/* Declines the calls that wait, if that is due. */
void decline_run(struct replica *self);
