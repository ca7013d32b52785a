/* Each thread counts down a random number of bytes, exponentially distributed, and samples the
 * allocation that crosses zero. An allocation of n bytes is thus sampled with the probability
 * p = 1 - exp(-n / period), whatever pattern the program has, and stands for 1 / p of its kind. */
#include "observe/heap_profile.h"

#include "base/check.h"
#include "base/prng.h"
#include "base/seed.h"

#include <math.h>
#include <pthread.h>
#include <stdlib.h>

#define FILTER_BITS 16

struct sampled {
    struct profile_sample *sample;
    int64_t objects, bytes;
};

atomic_bool heap_profile_on;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct profile stacks;
static struct map in_use; /* struct sampled, by address */
/* How many addresses of in_use have each hash. Nearly every free finds 0 and takes no lock. */
static atomic_uint filter[1 << FILTER_BITS];

static thread_local struct {
    bool is_seeded;
    bool is_inside; /* the profile's own allocations are not sampled */
    int64_t countdown;
    struct prng prng;
} thread;

static atomic_uint *filter_of(const void *memory)
{
    return &filter[((uintptr_t)memory * UINT64_C(0x9e3779b97f4a7c15)) >> (64 - FILTER_BITS)];
}

static void enter(void)
{
    thread.is_inside = true;
    pthread_mutex_lock(&lock);
}

static void leave(void)
{
    pthread_mutex_unlock(&lock);
    thread.is_inside = false;
}

static void draw_countdown(void)
{
    if (!thread.is_seeded)
        prng_init(&thread.prng, seed_new());
    thread.is_seeded = true;
    double uniform = (double)((prng_next(&thread.prng) >> 11) + 1) * 0x1p-53;
    thread.countdown = (int64_t)(-log(uniform) * HEAP_PROFILE_PERIOD_BYTES);
}

static void forget(const void *memory)
{
    struct sampled *sampled = map_remove(&in_use, (uintptr_t)memory);
    if (!sampled)
        return;
    sampled->sample->values[HEAP_INUSE_OBJECTS] -= sampled->objects;
    sampled->sample->values[HEAP_INUSE_BYTES] -= sampled->bytes;
    atomic_fetch_sub_explicit(filter_of(memory), 1, memory_order_relaxed);
    free(sampled);
}

static void remember(const void *memory, size_t bytes, const void *caller)
{
    struct profile_stack stack;
    profile_stack_capture(&stack, caller);
    double weight = -1 / expm1(-(double)bytes / HEAP_PROFILE_PERIOD_BYTES);
    struct profile_sample *sample = profile_sample_of(&stacks, &stack);
    struct sampled *sampled = malloc(sizeof(*sampled));
    CHECK(sampled);
    *sampled = (struct sampled){sample, llround(weight), llround(weight * (double)bytes)};
    sample->values[HEAP_ALLOC_OBJECTS] += sampled->objects;
    sample->values[HEAP_INUSE_OBJECTS] += sampled->objects;
    sample->values[HEAP_ALLOC_BYTES] += sampled->bytes;
    sample->values[HEAP_INUSE_BYTES] += sampled->bytes;
    map_put(&in_use, (uintptr_t)memory, sampled);
    atomic_fetch_add_explicit(filter_of(memory), 1, memory_order_relaxed);
}

void heap_profile_start(void)
{
    struct profile_stack first;
    profile_stack_capture(&first, NULL);
    atomic_store(&heap_profile_on, true);
}

void *heap_profile_allocated(void *memory, size_t bytes, const void *caller)
{
    if (!memory || thread.is_inside)
        return memory;
    if (!thread.is_seeded)
        draw_countdown();
    thread.countdown -= (int64_t)bytes;
    if (thread.countdown >= 0)
        return memory;
    draw_countdown();
    enter();
    forget(memory); /* a shared library may have freed this address, which is not reported */
    remember(memory, bytes, caller);
    leave();
    return memory;
}

void heap_profile_freeing(void *memory)
{
    if (thread.is_inside || atomic_load_explicit(filter_of(memory), memory_order_relaxed) == 0)
        return;
    enter();
    forget(memory);
    leave();
}

void heap_profile_read(struct profile *profile)
{
    enter();
    MAP_FOREACH (slot, &stacks.samples) {
        const struct profile_sample *sample = slot->value;
        *profile_sample_of(profile, &sample->stack) = *sample;
    }
    leave();
}
