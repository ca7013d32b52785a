/* A snapshot from the store of a stopped member, also if its write-ahead log is damaged or lost.
 *
 * A store ends with a whole, committed entry, so the snapshot shows a state that the cluster really
 * had. It need not be the newest one. The member's files are not changed.
 *
 * Thread: the program's.  Errors: *ret_reason, in the arena, is for people. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct salvage_options {
    const char *data_dir; /* or a member's folder that was moved away, or a store's own folder */
    const char *wal_dir;  /* "": beside the store */
    const char *file;     /* NULL: only the result is wanted */
    /* Also applies the log's later entries, in memory. As with --force-new-cluster, that includes
     * those not known to be committed, because another member may have acknowledged them. */
    bool replays_log;
    bool may_run; /* the member; the result may then be old, or missing */
};

#define SALVAGE_NEWER_DB \
    "etcd has written newer data to %s; start etcd or Coracle on that directory instead"

struct salvage_result {
    const char *store_dir;
    int64_t revision;
    uint64_t index, term;            /* of the snapshot's last entry */
    uint64_t log_index;              /* of the log's; 0: there is no readable log of this member */
    uint64_t cluster_id, history_id; /* the second is 0 if it is not known */
    const char *newer_db;            /* of etcd, which has run here since; NULL: none */
    bool has_lost_dead_bits;         /* deleted keys may be back */
    bool has_auth;
};

/* Fails: ERR_NOT_FOUND if there is no store; ERR_LOCKED if the member runs; ERR_EXISTS if the file
 * does; ERR_MISMATCH if a log to replay does not continue the store; ERR_USAGE if
 * `wal_dir` should name that log; ERR_CORRUPT; errors of files. */
err salvage_run(const struct salvage_options *options, struct arena *arena,
                struct salvage_result *ret_result, const char **ret_reason);

struct salvage_glance {
    int64_t revision;                             /* 0: the data cannot be read */
    uint64_t index, term, cluster_id, history_id; /* as in salvage_result */
    bool has_auth, has_newer_db;
};
/* What salvage_run finds with the log, or else without it, also beside a running member. It looks
 * in a child process, because the data may be what has crashed its member or exhausted its memory.
 */
struct salvage_glance salvage_glance(const struct salvage_options *options, struct arena *arena);
