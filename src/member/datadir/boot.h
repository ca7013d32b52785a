/* Opens log and store, and prepares what a replica starts from: ids, log, store and state.
 * wal/start.h decides how log and store fit together. There are two ways in: startup_open
 * (startup.h) once in a process, and boot_reopen after each received snapshot.
 *
 *     DATA/member/wal         the write-ahead log (or --wal-dir)
 *     DATA/member/store/%016x the revision log, named by the applied index it began with
 *
 * Thread: the starting one.  Owns: what it opened, until boot_done. */
#pragma once

#include "base/epoch.h"
#include "datadir/opened_store.h"
#include "datadir/remedy.h"
#include "io/worker.h"
#include "replica/replica.h"
#include "state/ids.h"
#include "state/origin.h"
#include "storage/origin_mark.h"
#include "wal/log.h"
#include "wal/start.h"

struct boot_config {
    struct store_settings settings;
    const struct io_fs *fs;
    struct epoch *epoch;
    struct io_workers *workers;
    struct mailbox *log_completions;
    struct mailbox *store_completions;
    uint64_t seed;
    /* Called by log and store; must not return. */
    void (*fatal)(void *ctx, const char *what, const char *file, err e);
    void *fatal_ctx;
    /* Passed on to log and store; 0 and NULL choose their defaults. */
    uint64_t log_segment_bytes, store_segment_bytes, checkpoint_bytes;
    struct tail_limits tail;
    uint64_t (*now_ns)(void *ctx);
    void *now_ctx;
};

/* Entries that the replica begins with in memory. */
#define BOOT_ENTRIES_MAX 512

/* The outcome of reading log or store. */
struct boot_finding {
    err error;
    const char *reason; /* for people, if there is an error */
    bool is_lost_block; /* the device has not returned some bytes, this time */
};

struct boot {
    uint64_t member_id, cluster_id;
    uint64_t log_id;            /* of the log's metadata (log_metadata.h), */
    struct origin log_origin;   /* and this too */
    struct origin origin;       /* of the store (lineage.h) */
    bool is_new;                /* made by this start */
    bool read_failed;           /* the system has refused a read */
    const char *cause;          /* of a wait, for people */
    const char *problem;        /* the identifier of a failed start; NULL: none in particular */
    const char *remedy;         /* for a failed start whose reason is in etcd's words; or NULL */
    struct membership *initial; /* of --initial-cluster, or of the cluster that is joined */
    struct wal_log *log;
    struct wal_log_recovery log_recovery;
    const char *member_dir, *log_dir, *store_parent;
    bool has_store;
    struct opened_store store;
    uint64_t store_index;         /* of its directory */
    struct store_mark store_mark; /* as it was found; zeros if there is none */
    uint64_t installed_index;     /* this start has gone on from a received store; 0: no */
    const char *evidence; /* this start has put a damaged store there (condemned.h); NULL: no */
    const char *imported_from; /* this start has taken over another etcd's store; NULL: no */
    struct replica_start start;
    struct raft_entry entries[BOOT_ENTRIES_MAX];
    struct arena arena; /* paths and reasons */
};

/* Opens a directory that this process has used before, and installs the store that it has received.
 * Fails: any; *ret_reason (arena) is for people. boot_done is to be called whatever the outcome. */
err boot_reopen(struct boot *self, const struct boot_config *config, const char **ret_reason);
/* For stores that are built beside the one in use; index and suffix are the caller's. */
struct storage_build_config boot_build_config(struct boot *self, const struct boot_config *config);
/* Call once the replica runs. Drops the references to its first entries, so that the log can
 * release their segments. */
void boot_handed_on(struct boot *self);
/* Frees whatever was not handed on: everything after a failure, the rest after the replica took the
 * state. The threads of log and store must have stopped. */
void boot_done(struct boot *self);

/* ── The steps of boot_reopen, for a start. They fail as it does. The first four only read. ── */

void boot_init(struct boot *self, const struct boot_config *config);
/* Closes the open store, and sets has_store, store_index and store_mark. */
err boot_find_store(struct boot *self, const struct boot_config *config, const char **ret_reason);
/* Locks and reads the log, unless that is done, and loads the store that was found. */
void boot_load(struct boot *self, const struct boot_config *config, struct boot_finding *ret_log,
               struct boot_finding *ret_store);
/* Where raft begins. A store that did not load counts as absent. A refusal sets *ret_fit too. */
err boot_fit(struct boot *self, const struct boot_config *config, struct wal_start *ret_fit,
             const char **ret_reason);
/* Names the received store. It is to be found and loaded next. */
err boot_install(struct boot *self, const struct boot_config *config, const char **ret_reason);
/* Makes log and store writable, and removes the other stores. If start.lacks_store is set, an empty
 * store is opened instead, under a name that no start takes for the member's. */
err boot_prepare(struct boot *self, const struct boot_config *config, const char **ret_reason);
err boot_fill_start(struct boot *self, const char **ret_reason);

/* So that boot_load reads it again. */
void boot_close_log(struct boot *self);
/* Call before the store is moved: a Windows share renames no directory with open files. */
void boot_close_store(struct boot *self, const struct boot_config *config);
/* What the files say of their origin, also if the store does not load. */
static inline struct origin boot_known_origin(const struct boot *self)
{
    return self->store_mark.origin.revision ? self->store_mark.origin : self->log_origin;
}
struct wal_log_config boot_log_config(struct boot *self, const struct boot_config *config);
/* The path of the store with this index, in the arena. */
const char *boot_store_dir(struct boot *self, uint64_t index);
/* Sets *ret_reason to "WHAT PATH: ERROR; REMEDY", and returns e. */
static inline err boot_refuse(struct boot *self, const char **ret_reason, err e, const char *what,
                              const char *path)
{
    *ret_reason =
        arena_printf(&self->arena, "%s %s: %s; %s", what, path, err_text(e), remedy_of(e));
    return e;
}
