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
    int64_t compact_revision;  /* while it waits for the sweep */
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
/* Holds another member's proposals if they arrive during a handover, or if they change members
 * while another change is under way. Raft would drop them without telling the sender.
 * proposals_unhold passes them on to the member that leads then. Returns false if the caller should
 * give the message to raft. */
bool proposals_hold(struct replica *self, const struct raft_message *message);
/* True if this process was paused for so long that the proposals' clients may have timed out while
 * the message lay in the socket. */
bool proposals_are_late(const struct replica *self, const struct raft_message *message);
void proposals_unhold(struct replica *self);
/* How long the clients of the proposals that raft forwards now will still wait; 0 if none waits. */
uint64_t proposals_time_left_ms(const struct replica *self);
void proposals_free(struct replica *self);
void proposals_expire(struct replica *self);
/* Removes the proposal whose entry was applied. NULL if it was not proposed here. */
struct pending *proposals_take(struct replica *self, uint64_t request_id);
void proposals_answer(struct replica *self, struct pending *pending,
                      const struct state_result *result);
/* Proposes a change of members, which is answered like any proposal. */
void proposals_change_members(struct replica *self, uint64_t token,
                              const struct member_change *change);
void proposals_fail_all(struct replica *self, err error);
void proposals_drop_first(struct replica *self);
void proposals_sweep_done(struct replica *self);
/* Restarts the timeout of a physical compaction, because a long sweep outlasts it. */
void proposals_sweep_advanced(struct replica *self);
