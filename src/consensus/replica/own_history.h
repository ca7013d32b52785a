/* This member's history (state/history.h): how it gets its ID, and what shows that the member has
 * forgotten a part of it.
 *
 * The leader draws the ID, and commits it in a field of the entry that publishes its attributes.
 * etcd ignores that field. Two IDs would split a healthy cluster, so:
 *
 *  1. A leader draws an ID only if no member can have one. Either it has applied all entries since
 *     the bootstrap or restore in this run, or every member has reported that it has none after
 *     applying an entry of this term. etcd reports nothing.
 *  2. The entry counts only for those who are members at its index. A member that joins may replay
 *     the ID of the history before a forcing.
 *  3. For the same reason, an ID from the log counts only once the replay at a start has ended.
 *  4. A member that has missed the entry takes the ID from its leader, and a leader takes it from a
 *     follower.
 *
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

/* A caller with our cluster ID, while this member is the only one. */
struct stranger {
    uint64_t id, called_ms;
};

struct own_history {
    struct history known;
    uint64_t version;             /* rises when `known` should be stored */
    uint64_t reported_version;    /* at the last probe */
    uint64_t drawn_id;            /* what this member would propose */
    uint64_t drawn_term;          /* in which it has done so */
    uint64_t pending_id;          /* rule 3 */
    uint64_t replay_index;        /* the commit index at the start */
    uint64_t asked_term;          /* in which it has asked the others for their ID */
    uint64_t new_until_ms;        /* 0 unless the cluster began with this run */
    struct stranger strangers[2]; /* the last one that may be of our lost cluster, and another */
    uint64_t split_until_ms;      /* replica_sees_split_brain */
    bool has_seen_all;            /* rule 1, and no entry had an ID */
    bool has_met_another;         /* history, in this life */
    bool began_empty;
    bool wants_probe;
};

/* After raft has started. */
void own_history_init(struct replica *self, const struct replica_config *config);
void own_history_tick(struct replica *self);
/* True if this member should propose an ID now. */
bool own_history_needs_id(struct replica *self);
/* Proposes the entry with an ID added. */
void own_history_propose_id(struct replica *self, struct bytes attributes, struct arena *arena);
/* For an entry that may carry an ID, before own_history_applied. */
void own_history_read_id(struct replica *self, const struct raft_entry *entry);
/* For entries that go to the log. */
void own_history_logged(struct replica *self, const struct raft_entry *entries, size_t count);
void own_history_applied(struct replica *self, const struct raft_entry *entry);
/* Before a message is stepped. */
enum replica_verdict own_history_check(struct replica *self, const struct raft_message *message);
