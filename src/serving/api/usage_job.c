#include "api/usage_job.h"

#include "base/check.h"
#include "base/clock.h"
#include "mvcc/usage_walk.h"

#include <stdlib.h>

#define GUARD_BUDGET 1000 /* keys under one guard */
#define SLICE_MS     1

struct usage_job {
    struct usage_job_config config;
    struct io_job job;
    struct io_timer rest;
    bool at_worker, cancelled;

    /* The worker's, while it has the job. */
    struct usage_walk walk;
    uint64_t seen_seq;
    bool saw_writes; /* since the slice before */
    bool is_over;
    err error;
};

static atomic_uint job_count;

static void run_slice(struct io_job *job)
{
    struct usage_job *self = LIST_ENTRY(job, struct usage_job, job);
    struct epoch_slot *slot = epoch_thread_slot(self->config.epoch);
    uint64_t end_ns = clock_mono_ns() + SLICE_MS * NS_PER_MS;
    uint64_t seq_before = self->seen_seq;
    do {
        unsigned budget = GUARD_BUDGET;
        epoch_enter(self->config.epoch, slot);
        const struct mvcc_view *view = replica_view_get(self->config.replica)->mvcc;
        self->seen_seq = view->seq;
        self->error = usage_walk_run(&self->walk, view, &budget, &self->is_over);
        epoch_leave(slot);
    } while (!self->is_over && !self->error.code && clock_mono_ns() < end_ns);
    self->saw_writes = self->seen_seq != seq_before;
}

static void job_free(struct usage_job *self)
{
    usage_walk_done(&self->walk);
    free(self);
    job_count--;
}

static void to_worker(void *ctx)
{
    struct usage_job *self = ctx;
    self->at_worker = true;
    io_workers_post(self->config.workers, &self->job);
}

static void came_back(struct io_job *job)
{
    struct usage_job *self = LIST_ENTRY(job, struct usage_job, job);
    self->at_worker = false;
    if (self->cancelled) {
        job_free(self);
    } else if (self->is_over || self->error.code) {
        self->config.done(self->config.ctx, self->error, self->walk.tally);
        job_free(self);
    } else if (self->saw_writes) {
        io_loop_timer_after(self->config.loop, &self->rest, SLICE_MS);
    } else {
        to_worker(self);
    }
}

struct usage_job *usage_job_start(const struct usage_job_config *config,
                                  const struct usage_query *query)
{
    struct usage_job *self = calloc(1, sizeof(*self));
    CHECK(self);
    job_count++;
    self->config = *config;
    self->job = (struct io_job){.work = run_slice, .done = came_back, .loop = config->loop};
    io_timer_init(&self->rest, to_worker, self);
    usage_walk_init(&self->walk, query);
    to_worker(self);
    return self;
}

void usage_job_cancel(struct usage_job *self)
{
    if (!self)
        return;
    io_loop_timer_stop(self->config.loop, &self->rest);
    self->cancelled = true;
    if (!self->at_worker)
        job_free(self);
}

unsigned usage_job_count(void)
{
    return job_count;
}
