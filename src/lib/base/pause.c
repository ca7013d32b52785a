#include "base/pause.h"

#include "base/array.h"
#include "base/clock.h"
#include "base/prng.h"

#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <time.h>

#define SEED_DEFAULT 1
#define SLEEP_NS_MAX 3000000
/* Of so many calls one pauses; which row holds for a name is drawn from the seed. */
static const uint32_t calls_a_pause[] = {16, 64, 256, 1024, UINT32_MAX};
#define HABITS COUNT(calls_a_pause)

struct pauses {
    struct prng random;
    uint64_t seed;
    uint64_t rested_ns; /* no pause before: a thread works for as long as it has paused */
    bool is_ready;
};

static struct pauses *of_this_thread(void)
{
    static thread_local struct pauses pauses;
    static _Atomic uint64_t threads;
    if (!pauses.is_ready) {
        const char *seed = getenv("CORACLE_PAUSES");
        pauses.seed = seed ? strtoull(seed, NULL, 10) : SEED_DEFAULT;
        prng_init(&pauses.random, pauses.seed + (atomic_fetch_add(&threads, 1) << 32));
        pauses.is_ready = true;
    }
    return &pauses;
}

/* FNV-1a, by Fowler, Noll and Vo: short names differ in all bits. */
static uint64_t name_hash(const char *name, uint64_t seed)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ seed;
    for (; *name; name++)
        hash = (hash ^ (uint8_t)*name) * UINT64_C(0x100000001b3);
    return hash ^ hash >> 32;
}

void pause_here(const char *name)
{
    struct pauses *self = of_this_thread();
    uint32_t rarity = calls_a_pause[name_hash(name, self->seed) % HABITS];
    if (prng_below(&self->random, rarity) != 0)
        return;
    uint64_t from_ns = clock_mono_ns();
    if (from_ns < self->rested_ns)
        return;
    /* Each order of magnitude is as likely: the shortest only give the core away. */
    uint64_t bound_ns = SLEEP_NS_MAX >> prng_below(&self->random, 12);
    struct timespec time = {.tv_nsec = (long)prng_below(&self->random, bound_ns)};
    (void)nanosleep(&time, NULL);
    uint64_t to_ns = clock_mono_ns();
    self->rested_ns = to_ns + (to_ns - from_ns);
}
