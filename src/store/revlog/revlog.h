/* The revision log as its readers see it: one run of changes in seq order, of which the newest are
 * in the tail and all written ones in segments.
 *
 *     seq ──> tail? ──> record
 *        └──> segment table ──> segment ──> row ──> record in the mapping
 *
 * The table of segments is immutable and is swapped as a whole. A reader takes the newest table,
 * and the tail is trimmed only after that table shows what was written. So a change that has left
 * the tail is always found.
 *
 * Thread: any may read, under a guard of the epoch; only a page fault can block. install and
 * mark_dead: the core.
 * Errors: a bad byte is ERR_CORRUPT and says where in *fault (which may be NULL). The log also
 * remembers it (revlog_is_damaged), so no reader has to report what it finds. Inside a slice
 * (slice.h), every function that can fail with ERR_CORRUPT can also fail with ERR_AGAIN. */
#pragma once

#include "base/epoch.h"
#include "revlog/record.h"
#include "revlog/segment.h"
#include "revlog/slice.h"
#include "revlog/tail.h"

struct revlog;

/* What is known of a change without touching its value. */
struct revlog_row {
    uint64_t seq;
    uint64_t prev;
    int64_t main;
    uint32_t blob_bytes;
    uint32_t crc; /* fold with mvcc_record_crc_bytes(kind, blob_bytes) */
    uint8_t kind;
    uint8_t bucket;
    bool birth; /* first change of a generation */
    bool death; /* a tombstone */
    bool dead;  /* at the floor nothing needs it any more */
};

struct revlog_sizes {
    uint64_t size_bytes;   /* dbSize: up to the segments' ends, without preallocation; never 0 */
    uint64_t in_use_bytes; /* records that are not dead, those in the tail included */
};

/* Starts without segments. epoch and tail are borrowed and outlive it; the tail may be NULL while
 * a store is opened (revlog_set_tail before the first change). */
struct revlog *revlog_new(struct epoch *epoch, struct tail *tail);
/* Retires the table at once; no reader may be left. NULL is legal. */
void revlog_free(struct revlog *self);
void revlog_set_tail(struct revlog *self, struct tail *tail);

/* `found` is called for each damage from now on, on the thread that finds it. Call this before
 * other threads read. */
void revlog_on_damage(struct revlog *self, void (*found)(const struct revlog_fault *fault));
/* For damage that was found in the member's files by other means than the reads below. */
void revlog_note_damage(const struct revlog *self, const struct revlog_fault *fault);
/* The same for damage that no reader has met, and that can be withdrawn. Other damage lasts as long
 * as the log, because a mapping keeps the page that it has lost (base/map_guard.h). */
void revlog_note_finding(const struct revlog *self, const struct revlog_fault *fault);
void revlog_withdraw_findings(const struct revlog *self);
/* Whether any damage is known. *ret_fault (may be NULL) is the latest. */
bool revlog_is_damaged(const struct revlog *self, struct revlog_fault *ret_fault);

/* Reads the change with this seq, and checks both checksums, the seq and the row. The blob is valid
 * until the guard is left. Cleaning may move it afterwards, so ask again by seq under the next
 * guard.
 * Fails: ERR_NOT_FOUND if cleaning dropped it or it never existed; ERR_CORRUPT. */
err revlog_read(const struct revlog *self, uint64_t seq, struct mvcc_record *ret_record,
                struct revlog_fault *fault);
/* The same without checking the blob. The caller must check it before a client can act on it. */
err revlog_peek(const struct revlog *self, uint64_t seq, struct mvcc_record *ret_record,
                struct revlog_fault *fault);
/* Like revlog_peek, for a caller that decodes a KeyValue but does not touch its value's bytes. */
err revlog_peek_key(const struct revlog *self, uint64_t seq, struct mvcc_record *ret_record,
                    struct revlog_fault *fault);
bool revlog_is_in_tail(const struct revlog *self, uint64_t seq);
/* Only the checks of revlog_read. A change in the tail needs none, and is not touched. A slice
 * leaves cold changes to its fetch, many at a time; revlog_slice_checked has their outcome. */
err revlog_check_soon(const struct revlog *self, uint64_t seq, struct revlog_fault *fault);
/* Adds a change that will soon be read to the slice's fetch, if it is cold. That is a miss
 * only if the fetch is full. Fails: as revlog_row. */
err revlog_prefetch(const struct revlog *self, uint64_t seq);
/* For a step of revlog_slice_look_ahead: the same, whatever the outcome. */
void revlog_expect(const struct revlog *self, uint64_t seq);
/* Where the bytes that a slice has wanted are mapped now; widened: as by pages_widen. */
struct bytes revlog_want_place(const struct revlog *self, const struct revlog_want *want,
                               bool widened);
/* The first seq of the segments that a page cache of this size is likely to keep; UINT64_MAX if
 * none. Those are all if they fit. Each byte too many pushes another out as it is read, so of a log
 * of twice the size nothing stays. */
uint64_t revlog_first_cached(const struct revlog *self, uint64_t cache_bytes);
/* Like revlog_read, without the value. Fails: ERR_NOT_FOUND; ERR_CORRUPT. */
err revlog_row(const struct revlog *self, uint64_t seq, struct revlog_row *ret_row,
               struct revlog_fault *fault);

/* Like revlog_read, for a reader that goes through many changes in seq order. If they are not in
 * memory, they are fetched in large pieces instead of page by page. Zero *ahead at the start. */
struct revlog_ahead {
    uintptr_t from, to; /* addresses that are resident or requested */
};
err revlog_read_ahead(const struct revlog *self, uint64_t seq, struct revlog_ahead *ahead,
                      struct mvcc_record *ret_record, struct revlog_fault *fault);
/* Whether revlog_read would get by without the disk (base/pages.h). Never waits for it. */
bool revlog_is_resident(const struct revlog *self, uint64_t seq, uint64_t now_ms);
/* The mapped bytes of a change, unread and unchecked. Empty if no segment has a row for it. */
struct bytes revlog_place(const struct revlog *self, uint64_t seq);

/* The greatest seq whose main <= revision and that is still there; 0 where none is. Binary search
 * over the tail, then over the rows, of which those that the answer rests on are checked. Only seqs
 * <= max_seq are looked at. Fails: ERR_CORRUPT. */
err revlog_find_revision(const struct revlog *self, int64_t revision, uint64_t max_seq,
                         uint64_t *ret_seq, struct revlog_fault *fault);
/* The greatest seq that segments hold. */
uint64_t revlog_written_seq(const struct revlog *self);

/* Rows of (seqs) [from, to] in order, each once, dead ones included, dropped ones skipped, whatever
 * the store thread flushes meanwhile; each group of rows is checked as it is entered. Valid within
 * one guard; go on later with from = last seen + 1. */
struct revlog_rows {
    const struct revlog *log;
    const struct segment_table *table;
    uint64_t next;
    uint64_t to;
    uint32_t segment;   /* in the table */
    uint32_t row;       /* in the segment */
    uint32_t row_count; /* that the segment had when it was entered: its end for this reader */
    bool in_tail;
    bool entered; /* the rows around the first one in this segment have been checked */
};
void revlog_rows_begin(struct revlog_rows *self, const struct revlog *log, uint64_t from,
                       uint64_t to);
/* *ret_found false: the end; then *ret_row is untouched. Fails: ERR_CORRUPT. */
err revlog_rows_next(struct revlog_rows *self, struct revlog_row *ret_row, bool *ret_found,
                     struct revlog_fault *fault);

/* Core: marks a change that no revision at or above the floor needs, unless it is dropped already.
 * Changes that are only in the tail are never marked, because the floor is <= synced.
 * Fails: ERR_CORRUPT. */
err revlog_mark_dead(struct revlog *self, uint64_t seq, struct revlog_fault *fault);
/* Core: the bytes that this call has freed since the log was opened. */
uint64_t revlog_marked_bytes(const struct revlog *self);
/* Like revlog_row, but ignores the tail, which may still hold a change that cleaning has dropped.
 */
err revlog_written_row(const struct revlog *self, uint64_t seq, struct revlog_row *ret_row,
                       struct revlog_fault *fault);
bool revlog_is_dead(const struct revlog *self, uint64_t seq);
void revlog_sizes(const struct revlog *self, struct revlog_sizes *ret_sizes);

/* Core: publishes a new table in which the segments that lie wholly in [first, last] are replaced
 * by added[0..count) (in seq order, inside [first, last], one count of each taken over). The old
 * table, and the segments that it alone named, are released when their guards are gone. A new
 * segment at the end: first = added[0]'s first, last = UINT64_MAX. */
void revlog_install(struct revlog *self, uint64_t first, uint64_t last,
                    struct segment *const added[], unsigned count);
/* The newest table, under a guard or on the core. */
const struct segment_table *revlog_table(const struct revlog *self);
