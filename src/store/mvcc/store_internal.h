/* The store's insides, for store*.c alone. */
#pragma once

#include "index/index.h"
#include "mvcc/hash.h"
#include "mvcc/store.h"
#include "mvcc/store_bucket.h"

/* The phases of a compaction (store_compact.c).
 *
 *     IDLE ─compact─> SCHEDULED ─retire─> GRACE ─guards gone─> HASH ─> MARK ─> TRIM ─> IDLE
 *     IDLE ─compact_buckets─> BUCKETS ─> IDLE
 *
 * BUCKETS    marks the history of the small buckets dead; a compaction interrupts it
 * SCHEDULED  no view shows it yet
 * GRACE      readers of older views may still take pins below it
 * HASH       folds the hash that is kept, before anything vanishes (left out where the compaction
 *            before had not finished)
 * MARK       marks rows dead up to the floor; waits for pins and syncs. If pins are broken, it
 *            goes through SCHEDULED again, because their holders may be within a slice
 * TRIM       takes away ladders that the floor passed */
enum compact_phase {
    COMPACT_IDLE,
    COMPACT_BUCKETS,
    COMPACT_SCHEDULED,
    COMPACT_GRACE,
    COMPACT_HASH,
    COMPACT_MARK,
    COMPACT_TRIM
};

/* Reports when all guards of a moment are gone. It may outlive the store. */
struct store_grace {
    struct epoch_item retired; /* first */
    struct mvcc_store *store;  /* NULL: the store is gone */
};

struct store_compaction {
    int64_t revision;
    uint64_t seq;   /* the last change at or below it */
    uint64_t noted; /* the change that says scheduledCompactRev */
    int64_t previous_revision;
    uint64_t previous_seq;
    bool hashed; /* its hash is to be kept */
};

struct store_bucket_sweep {
    uint64_t seq, end;   /* the last row that was looked at, and the last that is to be */
    uint64_t superseded; /* changes of the small buckets, since the sweep began */
};

/* What the account of space needs beyond the segments' own counts (store_space.c). */
struct store_space {
    uint64_t key_bytes;                  /* live keys, and: */
    _Atomic uint64_t mass_deleted_bytes; /* counted by the threads that compute tombstones */
    uint64_t pinned_bytes, pinned_seq;   /* what the rows from the sweep up to this seq will free */
    uint64_t spared_bytes, spared_seq;   /* the swept tombstones that stay, and the last of them */
    int64_t spared_revision;
    uint64_t marked_bytes; /* revlog_marked_bytes before the row that is being swept */
};

struct mvcc_store {
    struct epoch *epoch;
    struct revlog *log;
    struct tail *tail;
    struct mvcc_index *index;
    struct mvcc_buckets *buckets;

    uint64_t seq;
    int64_t revision;
    int64_t compact_revision;
    uint64_t compact_seq;
    uint64_t lease_moved_seq; /* as in a view */
    bool in_txn;
    uint32_t txn_changes;

    bool loading; /* heads may still be loaded */
    bool open;
    uint64_t replay_first; /* the first seq that was replayed; 0: none */
    uint64_t loaded_floor; /* of the checkpoint; 0: none */

    _Atomic(struct published_view *) published;
    struct epoch_item *replaced; /* the views that were replaced since the last retire */
    struct mvcc_pins pins;

    uint64_t floor;
    uint64_t synced_seq;
    enum compact_phase phase;
    struct store_compaction compaction; /* in progress unless IDLE */
    struct store_compaction next;       /* waits for it; revision -2: none */
    struct store_grace *grace;
    struct mvcc_hash hash;
    struct revlog_ahead mark_ahead;
    uint64_t mark_next;   /* the first row that is not yet looked at */
    uint64_t swept_count; /* changes that compactions have let go since the store was opened */
    uint64_t mark_first;  /* where this sweep began; in IDLE, where the next one begins */
    uint64_t marked_seq;  /* what changes up to here have superseded is marked */
    struct store_bucket_sweep bucket_sweep;
    uint64_t bucket_marked_seq; /* where the last finished one ended */
    struct store_space space;
    bool is_held;           /* the last slice found a pin below the compaction */
    bool readers_cancelled; /* for this compaction */
    bool trim_started;
    bool note_finish; /* else it was noted before the store was opened */
    unsigned hash_count;
    struct mvcc_compact_hash hashes[MVCC_COMPACT_HASHES_MAX];
};

#define STORE_NO_COMPACTION INT64_C(-2)

/* The names of facts in the bucket meta. */
#define META_SCHEDULED "scheduledCompactRev"
#define META_FINISHED  "finishedCompactRev"

/* Call for each change of the key index. `before` is zero for a new key. */
static inline void store_count_head(struct mvcc_store *self, const struct mvcc_head *before,
                                    const struct mvcc_head *head)
{
    if (mvcc_head_is_live(before))
        self->space.key_bytes -= mvcc_record_bytes(before->blob_bytes);
    if (mvcc_head_is_live(head))
        self->space.key_bytes += mvcc_record_bytes(head->blob_bytes);
}

/* A large entry counts as several, or the history of one large role could fill the quota before a
 * sweep is due. */
static inline void store_count_bucket_change(struct mvcc_store *self,
                                             const struct mvcc_record *record)
{
    const size_t usual_bytes = 256;
    if (record->prev)
        self->bucket_sweep.superseded += 1 + record->blob.len / usual_bytes;
}

/* While a pin holds the sweep: counts a slice of what the compactions so far will free.
 * Fails: as revlog_rows_next. */
err store_space_count_pinned(struct mvcc_store *self, unsigned *budget, bool *ret_more,
                             struct revlog_fault *fault);
/* The sweep is done with this row. */
void store_space_swept(struct mvcc_store *self, const struct revlog_row *row);

/* A view now shows the compaction: begins to wait for the guards of older views. */
void store_compaction_published(struct mvcc_store *self);
/* After the log was replayed: what is to be swept again. finished: the last compaction that had
 * ended, -1: none. Fails: ERR_CORRUPT. */
err store_compaction_resume(struct mvcc_store *self, int64_t finished, int64_t scheduled);
void store_compaction_free(struct mvcc_store *self);
