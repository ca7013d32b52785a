#include "io/pace.h"

#include "base/clock.h"

#include <time.h>

/* A longer pause earns no longer burst. */
#define SAVED_NS_MAX (2 * NS_PER_MS)

static uint64_t thread_cpu_ns(void)
{
    struct timespec used = {0};
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (uint64_t)used.tv_sec * NS_PER_S + (uint64_t)used.tv_nsec;
}

void io_pace_begin(struct io_pace *self)
{
    uint64_t now_ns = clock_mono_ns();
    if (self->due_ns + SAVED_NS_MAX < now_ns)
        self->due_ns = now_ns - SAVED_NS_MAX;
    self->begin_cpu_ns = thread_cpu_ns();
}

void io_pace_end(struct io_pace *self)
{
    self->due_ns += 2 * (thread_cpu_ns() - self->begin_cpu_ns);
}

uint64_t io_pace_rest_ms(const struct io_pace *self)
{
    uint64_t now_ns = clock_mono_ns();
    return self->due_ns > now_ns ? (self->due_ns - now_ns) / NS_PER_MS : 0;
}
