/* A data directory of another etcd: its store, DATA/member/snap/db, is taken over into a store of
 * ours; its write-ahead log goes on as it is. Where that etcd ran on the directory after us, its
 * store is the newer one: it is taken over again, and ours is kept aside.
 *
 *     snap/db               its index is above our store's (or we have none): staged, then named
 *     snap/%016x.snap.db    instead, where the log has that snapshot's record and db is older
 *     store/%016x/imported  in the result: which index it came with. That etcd applies entries
 *                           before its log has them durably, so just this frame may lie beyond the
 *                           log's end
 *
 * From etcd 3.6 on, the file's bucket says who the members are. Up to 3.5 that bucket may be stale:
 * a promoted learner stays a learner there. So the members and the v2 tree come from where those
 * versions take them: from the newest snap/TERM-INDEX.snap, and from the log after it. A term that
 * the file lacks (etcd 3.4) is the log's.
 *
 * Thread: the starting one. */
#pragma once

#include "config/config.h"
#include "datadir/staged_store.h"
#include "wal/log.h"

struct import {
    struct storage_build_config build; /* index and suffix are set here */
    const struct config *config;
    const char *snap_dir; /* DATA/member/snap */
    struct wal_log *log;
    const struct wal_log_recovery *recovery; /* of the log */
    bool will_serve; /* so the settings' name and URLs are the member's, unlike a tool's */
    bool has_store;
    uint64_t store_index; /* of its directory */
    uint64_t frame_index; /* of its newest frame */
    struct arena *arena;
    uint64_t index;        /* import_find: of the store that is to be built; 0: none is */
    const char *path;      /* and from which file */
    uint64_t stored_index; /* the file's own, which may be lower (index_lag.h) */
    bool has_v2_store;     /* of etcd 3.5 or older: in the log, */
    const char *snap_path; /* after this .snap file if it is not NULL */
};

/* Changes nothing. Fails: ERR_MISMATCH (namesake.h); otherwise as import_run. */
err import_find(struct import *self, const char **ret_reason);
/* Builds the store, and names it in place of ours.
 * Fails: ERR_CORRUPT, ERR_DISK_FULL, ERR_ACCESS, ERR_IO, with *ret_reason. */
err import_run(struct import *self, const char **ret_reason);
/* 0 if the file cannot be read, or is the empty one that a failed start of etcd leaves. */
uint64_t import_db_index(const struct io_fs *fs, const char *path);
/* Its cluster version; major 0 if it has none, or cannot be read. */
struct cluster_version import_db_version(const struct io_fs *fs, const char *path);
/* v2's `etcdctl backup` gives member and cluster two new IDs in a row. */
bool import_is_backups_log(struct segment_owner owner);
/* The db of such a backup lists its member once etcd has run on it. */
bool import_db_lists(const struct bolt_file *db, uint64_t member_id);
/* Whether the store in this directory was taken over with just this frame. */
bool import_is_frame(const struct io_fs *fs, const char *parent, uint64_t store_index,
                     uint64_t frame_index);
