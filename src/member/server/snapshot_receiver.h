/* Receives a snapshot from another member, stages it as a store, and tells raft.
 *
 *     pieces ─> two buffers ─> a worker ─┬─ a stream: builds the store ─┬─> answered (204)
 *                                        └─ etcd's file: writes, syncs ─┘
 *            ─> a worker stages the store ─> replica_step_snapshot
 *
 * Only one is received at a time. The sender is answered before the store is staged, because it
 * waits only a few seconds. Until the store is staged, the replica ignores the appends that follow
 * the snapshot. An aborted or refused transfer leaves no files, and the next start removes those
 * that a crash leaves.
 *
 * After a snapshot has filled the disk, the next ones fail at their first bytes, or the leader
 * would read and send its store without end. That lasts until the disk has more space, the snapshot
 * is smaller, or a pause is over.
 *
 * Thread: the core's loop, which leaves the disk to workers until the member stops.
 * Owns: the file and the staged store, until raft has taken it. */
#pragma once

#include "datadir/staged_store.h"
#include "io/worker.h"
#include "peer/peers.h"
#include "server/core.h"

/* Replaces loop, workers and sockets in the simulator. */
struct snapshot_receiver_wire {
    /* Runs job->work, and later job->done where everything else here is called. */
    void (*post)(void *ctx, struct io_job *job);
    uint64_t (*now_ms)(void *ctx);
    /* As peers_snapshot_answer and peers_snapshot_resume. */
    void (*answer)(struct peer_snapshot_in *from, err error);
    void (*resume)(struct peer_snapshot_in *from);
    /* One that came whole cannot be staged. */
    void (*useless)(void *ctx, err error, const char *reason);
    void *ctx;
};

struct snapshot_receiver_config {
    struct io_loop *loop;
    struct io_workers *bulk;
    const struct snapshot_receiver_wire *wire; /* NULL: the two above, and the peers' own; copied */
    struct core *core;
    struct replica *replica;
    struct storage_build_config
        build; /* index, suffix and given_up are set here; parent is copied */
    struct store_settings settings;
};

struct snapshot_receiver;

/* Once, before threads start. */
void snapshot_receiver_register_metrics(void);
struct snapshot_receiver *snapshot_receiver_new(const struct snapshot_receiver_config *config);
/* What a worker is busy with ends early; nothing is stepped any more. */
void snapshot_receiver_give_up(struct snapshot_receiver *self);
/* When the workers have ended and their jobs have come back. NULL is legal. */
void snapshot_receiver_free(struct snapshot_receiver *self);

/* As peers_handler has them. The staged store gets the sender's origin and history. */
void *snapshot_receiver_begin(struct snapshot_receiver *self, const struct raft_message *message,
                              struct origin origin, const struct history *history,
                              struct peer_snapshot_in *from);
bool snapshot_receiver_piece(void *snapshot, struct bytes piece);
void snapshot_receiver_end(void *snapshot);
void snapshot_receiver_cut(void *snapshot);
