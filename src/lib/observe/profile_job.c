#include "observe/profile_job.h"

#include "base/check.h"
#include "observe/heap_profile.h"
#include "observe/stack_sampler.h"

#include <pthread.h>
#include <stdlib.h>

#define JOBS_MAX         4
#define RESULT_BYTES_MAX ((size_t)16 << 20)

struct profile_job {
    enum profile_kind kind;
    uint64_t duration_ms;
    bool as_text;
    atomic_uint references; /* the caller's and the thread's */
    atomic_bool is_cancelled, is_done;
    err error;
    struct buf result;
};

#define HEAP_VALUES                                                                   \
    {"alloc_objects", "count"}, {"alloc_space", "bytes"}, {"inuse_objects", "count"}, \
        {"inuse_space", "bytes"},

/* The names are Go's, which options such as `pprof -inuse_space` refer to. */
static const struct profile_type types[] = {
    [PROFILE_CPU] = {{{"samples", "count"}, {"cpu", "nanoseconds"}}, 2, 1, STACK_SAMPLER_PERIOD_NS},
    [PROFILE_HEAP] = {{HEAP_VALUES}, 4, HEAP_INUSE_BYTES, HEAP_PROFILE_PERIOD_BYTES},
    [PROFILE_ALLOCS] = {{HEAP_VALUES}, 4, HEAP_ALLOC_BYTES, HEAP_PROFILE_PERIOD_BYTES},
    [PROFILE_THREADS] = {{{"goroutine", "count"}}, 1, 0, 1},
};

static atomic_uint job_count;

static void destroy(struct profile_job *self)
{
    buf_done(&self->result);
    free(self);
    atomic_fetch_sub(&job_count, 1);
}

static void unref(struct profile_job *self)
{
    if (atomic_fetch_sub(&self->references, 1) == 1)
        destroy(self);
}

static err take(struct profile_job *self)
{
    AUTO(profile_done) struct profile profile = {0};
    if (self->kind == PROFILE_CPU)
        TRY(stack_sampler_cpu(self->duration_ms, &self->is_cancelled, &profile));
    else if (self->kind == PROFILE_THREADS)
        TRY(stack_sampler_threads(&profile));
    else
        heap_profile_read(&profile);
    if (atomic_load(&self->is_cancelled))
        return OK;
    return self->as_text ? profile_write_text(&profile, &types[self->kind], &self->result)
                         : profile_write_pprof(&profile, &types[self->kind], &self->result);
}

static void *run(void *ctx)
{
    struct profile_job *self = ctx;
    (void)pthread_setname_np(pthread_self(), "profile");
    self->error = take(self);
    atomic_store(&self->is_done, true);
    unref(self);
    return NULL;
}

err profile_job_new(enum profile_kind kind, uint64_t duration_ms, bool as_text,
                    struct profile_job **ret_job)
{
    pthread_t thread;
    struct profile_job *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct profile_job){
        .kind = kind, .duration_ms = duration_ms, .as_text = as_text, .references = 2};
    buf_init(&self->result, RESULT_BYTES_MAX);
    if (atomic_fetch_add(&job_count, 1) >= JOBS_MAX ||
        pthread_create(&thread, NULL, run, self) != 0) {
        destroy(self);
        return ERR_LIMIT;
    }
    CHECK(pthread_detach(thread) == 0);
    *ret_job = self;
    return OK;
}

err profile_job_result(const struct profile_job *self, struct bytes *ret_profile)
{
    if (!atomic_load(&self->is_done))
        return ERR_AGAIN;
    TRY(self->error);
    *ret_profile = buf_bytes(&self->result);
    return OK;
}

void profile_job_free(struct profile_job *self)
{
    atomic_store(&self->is_cancelled, true);
    unref(self);
}
