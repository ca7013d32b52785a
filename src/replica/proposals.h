/* Proposals that are under way, by request id and by age.
 * A part of struct replica; private to this folder. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "replica/replica.h"

enum pending_kind { PENDING_ENTRY, PENDING_CONF_CHANGE };

/* A proposal that was made at this member. */
struct pending {
    struct list by_age; /* in proposals.aging or proposals.sweeping */
    struct list unsent; /* in proposals.unsent or unsent_changes, until raft takes it */
    enum pending_kind kind;
    uint64_t request_id;
    uint64_t token; /* TOKEN_NONE: no client waits for it */
    uint64_t start_ms;
    bool sent;
    bool until_swept;
    struct state_result swept; /* the answer that waits for the sweep; it has no children */
    struct bytes data;         /* the entry, or the context of a conf change */
    struct raft_blob *blob;
    enum raft_conf_change_type conf_type;
    uint64_t node_id;
    bool is_promotion;
};

/* Another member's proposals that wait here: see proposals_hold. */
struct held {
    struct raft_message *message; /* owned */
    uint64_t end_ms; /* dropped at this time, because its client has been told that it failed */
};

struct proposals {
    struct map pending; /* request id -> struct pending */
    struct list aging;  /* oldest first */
    struct list unsent;
    struct list
        unsent_changes;   /* of members: sent one at a time, without blocking other proposals */
    struct list sweeping; /* physical compactions that are applied but not yet swept */
    struct held *held;
    size_t held_count, held_cap, held_bytes;
    uint64_t
        forward_end_ms; /* earliest deadline of those given to raft since its last ready, or 0 */
    unsigned pending_count, failed_count;
    uint64_t committed_count;
};

void proposals_send(struct replica *self);
/* Others' proposals that come while leadership is handed over, and their changes of members while
 * one is under way: raft would drop them, and who sent them would never know. They go on to whoever
 * leads then. False: it is raft's. */
bool proposals_hold(struct replica *self, const struct raft_message *message);
/* This member stood still, and the proposals may have waited in its sockets for longer than their
 * clients did. */
bool proposals_are_late(const struct replica *self, const struct raft_message *message);
void proposals_unhold(struct replica *self);
/* How long the clients of what raft forwards now will still wait; 0: nobody waits. */
uint64_t proposals_time_left_ms(const struct replica *self);
void proposals_free(struct replica *self);
void proposals_expire(struct replica *self);
/* The entry with this id was applied; takes it off. NULL where nobody here proposed it. */
struct pending *proposals_take(struct replica *self, uint64_t request_id);
void proposals_answer(struct replica *self, struct pending *pending,
                      const struct state_result *result);
/* As its entry's proposer; answered like any. */
void proposals_change_members(struct replica *self, uint64_t token,
                              const struct member_change *change);
void proposals_fail_all(struct replica *self, err error);
void proposals_drop_first(struct replica *self);
void proposals_sweep_done(struct replica *self);
