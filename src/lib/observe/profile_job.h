/* Takes one profile on a thread of its own. A CPU profile lasts many seconds, and a profile is
 * needed most when the workers are stuck, so no worker does this.
 * Thread: one at a time; no call blocks. Owns: the thread and the result. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

enum profile_kind {
    PROFILE_CPU,
    PROFILE_HEAP,   /* tools show the memory in use at first */
    PROFILE_ALLOCS, /* the same samples; tools show all that was ever allocated */
    PROFILE_THREADS,
};

struct profile_job;

/* duration_ms: for PROFILE_CPU. Fails: ERR_LIMIT if four jobs exist, or there is no thread. */
err profile_job_new(enum profile_kind kind, uint64_t duration_ms, bool as_text,
                    struct profile_job **ret_job);
/* The bytes live as long as the job.
 * Fails: ERR_AGAIN while it runs; ERR_LOCKED if another job samples the same; ERR_LIMIT, ERR_IO. */
err profile_job_result(const struct profile_job *self, struct bytes *ret_profile);
/* Cancels a job that still runs. */
void profile_job_free(struct profile_job *self);
