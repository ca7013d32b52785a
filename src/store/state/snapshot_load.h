/* The other way: what a file of etcd's store holds, put into an empty store of ours.
 *
 *     snapshot_facts_read     index, term, members, versions, as the bucket meta has them
 *     snapshot_load_begin ──run…──> the store has it all; mvcc_store_import_end opens it
 *
 * The file may be anything: run bolt_file_check on it first, so that it is known to end and to be
 * in order. Values are copied into the store's tail: the caller writes that out between runs.
 *
 * Not taken over: meta's consistent_index, term and confState, which a store of ours keeps in its
 * frames, and buckets that etcd does not name.
 *
 * Thread: whoever builds the store.  Owns: nothing; the file's bytes are borrowed.
 * Errors: ERR_CORRUPT, with the page and what is wrong in *fault where the file's form is. */
#pragma once

#include "bolt/reader.h"
#include "mvcc/store_import.h"
#include "state/members.h"

struct snapshot_facts {
    uint64_t index;          /* consistent_index; 0: none */
    uint64_t term;           /* 0: none (3.4 and older) */
    struct bytes conf_state; /* raftpb.ConfState as JSON; empty: none (3.4 and older) */
    struct bytes version;    /* storageVersion; empty: none (3.5 and older) */
    int64_t scheduled;       /* compact revision; -1: none */
    int64_t finished;
    struct cluster_version cluster_version; /* major 0: none */
    /* etcd 3.5 or older may have run on the file, so its term and members may be stale. Those
     * versions leave the storage version of a newer etcd's snapshot in place. */
    bool is_before_3_6;
    bool is_too_new; /* by its storage version or its cluster version */
    /* Made by `etcdctl backup` of etcd 3.3 or 3.4. It has no members, and often no bucket of keys.
     */
    bool is_v2_backup;
    struct bytes v2_store; /* the JSON of MVCC_META_V2_BACKUP; empty: none counts */
};

/* The bytes in *ret_facts point into the file. */
err snapshot_facts_read(const struct bolt_file *file, struct snapshot_facts *ret_facts,
                        struct bolt_fault *fault);
/* Whether authentication is on. Safe in a file that is not checked; damage counts as off. */
bool snapshot_has_auth(const struct bolt_file *file);
/* The revision of the bump that ends the file, if its compaction is still to come; else 0. That
 * compaction drops earlier bumps, so a restore and an import of this file omit them. */
int64_t snapshot_pending_bump(const struct bolt_file *file, const struct snapshot_facts *facts);
/* For a snapshot that comes entry by entry, and is said to be of this index.
 * Fails: ERR_CORRUPT if the entry is a malformed fact or names a later index; ERR_UNSUPPORTED if it
 * names a version that is too new. */
err snapshot_facts_check_entry(enum mvcc_bucket bucket, struct bytes key, struct bytes value,
                               uint64_t index);

struct snapshot_load {
    bool without_members; /* members and members_removed stay empty; set after begin */
    bool keys_alone;      /* the small buckets are left out; likewise */
    /* Leaves out the changes without a key, because another follows. To etcd they are versions of
     * one key, so its hash counts only the last. */
    bool omits_bumps;
    struct bytes key_prefix; /* changes of other keys are checked, and left out */
    /* If set, takes the changes of keys in place of mvcc_store_import. They come last. */
    err (*import)(void *ctx, const struct mvcc_import *change);
    void *import_ctx;

    /* inside */
    const struct bolt_file *file;
    struct bolt_cursor at;
    unsigned bucket;
    bool in_bucket;
    struct bytes last_revision; /* as it is stored, without a tombstone's mark */
};

void snapshot_load_begin(struct snapshot_load *self, const struct bolt_file *file);
/* Puts at most *budget entries into the store, and counts them down. */
err snapshot_load_run(struct snapshot_load *self, struct mvcc_store *store, unsigned *budget,
                      bool *ret_done, struct bolt_fault *fault);
/* For a load without_members: puts these in their place, with their version if they have one. */
err snapshot_load_members(const struct membership *members, struct mvcc_store *store);
/* One entry of a small bucket, unless it is among those that are not taken over. */
err snapshot_load_small(struct mvcc_store *store, enum mvcc_bucket bucket, struct bytes key,
                        struct bytes value);
