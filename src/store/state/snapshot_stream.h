/* A snapshot as a stream of records, which a member can put into a store while it arrives. etcd's
 * file cannot be read before its last page, and has no checksums.
 *
 *      0  u64  magic "CORASNP1"; etcd's file begins with zeros
 *      8  u64  about how many bytes follow
 *     16       records (revlog/record.h):
 *                the entries of the small buckets, as etcd's file would have them
 *                the changes of keys, with the sender's seq and prev
 *                a record of kind MVCC_FRAME without a blob, whose seq counts the records before it
 *
 * state/snapshot.h writes it. The reader trusts nothing in it.
 * Thread: one at a time.  Memory: one record, and one to three bytes for each change. */
#pragma once

#include "base/buf.h"
#include "mvcc/store_import.h"

#define SNAPSHOT_STREAM_HEAD_BYTES 16

/* These append to `out`. Fail: ERR_LIMIT. */
err snapshot_stream_put_head(struct buf *out, uint64_t expected_bytes);
err snapshot_stream_put(struct buf *out, const struct mvcc_record *record);

/* Whether these first bytes of a snapshot hold the head of a stream. */
bool snapshot_stream_begins(struct bytes first, uint64_t *ret_expected_bytes);

struct snapshot_stream {
    struct mvcc_store *store; /* empty at first; gets the small buckets */
    /* Must add the change to the store. prev is a seq of that store, or 0. Whether it is a change
     * of the same key has not been checked. */
    err (*import)(void *ctx, const struct mvcc_import *change, uint64_t prev, bool birth);
    void *import_ctx;
    uint64_t index; /* as raft's message names it, which has no checksum */
    bool has_ended;

    /* inside; begins as zeros */
    struct buf unread;
    uint64_t record_count, change_count;
    uint64_t last_seq; /* the sender's */
    struct buf gaps;   /* between the sender's seqs, as varints */
    struct snapshot_stream_block *blocks;
    size_t block_count, block_cap;
};

void snapshot_stream_done(struct snapshot_stream *self);
/* Takes the bytes after the head, in pieces of any size.
 * Fails: ERR_CORRUPT; ERR_UNSUPPORTED for data of a newer version; as `import`. */
err snapshot_stream_feed(struct snapshot_stream *self, struct bytes piece);
