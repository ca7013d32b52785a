/* Cleaning: choosing segments to rewrite, and copying their live records.
 *
 *     neighbours ──pick──> plan ──run (copies records in seq order, in slices)──> new segment
 *
 * A record may be dropped if it is marked dead, with two exceptions:
 * 1. The records that it superseded in older segments must be marked dead on disk too. Once this
 *    record is gone nothing else says so, and the bits in memory end with the process. An older
 *    segment's bits are saved beside it (`.dead`, see dead_file_encode) with the floor at which
 *    they were taken. No record above that floor is dropped. The small buckets have a floor of
 *    their own, because they are also swept between compactions.
 * 2. Both kept checkpoints must know of a deletion, or a replay from the older one would bring the
 *    key back. So no deletion above the older checkpoint is dropped.
 *
 * The change that made a record dead was durable before the mark, and must never be lost. The
 * result's header and the saved dead bits record how far the log was durable at that time. A start
 * refuses a log that ends earlier, because that is rot in the last segment and not a torn write.
 *
 * A plan counts only bytes that are certain to go, and the result's file has no space for more than
 * the rest. So a cleaning frees at least what it planned, and its result is no larger than a new
 * segment or than its only input. That also bounds its memory, which is one row for each record of
 * the result.
 *
 * Every record is verified as it is read and keeps the checksum it had.
 *
 * Pure: segments in, records out to a segment_writer.  Thread: one at a time. */
#pragma once

#include "revlog/segment_writer.h"

#define CLEANING_RUN_MAX 64 /* segments in one plan */

struct cleaning_limits {
    uint64_t segment_bytes;             /* a result should not be larger */
    uint64_t small_bytes;               /* a fuller segment is not rewritten just to merge it */
    uint64_t drop_up_to[SEGMENT_KINDS]; /* by kind: dead records with a greater seq stay */
    unsigned dead_percent;              /* share at which a segment is due */
    /* For a full disk: pick only the oldest segment that is due. That needs the least space,
     * because it has the fewest older dead bits to save, and deletions that must stay are the
     * newest. */
    bool oldest_only;
};

struct cleaning_plan {
    unsigned first; /* index in the table */
    unsigned count;
    uint64_t gain_bytes; /* the segment files shrink by at least this */
};

/* Picks the run of neighbouring sealed segments whose cleaning frees most. Candidates are segments
 * that are more than dead_percent useless, and small neighbours that fit into one.
 * Returns false if there is none. */
bool cleaning_pick(const struct segment_table *table, const struct cleaning_limits *limits,
                   struct cleaning_plan *ret_plan);

/* Whether the segment holds a value that is marked dead. Tombstones hold none. */
bool cleaning_has_dead_value(const struct segment *segment);
/* For a defragmentation: plans to rewrite the segment at `index` alone. Returns false if it is not
 * due and has no dead value. */
bool cleaning_plan_one(const struct segment_table *table, unsigned index,
                       const struct cleaning_limits *limits, struct cleaning_plan *ret_plan);

/* A cleaning in progress. */
struct cleaning_run {
    struct segment *inputs[CLEANING_RUN_MAX]; /* borrowed until done; seq order */
    unsigned count;
    unsigned input; /* the next row to copy */
    uint32_t row;
    uint64_t drop_up_to[SEGMENT_KINDS];
    uint64_t result_bytes; /* at most */
    bool done;
};

void cleaning_run_init(struct cleaning_run *self, const struct segment_table *table,
                       const struct cleaning_plan *plan, const struct cleaning_limits *limits);
/* The floor up to which the older segments' dead bits must be saved before copying begins. */
uint64_t cleaning_run_save_floor(const struct cleaning_run *self, enum mvcc_kind kind);
/* The result's name: the whole range, one generation above all inputs'. */
struct segment_name cleaning_run_name(const struct cleaning_run *self);
/* Bytes that the result's file needs at most. */
uint64_t cleaning_run_bytes(const struct cleaning_run *self);
/* The part of inputs[self->input] in which the next cleaning_run_copy reads records. */
struct bytes cleaning_run_window(const struct cleaning_run *self, uint64_t budget_bytes);
/* Plans records into the writer, until about budget_bytes are planned, the window ends, or all are
 * planned, including the end mark (self->done). Rows that are dropped use up the budget too. Dead
 * records that must stay are marked dead in the result.
 * Fails: ERR_CORRUPT: inputs[self->input] has bad bytes at its row self->row. */
err cleaning_run_copy(struct cleaning_run *self, struct segment_writer *writer,
                      uint64_t budget_bytes);
/* Marks in the result the records that died during the copy. Call it once the inputs are no longer
 * published, so that their bits are final. Looks at `budget` rows from *row on; *ret_more is false
 * when all are done.
 * Fails: ERR_CORRUPT: rows of an input or of the result have changed since the copy. */
err cleaning_run_carry(const struct cleaning_run *self, struct segment *result, uint32_t *row,
                       uint32_t budget, bool *ret_more);

/* ── Saved dead bits, file F-L-G.dead ────────────────────────────────────────────────────────
 *      0  magic "CORADED1"          8  u32  CRC-32C of bytes 12 to the end
 *     12  u32  generation          16  u64  first seq          24  u64  last seq
 *     32  u64  floor: a sweep up to it had set its bits
 *     40  u32  rows
 *     44  u32  how far behind the floor all was durable then (2^32 - 1: so far at least): a log
 * that ends before that has lost what these bits came of 48  words of 64 bits, one bit a row */
struct dead_file {
    uint64_t floor;
    uint64_t synced;
};

void dead_file_encode(const struct segment *segment, const struct dead_file *about,
                      struct buf *out);
size_t dead_file_bytes(const struct segment *segment);
/* Fails: ERR_CORRUPT. */
err dead_file_check(const struct segment *segment, struct bytes file);
/* Sets the bits in segment->dead. Fails: ERR_CORRUPT: then none is set. */
err dead_file_apply(struct segment *segment, struct bytes file, struct dead_file *ret_about);
/* Sets the dead bits from a checkpoint's copy of the segment (same first seq and generation; the
 * copy may have fewer rows). */
void dead_words_apply(struct segment *segment, uint32_t rows, struct bytes words);
