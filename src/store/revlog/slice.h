/* A slice: one turn of a job that reads the revision log on an event loop.
 *
 *     begin ──> reads ──> end ─┬─> the next slice
 *                              └─> a worker fetches what was cold ──> the next slice
 *
 * Every read that the thread makes between begin and end belongs to the slice, however deep in the
 * calls it is made. So no caller can forget these rules:
 *
 * 1. A read is charged to the slice's budget by its bytes. Charges leave the budget's last unit, so
 *    the step in progress can be finished and counted.
 * 2. A read of a page that is not in memory is a miss. It fails with ERR_AGAIN, and so do all later
 *    reads of files in that slice. Code inside a slice must pass that error up, and must be able to
 *    repeat the step: read first, and change state afterwards.
 * 3. A slice that takes too long loses its budget. This bounds the faults that nothing foretold:
 *    without mincore, or after an eviction a moment ago.
 * 4. If a reader's misses go in a circle, the page cache cannot hold what one step needs. Its next
 *    slice then waits for the disk, for one step.
 * 5. A miss also fetches what the job will read next. The job only names that
 *    (revlog_slice_look_ahead). The slice decides how much of it is fetched, and front/fetcher.h in
 *    which pieces and at what pace.
 *
 * Outside a slice, reads wait for the disk and are charged to nobody.
 * Thread: a slice and its reader belong to one thread. Slices nest, and the innermost counts. */
#pragma once

#include "revlog/segment.h"

struct revlog;

/* Reading so many bytes costs one unit of a budget: about as long as visiting a key. */
#define REVLOG_UNIT_BYTES 4096
#define REVLOG_WANTS_MAX  128

/* Bytes of a segment's files. They are not named by address, because cleaning may unmap them. */
struct revlog_want {
    uint64_t segment_first;
    uint64_t offset;
    uint64_t check_seq; /* of the change to check once it is in memory; 0: none */
    uint32_t bytes;
    bool in_rows;
};

struct revlog_slice;
struct revlog_reader;

struct revlog_reader_ops {
    /* As pages_are_resident. */
    bool (*are_resident)(struct pages_memo *memo, struct bytes map, struct bytes part,
                         uint64_t now_ms);
    /* Starts to fetch the slice's wants, and clears is_waiting when that is done. */
    void (*fetch)(struct revlog_reader *self, const struct revlog_slice *slice);
    /* For rule 3. NULL: no slice takes too long. */
    uint64_t (*clock_ns)(void);
};

/* What a job keeps from slice to slice. All but ops begins as zeros. */
struct revlog_reader {
    const struct revlog_reader_ops *ops;
    uint64_t miss_count, marked_miss; /* for rule 4 */
    bool may_block;                   /* in the next slice */
    bool is_waiting;                  /* for a fetch; a miss meanwhile starts no other */
    bool found_damage;                /* in a fetch's checks */
};

static inline bool revlog_reader_is_waiting(const struct revlog_reader *self)
{
    return self && self->is_waiting;
}

struct revlog_slice {
    struct revlog_slice *outer;
    struct revlog_reader *reader;
    const struct revlog *log;
    unsigned *budget;
    uint64_t now_ms;
    uint64_t deadline_ns; /* 0: the clock has not been read */
    size_t pages;         /* touched since the clock was read */
    uint64_t miss;        /* identifies it; 0: there was none */
    size_t want_bytes;
    unsigned want_count;
    struct revlog_want wants[REVLOG_WANTS_MAX];
};

/* reader NULL: only rule 1 holds. That is for code that cannot repeat its steps. */
void revlog_slice_begin(struct revlog_slice *self, struct revlog_reader *reader,
                        const struct revlog *log, unsigned *budget, uint64_t now_ms);
/* Starts the fetch, if one is needed. Returns the work's outcome, with OK for ERR_AGAIN. */
err revlog_slice_end(struct revlog_slice *self, err outcome);

/* ── Of the thread's current slice; harmless without one ── */

/* For bytes that a caller goes through after revlog_peek. */
void revlog_slice_charge(size_t bytes);
bool revlog_slice_is_spent(void);
/* The outcome of all revlog_check_soon so far.
 * Fails: ERR_AGAIN if some are still to be made; ERR_CORRUPT. */
err revlog_slice_checked(void);
/* Does nothing, except after a miss. Then calls `step` until it returns false or the fetch is full.
 * Each step tries one of the job's next reads, changes nothing of the job, and ignores errors. The
 * first miss of each step is added to the fetch. */
void revlog_slice_look_ahead(bool (*step)(void *ctx), void *ctx);
/* Forgets the miss and all wants, for a job that goes on without those bytes. */
void revlog_slice_withdraw(void);

/* ── For the reads of this folder. `part` lies in one of the segment's two mappings. ── */

/* Call before touching `part`. A miss fetches ahead_bytes more. Fails: ERR_AGAIN. */
err revlog_slice_touch(const struct segment *segment, struct bytes part, size_t ahead_bytes);
/* Adds `part` to the fetch if it is cold, without a miss, and sets *ret_added. If it is not cold or
 * the fetch is full, this is revlog_slice_touch. */
err revlog_slice_want(const struct segment *segment, struct bytes part, uint64_t check_seq,
                      bool *ret_added);
/* Whether misses are noticed, so that the thread need not read ahead by itself. */
bool revlog_slice_fetches(void);
