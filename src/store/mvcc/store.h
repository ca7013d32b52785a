/* The store of one member: keys with their revisions, and the small buckets.
 *
 *     closed ──new──> loading ──open──> open ──begin──> in a txn ──end──> open ──publish──> …
 *
 * Transactions run one after the other. Each change gets the next seq and goes into the tail and
 * into the index being built. Readers see nothing of it before mvcc_store_publish, which shows all
 * txns of the batch at once. A txn that changes keys takes the next main revision, and sub counts
 * its changes from 0. Any other txn leaves the revision as it was.
 *
 * 1. The revision is 1 in an empty store, the first write makes 2; compact_revision is -1 at first.
 * 2. A failing call has changed nothing.
 * 3. Publishing is legal only outside a txn.
 * 4. Equal calls give equal revisions, sub-revisions, blobs and errors, on every member. seqs are
 *    local (background facts of compaction take some).
 *
 * Thread: the core, except where a function says otherwise. */
#pragma once

#include "base/buf.h"
#include "mvcc/space.h"
#include "mvcc/view.h"
#include "mvcc/view_pin.h"

struct mvcc_store;

struct mvcc_store_config {
    struct epoch *epoch; /* all three are borrowed and must outlive the store */
    struct revlog *log;  /* its tail is where changes go */
    struct tail *tail;
};

struct mvcc_store *mvcc_store_new(const struct mvcc_store_config *config);
/* No reader may be left. NULL is legal. */
void mvcc_store_free(struct mvcc_store *self);

/* ── Opening ──────────────────────────────────────────────────────────────────────────────────
 * Heads and bucket entries of a checkpoint (keys ascending within each), or none; then every record
 * of the log above it in seq order; then mvcc_store_open. */

/* A head as the checkpoint holds it; dead ones too. CHECK: ascending. */
void mvcc_store_load_head(struct mvcc_store *self, struct bytes key, const struct mvcc_head *head);
void mvcc_store_load_bucket(struct mvcc_store *self, enum mvcc_bucket bucket, struct bytes key,
                            struct bytes value, uint64_t seq);
/* A change not newer than what is there is ignored (checkpoints are fuzzy). The first call ends
 * the loading of heads. Fails: ERR_CORRUPT. */
err mvcc_store_replay(struct mvcc_store *self, const struct mvcc_record *record);
/* Replays (from, to] out of the log, at most *budget records, which it counts down; *from moves on.
 * *ret_done at the end. Fails: ERR_CORRUPT with the place in *fault. */
err mvcc_store_replay_log(struct mvcc_store *self, uint64_t *from, uint64_t to, unsigned *budget,
                          bool *ret_done, struct revlog_fault *fault);
/* last_seq: the greatest seq of all that was loaded, revision at least that of the last record or
 * frame. The revision becomes the greatest of it, the finished and the scheduled compaction; a
 * scheduled compaction that had not finished goes on from where the dead bits allow. Publishes. */
err mvcc_store_open(struct mvcc_store *self, uint64_t last_seq, int64_t revision);

/* ── Transactions ───────────────────────────────────────────────────────────────────────────── */

void mvcc_txn_begin(struct mvcc_store *self);

struct mvcc_put {
    struct bytes key;
    struct bytes value;
    int64_t lease;
    bool ignore_value; /* the value stays; value is not looked at */
    bool ignore_lease;
};
/* What a put or a deletion of one key did. */
struct mvcc_change {
    uint64_t seq;
    int64_t main;
    uint32_t sub;
    struct mvcc_head before; /* of the key; not live where there was none (rungs are not set) */
};
/* ret_change may be NULL. Fails: ERR_KEY_NOT_FOUND (ignore_* and no such key), ERR_CORRUPT (of the
 * previous value), ERR_REQUEST_TOO_LARGE (key or value above what a record can hold). */
err mvcc_txn_put(struct mvcc_store *self, const struct mvcc_put *put,
                 struct mvcc_change *ret_change);

/* Deletes a span in slices, in key order. Between slices the txn stays open and must not be used
 * otherwise. span's bytes must stay unchanged until the end. */
struct mvcc_delete {
    struct mvcc_span span;
    /* Called for each key deleted, with what it was; may be NULL. */
    void (*on_deleted)(void *ctx, struct bytes key, const struct mvcc_change *change);
    void *ctx;
    int64_t deleted;
    struct buf key; /* inside */
};
void mvcc_delete_init(struct mvcc_delete *self, const struct mvcc_span *span);
void mvcc_delete_done(struct mvcc_delete *self);
/* Deletes no more than *budget keys and counts them down; true: done. */
bool mvcc_txn_delete_run(struct mvcc_store *self, struct mvcc_delete *del, unsigned *budget);

/* The number of live keys in the span if a mass deletion suits them, else 0. */
uint64_t mvcc_store_mass_count(const struct mvcc_store *self, const struct mvcc_span *span);
/* A mass deletion: makes the same changes as mvcc_txn_delete_run, but in O(log n) and without
 * telling the caller each key (tombstones.h). Returns the number of keys deleted. */
int64_t mvcc_txn_delete_mass(struct mvcc_store *self, const struct mvcc_span *span);

/* The current revision. */
int64_t mvcc_txn_end(struct mvcc_store *self);

/* The revision that answers within the open txn carry: the new one, once the txn has changed a
 * key. */
int64_t mvcc_txn_revision(const struct mvcc_store *self);

/* An entry of a small bucket, in a txn or outside; takes a seq, no revision. */
void mvcc_store_bucket_put(struct mvcc_store *self, enum mvcc_bucket bucket, struct bytes key,
                           struct bytes value);
/* False: there was none; nothing is written. */
bool mvcc_store_bucket_delete(struct mvcc_store *self, enum mvcc_bucket bucket, struct bytes key);

/* ── Reading on the core, what is not yet published included ────────────────────────────────── */

int64_t mvcc_store_revision(const struct mvcc_store *self);
int64_t mvcc_store_compact_revision(const struct mvcc_store *self);
/* The last seq given out. A range within a txn is read later at this seq, to see the state at its
 * place in the txn. */
uint64_t mvcc_store_seq(const struct mvcc_store *self);
/* The newest change of a key; false if it is not there or dead. */
bool mvcc_store_find(const struct mvcc_store *self, struct bytes key, struct mvcc_head *ret_head);
/* As mvcc_root_prefetch. */
void mvcc_store_prefetch(const struct mvcc_store *self, const struct bytes *keys, unsigned count);
/* Takes time in proportion to the number of segments. */
struct mvcc_space mvcc_store_space(const struct mvcc_store *self);
/* A view of the moment, valid until the next change; for ranges and values in compares. */
void mvcc_store_peek(const struct mvcc_store *self, struct mvcc_view *ret_view);

/* ── Publishing ─────────────────────────────────────────────────────────────────────────────── */

/* Makes all changes so far visible. A view lives until it is replaced and all guards of that time
 * are gone. If an outer view carries the pointer, publish that one between this call and
 * mvcc_store_retire. */
const struct mvcc_view *mvcc_store_publish(struct mvcc_store *self);
/* Retires what the last publish replaced. Call it once readers can no longer get the old view. */
void mvcc_store_retire(struct mvcc_store *self);
/* The newest view. Thread: any, under a guard. */
const struct mvcc_view *mvcc_store_view(const struct mvcc_store *self);
struct mvcc_pins *mvcc_store_pins(struct mvcc_store *self);

/* ── Compaction ───────────────────────────────────────────────────────────────────────────────
 * mvcc_store_compact makes revisions below `revision` unreadable from the next view on and notes
 * scheduledCompactRev. mvcc_store_sweep then, in slices: waits for the guards of older views, makes
 * the hash that is kept (hash.h), marks dead what the floor has passed, takes dead keys out of the
 * index and notes finishedCompactRev.
 *
 * floor = min(seq of the compaction, oldest pin, synced seq). */

/* Legal outside a txn. Fails: ERR_COMPACTED (at or below the compacted revision), ERR_FUTURE_REV,
 * ERR_CORRUPT (where the revision lies).
 */
err mvcc_store_compact(struct mvcc_store *self, int64_t revision);
/* Begins a sweep of the small buckets alone, if no other sweep runs and at least changes_min of
 * their changes were superseded since the last one; a large one counts as several. Returns whether
 * it did. Legal outside a txn. */
bool mvcc_store_compact_buckets(struct mvcc_store *self, uint64_t changes_min);
/* Whether that call would begin a sweep if no other ran. */
bool mvcc_store_buckets_are_due(const struct mvcc_store *self, uint64_t changes_min);
/* All changes up to seq are synced in the revision log. It only grows. */
void mvcc_store_synced(struct mvcc_store *self, uint64_t seq);
/* Does a slice of a compaction's work: at most *budget rows (2,000 take about half a millisecond).
 * Legal only outside a txn. If *ret_more is false, there is nothing to do until a pin, a sync or a
 * compaction moves the floor. The next publish shows the changes to the index. Fails:
 * ERR_CORRUPT. */
err mvcc_store_sweep(struct mvcc_store *self, unsigned *budget, bool *ret_more,
                     struct revlog_fault *fault);
/* Has the newest compaction finished (what Compact with `physical` waits for)? */
bool mvcc_store_is_swept(const struct mvcc_store *self);
/* Whether all that the compactions so far will free has stopped being in use: it is swept, or
 * counted as pinned (space.h). */
bool mvcc_store_is_accounted(const struct mvcc_store *self);
/* A compaction waits to be published, or for the guards of older views. Both are short, and nothing
 * tells the caller when they are over. */
bool mvcc_store_waits_for_views(const struct mvcc_store *self);
/* The revision of the compaction whose last slice found a pin in its way; 0: none. */
int64_t mvcc_store_held_revision(const struct mvcc_store *self);
/* Breaks the idle pins in a compaction's way. */
void mvcc_store_expire_pins(struct mvcc_store *self, uint64_t now_ms);
/* Cancels the named readers in a compaction's way. Returns how many pins they held; if any,
 * *ret_oldest is the reader that was furthest behind. */
unsigned mvcc_store_cancel_readers(struct mvcc_store *self, struct mvcc_reader *ret_oldest);
/* Changes that compactions have let go since the store was opened. */
uint64_t mvcc_store_swept_count(const struct mvcc_store *self);
uint64_t mvcc_store_floor(const struct mvcc_store *self);
/* Every change up to this seq that a finished compaction may drop has been marked dead. Never above
 * the floor. It moves only when a sweep ends, because the marks of an unfinished sweep are
 * incomplete and must not be relied on. */
uint64_t mvcc_store_swept_seq(const struct mvcc_store *self);
/* The limit for cleaning: every change that was superseded by a change up to this seq is marked
 * dead. It may be above swept_seq, because tombstones at the compacted revision are marked only by
 * the next compaction. */
uint64_t mvcc_store_marked_seq(const struct mvcc_store *self);
/* The same for the sweeps of the small buckets. It may be above the floor. */
uint64_t mvcc_store_bucket_marked_seq(const struct mvcc_store *self);
