/* Runs a usage walk (mvcc/usage_walk.h) on a background worker, so that neither its length nor a
 * cold disk holds up a loop. While the store is being written, the job rests after each slice for
 * as long as the slice took, which leaves the processor to the writers.
 * Thread: the loop's. */
#pragma once

#include "io/worker.h"
#include "mvcc/usage_tally.h"
#include "replica/replica.h"

struct usage_job;

struct usage_job_config {
    /* Borrowed. The job is cancelled before the workers are freed, and these before the store. */
    struct io_loop *loop;
    struct io_workers *workers;
    struct epoch *epoch;
    const struct replica *replica;
    /* Called once, outside of any guard, unless the job is cancelled first. Job and tally are freed
     * afterwards. `e` is OK or ERR_CORRUPT. */
    void (*done)(void *ctx, err e, struct usage_tally *tally);
    void *ctx;
};

struct usage_job *usage_job_start(const struct usage_job_config *config,
                                  const struct usage_query *query);
/* Not from `done` on. NULL is legal. */
void usage_job_cancel(struct usage_job *self);
/* Jobs of the process that have not been freed yet. Thread: any. */
unsigned usage_job_count(void);
