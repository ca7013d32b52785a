/* Elections that begin sooner than raft's random timer would begin them.
 *
 * A follower misses its leader if the leader's port refuses a connection, or if the leader has been
 * silent for an election timeout. The follower then forgets the leader, so that it grants votes.
 * The voters campaign in the order of their ids, and repeat that for about an election timeout.
 * Raft's own timer runs all the while, and takes over afterwards.
 *
 *     FOLLOWING ── refused, or silent ──> HASTE ── time is up ──> IDLE
 *         ▲                                 │                       │
 *         └──────── a leader is heard ──────┴───────────────────────┘
 *
 * 1. A campaign always begins with a pre-vote, which members that hear the leader ignore. So one
 *    member behind a rejecting firewall cannot depose a healthy leader. Without pre-votes there is
 *    no haste.
 * 2. Only a refusal shortens the election timeout. A broken or silent connection does not, because
 *    load and loss cause those too.
 * 3. Silence is measured in ticks as well as in time. A member that stood still itself has not been
 *    listening.
 * 4. A member that grants a pre-vote lets that candidate go first. Of two pre-candidates, the one
 *    with the shorter log or else the higher id withdraws, so that they do not split the vote.
 * 5. Raft is safe whenever a member campaigns or forgets its leader. Reads do not rely on
 *    followers staying loyal for any time. For leases, see rule 4 in replica/leases.c.
 * 6. A haste never interrupts an election that has one candidate and no rejection, because the
 *    votes may wait for a slow disk elsewhere. Its other waits grow with the syncs and round trips
 *    that this member has measured.
 * 7. Followers dial their leader to renew leases. So early in a haste, a member that could win
 *    itself ignores the pre-votes of a voter that it cannot dial.
 *
 * Disks that were copied at different moments let a majority lack committed entries. So until a
 * restarted member has known a leader, its pre-vote must convince all voters, and the newest log
 * wins. It waits a second for voters that are not connected, and a few election timeouts for the
 * others. As long as a voter tells of committed entries that it lacks, it goes on waiting, even if
 * that voter was rolled back and cannot win. A member that has lost its leader waits for nobody.
 *
 * Thread: one at a time. */
#pragma once

#include "health/tracker.h"

struct campaign {
    const struct tracker *tracker;
    uint64_t start_ms, tick_count;
    enum { CAMPAIGN_IDLE, CAMPAIGN_FOLLOWING, CAMPAIGN_HASTE } state;
    bool first_hastened;
    bool awaits_all;               /* in the first election after a restart */
    uint64_t quorum_ms;            /* since when a quorum is connected for it; 0: none is */
    uint64_t outdone_ms;           /* when a voter last reported committed entries that we lack */
    struct raft_id_set not_ahead;  /* the voters that have answered, and notified of none */
    uint64_t alone_after_ms;       /* a lone voter's first election is not hastened before */
    uint64_t leader, leader_term;  /* that was heard last, */
    uint64_t heard_ms, heard_tick; /* and when */
    uint64_t begin_ms;             /* of the haste */
    uint64_t next_ms;              /* of this member's next pre-vote */
    uint64_t term;                 /* raft's, when next_ms was chosen */
    uint64_t candidate, candidate_term; /* the first other one in that term */
    uint64_t contested_term;            /* the last with a rival or a rejection */
};

/* Borrows the tracker. A lone voter's first election is hastened only after alone_wait_ms. */
void campaign_init(struct campaign *self, const struct tracker *tracker, uint64_t alone_wait_ms);
void campaign_tick(struct campaign *self);
/* True for a message that must be dropped (rule 7). */
bool campaign_passes_over(const struct campaign *self, const struct raft_message *message);
/* Raft has taken this message. */
void campaign_heard(struct campaign *self, const struct raft_message *message);
/* The member's port has refused a connection. */
void campaign_peer_gone(struct campaign *self, uint64_t id);
/* has_replayed: all entries that the log calls committed are applied. */
void campaign_run(struct campaign *self, bool has_replayed);
/* When the next pass is due; UINT64_MAX: no sooner than the next tick. */
uint64_t campaign_deadline_ms(const struct campaign *self);
/* True if this member follows a leader that it has heard within the last few heartbeats. */
bool campaign_hears_leader(const struct campaign *self);
/* How many connected voters have a lower id than this member, not counting the two that are named.
 */
unsigned campaign_rank(const struct campaign *self, uint64_t except, uint64_t nor);
