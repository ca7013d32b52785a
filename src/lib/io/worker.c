#include "io/worker.h"

#include "base/check.h"
#include "base/pause.h"
#include "io/background.h"
#include "io/thread.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#define THREADS_MAX     64
#define BACKGROUND_NICE 5

struct io_workers {
    pthread_mutex_t lock;
    pthread_cond_t posted;
    struct list queue;
    unsigned busy_count, queued_count;
    bool stopping, grows;
    pthread_mutex_t returning; /* guards `drop`, and is held while a job is posted to its loop */
    void (*drop)(struct io_job *job); /* set once the workers are abandoned */
    unsigned thread_count;
    pthread_t threads[THREADS_MAX];
};

static void job_come_back(struct io_task *task)
{
    struct io_job *job = LIST_ENTRY(task, struct io_job, task);
    job->done(job);
}

static void job_do(struct io_workers *self, struct io_job *job)
{
    bool comes_back = job->done != NULL;
    PAUSE_HERE("worker begin");
    job->work(job); /* without `done` it may have freed itself */
    if (!comes_back)
        return;
    job->task.run = job_come_back;
    PAUSE_HERE("worker result");
    pthread_mutex_lock(&self->returning);
    if (self->drop)
        self->drop(job);
    else
        io_loop_post(job->loop, &job->task);
    pthread_mutex_unlock(&self->returning);
}

static struct io_job *take_job(struct io_workers *self)
{
    struct list *node = list_pop(&self->queue);
    if (!node)
        return NULL;
    self->queued_count--;
    return LIST_ENTRY(node, struct io_job, node);
}

static void *worker_main(void *ctx)
{
    struct io_workers *self = ctx;
    pthread_mutex_lock(&self->lock);
    for (;;) {
        while (list_empty(&self->queue) && !self->stopping)
            pthread_cond_wait(&self->posted, &self->lock);
        struct io_job *job = take_job(self);
        if (!job)
            break;
        self->busy_count++;
        pthread_mutex_unlock(&self->lock);
        job_do(self, job);
        pthread_mutex_lock(&self->lock);
        self->busy_count--;
    }
    pthread_mutex_unlock(&self->lock);
    return NULL;
}

static void *background_main(void *ctx)
{
    io_background_enter(BACKGROUND_NICE);
    return worker_main(ctx);
}

static err workers_new(unsigned threads, void *(*run)(void *), struct io_workers **ret_workers)
{
    CHECK(threads >= 1 && threads <= THREADS_MAX);
    struct io_workers *self = calloc(1, sizeof(*self));
    CHECK(self);
    pthread_mutex_init(&self->lock, NULL);
    pthread_mutex_init(&self->returning, NULL);
    pthread_cond_init(&self->posted, NULL);
    list_init(&self->queue);
    for (unsigned i = 0; i < threads; i++) {
        if (pthread_create(&self->threads[i], NULL, run, self)) {
            io_workers_free(self);
            return ERR_LIMIT;
        }
        self->thread_count++;
    }
    *ret_workers = self;
    return OK;
}

err io_workers_new(unsigned threads, struct io_workers **ret_workers)
{
    return workers_new(threads, worker_main, ret_workers);
}

err io_workers_new_background(unsigned threads, struct io_workers **ret_workers)
{
    return workers_new(threads, background_main, ret_workers);
}

err io_workers_new_growing(struct io_workers **ret_workers)
{
    TRY(io_workers_new(1, ret_workers));
    (*ret_workers)->grows = true;
    return OK;
}

void io_workers_free(struct io_workers *self)
{
    if (!self)
        return;
    pthread_mutex_lock(&self->lock);
    self->stopping = true;
    pthread_cond_broadcast(&self->posted);
    pthread_mutex_unlock(&self->lock);
    for (unsigned i = 0; i < self->thread_count; i++)
        CHECK(pthread_join(self->threads[i], NULL) == 0);
    CHECK(list_empty(&self->queue));
    pthread_cond_destroy(&self->posted);
    pthread_mutex_destroy(&self->returning);
    pthread_mutex_destroy(&self->lock);
    free(self);
}

/* Of the whole process: a program may open and close clients in a loop while a name server hangs.
 */
#define REAPERS_MAX 16
static atomic_uint reaper_count;

static void *reaper_main(void *ctx)
{
    io_workers_free(ctx);
    reaper_count--;
    return NULL;
}

static bool start_reaper(struct io_workers *self)
{
    pthread_t reaper;
    bool started =
        ++reaper_count <= REAPERS_MAX && io_thread_start_masked(reaper_main, self, &reaper);
    if (started)
        (void)pthread_detach(reaper);
    else
        reaper_count--;
    return started;
}

void io_workers_abandon(struct io_workers *self, void (*drop)(struct io_job *job))
{
    if (!self)
        return;
    pthread_mutex_lock(&self->returning);
    self->drop = drop;
    pthread_mutex_unlock(&self->returning);

    pthread_mutex_lock(&self->lock);
    for (struct io_job *job; (job = take_job(self));)
        drop(job);
    bool is_busy = self->busy_count > 0;
    pthread_mutex_unlock(&self->lock);

    if (!is_busy || !start_reaper(self))
        io_workers_free(self);
}

void io_workers_post(struct io_workers *self, struct io_job *job)
{
    pthread_mutex_lock(&self->lock);
    list_push(&self->queue, &job->node);
    self->queued_count++;
    /* If the system gives no thread, the job waits for one of the others. */
    if (self->grows && self->busy_count + self->queued_count > self->thread_count &&
        self->thread_count < THREADS_MAX &&
        pthread_create(&self->threads[self->thread_count], NULL, worker_main, self) == 0)
        self->thread_count++;
    pthread_cond_signal(&self->posted);
    pthread_mutex_unlock(&self->lock);
}

bool io_workers_withdraw(struct io_workers *self, struct io_job *job)
{
    pthread_mutex_lock(&self->lock);
    bool was_queued = !list_empty(&job->node);
    list_remove(&job->node);
    self->queued_count -= was_queued;
    pthread_mutex_unlock(&self->lock);
    return was_queued;
}

unsigned io_workers_queued(struct io_workers *self)
{
    pthread_mutex_lock(&self->lock);
    unsigned count = self->queued_count;
    pthread_mutex_unlock(&self->lock);
    return count;
}
