/* What a leader knows of one member's log, and how it sends to it.
 *
 *            append accepted                    append refused, or unreachable
 *   PROBE --------------------> REPLICATE --------------------------------------> PROBE
 *     |                             |
 *     | entries are gone            | entries are gone
 *     +-----------> SNAPSHOT <------+        snapshot arrived or failed, or the member
 *                       |                    answers at or past the first index
 *                       +--------------------------------------------------------> PROBE, REPLICATE
 *
 * PROBE: one append a heartbeat, until the member says where its log meets ours.
 * REPLICATE: appends follow one another, next runs ahead, bounded by the inflights.
 * SNAPSHOT: nothing is sent.
 * Invariant: match < next, in PROBE and REPLICATE. A snapshot that stands in for a damaged entry
 * may be older than match.
 * Thread: the core's.  Owns: the inflights' ring. */
#pragma once

#include "raft/inflights.h"
#include "raft/quorum.h"
#include "raft/raft.h"

struct raft_progress {
    uint64_t id;
    uint64_t match;
    uint64_t next;
    /* The highest commit index sent. If that message was lost, the next answer shows it. */
    uint64_t sent_commit;
    uint64_t pending_snapshot;
    uint64_t read_acked; /* position of the last read round that it confirmed */
    uint64_t renews_at;  /* of two voters: its snapshot goes once this entry is applied; 0: none */
    enum raft_progress_state state;
    enum raft_ballot ballot;
    /* A snapshot has reached it, and it has accepted nothing since: the quorum checks that it may
     * still miss while it opens the new store. */
    uint8_t install_checks;
    uint8_t advance_checks; /* quorum checks for which the last rise of match still counts */
    unsigned renewal_ticks; /* for which it has been left out */
    bool recent_active;     /* heard from since the last quorum check */
    bool was_active;        /* heard from in the period before that */
    bool flow_paused;
    bool probe_out;        /* a probe with entries was sent, and nothing has come back */
    bool unfit;            /* its last heartbeat answer asked not to be handed the leadership */
    bool no_space;         /* its last heartbeat answer reported a full disk */
    bool renews;           /* see raft_renew_peer; until its snapshot has arrived */
    bool is_rolled_back;   /* by its last heartbeat answer */
    bool prefers_snapshot; /* by its last rejection; see raft_config */
    bool is_interrupted;   /* see raft_report_interrupted; until it accepts an append */
    bool is_learner;
    bool append_due;       /* group_appends: to be sent with the next ready */
    bool append_due_empty; /* even without entries */
    struct raft_inflights inflights;
};

void raft_progress_become_probe(struct raft_progress *self);
void raft_progress_become_replicate(struct raft_progress *self);
void raft_progress_become_snapshot(struct raft_progress *self, uint64_t index);
/* The member holds everything up to index. Returns false if that was already known. */
bool raft_progress_update(struct raft_progress *self, uint64_t index);
/* The member refused an append at `rejected`, and guesses that the logs meet at `hint`. Returns
 * false if the refusal is stale. */
bool raft_progress_decrease(struct raft_progress *self, uint64_t rejected, uint64_t hint);
/* An append with so many entries and payload bytes was sent. */
void raft_progress_sent(struct raft_progress *self, size_t entries, uint64_t bytes);
/* Would an append tell the member of a higher commit index than those on their way? */
bool raft_progress_can_bump_commit(const struct raft_progress *self, uint64_t commit);
bool raft_progress_paused(const struct raft_progress *self);
/* It is replicating, and nothing suggests that it has gone. */
bool raft_progress_is_steady(const struct raft_progress *self);
bool raft_progress_active_lately(const struct raft_progress *self);
void raft_progress_status(const struct raft_progress *self, struct raft_peer_status *ret_status);
