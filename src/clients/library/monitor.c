#include "library/library_internal.h"

#include "base/check.h"
#include "base/clock.h"

#include <time.h>

void monitor_init(struct monitor *self)
{
    pthread_condattr_t attributes;
    CHECK(pthread_condattr_init(&attributes) == 0);
    CHECK(pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC) == 0);
    CHECK(pthread_cond_init(&self->changed, &attributes) == 0);
    CHECK(pthread_mutex_init(&self->mutex, NULL) == 0);
    pthread_condattr_destroy(&attributes);
}

void monitor_done(struct monitor *self)
{
    pthread_cond_destroy(&self->changed);
    pthread_mutex_destroy(&self->mutex);
}

void monitor_enter(struct monitor *self)
{
    pthread_mutex_lock(&self->mutex);
}

void monitor_leave(struct monitor *self)
{
    pthread_cond_signal(&self->changed);
    pthread_mutex_unlock(&self->mutex);
}

bool monitor_wait(struct monitor *self, uint64_t deadline_ms)
{
    if (deadline_ms == UINT64_MAX)
        return pthread_cond_wait(&self->changed, &self->mutex) == 0;
    const struct timespec at = {.tv_sec = (time_t)(deadline_ms / 1000),
                                .tv_nsec = (long)(deadline_ms % 1000) * 1000000};
    return pthread_cond_timedwait(&self->changed, &self->mutex, &at) == 0;
}

uint64_t monitor_deadline(int64_t timeout_ms)
{
    return timeout_ms < 0 ? UINT64_MAX : clock_mono_ms() + (uint64_t)timeout_ms;
}
