/* Fills an empty store with another store's contents: the entries of its small buckets, and the
 * changes of its keys with their own revisions. Use it between mvcc_store_new and mvcc_store_open,
 * instead of loading. Each item becomes a change in the tail, which the caller must flush before it
 * is full.
 *
 * The input is not trusted: anything that a store cannot hold is refused.
 * Thread: the core's, or whoever builds the store. */
#pragma once

#include "mvcc/store.h"

/* A change as it stands in etcd's bucket "key". etcd's restore leaves a put without any bytes if it
 * raises the revision; that put counts in the hash but belongs to no key. */
struct mvcc_import {
    int64_t main;
    uint64_t sub;
    bool tombstone;
    struct bytes blob; /* the stored KeyValue */
};

static inline bool mvcc_import_has_key(const struct mvcc_import *change)
{
    return change->blob.len || change->tombstone;
}

/* Whether a record can hold it. */
static inline bool mvcc_import_fits(const struct mvcc_import *change)
{
    return change->main > 0 && change->sub <= UINT32_MAX && change->blob.len <= MVCC_BLOB_BYTES_MAX;
}

/* After a compaction, the first change that is left of a key need not be its creation. */
static inline bool mvcc_import_is_birth(const struct mvcc_head *head, bool was_live)
{
    return head->version == 1 && !was_live;
}

/* The key and the head, without its seq, of a change that has a key. Fails: ERR_CORRUPT. */
err mvcc_import_head(const struct mvcc_import *change, struct bytes *ret_key,
                     struct mvcc_head *ret_head);

/* (main, sub) ascend. Fails: ERR_CORRUPT. */
err mvcc_store_import(struct mvcc_store *self, const struct mvcc_import *change);
/* The same without the index, for a caller that keeps track of the keys by itself. */
err mvcc_store_import_record(struct mvcc_store *self, const struct mvcc_import *change,
                             uint64_t prev, bool birth);
/* Fails: ERR_CORRUPT where key and value are longer than a record can hold. */
err mvcc_store_import_bucket(struct mvcc_store *self, enum mvcc_bucket bucket, struct bytes key,
                             struct bytes value);
/* Ends it: mvcc_store_open with what was imported. Fails: ERR_CORRUPT. */
err mvcc_store_import_end(struct mvcc_store *self);
/* Afterwards, once all changes are written: marks the replaced entries of small buckets as dead. An
 * unfinished import does not outlive a crash, so it waits for no sync. Fails: ERR_CORRUPT. */
err mvcc_store_import_sweep(struct mvcc_store *self);
