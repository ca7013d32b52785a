#include "front/fetcher.h"

#include "base/budget.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/pages.h"
#include "io/resources.h"

#include <stdlib.h>

/* The log's syncs and the store's flushes queue behind our reads, so all fetches together give the
 * disk about this much work at a time. */
#define BATCH_NS        (12 * NS_PER_MS)
#define BATCH_READS_MIN 6u
/* A read counts once more for each such part of it. */
#define READ_BYTES (PAGES_PIECE_BYTES / 2)

struct fetch {
    struct io_job job;
    struct fetcher *fetcher;
    struct io_workers *workers; /* may be gone once the fetch has begun */
    struct epoch *epoch;
    const struct revlog *log;
    atomic_bool has_begun, cancelled;
    bool found_damage; /* the worker's, until the job has come back */
    unsigned count;
    struct revlog_want wants[] __attribute__((counted_by(count)));
};

static atomic_uint batch_reads = BATCH_READS_MIN;
static atomic_uint running_count; /* of fetches, which share batch_reads */

/* ── On the worker ──────────────────────────────────────────────────────────────────────────── */

/* The seq from which on wants are widened. A lone value says nothing about its neighbours, unless
 * it is to be checked: only large answers ask for that. */
static uint64_t first_widened(const struct fetch *self, struct epoch_slot *slot)
{
    if (self->count == 1 && !self->wants[0].check_seq)
        return UINT64_MAX;
    uint64_t cache_bytes = io_resources_cache_bytes();
    epoch_enter(self->epoch, slot);
    uint64_t first = revlog_first_cached(self->log, cache_bytes);
    epoch_leave(slot);
    return first;
}

/* Gives the disk up to *reads reads for the wants from `at` on, and counts them down. Neighbouring
 * records are one read. Returns the first want that is left. */
static unsigned request_batch(const struct fetch *self, struct epoch_slot *slot,
                              uint64_t widened_seq, unsigned at, unsigned *reads)
{
    struct bytes run = BYTES_NONE;
    for (; at < self->count; at++) {
        const struct revlog_want *want = &self->wants[at];
        epoch_enter(self->epoch, slot);
        struct bytes place = revlog_want_place(self->log, want, want->segment_first >= widened_seq);
        epoch_leave(slot);
        uintptr_t offset = (uintptr_t)place.data - (uintptr_t)run.data;
        if (offset <= run.len) {
            run.len = offset + place.len > run.len ? offset + place.len : run.len;
            continue;
        }
        if (*reads == 0)
            break;
        budget_spend(reads, 1 + place.len / READ_BYTES);
        pages_request(run);
        run = place;
    }
    pages_request(run);
    return at;
}

/* A guard keeps the segment mapped. Each lasts for one want only, because the core can free nothing
 * meanwhile. */
static void await_want(struct fetch *self, struct epoch_slot *slot, uint64_t widened_seq,
                       const struct revlog_want *want)
{
    struct mvcc_record record;
    epoch_enter(self->epoch, slot);
    if (want->segment_first >= widened_seq)
        pages_keep(revlog_want_place(self->log, want, true));
    if (!want->check_seq)
        pages_touch(revlog_want_place(self->log, want, false));
    else if (err_is(revlog_read(self->log, want->check_seq, &record, NULL), ERR_CORRUPT))
        self->found_damage = true;
    epoch_leave(slot);
}

static void fetch_work(struct io_job *job)
{
    struct fetch *self = LIST_ENTRY(job, struct fetch, job);
    self->has_begun = true;
    struct epoch_slot *slot = epoch_thread_slot(self->epoch);
    uint64_t widened_seq = first_widened(self, slot);
    running_count++;
    for (unsigned at = 0; at < self->count && !self->cancelled;) {
        unsigned reads = batch_reads, unused = 1 + (reads - 1) / running_count;
        uint64_t due_ns = clock_mono_ns() + BATCH_NS;
        unsigned end = request_batch(self, slot, widened_seq, at, &unused);
        for (; at < end && !self->cancelled; at++)
            await_want(self, slot, widened_seq, &self->wants[at]);
        if (clock_mono_ns() > due_ns)
            batch_reads = reads / 2 > BATCH_READS_MIN ? reads / 2 : BATCH_READS_MIN;
        else if (unused == 0)
            batch_reads = reads + 1;
    }
    running_count--;
}

/* ── On the loop ────────────────────────────────────────────────────────────────────────────── */

static void fetch_done(struct io_job *job)
{
    struct fetch *self = LIST_ENTRY(job, struct fetch, job);
    if (!self->cancelled) {
        struct fetcher *fetcher = self->fetcher;
        fetcher->fetch = NULL;
        fetcher->reader.is_waiting = false;
        fetcher->reader.found_damage |= self->found_damage;
        if (fetcher->wake)
            fetcher->wake(fetcher);
    }
    free(self);
}

static void fetch_start(struct revlog_reader *reader, const struct revlog_slice *slice)
{
    struct fetcher *fetcher = LIST_ENTRY(reader, struct fetcher, reader);
    const struct fetcher_config *config = fetcher->config;
    struct fetch *self = calloc(1, sizeof(*self) + slice->want_count * sizeof(self->wants[0]));
    CHECK(self && !fetcher->fetch);
    self->job = (struct io_job){.work = fetch_work, .done = fetch_done, .loop = config->loop};
    self->fetcher = fetcher;
    self->workers = config->workers;
    self->epoch = config->epoch;
    self->log = slice->log;
    self->count = slice->want_count;
    memcpy(self->wants, slice->wants, self->count * sizeof(self->wants[0]));
    fetcher->fetch = self;
    io_workers_post(config->workers, &self->job);
}

void fetcher_init(struct fetcher *self, const struct fetcher_config *config,
                  void (*wake)(struct fetcher *self))
{
    static const struct revlog_reader_ops ops = {pages_are_resident, fetch_start, clock_mono_ns};
    *self = (struct fetcher){.reader.ops = &ops, .config = config, .wake = wake};
}

/* The queue holds at most one fetch for each fetcher, so the bounds on requests also bound it while
 * the disk hangs and clients keep trying. */
void fetcher_cancel(struct fetcher *self)
{
    struct fetch *fetch = self->fetch;
    if (fetch && !fetch->has_begun && io_workers_withdraw(fetch->workers, &fetch->job))
        free(fetch);
    else if (fetch)
        fetch->cancelled = true;
    fetcher_init(self, self->config, self->wake);
}
