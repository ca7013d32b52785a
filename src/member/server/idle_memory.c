#include "server/idle_memory.h"

#include "base/clock.h"
#include "server/heap_policy.h"

#include <malloc.h>

#define LOOK_MS  1000
#define QUIET_MS 5000
/* Time for the fronts' threads to free what was theirs. */
#define SETTLE_MS 200
/* The pause after a trim is this many times its duration, in case clients come and go. */
#define TRIM_PAUSE_FACTOR 100

static uint64_t activity_of(const struct idle *self)
{
    uint64_t sum = replica_view_get(self->replica)->applied_index;
    for (unsigned i = 0; i < self->fronts->count; i++)
        sum += front_read_count(self->fronts->items[i]);
    return sum;
}

void idle_trim_heap(void)
{
    (void)malloc_trim(0);
}

static void trim_heap(struct idle *self, uint64_t now_ms)
{
    uint64_t begin_ns = clock_mono_ns();
    idle_trim_heap();
    self->next_trim_ms = now_ms + (clock_mono_ns() - begin_ns) * TRIM_PAUSE_FACTOR / 1000000;
}

static void free_spares_and_heap(struct front *front)
{
    front_free_spares(front);
    heap_policy_trim_own();
}

/* Returns the milliseconds until the next step. */
static uint64_t step(struct idle *self, uint64_t now_ms)
{
    uint64_t activity = activity_of(self);
    if (activity != self->activity) {
        self->activity = activity;
        self->active_ms = now_ms;
        self->phase = IDLE_WAITING;
    }
    if (self->phase == IDLE_DONE || now_ms < self->active_ms + QUIET_MS ||
        now_ms < self->next_trim_ms)
        return LOOK_MS;
    if (self->phase == IDLE_TRIMMING) {
        trim_heap(self, now_ms);
        self->phase = IDLE_DONE;
        return LOOK_MS;
    }
    if (replica_drop_caches(self->replica))
        return 1;
    fronts_notify(self->fronts, self->fronts->apart ? free_spares_and_heap : front_free_spares);
    self->phase = IDLE_TRIMMING;
    return SETTLE_MS;
}

static void look(void *ctx)
{
    struct idle *self = ctx;
    io_loop_timer_lazy(self->loop, &self->timer, step(self, io_loop_now_ms(self->loop)));
}

void idle_start(struct idle *self, struct io_loop *loop, struct replica *replica,
                struct fronts *fronts)
{
    *self = (struct idle){
        .loop = loop, .replica = replica, .fronts = fronts, .active_ms = io_loop_now_ms(loop)};
    io_timer_init(&self->timer, look, self);
    io_loop_timer_after(loop, &self->timer, LOOK_MS);
}

void idle_stop(struct idle *self)
{
    if (self->loop)
        io_loop_timer_stop(self->loop, &self->timer);
}
