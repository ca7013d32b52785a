/* The key index: every key that has a change above the floor, and its newest change.
 *
 *     root ──> inner nodes ──> leaves ──> heads
 *              live counts     keys       seq, revisions, version, length, lease, ladder
 *
 * A B+tree of 64-wide nodes (index_tree.h has its layout and invariants). A key points to its
 * *head*. An update swings the head pointer (release store) and copies no node: readers of older
 * roots see the new head, find its seq above their own and go back by `prev` (view.h). A birth, a
 * death or a removal copies the path from the root, each node at most once a batch.
 *
 * A deleted key stays in the index, as a dead key, until a compaction removes it. Any number of
 * adjacent keys can be deleted in O(log n): mvcc_index_kill.
 *
 * 1. Nothing that a published root reaches ever changes, except head pointers that swing from a
 *    live head to a newer live head of the same key.
 * 2. So the live counts of a root are exact at the seq of the view that was published with it.
 * 3. Nodes and heads that a batch replaced are freed only after mvcc_index_retire, once no guard
 *    can see them.
 * 4. A key's ladder lists every 16th of its changes, newest last, so that reads of old revisions
 *    can skip ahead. At most one rung is not above the floor. A checkpoint thins a very long one.
 *    The count begins again when the floor has passed the key's newest change.
 *
 * Memory: at most 140 bytes a key of 64 bytes, all told (tests: index_memory).
 * Thread: mvcc_index_*: the core. Cursors, find, count on a published root: any thread under a
 * guard of the epoch. */
#pragma once

#include "base/buf.h"
#include "base/bytes.h"
#include "base/epoch.h"
#include "base/err.h"
#include "index/span.h"

struct mvcc_index;
struct tree_node; /* a root is one; NULL: the empty index */

/* The number of changes between two rungs of a key's ladder. */
#define MVCC_LADDER_STEP 16

/* The newest change of a key. */
struct mvcc_head {
    uint64_t seq;
    int64_t main;    /* mod_revision; of a dead key the revision of its death */
    int64_t create;  /* 0: dead */
    int64_t version; /* 0: dead */
    int64_t lease;
    uint32_t blob_bytes;   /* of the stored KeyValue; meaningless if dead */
    uint32_t steps;        /* changes since the last rung, or since the first known one */
    const uint64_t *rungs; /* ascending seqs, lent as long as the head; NULL without a ladder */
    uint32_t rung_count;
};

static inline bool mvcc_head_is_live(const struct mvcc_head *self)
{
    return self->version != 0;
}

/* The tombstone of a key. */
struct mvcc_death {
    uint64_t seq;
    int64_t main;
};

/* epoch is borrowed and outlives the index. */
struct mvcc_index *mvcc_index_new(struct epoch *epoch);
/* No reader may be left. NULL is legal. */
void mvcc_index_free(struct mvcc_index *self);

/* Core: in the root being built. */
bool mvcc_index_find(const struct mvcc_index *self, struct bytes key, struct mvcc_head *ret_head);
/* Makes head the newest change of key (its rungs and steps are not looked at: the index keeps the
 * ladder itself, cut at floor_seq). head->seq is above the one it replaces (CHECK).
 * key: at most MVCC_KEY_BYTES_MAX (CHECK). */
void mvcc_index_put(struct mvcc_index *self, struct bytes key, const struct mvcc_head *head,
                    uint64_t floor_seq);
/* For an import: a find and a put without a floor, in one descent. Returns the head that it has
 * replaced, without its ladder, or zeros for a new key. */
struct mvcc_head mvcc_index_exchange(struct mvcc_index *self, struct bytes key,
                                     const struct mvcc_head *head);
/* Deletes `count` live keys from this rank on (mvcc_root_rank), in O(log n). Their tombstones have
 * consecutive seqs from `first` on, in key order.
 * Returns the root from just before. Any thread may read these keys and their heads' seqs and sizes
 * in it, under a guard, until mvcc_index_release passes the last tombstone. */
const struct tree_node *mvcc_index_kill(struct mvcc_index *self, uint64_t rank, uint64_t count,
                                        struct mvcc_death first);
/* Releases the roots that mvcc_index_kill kept for tombstones below this seq. Guards entered from
 * now on must not read those roots. */
void mvcc_index_release(struct mvcc_index *self, uint64_t seq);
/* The key leaves the index. False: it was not there. */
bool mvcc_index_remove(struct mvcc_index *self, struct bytes key);
/* Frees ladders that the floor has passed, and counts *budget down. restart begins at the first
 * ladder again. Returns true once all have been visited. */
bool mvcc_index_trim(struct mvcc_index *self, uint64_t floor_seq, bool restart, unsigned *budget);
/* Appends while the index is loaded from sorted heads: each key above the last one (CHECK), the
 * index empty before the first. Rungs and steps of the head are taken over as they stand.
 * Ended by mvcc_index_load_done; between them nothing else is called. */
void mvcc_index_load(struct mvcc_index *self, struct bytes key, const struct mvcc_head *head);
void mvcc_index_load_done(struct mvcc_index *self);
/* Extends each ladder of at least rungs_min rungs into the past. prev_of gives the change of the
 * same key before `seq`, or 0 where the ladder is to end. Legal before the first publish of a key.
 */
void mvcc_index_extend_ladders(struct mvcc_index *self, uint32_t rungs_min,
                               uint64_t (*prev_of)(void *ctx, uint64_t seq), void *ctx);

/* The root being built, for the core's own reading within a batch. */
const struct tree_node *mvcc_index_root(const struct mvcc_index *self);
/* Ends the batch: the root is immutable from now on, the next change copies. The caller publishes
 * it, and then calls mvcc_index_retire: everything that the batch replaced is retired. */
const struct tree_node *mvcc_index_publish(struct mvcc_index *self);
void mvcc_index_retire(struct mvcc_index *self);

/* Bytes held for keys, heads and nodes. */
uint64_t mvcc_index_bytes(const struct mvcc_index *self);
/* The summed length of the keys, live or dead, that are longer than MVCC_LONG_KEY_BYTES. */
#define MVCC_LONG_KEY_BYTES 4096
uint64_t mvcc_index_long_key_bytes(const struct mvcc_index *self);

/* ── Reading a root ─────────────────────────────────────────────────────────────────────────── */

bool mvcc_root_find(const struct tree_node *root, struct bytes key, struct mvcc_head *ret_head);
/* Makes the coming lookups of these keys cheaper than they are one by one. It changes nothing. */
#define MVCC_PREFETCH_KEYS 16
void mvcc_root_prefetch(const struct tree_node *root, const struct bytes *keys, unsigned count);
/* Live keys in the span, at the seq that the root was published with. O(log n). */
uint64_t mvcc_root_count(const struct tree_node *root, const struct mvcc_span *span);
uint64_t mvcc_root_live(const struct tree_node *root);
/* The number of live keys below key. O(log n). */
uint64_t mvcc_root_rank(const struct tree_node *root, struct bytes key);

/* Iterates over a root in either key order, dead keys included. Valid within one guard. To continue
 * under a later guard, seek to the key after (or before) the last one seen. */
#define TREE_DEPTH_MAX 48
struct mvcc_cursor {
    const struct tree_node *path[TREE_DEPTH_MAX];
    uint16_t slot[TREE_DEPTH_MAX];
    int depth;               /* of the leaf; -1: not at a key */
    struct mvcc_death death; /* below a marker: of the leaf's first live word; else seq is 0 */
};
/* At the first key >= key. */
void mvcc_cursor_seek(struct mvcc_cursor *self, const struct tree_node *root, struct bytes key);
/* At the last key < key (BYTES_NONE with last: at the last key of all). */
void mvcc_cursor_seek_before(struct mvcc_cursor *self, const struct tree_node *root,
                             struct bytes key, bool last);
/* At the live key with this rank, if there is one. */
void mvcc_cursor_seek_rank(struct mvcc_cursor *self, const struct tree_node *root, uint64_t rank);
/* From a dead key to the nearest live key after it (or before it), in O(log n). Stays where it is
 * at a live key or at no key. */
void mvcc_cursor_skip_dead(struct mvcc_cursor *self, bool backwards);
static inline bool mvcc_cursor_valid(const struct mvcc_cursor *self)
{
    return self->depth >= 0;
}
void mvcc_cursor_next(struct mvcc_cursor *self);
void mvcc_cursor_prev(struct mvcc_cursor *self);
void mvcc_cursor_head(const struct mvcc_cursor *self, struct mvcc_head *ret_head);
/* For a walk that reads the rungs of all heads; call it at each key. Ladders lie anywhere, so it
 * asks for those of a whole leaf at once. */
void mvcc_cursor_prefetch_rungs(const struct mvcc_cursor *self);
size_t mvcc_cursor_key_bytes(const struct mvcc_cursor *self);
/* Writes the key's mvcc_cursor_key_bytes bytes. */
void mvcc_cursor_key(const struct mvcc_cursor *self, uint8_t *out);
/* Replaces the contents of `into` by the key, and leaves space for one more byte. */
struct bytes mvcc_cursor_copy_key(const struct mvcc_cursor *self, struct buf *into);
/* As bytes_compare(the cursor's key, key), without making the key. */
int mvcc_cursor_compare(const struct mvcc_cursor *self, struct bytes key);
