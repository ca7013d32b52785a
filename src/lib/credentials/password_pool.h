/* Threads that hash and check passwords, so that a flood of logins does not slow other requests.
 *
 *  1. The workers have the lowest priority: they hardly run on a core that has other work.
 *  2. If no core is ever idle, the pool takes up to a fifth of one core at normal priority.
 *     Without this, nobody could log in to a busy member.
 *  3. Callers take turns. A caller with a thousand waiting jobs delays another caller by one job.
 *  4. The number of jobs is bounded. If the pool is full, the caller with the most waiting jobs
 *     loses its newest job.
 *  5. Threads start when they are first needed. A member without users has none.
 *  6. The pool copies each password, and wipes its copies when the work is done.
 *  7. While keys are being written, one core is left free. A write wakes several threads in turn,
 *     and without an idle core each may wait for the scheduler's next tick, whatever its priority.
 *  8. A password that has lately matched is not hashed again (login_cache.h). The pool looks there
 *     only when the job could begin, and a miss then takes that turn, so guessing gets no faster.
 *  9. A worker cannot be stopped, so a job that is taken from a starved one is hashed twice. After
 *     that, the share of rule 2 is used first for a minute.
 *
 * Thread: one pool serves all loops. A job is posted, cancelled and reported on its own loop.
 * Owns: its threads and jobs. */
#pragma once

#include "credentials/password.h"
#include "io/loop.h"

#define PASSWORD_POOL_JOBS_DEFAULT 4096

struct password_pool;
struct password_job;

struct password_request {
    struct bytes password;
    struct bytes hash; /* password_pool_check only: the stored hash */
    bool skips_cache;  /* password_pool_check only: rule 8 does not hold */
    unsigned cost;     /* password_pool_hash only */
    uint64_t caller;   /* see password_pool_caller */
    struct io_loop *loop;
    /* Called once, in a later pass of `loop`, unless the job is cancelled. The job is then gone.
     * `result` is OK, ERR_AUTH_FAILED for a wrong password, ERR_REQUEST_TOO_MANY_REQUESTS (rule 4),
     * ERR_STOPPED, or an error of password_hash. `hash` is valid during the call. */
    void (*done)(void *ctx, err result, const struct password_hash *hash, bool ran_bcrypt);
    void *ctx;
};

/* `workers_max` 0: one worker for each core. */
struct password_pool *password_pool_new(unsigned workers_max, unsigned jobs_max);
/* Jobs that are left end with ERR_STOPPED, so their loops must still run their tasks. NULL is
 * fine. */
void password_pool_free(struct password_pool *self);

/* Tells the store's revision, for rule 7. Call it whenever a job is posted or reported. */
void password_pool_note_revision(struct password_pool *self, int64_t revision);

/* The identity under which a caller takes its turns: the host of `address` (HOST:PORT; the port is
 * ignored, because new connections cost nothing) and the name of a user that exists. */
uint64_t password_pool_caller(const char *address, struct bytes user);

/* Both copy the request's bytes. Neither fails here: every outcome is reported to `done`. */
struct password_job *password_pool_hash(struct password_pool *self,
                                        const struct password_request *request);
struct password_job *password_pool_check(struct password_pool *self,
                                         const struct password_request *request);
/* `done` is not called after this, and work that has not begun is dropped. NULL is fine. */
void password_job_cancel(struct password_job *job);
