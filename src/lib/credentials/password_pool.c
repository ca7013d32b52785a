/* Three kinds of threads meet here:
 *
 *     loops --queue, under a lock--> dispatcher --a copy of the work--> workers
 *       ^                             |   ^                                |
 *       +---------- a task -----------+   +---------- the result ----------+
 *
 * A thread of the lowest priority may stop for seconds at any instruction. Therefore no other
 * thread ever waits for a worker: a worker takes no lock, never touches a job, and is not joined.
 * If the workers get no CPU time, the dispatcher does their jobs and ignores their late results. */
#include "credentials/password_pool.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/crc.h"
#include "base/url.h"
#include "credentials/fair_queue.h"
#include "credentials/login_cache.h"
#include "io/background.h"
#include "io/resources.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdlib.h>

#define WORKERS_MAX   64
#define NICE_MOST     39                 /* reaches the lowest priority from any other */
#define WRITTEN_MS    1000               /* rule 7 holds for this long after a write */
#define HELP_NS       UINT64_C(10000000) /* the dispatcher begins no further job after this */
#define REST_FACTOR   4                  /* it rests this many times as long as it has worked */
#define BUSY_MS       60000              /* rule 9 holds for this long after a worker has starved */
#define STARVED_SHARE 10                 /* workers starve below one tenth of a core */

struct work {
    uint8_t password[PASSWORD_BYTES_MAX + 1]; /* the extra byte shows that it is too long */
    size_t password_len;
    bool check;
    unsigned cost;
    struct password_hash hash; /* the input of a check, or the result of hashing */
    err result;
};

struct password_job {
    struct work work;
    struct login_digest digest; /* of a check whose turn has come, if has_digest */
    bool uses_cache;
    bool has_digest;
    bool ran_bcrypt;
    struct password_pool *pool;
    struct fair_item item;
    atomic_bool queued; /* changed under the pool's lock */
    struct io_task task;
    struct io_loop *loop;
    /* NULL: cancelled */
    void (*done)(void *ctx, err result, const struct password_hash *hash, bool ran_bcrypt);
    void *ctx;
};

struct worker {
    struct password_pool *pool;
    sem_t wake;
    atomic_bool busy; /* while set, `work` belongs to the worker, otherwise to the dispatcher */
    struct work work;
    /* Used by the dispatcher only. */
    struct password_job *job;
    uint64_t job_number;
    clockid_t cpu_clock;
};

struct password_pool {
    atomic_uint references; /* the owner and each worker */
    atomic_bool stopping;
    _Atomic int64_t revision; /* as last reported */
    _Atomic uint64_t written_until_ms;
    sem_t wake; /* of the dispatcher */
    pthread_mutex_t lock;
    struct fair_queue queue; /* under the lock */
    bool started;            /* under the lock */
    pthread_t dispatcher;
    /* Used by the dispatcher only. */
    struct login_cache logins;
    uint64_t jobs_assigned;
    uint64_t busy_until_ms;
    unsigned worker_count;
    unsigned workers_max;
    struct worker workers[] __attribute__((counted_by(workers_max)));
};

static void work_run(struct work *self)
{
    struct bytes password = bytes_of(self->password, self->password_len);
    if (!self->check)
        self->result = password_hash(password, self->cost, NULL, &self->hash);
    else if (password_matches(password, bytes_str(self->hash.text)))
        self->result = OK;
    else
        self->result = ERR_AUTH_FAILED;
    explicit_bzero(self->password, sizeof(self->password));
}

static void job_report(struct io_task *task)
{
    struct password_job *job = LIST_ENTRY(task, struct password_job, task);
    if (job->done)
        job->done(job->ctx, job->work.result, &job->work.hash, job->ran_bcrypt);
    free(job);
}

static void job_finish(struct password_job *job, err result)
{
    explicit_bzero(job->work.password, sizeof(job->work.password));
    explicit_bzero(&job->digest, sizeof(job->digest));
    job->work.result = result;
    job->task.run = job_report;
    io_loop_post(job->loop, &job->task);
}

/* The job of an item that has just left the queue. NULL stays NULL. */
static struct password_job *job_dequeued(struct fair_item *item)
{
    if (!item)
        return NULL;
    struct password_job *job = LIST_ENTRY(item, struct password_job, item);
    job->queued = false;
    return job;
}

static struct password_job *pop_job(struct password_pool *self)
{
    pthread_mutex_lock(&self->lock);
    struct password_job *job = job_dequeued(fair_queue_pop(&self->queue));
    pthread_mutex_unlock(&self->lock);
    return job;
}

static bool jobs_wait(struct password_pool *self)
{
    pthread_mutex_lock(&self->lock);
    bool waiting = self->queue.count > 0;
    pthread_mutex_unlock(&self->lock);
    return waiting;
}

static void pool_unref(struct password_pool *self)
{
    if (atomic_fetch_sub(&self->references, 1) > 1)
        return;
    for (unsigned i = 0; i < self->workers_max; i++) {
        sem_destroy(&self->workers[i].wake);
        explicit_bzero(&self->workers[i].work, sizeof(struct work));
    }
    sem_destroy(&self->wake);
    pthread_mutex_destroy(&self->lock);
    fair_queue_done(&self->queue);
    explicit_bzero(&self->logins, sizeof(self->logins));
    free(self);
}

/* ---- workers ---------------------------------------------------------------------------- */

static void *worker_main(void *ctx)
{
    struct worker *self = ctx;
    (void)pthread_setname_np(pthread_self(), "bcrypt");
    /* Not SCHED_IDLE: the kernel then takes this core for idle, and wakes other threads on it. */
    io_background_enter(NICE_MOST);
    for (;;) {
        if (sem_wait(&self->wake) != 0)
            continue;
        if (!self->busy)
            break; /* woken without work: the pool stops */
        work_run(&self->work);
        self->busy = false;
        sem_post(&self->pool->wake);
    }
    pool_unref(self->pool);
    return NULL;
}

/* A worker without work, started if necessary. NULL if there is none. */
static struct worker *free_worker(struct password_pool *self)
{
    bool spares_core = self->workers_max > 1 && clock_mono_ms() < self->written_until_ms;
    unsigned allowed = self->workers_max - spares_core;
    for (unsigned i = 0; i < self->worker_count && i < allowed; i++)
        if (!self->workers[i].busy && !self->workers[i].job)
            return &self->workers[i];
    if (self->worker_count >= allowed)
        return NULL;
    struct worker *worker = &self->workers[self->worker_count];
    pthread_t thread;
    if (pthread_create(&thread, NULL, worker_main, worker) != 0)
        return NULL;
    CHECK(pthread_getcpuclockid(thread, &worker->cpu_clock) == 0);
    CHECK(pthread_detach(thread) == 0);
    self->references++;
    self->worker_count++;
    return worker;
}

/* ---- the dispatcher --------------------------------------------------------------------- */

/* The next job that needs bcrypt, or NULL. Call it only when that job can begin (rule 8). */
static struct password_job *next_job(struct password_pool *self)
{
    for (struct password_job *job; (job = pop_job(self)); job_finish(job, OK)) {
        const struct work *work = &job->work;
        job->has_digest =
            job->uses_cache &&
            login_cache_digest(&self->logins, &work->hash,
                               bytes_of(work->password, work->password_len), &job->digest);
        if (!job->has_digest || !login_cache_has(&self->logins, &job->digest, clock_mono_ms()))
            return job;
    }
    return NULL;
}

static void finish_hashed(struct password_pool *self, struct password_job *job, err result)
{
    if (job->has_digest && err_ok(result))
        login_cache_add(&self->logins, &job->digest, clock_mono_ms());
    job->ran_bcrypt = true;
    job_finish(job, result);
}

static void collect_results(struct password_pool *self)
{
    for (unsigned i = 0; i < self->worker_count; i++) {
        struct worker *worker = &self->workers[i];
        if (!worker->job || worker->busy)
            continue;
        worker->job->work.hash = worker->work.hash;
        finish_hashed(self, TAKE(worker->job), worker->work.result);
    }
}

static void assign_jobs(struct password_pool *self)
{
    while (jobs_wait(self)) {
        struct worker *worker = free_worker(self);
        struct password_job *job = worker ? next_job(self) : NULL;
        if (!job)
            return;
        worker->job = job;
        worker->job_number = self->jobs_assigned++;
        worker->work = job->work;
        worker->busy = true;
        sem_post(&worker->wake);
    }
}

static struct worker *worker_with_oldest_job(struct password_pool *self)
{
    struct worker *oldest = NULL;
    for (unsigned i = 0; i < self->worker_count; i++) {
        struct worker *worker = &self->workers[i];
        if (worker->job && (!oldest || worker->job_number < oldest->job_number))
            oldest = worker;
    }
    return oldest;
}

/* Takes the most urgent job away from a worker, or else from the queue. NULL if there is none. */
static struct password_job *take_over_job(struct password_pool *self)
{
    struct worker *worker = worker_with_oldest_job(self);
    if (!worker)
        return next_job(self);
    self->busy_until_ms = clock_mono_ms() + BUSY_MS;
    return TAKE(worker->job);
}

static uint64_t cpu_ns(clockid_t clock)
{
    struct timespec time = {0};
    (void)clock_gettime(clock, &time);
    return (uint64_t)time.tv_sec * NS_PER_S + (uint64_t)time.tv_nsec;
}

static uint64_t workers_cpu_ns(const struct password_pool *self)
{
    uint64_t sum_ns = 0;
    for (unsigned i = 0; i < self->worker_count; i++)
        sum_ns += cpu_ns(self->workers[i].cpu_clock);
    return sum_ns;
}

static void sleep_until(struct password_pool *self, uint64_t end_ns)
{
    const struct timespec end = {(time_t)(end_ns / NS_PER_S), (long)(end_ns % NS_PER_S)};
    (void)sem_clockwait(&self->wake, CLOCK_MONOTONIC, &end);
}

/* Keeps the workers supplied for `span_ns`. False if the jobs have run out or the pool stops. */
static bool dispatch_for(struct password_pool *self, uint64_t span_ns)
{
    uint64_t end_ns = clock_mono_ns() + span_ns;
    for (;;) {
        collect_results(self);
        assign_jobs(self);
        if (self->stopping || (!worker_with_oldest_job(self) && !jobs_wait(self)))
            return false;
        if (clock_mono_ns() >= end_ns)
            return true;
        sleep_until(self, end_ns);
    }
}

/* Does jobs at normal priority. Returns until when the dispatcher must then rest. */
static uint64_t help_workers(struct password_pool *self)
{
    uint64_t start_ns = cpu_ns(CLOCK_THREAD_CPUTIME_ID);
    uint64_t spent_ns = 0;
    for (struct password_job *job; spent_ns < HELP_NS && (job = take_over_job(self));) {
        work_run(&job->work);
        finish_hashed(self, job, job->work.result);
        spent_ns = cpu_ns(CLOCK_THREAD_CPUTIME_ID) - start_ns;
    }
    return clock_mono_ns() + spent_ns * REST_FACTOR;
}

static void wait_for_jobs(struct password_pool *self)
{
    uint64_t expiry_ms = login_cache_expire(&self->logins, clock_mono_ms());
    if (expiry_ms == UINT64_MAX)
        (void)sem_wait(&self->wake);
    else
        sleep_until(self, expiry_ms * NS_PER_MS);
}

static void *dispatcher_main(void *ctx)
{
    struct password_pool *self = ctx;
    uint64_t rest_until_ns = 0;
    (void)pthread_setname_np(pthread_self(), "passwords");
    while (!self->stopping) {
        if (clock_mono_ms() < self->busy_until_ms && clock_mono_ns() >= rest_until_ns &&
            !worker_with_oldest_job(self))
            rest_until_ns = help_workers(self);
        uint64_t before_ns = workers_cpu_ns(self);
        if (!dispatch_for(self, HELP_NS * REST_FACTOR)) {
            if (!self->stopping)
                wait_for_jobs(self);
            continue;
        }
        bool starved = workers_cpu_ns(self) - before_ns < HELP_NS * REST_FACTOR / STARVED_SHARE;
        if (starved && clock_mono_ns() >= rest_until_ns)
            rest_until_ns = help_workers(self);
    }
    return NULL;
}

/* ---- the owner and the loops ------------------------------------------------------------ */

struct password_pool *password_pool_new(unsigned workers_max, unsigned jobs_max)
{
    if (workers_max == 0)
        workers_max = io_resources_read().cpus;
    if (workers_max > WORKERS_MAX)
        workers_max = WORKERS_MAX;
    struct password_pool *self = calloc(1, sizeof(*self) + workers_max * sizeof(struct worker));
    CHECK(self);
    self->references = 1;
    self->workers_max = workers_max;
    sem_init(&self->wake, 0, 0);
    pthread_mutex_init(&self->lock, NULL);
    fair_queue_init(&self->queue, jobs_max);
    for (unsigned i = 0; i < workers_max; i++) {
        self->workers[i].pool = self;
        sem_init(&self->workers[i].wake, 0, 0);
    }
    return self;
}

void password_pool_free(struct password_pool *self)
{
    if (!self)
        return;
    self->stopping = true;
    sem_post(&self->wake);
    if (self->started)
        CHECK(pthread_join(self->dispatcher, NULL) == 0);
    for (struct password_job *job; (job = take_over_job(self));)
        job_finish(job, ERR_STOPPED);
    for (unsigned i = 0; i < self->worker_count; i++)
        sem_post(&self->workers[i].wake);
    pool_unref(self);
}

void password_pool_note_revision(struct password_pool *self, int64_t revision)
{
    int64_t before = atomic_exchange(&self->revision, revision);
    if (before != 0 && before != revision)
        self->written_until_ms = clock_mono_ms() + WRITTEN_MS;
}

uint64_t password_pool_caller(const char *address, struct bytes user)
{
    struct bytes host = bytes_str(address), port;
    (void)url_split_host_port(host, &host, &port); /* a Unix socket stays whole */
    return (uint64_t)crc32c(0, host) << 32 | crc32c(0, user);
}

static struct password_job *job_new(const struct password_request *request)
{
    struct password_job *job = calloc(1, sizeof(*job));
    CHECK(job && request->done);
    job->loop = request->loop;
    job->done = request->done;
    job->ctx = request->ctx;
    size_t len = request->password.len;
    job->work.password_len = len < sizeof(job->work.password) ? len : sizeof(job->work.password);
    if (len > 0)
        memcpy(job->work.password, request->password.data, job->work.password_len);
    return job;
}

static void post(struct password_pool *self, uint64_t caller, struct password_job *job)
{
    struct password_job *refused = job;
    job->pool = self;
    pthread_mutex_lock(&self->lock);
    if (!self->started)
        self->started = pthread_create(&self->dispatcher, NULL, dispatcher_main, self) == 0;
    if (self->started) {
        job->queued = true;
        refused = job_dequeued(fair_queue_push(&self->queue, caller, &job->item));
    }
    pthread_mutex_unlock(&self->lock);
    if (refused)
        job_finish(refused, ERR_REQUEST_TOO_MANY_REQUESTS);
    else
        sem_post(&self->wake);
}

struct password_job *password_pool_hash(struct password_pool *self,
                                        const struct password_request *request)
{
    struct password_job *job = job_new(request);
    job->work.cost = request->cost;
    post(self, request->caller, job);
    return job;
}

struct password_job *password_pool_check(struct password_pool *self,
                                         const struct password_request *request)
{
    struct password_job *job = job_new(request);
    job->work.check = true;
    job->uses_cache = !request->skips_cache;
    if (request->hash.len == PASSWORD_HASH_BYTES) /* otherwise the empty hash matches nothing */
        memcpy(job->work.hash.text, request->hash.data, PASSWORD_HASH_BYTES);
    post(self, request->caller, job);
    return job;
}

void password_job_cancel(struct password_job *job)
{
    if (!job)
        return;
    job->done = NULL;
    if (!job->queued) /* the pool may be gone already */
        return;
    struct password_pool *pool = job->pool;
    pthread_mutex_lock(&pool->lock);
    bool queued = job->queued;
    if (queued)
        fair_queue_remove(&pool->queue, &job->item);
    pthread_mutex_unlock(&pool->lock);
    if (queued) {
        explicit_bzero(&job->work, sizeof(job->work));
        free(job);
    }
}
