/* Proposals that are under way, by request id and by age.
 * A part of struct replica; private to this folder. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "flow/flow.h"
#include "replica/replica.h"

enum pending_kind { PENDING_ENTRY, PENDING_CONF_CHANGE };

/* A proposal that was made at this member. */
struct pending {
    struct list by_age;      /* in proposals.aging or proposals.sweeping */
    struct list by_stage;    /* in one of the other lists, or in none */
    struct flow_write write; /* from its due_ms on, the caller has given up */
    enum pending_kind kind;
    uint64_t request_id;
    uint64_t token;         /* TOKEN_NONE: no client waits for it */
    uint64_t start_ms;      /* of its timeout */
    uint64_t sent_term;     /* in which raft was last given it; 0: never */
    uint64_t sent_to;       /* the leader then */
    uint64_t auth_revision; /* as in replica_proposal */
    bool needs_space;
    bool until_swept;
    int64_t compact_revision;  /* while it waits for the sweep */
    struct state_result swept; /* the answer that waits for the sweep; it has no children */
    struct bytes data;         /* the entry, or the context of a conf change */
    struct raft_blob *blob;
    enum raft_conf_change_type conf_type;
    uint64_t node_id;
    bool is_promotion;
    bool overlaps; /* another change of members */
};

struct proposals {
    struct map pending;   /* request id -> struct pending */
    struct list aging;    /* oldest first */
    struct list sweeping; /* physical compactions that are applied but not yet swept */
    struct flow flow;     /* entries that wait for raft, lost ones included, and those in flight */
    bool has_new_space;   /* for entries that flow holds, so another pass is due */
    /* By stage, each oldest first. */
    struct list without_space;  /* unsent ones that wait for space under the quota */
    struct list unsent_changes; /* of members: sent one at a time, without blocking entries */
    struct list bound;          /* entries that enter a log in one and the same term, or never */
    struct list unbound;        /* the other entries that were sent */
    uint64_t resume_ms;         /* after a pause, none is sent before this time; 0: no pause */
    uint64_t change_id, change_sent_ms;   /* of the change of members that was sent last */
    uint64_t timed_index, timed_since_ms; /* a commit whose wait for apply is being timed */
    unsigned pending_count, failed_count;
};

void proposals_register_metrics(void);
void proposals_init(struct replica *self);
void proposals_free(struct replica *self);
void proposals_send(struct replica *self);
/* These entries enter this member's log. */
void proposals_appended(struct replica *self, const struct raft_entry *entries, size_t count);
/* Queues the proposals again that the applied entries show to be lost. True if there were any. */
bool proposals_requeue_lost(struct replica *self);
/* Answers those that raft was never given with ERR_DECLINED. */
void proposals_decline_unsent(struct replica *self);
void proposals_expire(struct replica *self);
/* Removes the proposal whose entry was applied. NULL if it was not proposed here. */
struct pending *proposals_take(struct replica *self, uint64_t request_id);
void proposals_answer(struct replica *self, struct pending *pending,
                      const struct state_result *result);
/* Proposes a change of members, which is answered like any proposal. */
void proposals_change_members(struct replica *self, uint64_t token,
                              const struct member_change *change);
/* The unsent ones are declined instead. */
void proposals_fail_all(struct replica *self, err error);
void proposals_sweep_done(struct replica *self);
/* Restarts the timeout of a physical compaction, because a long sweep outlasts it. */
void proposals_sweep_advanced(struct replica *self);
