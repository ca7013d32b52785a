/* A checkpoint: the key index and the small buckets as of about one seq, so that a start need not
 * read the whole revision log. File `%016x.checkpoint` (its seq), little-endian:
 *
 *      0  magic "CORACKP1"
 *      8  blocks, one behind the other:
 *             0  u32  CRC-32C of bytes 4..15 and the payload
 *             4  u32  bytes of the payload
 *             8  u32  number of the block, from 0
 *            12  u32  kind
 *            16       payload
 *
 * Blocks come in this order of kinds:
 *     info      first, one: u64 cluster id, member id, seq, floor; i64 revision, compact revision
 *     segment   a segment of the log and its dead bits: u64 first, last; u32 generation, rows;
 *               u64 words with one bit a row
 *     head      heads sorted by key, none split: varints shared (bytes of the key that are those
 *               of the key before, 0 for a block's first), rest; the rest of the key; varints seq,
 *               main, create, version, blob length, lease, steps, rungs; rungs as varint
 *               differences, each to the one before, the first to 0
 *     bucket    entries sorted by (bucket, key): varints bucket, key length, value length, seq (of
 *               the entry's last change); key; value
 *     end       last, one: u64 heads, bucket entries, segments, greatest seq of a head
 *               or an entry
 *
 * 1. A checkpoint is fuzzy: heads are written under short guards while changes go on. Each head is
 *    at least as new as `seq`. Replaying the log after `seq`, and ignoring changes that are not
 *    newer than their key's head, gives the present state.
 * 2. The dead bits hold all marks of the sweep up to `floor`; the sweep continues from there.
 * 3. The file gets its name only after the log is synced past the greatest seq in it. Otherwise a
 *    crash could leave heads that point to lost changes.
 *
 * Pure: bytes out, bytes in.  Thread: one at a time.
 * The reader checks the whole file before it gives out anything. */
#pragma once

#include "base/buf.h"
#include "base/epoch.h"
#include "revlog/segment.h"

#define CHECKPOINT_BLOCK_BYTES 65536 /* a block is closed at this size */
#define CHECKPOINT_RUNGS_MAX   65536 /* the writer thins a ladder out until it has fewer */
#define CHECKPOINT_ITEM_BYTES  128   /* so many bytes of a key count as one item more in a fill */

struct checkpoint_info {
    uint64_t seq;
    uint64_t floor;
    int64_t revision;
    int64_t compact_revision;
};

/* The newest change of a key, as the index has it. */
struct checkpoint_head {
    struct bytes key; /* lent */
    uint64_t seq;
    int64_t main;
    int64_t create;
    int64_t version;
    int64_t lease;
    uint32_t blob_bytes;
    uint32_t steps;
    uint32_t rung_count;
    const uint64_t *rungs; /* ascending; lent */
};

struct checkpoint_entry {
    enum mvcc_bucket bucket;
    struct bytes key;   /* lent */
    struct bytes value; /* lent */
    uint64_t seq;       /* of its last change */
};

struct checkpoint_segment {
    struct segment_name name;
    uint32_t rows;
    struct bytes dead; /* 64-bit words; lent */
};

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

struct checkpoint_writer {
    struct buf out; /* finished blocks: the caller takes them and clears it */
    struct buf block;
    struct buf last_key;
    uint32_t block_kind;
    uint32_t block_count;
    uint64_t head_count;
    uint64_t entry_count;
    uint64_t segment_count;
    uint64_t greatest_seq;
    enum mvcc_bucket last_bucket;
};

void checkpoint_writer_init(struct checkpoint_writer *self, struct segment_owner owner,
                            const struct checkpoint_info *info);
void checkpoint_writer_done(struct checkpoint_writer *self);
/* Segments first, then heads (keys ascending: CHECK), then entries (CHECK), then the end. */
void checkpoint_writer_segment(struct checkpoint_writer *self, const struct segment *segment);
void checkpoint_writer_head(struct checkpoint_writer *self, const struct checkpoint_head *head);
void checkpoint_writer_entry(struct checkpoint_writer *self, const struct checkpoint_entry *entry);
/* Notes that the next items come from a view at seq. Keys removed up to seq are simply absent, so
 * the log must be synced that far too. */
void checkpoint_writer_reflects(struct checkpoint_writer *self, uint64_t seq);
void checkpoint_writer_end(struct checkpoint_writer *self);

/* The source of heads and entries (store_checkpoint.h). Called on the store thread, which passes
 * its epoch slot: begin and each fill take a guard of their own for one slice. */
struct checkpoint_source {
    void *ctx;
    /* A new checkpoint begins: the newest view's seq, revisions and floor; the cursor goes to the
     * first key. False: not now (nothing was opened yet). */
    bool (*begin)(void *ctx, struct epoch_slot *slot, struct checkpoint_info *ret_info);
    /* Writes at most max heads or entries, in order, from the newest view, and names that view with
     * checkpoint_writer_reflects. Returns false after the last item. */
    bool (*fill)(void *ctx, struct epoch_slot *slot, struct checkpoint_writer *writer,
                 unsigned max);
};

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

struct checkpoint_reader {
    struct bytes bytes; /* the file's, lent */
    struct checkpoint_info info;
    uint64_t head_count;
    uint64_t entry_count;
    uint64_t segment_count;
    uint64_t greatest_seq;
    struct buf key;
    uint64_t *rungs; /* of the head given out last */
    uint32_t rung_capacity;
    size_t next_block;  /* offset */
    struct bytes block; /* what is left of the present one */
    uint64_t last_seen; /* items given out of the present kind */
    uint32_t kind;
};

/* Checks a file piece by piece, and keeps nothing of it. Of zeros at the beginning of the file. */
struct checkpoint_walk {
    uint32_t number; /* of the next block */
    uint32_t kind;   /* of the last one */
};
/* Checks the magic or the block at `offset`, with which `rest` begins, and gives its length.
 * Fails: ERR_TORN if `rest` ends inside it; ERR_CORRUPT. */
err checkpoint_walk_item(struct checkpoint_walk *self, uint64_t offset, struct bytes rest,
                         size_t *ret_len);
bool checkpoint_walk_is_over(const struct checkpoint_walk *self);

/* Checks the whole file: every block, and that the end is there. Nothing is changed on failure.
 * Fails: ERR_CORRUPT; ERR_MISMATCH if it belongs to another store. */
err checkpoint_reader_init(struct checkpoint_reader *self, struct segment_owner owner,
                           struct bytes bytes);
void checkpoint_reader_done(struct checkpoint_reader *self);
/* Position the reader before the first item of a kind. */
void checkpoint_reader_segments(struct checkpoint_reader *self);
void checkpoint_reader_heads(struct checkpoint_reader *self);
void checkpoint_reader_entries(struct checkpoint_reader *self);
/* Read the next item; *ret_found is false at the end. Lent bytes are valid until the next call.
 * Fails: ERR_CORRUPT (right checksums, wrong contents). */
err checkpoint_reader_segment(struct checkpoint_reader *self,
                              struct checkpoint_segment *ret_segment, bool *ret_found);
err checkpoint_reader_head(struct checkpoint_reader *self, struct checkpoint_head *ret_head,
                           bool *ret_found);
err checkpoint_reader_entry(struct checkpoint_reader *self, struct checkpoint_entry *ret_entry,
                            bool *ret_found);
