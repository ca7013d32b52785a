#include "front/cold_values.h"

#include "base/check.h"
#include "base/pages.h"
#include "front/front_internal.h"

#include <stdlib.h>

/* One fetch is small, so that a long list neither holds a worker nor fills the disk's queue. */
#define CHANGES_MAX 128
#define BYTES_MAX   ((size_t)512 << 10)
/* Cancelled fetches stay in the workers' queue. If the disk hangs and clients keep trying, the loop
 * reads for itself beyond this number, which slows the clients down and bounds the memory. */
#define FETCHES_MAX 32768

enum cold_state { COLD_NOTING, COLD_FETCHING, COLD_FETCHED };

struct cold {
    struct io_job job;
    struct request *request;
    struct epoch *epoch;
    const struct revlog *log;
    enum cold_state state;
    atomic_bool cancelled; /* the request is gone */
    bool is_damaged;       /* the worker's, until COLD_FETCHED */
    size_t bytes;
    unsigned count;
    uint64_t seqs[CHANGES_MAX];
};

static atomic_uint fetch_count;

/* ── On the worker ──────────────────────────────────────────────────────────────────────────── */

/* Gives the disk all reads at once, with neighbouring records as one read. */
static void request_all(const struct cold *self, struct epoch_slot *slot)
{
    struct bytes run = BYTES_NONE;
    for (unsigned i = 0; i < self->count && !self->cancelled; i++) {
        epoch_enter(self->epoch, slot);
        struct bytes place = revlog_place(self->log, self->seqs[i]);
        epoch_leave(slot);
        if (place.data == bytes_end(run)) {
            run.len += place.len;
        } else {
            pages_request(run);
            run = place;
        }
    }
    pages_request(run);
}

/* A guard keeps the segment mapped. Each lasts for one change only, because the core can free
 * nothing meanwhile. */
static void fetch(struct io_job *job)
{
    struct cold *self = LIST_ENTRY(job, struct cold, job);
    struct epoch_slot *slot = epoch_thread_slot(self->epoch);
    request_all(self, slot);
    for (unsigned i = 0; i < self->count && !self->cancelled; i++) {
        struct mvcc_record record;
        epoch_enter(self->epoch, slot);
        if (err_is(revlog_read(self->log, self->seqs[i], &record, NULL), ERR_CORRUPT))
            self->is_damaged = true;
        epoch_leave(slot);
    }
}

/* ── On the front ───────────────────────────────────────────────────────────────────────────── */

static void fetched(struct io_job *job)
{
    struct cold *self = LIST_ENTRY(job, struct cold, job);
    fetch_count--;
    self->state = COLD_FETCHED;
    if (self->cancelled)
        free(self);
    else if (self->request->job)
        front_add_job(self->request, self->request->job);
}

static struct cold *cold_new(struct request *request, const struct revlog *log)
{
    const struct front_config *config = &request->front->config;
    struct cold *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->job = (struct io_job){.work = fetch, .done = fetched, .loop = config->loop};
    self->request = request;
    self->epoch = config->epoch;
    self->log = log;
    return self;
}

bool cold_note(struct cold **self, struct request *request, const struct mvcc_view *view,
               uint64_t seq, size_t bytes)
{
    uint64_t now_ms = io_loop_now_ms(request->front->config.loop);
    if (revlog_is_resident(view->log, seq, now_ms) || fetch_count >= FETCHES_MAX)
        return false;
    if (!*self)
        *self = cold_new(request, view->log);
    struct cold *cold = *self;
    CHECK(cold->state == COLD_NOTING && cold->count < CHANGES_MAX);
    cold->seqs[cold->count++] = seq;
    cold->bytes += bytes;
    return true;
}

bool cold_is_full(const struct cold *self)
{
    return self && (self->count == CHANGES_MAX || self->bytes >= BYTES_MAX);
}

bool cold_is_damaged(const struct cold *self)
{
    return self && self->state == COLD_FETCHED && self->is_damaged;
}

bool cold_wait(struct cold **self)
{
    struct cold *cold = *self;
    if (!cold)
        return false;
    if (cold->state == COLD_FETCHED) {
        free(TAKE(*self));
        return false;
    }
    if (cold->state == COLD_NOTING) {
        cold->state = COLD_FETCHING;
        fetch_count++;
        io_workers_post(cold->request->front->config.readers, &cold->job);
    }
    list_remove(&cold->request->node);
    return true;
}

void cold_cancel(struct cold *self)
{
    if (self && self->state == COLD_FETCHING)
        self->cancelled = true;
    else
        free(self);
}
