/* Snapshots that are sent to members that lag, or received from the leader.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

/* How far a received snapshot has come in replacing the store. */
enum install_state {
    INSTALL_NONE,
    INSTALL_ACCEPTED, /* no other snapshot is taken, and no own one is recorded */
    INSTALL_RECORDED, /* its record is durable: no later append is finished any more */
};

struct snapshots {
    struct raft_message **items; /* owned; for effects.snapshots */
    size_t count, cap;
    size_t given; /* lent out by the last pass */
    enum install_state install;
    bool staging; /* see replica_set_staging */
    uint64_t staging_term;
    struct raft_message *covered; /* owned: accepted without raft, and not yet recorded */
};

/* raft's storage call. */
err snapshots_offer(void *ctx, struct raft_snapshot *ret_snapshot);
void snapshots_take(struct replica *self, const struct raft_message *message);
/* Whether the message must be dropped because a snapshot is being staged. */
bool snapshots_ignore(const struct replica *self, const struct raft_message *message);
/* In each pass, because only a pass hands batches to the log. */
void snapshots_record_covered(struct replica *self);
/* The record of the accepted snapshot is durable. */
void snapshots_note_recorded(struct replica *self);
void snapshots_hand_out(struct replica *self);
void snapshots_free_spent(struct replica *self);
void snapshots_free(struct replica *self);
