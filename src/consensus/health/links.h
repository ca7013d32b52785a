/* Leadership moves away from bad links.
 *
 * A cut link. A voter that cannot hear the leader keeps asking for pre-votes. A follower that hears
 * the leader, and gets such requests an election timeout apart, probes its peers. If that voter and
 * a quorum answer, the follower asks the leader to hand over to it. Followers do so in the order of
 * their ids. The leader and the voter may be members of etcd.
 *
 * A slow leader. Each member knows from its probes how long it takes to reach a quorum, and
 * followers tell that in their answers to heartbeats. A leader that takes much longer than one of
 * them probes at every tick. If even its best time over ten seconds is much longer, it hands over.
 * Jitter, loss and load lengthen many round trips, but not all of them.
 *
 * A member that leads because of a cut link, or because an operator chose it, counts as slow only
 * if its links get much slower than they were then.
 *
 * Every member that takes part in such a handover pauses (health/arbiter.h). The new leader makes
 * no further one until all voters have answered it, because leadership would circle where no member
 * reaches all. It also waits until the leases that it has taken over can have ended. Each new
 * leader prolongs them, so links that fail in turn would keep a dead client's lock for ever. But
 * bad links stay unmended during that wait, so long leases count only if handovers recur.
 *
 * Thread: one at a time. */
#pragma once

#include "health/campaign.h"

struct links {
    struct tracker *tracker;
    const struct campaign *campaign;
    bool wants_probes;
    bool leader_is_etcd; /* or an early release of ours */

    uint64_t term;      /* in which the following was seen */
    uint64_t quorum_us; /* as of the last tick; 0: not known */

    uint64_t stranded; /* a voter that does not hear the leader; RAFT_NONE: none */
    uint64_t stranded_ms;

    struct slowness {
        uint64_t since_ms; /* 0: this member does not seem to be a slow leader */
        uint64_t best_us;  /* the lowest quorum_us since then */
        uint64_t ticks, congested_ticks;
    } slow;

    uint64_t moved_term;                 /* in which this member leads because of another's links */
    uint64_t recurs_until_ms;            /* a day after it last led in such a term */
    bool has_recurred;                   /* moved_term began before that time */
    uint64_t helped_term;                /* the last one in which all voters have answered it */
    uint64_t accepted_term, accepted_us; /* quorum_us when it was chosen to lead in that term */
};

/* Borrows both. */
void links_init(struct links *self, struct tracker *tracker, const struct campaign *campaign);
/* True for a request to lead that is needless or comes during a pause. It must be dropped. */
bool links_refuse(const struct links *self, const struct raft_message *message);
/* Raft has taken this message. */
void links_heard(struct links *self, const struct raft_message *message);
/* True if all peers should be probed now. */
bool links_tick(struct links *self);
/* The longest TTL of an inherited lease for which this leader puts off a handover. */
int64_t links_awaited_ttl_s(const struct links *self);
/* What this member tells its leader: its time to a quorum, or 0 if it should not lead. */
uint64_t links_offer_us(const struct links *self);
