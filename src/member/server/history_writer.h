/* Stores replica_history and replica_peers_ahead when they have changed. That happens just after
 * each election, so a worker does it, and nothing waits for the files.
 * Thread: the core's.  Owns: nothing. */
#pragma once

#include "datadir/boot.h"
#include "io/worker.h"

struct history_facts {
    struct history history;
    struct member_ids peers_ahead;
};

struct history_writer {
    struct io_job job;
    struct io_workers *workers; /* NULL: it has stopped */
    const struct io_fs *fs;
    const char *store_dir;
    uint64_t log_id;
    struct history_facts newest;
    uint64_t version; /* of `newest` */
    bool is_due;
    uint64_t retry_ms; /* after a failure; 0: the last write succeeded */
    bool is_busy;      /* the rest is the worker's */
    struct history_facts writing;
    bool had_peers_ahead; /* so their file may exist */
    err error;
};

void history_writer_start(struct history_writer *self, struct boot *boot,
                          const struct boot_config *config, struct io_loop *loop);
void history_writer_view_changed(struct history_writer *self, const struct replica *replica);
/* Before the workers are freed. The boot must last until their jobs have come back. */
void history_writer_stop(struct history_writer *self);
