/* Compaction: from the request to dead bits. The phases are drawn in store_internal.h.
 *
 * 1. Nothing that a view, a guard's or a pin's holder may still read is marked: the floor is
 *    computed only after the guards of views older than the compaction are gone, since such a
 *    reader may pin below it until then.
 * 2. A put dies when a later change of its key is at or below the floor; a tombstone when it is
 *    below the compaction's revision. The tombstones at that revision stay until the next one,
 *    whose rows therefore begin with them.
 *    A snapshot's pin may lie below a floor that was reached before, for the sake of the tombstones
 *    at the compacted revision (dump.h): rows above the oldest pin are not looked at.
 * 3. Only one compaction is carried out at a time; of those that arrive meanwhile the newest
 *    follows it. It leaves its hash like any other: a member without that hash would answer HashKV
 *    at the compacted revision differently from members that were quicker.
 * 4. Nothing is marked on the strength of a compaction whose own note is not yet synced: marks
 *    outlive a crash by checkpoints and dead bits, and would then lie above the compaction that the
 *    store knows of, until the log has replayed the newer one.
 * 5. Changes of leases, members or users make no revision, and nobody reads their history. They
 *    are swept between compactions too, up to the synced seq and whatever the pins. Otherwise ended
 *    leases would fill a store that is never compacted.
 * 6. After pins are broken, the sweep waits for the guards of that moment. A holder checks its pin
 *    only at the start of a slice, and would silently skip what is dropped during the slice. */
#include "base/bug.h"
#include "base/check.h"
#include "mvcc/store_import.h"
#include "mvcc/store_internal.h"
#include "revlog/revision_key.h"

#include <limits.h>
#include <stdlib.h>

/* Reading a tombstone and taking its key out cost about as much as so many rows. */
#define SWEEP_TOMBSTONE_COST 8

static void store_note_revision(struct mvcc_store *self, const char *name, int64_t revision)
{
    uint8_t scratch[REVISION_KEY_BYTES_MAX];
    struct bytes value = revision_key_put((struct revision_key){.main = revision}, scratch);
    mvcc_store_bucket_put(self, MVCC_BUCKET_META, bytes_str(name), value);
}

/* The first row that a compaction after this one has to look at: the tombstones at its revision. */
static err store_first_at(const struct mvcc_store *self, int64_t revision, uint64_t *ret_seq)
{
    uint64_t before = 0;
    if (revision > 0)
        TRY(revlog_find_revision(self->log, revision - 1, self->seq, &before, NULL));
    *ret_seq = before + 1;
    return OK;
}

static void compaction_start(struct mvcc_store *self, const struct store_compaction *compaction)
{
    self->mark_next = self->mark_first;
    self->space.marked_bytes = revlog_marked_bytes(self->log);
    self->compaction = *compaction;
    self->phase = COMPACT_SCHEDULED;
    self->note_finish = true;
}

err mvcc_store_compact(struct mvcc_store *self, int64_t revision)
{
    CHECK(self->open && !self->in_txn);
    if (revision <= self->compact_revision)
        return ERR_COMPACTED;
    if (revision > self->revision)
        return ERR_FUTURE_REV;
    uint64_t seq;
    TRY(revlog_find_revision(self->log, revision, self->seq, &seq, NULL));
    struct store_compaction compaction = {
        .revision = revision,
        .seq = seq,
        .previous_revision = self->compact_revision,
        .previous_seq = self->compact_seq,
        .hashed = true,
    };
    if (compaction.seq < self->compact_seq)
        compaction.seq = self->compact_seq;
    self->compact_revision = revision;
    self->compact_seq = compaction.seq;
    store_note_revision(self, META_SCHEDULED, revision);
    compaction.noted = self->seq;
    if (self->phase == COMPACT_IDLE || self->phase == COMPACT_BUCKETS)
        compaction_start(self, &compaction);
    else
        self->next = compaction;
    return OK;
}

bool mvcc_store_buckets_are_due(const struct mvcc_store *self, uint64_t changes_min)
{
    const struct store_bucket_sweep *sweep = &self->bucket_sweep;
    bool interrupted = sweep->seq < sweep->end;
    return interrupted || sweep->superseded >= changes_min;
}

bool mvcc_store_compact_buckets(struct mvcc_store *self, uint64_t changes_min)
{
    struct store_bucket_sweep *sweep = &self->bucket_sweep;
    CHECK(self->open && !self->in_txn);
    if (self->phase != COMPACT_IDLE || !mvcc_store_buckets_are_due(self, changes_min))
        return false;
    uint64_t marked = mvcc_store_marked_seq(self);
    *sweep = (struct store_bucket_sweep){.seq = sweep->seq > marked ? sweep->seq : marked,
                                         .end = self->seq};
    self->phase = COMPACT_BUCKETS;
    return true;
}

err store_compaction_resume(struct mvcc_store *self, int64_t finished, int64_t scheduled)
{
    /* Sweep again from the checkpoint's floor. Later marks are lost, and the replay may have
     * brought back keys that were removed. */
    self->mark_first = self->loaded_floor + 1;
    if (self->replay_first && self->replay_first < self->mark_first)
        self->mark_first = self->replay_first;
    self->compact_revision = scheduled > finished ? scheduled : finished;
    if (self->compact_revision < 0)
        return OK;
    TRY(revlog_find_revision(self->log, self->compact_revision, self->seq, &self->compact_seq,
                             NULL));
    struct store_compaction compaction = {
        .revision = self->compact_revision,
        .seq = self->compact_seq,
        .noted = self->seq,
        .previous_revision = finished,
    };
    compaction_start(self, &compaction);
    self->note_finish = scheduled > finished;
    return OK;
}

/* ── Guards of older views ──────────────────────────────────────────────────────────────────── */

static void compaction_guards_gone(struct epoch_item *item)
{
    struct store_grace *grace = (struct store_grace *)item;
    if (grace->store) {
        grace->store->grace = NULL;
        grace->store->phase = COMPACT_HASH;
    }
    free(grace);
}

void store_compaction_published(struct mvcc_store *self)
{
    if (self->phase != COMPACT_SCHEDULED)
        return;
    struct store_grace *grace = calloc(1, sizeof(*grace));
    CHECK(grace);
    grace->store = self;
    self->grace = grace;
    self->phase = COMPACT_GRACE;
    if (self->compaction.hashed)
        mvcc_hash_begin_compaction(&self->hash, self->compaction.previous_revision,
                                   self->compaction.previous_seq, self->compaction.revision,
                                   self->compaction.seq);
    epoch_retire(self->epoch, &grace->retired, compaction_guards_gone);
}

void store_compaction_free(struct mvcc_store *self)
{
    if (self->grace)
        self->grace->store = NULL;
    if (self->phase >= COMPACT_GRACE && self->compaction.hashed)
        mvcc_hash_done(&self->hash);
}

/* ── Phases ─────────────────────────────────────────────────────────────────────────────────── */

static err sweep_hash(struct mvcc_store *self, unsigned *budget, struct revlog_fault *fault)
{
    bool done = true;
    if (self->compaction.hashed) {
        struct mvcc_view view;
        mvcc_store_peek(self, &view);
        err e = mvcc_hash_run(&self->hash, &view, budget, &done);
        if (!err_ok(e) && fault)
            *fault = self->hash.fault;
        TRY(e);
    }
    if (!done)
        return OK;
    if (self->compaction.hashed) {
        if (self->hash_count == MVCC_COMPACT_HASHES_MAX) {
            memmove(self->hashes, self->hashes + 1,
                    (MVCC_COMPACT_HASHES_MAX - 1) * sizeof(self->hashes[0]));
            self->hash_count--;
        }
        self->hashes[self->hash_count++] =
            (struct mvcc_compact_hash){.revision = self->compaction.revision,
                                       .compact_revision = self->compaction.previous_revision,
                                       .hash = self->hash.hash,
                                       .is_ambiguous = self->hash.kept <= 0};
        mvcc_hash_done(&self->hash);
        self->compaction.hashed = false;
    }
    self->phase = COMPACT_MARK;
    return OK;
}

/* Marks a tombstone below the compaction, and removes its key from the index if it has no later
 * change. If the tombstone is damaged its key is unknown, and stays in the index as a dead one
 * until a start leaves it out. Failing instead would end the member again at each start. */
static err sweep_tombstone(struct mvcc_store *self, uint64_t seq, struct revlog_fault *fault)
{
    struct mvcc_record record;
    struct bytes key;
    struct mvcc_head head;
    err e = revlog_read_ahead(self->log, seq, &self->mark_ahead, &record, fault);
    if (!err_is(e, ERR_CORRUPT)) {
        TRY(e);
        TRY(mvcc_record_key(&record, &key));
        if (mvcc_index_find(self->index, key, &head) && head.seq == seq)
            mvcc_index_remove(self->index, key);
    }
    TRY(revlog_mark_dead(self->log, seq, fault));
    self->swept_count++;
    return OK;
}

static err mark_superseded(struct mvcc_store *self, const struct revlog_row *row,
                           struct revlog_fault *fault)
{
    if (row->prev)
        TRY(revlog_mark_dead(self->log, row->prev, fault));
    return row->kind == MVCC_BUCKET_DELETE ? revlog_mark_dead(self->log, row->seq, fault) : OK;
}

static err sweep_row(struct mvcc_store *self, const struct revlog_row *row, unsigned *budget,
                     struct revlog_fault *fault)
{
    TRY(mark_superseded(self, row, fault));
    int64_t kept_from = self->compaction.revision + BUG(tombstone_at_compaction_dropped);
    if (row->kind != MVCC_TOMBSTONE || row->main >= kept_from)
        return OK;
    *budget -= *budget < SWEEP_TOMBSTONE_COST ? *budget : SWEEP_TOMBSTONE_COST;
    return sweep_tombstone(self, row->seq, fault);
}

static void store_raise_floor(struct mvcc_store *self)
{
    if (self->compaction.noted > self->synced_seq && !BUG(sweep_before_sync))
        return;
    uint64_t floor = self->compaction.seq;
    mvcc_pins_want(&self->pins, floor);
    uint64_t pinned = mvcc_pins_oldest(&self->pins);
    if (pinned < floor && !BUG(sweep_ignores_pins))
        floor = pinned;
    if (self->synced_seq < floor && !BUG(sweep_before_sync))
        floor = self->synced_seq;
    if (floor > self->floor)
        self->floor = floor;
}

/* *ret_more false: waits for a pin or a sync. */
static err sweep_mark(struct mvcc_store *self, unsigned *budget, bool *ret_more,
                      struct revlog_fault *fault)
{
    store_raise_floor(self);
    struct revlog_rows rows;
    uint64_t end = mvcc_pins_oldest(&self->pins);
    self->is_held = end < self->compaction.seq;
    if (end > self->floor || BUG(sweep_ignores_pins))
        end = self->floor;
    if (self->mark_next <= end)
        revlog_rows_begin(&rows, self->log, self->mark_next, end);
    while (self->mark_next <= end && *budget > 0) {
        struct revlog_row row;
        bool found;
        TRY(revlog_rows_next(&rows, &row, &found, fault));
        if (!found) {
            self->mark_next = end + 1;
            break;
        }
        --*budget;
        TRY(sweep_row(self, &row, budget, fault));
        self->swept_count += row.prev != 0;
        store_space_swept(self, &row);
        self->mark_next = row.seq + 1;
    }
    *ret_more = self->mark_next <= end;
    if (self->mark_next > self->space.pinned_seq)
        self->space.pinned_bytes = 0;
    if (self->mark_next > self->compaction.seq) {
        self->is_held = self->readers_cancelled = false;
        self->marked_seq = self->compaction.seq;
        mvcc_pins_want(&self->pins, 0);
        self->phase = COMPACT_TRIM;
        self->trim_started = false;
        *ret_more = true;
    }
    return self->is_held && !*ret_more ? store_space_count_pinned(self, budget, ret_more, fault)
                                       : OK;
}

static void compaction_end(struct mvcc_store *self)
{
    self->phase = COMPACT_IDLE;
    if (self->next.revision != STORE_NO_COMPACTION) {
        struct store_compaction next = self->next;
        self->next.revision = STORE_NO_COMPACTION;
        compaction_start(self, &next);
    }
}

static err sweep_trim(struct mvcc_store *self, unsigned *budget)
{
    uint64_t first_at;
    bool done = mvcc_index_trim(self->index, self->floor, !self->trim_started, budget);
    self->trim_started = true;
    if (!done)
        return OK;
    TRY(store_first_at(self, self->compaction.revision, &first_at));
    if (self->note_finish)
        store_note_revision(self, META_FINISHED, self->compaction.revision);
    self->mark_first = BUG(tombstone_at_compaction_dropped) ? self->compaction.seq + 1 : first_at;
    compaction_end(self);
    return OK;
}

/* Marks what the small buckets' changes after *seq and up to `end` supersede. Advances *seq. */
static err mark_buckets(struct mvcc_store *self, uint64_t *seq, uint64_t end, unsigned *budget,
                        struct revlog_fault *fault)
{
    struct revlog_rows rows;
    revlog_rows_begin(&rows, self->log, *seq + 1, end);
    for (; *budget && *seq < end; --*budget) {
        struct revlog_row row;
        bool found;
        TRY(revlog_rows_next(&rows, &row, &found, fault));
        if (found && (row.kind == MVCC_BUCKET_PUT || row.kind == MVCC_BUCKET_DELETE))
            TRY(mark_superseded(self, &row, fault));
        *seq = found ? row.seq : end;
    }
    return OK;
}

/* Rule 5. *ret_more false: done, or waits for a sync. */
static err sweep_buckets(struct mvcc_store *self, unsigned *budget, bool *ret_more,
                         struct revlog_fault *fault)
{
    struct store_bucket_sweep *sweep = &self->bucket_sweep;
    uint64_t end = sweep->end < self->synced_seq ? sweep->end : self->synced_seq;
    TRY(mark_buckets(self, &sweep->seq, end, budget, fault));
    *ret_more = sweep->seq < end;
    if (sweep->seq >= sweep->end) {
        self->bucket_marked_seq = sweep->seq;
        self->phase = COMPACT_IDLE;
    }
    return OK;
}

err mvcc_store_import_sweep(struct mvcc_store *self)
{
    uint64_t seq = 0;
    unsigned budget = UINT_MAX;
    return mark_buckets(self, &seq, self->seq, &budget, NULL);
}

err mvcc_store_sweep(struct mvcc_store *self, unsigned *budget, bool *ret_more,
                     struct revlog_fault *fault)
{
    CHECK(self->open && !self->in_txn);
    bool more = true;
    while (*budget > 0 && more) {
        switch (self->phase) {
        case COMPACT_IDLE:
        case COMPACT_SCHEDULED:
        case COMPACT_GRACE:
            more = false;
            break;
        case COMPACT_BUCKETS:
            TRY(sweep_buckets(self, budget, &more, fault));
            break;
        case COMPACT_HASH:
            TRY(sweep_hash(self, budget, fault));
            break;
        case COMPACT_MARK:
            TRY(sweep_mark(self, budget, &more, fault));
            break;
        case COMPACT_TRIM:
            TRY(sweep_trim(self, budget));
            break;
        }
    }
    *ret_more = more;
    return OK;
}

int64_t mvcc_store_held_revision(const struct mvcc_store *self)
{
    return self->is_held ? self->compaction.revision : 0;
}

void mvcc_store_expire_pins(struct mvcc_store *self, uint64_t now_ms)
{
    if (self->phase == COMPACT_MARK && mvcc_pins_expire(&self->pins, now_ms))
        self->phase = COMPACT_SCHEDULED; /* rule 6 */
}

unsigned mvcc_store_cancel_readers(struct mvcc_store *self, struct mvcc_reader *ret_oldest)
{
    struct mvcc_reader readers[MVCC_PIN_READERS_MAX];
    if (self->phase != COMPACT_MARK)
        return 0;
    unsigned count = mvcc_pins_readers(&self->pins, self->compaction.seq, readers);
    if (count == 0)
        return 0;
    mvcc_pins_cancel(&self->pins, self->compaction.seq);
    self->readers_cancelled = true;
    self->phase = COMPACT_SCHEDULED; /* rule 6 */
    *ret_oldest = readers[0];
    return count;
}

void mvcc_store_synced(struct mvcc_store *self, uint64_t seq)
{
    CHECK(seq >= self->synced_seq);
    self->synced_seq = seq;
}

uint64_t mvcc_store_swept_count(const struct mvcc_store *self)
{
    return self->swept_count;
}

bool mvcc_store_is_swept(const struct mvcc_store *self)
{
    return self->phase == COMPACT_IDLE;
}

bool mvcc_store_is_accounted(const struct mvcc_store *self)
{
    return mvcc_store_is_swept(self) ||
           (self->is_held && self->space.pinned_seq >= self->compact_seq);
}

bool mvcc_store_waits_for_views(const struct mvcc_store *self)
{
    return self->phase == COMPACT_SCHEDULED || self->phase == COMPACT_GRACE;
}

uint64_t mvcc_store_floor(const struct mvcc_store *self)
{
    return self->floor;
}

uint64_t mvcc_store_marked_seq(const struct mvcc_store *self)
{
    uint64_t swept = mvcc_store_swept_seq(self);
    return self->marked_seq > swept ? self->marked_seq : swept;
}

uint64_t mvcc_store_bucket_marked_seq(const struct mvcc_store *self)
{
    return self->bucket_marked_seq;
}
