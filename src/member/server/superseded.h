/* Renames the store files that etcd has left in DATA/member/snap. They stay valid but frozen once
 * this member goes on in its own store, and backup tools that copy snap/db would silently save the
 * data of the day of the move.
 *
 *     db                ──>  db.superseded-%016x, with the file's index
 *     %016x.snap.db     ──>  %016x.snap.db.superseded-%016x
 *
 * A file keeps its name while etcd can start from it and catch up from the log, so that a move that
 * goes wrong can be undone by starting etcd again. That ends when the log gets a snapshot record
 * beyond the file's index. A quiet member may not write one for months, so it also ends after
 * SUPERSEDED_GRACE_MS. Without the file etcd refuses to start, or replays a log that is complete.
 *
 * The member's store is durable before any of this, and a rename is one step, so a crash leaves
 * either name and the next start goes on. Nothing is deleted, because the files are not ours.
 * With --snap-db-placeholder, a placeholder (datadir/placeholder.h) takes the name `db`.
 *
 * Thread: the core's. */
#pragma once

#include "config/config.h"
#include "io/file.h"
#include "io/loop.h"
#include "replica/replica.h"

#define SUPERSEDED_GRACE_MS ((int64_t)60 * 60 * 1000)

struct superseded {
    struct io_loop *loop;
    const struct replica *replica;
    const struct io_fs *fs;
    const struct config *config;
    struct io_timer timer;
    int64_t begin_ms;      /* by the wall clock, as backup jobs are scheduled */
    bool has_served;       /* until then, nobody is told to remove the files */
    uint64_t oldest_index; /* of the files that still have their names; UINT64_MAX: none */
};

/* Renames what is due, and warns of every renamed file once the member serves. The arguments are
 * borrowed until superseded_stop. */
void superseded_start(struct superseded *self, struct io_loop *loop, const struct replica *replica,
                      const struct io_fs *fs, const struct config *config);
/* Harmless on a zeroed struct. */
void superseded_stop(struct superseded *self);
