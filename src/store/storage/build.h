/* Builds a store's directory out of a file of etcd's store: for a snapshot that was restored or
 * received, and for a data directory of etcd.
 *
 *     begin ──load──> (changes of the caller's own: mvcc/store_import.h) ──end──> PARENT/%016x
 *
 * What is being built lies in PARENT/%016x.new; end writes a checkpoint, syncs all and gives it its
 * name, so that a store with a name is whole. Nothing else runs on it: no thread is started.
 *
 * Thread: one at a time, which may block for long.  Owns: the unfinished directory, removed by
 * free. Memory: 1 MiB of changes, and the key index unless without_index is set. */
#pragma once

#include "bolt/reader.h"
#include "mvcc/store_import.h"
#include "storage/origin_mark.h"
#include "storage/storage.h"

#include <stdatomic.h>

struct storage_build;

struct storage_build_config {
    const struct io_fs *fs;
    const char *parent; /* exists; copied */
    uint64_t index;     /* applied: the directory's name, */
    const char *suffix; /* and what follows (storage/storage.h), as ".staged"; NULL: nothing */
    const atomic_bool *given_up; /* set elsewhere: load ends with ERR_CANCELED; may be NULL */
    struct segment_owner owner;
    struct store_mark mark;
    struct history history;  /* of a snapshot's sender, or of a restore; zeroed: not known */
    uint64_t seed;           /* random */
    uint64_t expected_bytes; /* about how large the store will be; 0: not known */
    /* Sorts the keys on the disk (sorted_import.h). The caller must then load, and may neither read
     * nor change keys in storage_build_store. */
    bool without_index;
    bool omits_bumps;        /* in a load that storage_build_bump follows; see snapshot_load */
    struct bytes key_prefix; /* as in snapshot_load; borrowed */
    /* As storage_store_config's: for a write or sync that failed. */
    void (*fatal)(void *ctx, const char *what, const char *file, err e);
    void *fatal_ctx;
};

/* Removes what an earlier build to this index left unfinished. Fails: ERR_IO, ERR_ACCESS,
 * ERR_DISK_FULL. */
err storage_build_begin(const struct storage_build_config *config,
                        struct storage_build **ret_build);
/* Everything in the file, which has passed bolt_file_check.
 * Fails: ERR_CORRUPT with *fault; ERR_DISK_FULL; ERR_CANCELED. */
err storage_build_load(struct storage_build *self, const struct bolt_file *file,
                       bool without_members, struct bolt_fault *fault);
/* In place of load, and only without_index: the next bytes of a stream (state/snapshot_stream.h).
 * *ret_is_whole: they were its last. Fails: as snapshot_stream_feed; ERR_DISK_FULL; ERR_IO. */
err storage_build_feed(struct storage_build *self, struct bytes piece, bool *ret_is_whole);
/* After load or feed: adds one change without a key at this revision, which leaves a gap before it.
 * Fails: ERR_CORRUPT if the store has reached it. */
err storage_build_skip(struct storage_build *self, int64_t revision);
/* The same, with all before it compacted, as etcd's --bump-revision with --mark-compacted. */
err storage_build_bump(struct storage_build *self, int64_t revision);
/* For what the caller imports itself. */
struct mvcc_store *storage_build_store(struct storage_build *self);
/* Ends the import early, for a caller that has to read the store or delete from it. From now on the
 * calls of mvcc/store.h are legal. Fails: ERR_CORRUPT. */
err storage_build_open_store(struct storage_build *self);
struct epoch *storage_build_epoch(struct storage_build *self);
/* Writes changes out if many wait in memory. Fails: ERR_DISK_FULL. */
err storage_build_spill(struct storage_build *self);
/* Takes the entries of small buckets that the caller has replaced out of the quota's account.
 * Fails: ERR_DISK_FULL, ERR_CORRUPT. */
err storage_build_sweep(struct storage_build *self);
/* Closes all by a frame; conf_state is raftpb.ConfState's bytes. Only free may follow.
 * Fails: ERR_CORRUPT, ERR_DISK_FULL, ERR_IO (also where the name is taken). */
err storage_build_end(struct storage_build *self, uint64_t term, struct bytes conf_state);
/* NULL is legal. */
void storage_build_free(struct storage_build *self);
