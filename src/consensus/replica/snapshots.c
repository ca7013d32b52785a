/* Snapshots for members that need entries that the leader's log has released: sending and
 * receiving.
 *
 *     raft asks (snapshots_offer) ─> MsgSnap ─> effects.snapshots ─> PEER_SNAPSHOT_SENT or _FAILED
 *
 *     replica_step_snapshot ─> append: record and commit ─> log_done ─> effects.installed
 *
 * Raft is first offered the published index. The message that is handed out carries the index of
 * the view that is newest then, and its sender may choose a later one still. Raft copes with
 * that.
 *
 * Choices, with their reasons:
 *  - A leader whose store began empty sends a new member entries, and no snapshot. A replay
 *    reaches its state. A snapshot also needs a connection to the new member, and carries no
 *    simple tokens.
 *  - A new member of a migrated cluster asks for its snapshot in a borrowed field of its
 *    rejection. The leader need not wait for a probe to tell it from etcd. Early releases of
 *    etcd accept no token after a snapshot, until they restart. */
#include "replica/replica_internal.h"

#include "base/moves.h"

#include <stdlib.h>

err snapshots_offer(void *ctx, struct raft_snapshot *ret_snapshot)
{
    struct replica *self = ctx;
    if (!self->settings.release_log || !self->published.index)
        return ERR_AGAIN;
    *ret_snapshot = (struct raft_snapshot){
        .index = self->published.index,
        .term = self->published.term,
        .conf_state = self->published.conf,
    };
    return OK;
}

void snapshots_take(struct replica *self, const struct raft_message *message)
{
    self->snapshots.items = array_grow(self->snapshots.items, self->snapshots.count,
                                       &self->snapshots.cap, sizeof(struct raft_message *));
    self->snapshots.items[self->snapshots.count++] = raft_message_copy(message);
}

void snapshots_hand_out(struct replica *self)
{
    for (size_t i = 0; i < self->snapshots.count; i++) {
        /* Our own copy, freed by us. */
        struct raft_snapshot *snapshot =
            (struct raft_snapshot *)(uintptr_t)self->snapshots.items[i]->snapshot;
        CHECK(snapshot->index <= self->published.index);
        snapshot->index = self->published.index;
        snapshot->term = self->published.term;
        snapshot->conf_state = self->published.conf;
    }
    self->effects.snapshots = (const struct raft_message *const *)self->snapshots.items;
    self->effects.snapshot_count = self->snapshots.given = self->snapshots.count;
}

void snapshots_free_spent(struct replica *self)
{
    for (size_t i = 0; i < self->snapshots.given; i++)
        raft_message_free(self->snapshots.items[i]);
    self->snapshots.count -= self->snapshots.given;
    CHECK(self->snapshots.count == 0); /* they are taken inside a pass alone */
    self->snapshots.given = 0;
}

void snapshots_free(struct replica *self)
{
    self->snapshots.given = self->snapshots.count;
    snapshots_free_spent(self);
    raft_message_free(self->snapshots.covered);
    free(self->snapshots.items);
}

/* --- towards us -------------------------------------------------------------------------- */

/* The store is discarded once the record is durable, so only an accepted snapshot may get one. No
 * move leads back: a new replica opens the new store. */
static const unsigned install_moves[] = {
    [INSTALL_NONE] = MOVE_TO(INSTALL_ACCEPTED),
    [INSTALL_ACCEPTED] = MOVE_TO(INSTALL_RECORDED),
    [INSTALL_RECORDED] = MOVE_TO(INSTALL_RECORDED), /* a later batch is reported done */
};

static void install_move(struct replica *self, enum install_state to)
{
    DCHECK(move_is_legal(install_moves, self->snapshots.install, to));
    self->snapshots.install = to;
}

void snapshots_note_recorded(struct replica *self)
{
    install_move(self, INSTALL_RECORDED);
}

void replica_set_staging(struct replica *self, bool staging)
{
    self->snapshots.staging = staging;
    self->snapshots.staging_term = raft_term(self->raft);
}

bool snapshots_ignore(const struct replica *self, const struct raft_message *message)
{
    if (message->type != RAFT_MSG_APP || !self->snapshots.staging)
        return false;
    bool is_senders = message->term == self->snapshots.staging_term;
    return message->index + (is_senders ? message->entry_count : 0) > raft_last_index(self->raft);
}

/* Raft has no use for a snapshot whose entries the log holds, but a member without a store has. */
static bool replaces_lost_store(struct replica *self, const struct raft_snapshot *snapshot)
{
    return self->renewal.lacks_store && snapshot->index > self->appends.snapshot_recorded &&
           snapshot->index <= self->log.hard_state.commit &&
           raft_term_at(self->raft, snapshot->index) == snapshot->term;
}

void snapshots_record_covered(struct replica *self)
{
    if (!self->snapshots.covered)
        return;
    appends_record_received(self, self->snapshots.covered->snapshot);
    raft_message_free(TAKE(self->snapshots.covered));
}

bool replica_step_snapshot(struct replica *self, const struct raft_message *message,
                           uint64_t now_ms)
{
    CHECK(message->type == RAFT_MSG_SNAP);
    self->now_ms = now_ms;
    if (self->snapshots.install != INSTALL_NONE || !message->snapshot ||
        !message->snapshot->index || self->stopping)
        return false;
    (void)raft_step(self->raft, message); /* refused: as if it had been lost */
    if (replaces_lost_store(self, message->snapshot))
        self->snapshots.covered = raft_message_copy(message);
    else if (raft_pending_snapshot(self->raft) != message->snapshot->index)
        return false;
    /* The snapshot replaces the store, so it must hold all that the store does. */
    CHECK(self->renewal.lacks_store || message->snapshot->index > self->applied_index);
    install_move(self, INSTALL_ACCEPTED);
    return true;
}
