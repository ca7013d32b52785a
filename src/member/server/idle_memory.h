/* Returns an idle member's memory to the system.
 *
 * A member is idle if for five seconds it has applied no entry and no client has sent anything. It
 * then empties its caches and lists of spare objects, and trims malloc's heap. A trim stops the
 * loop, for a tenth of a second if it frees 700 MB, so a member that is in use never does this.
 * Thread: the core's. */
#pragma once

#include "replica/replica.h"
#include "server/fronts.h"

struct idle {
    struct io_loop *loop;
    struct replica *replica;
    struct fronts *fronts;
    struct io_timer timer;
    enum { IDLE_WAITING, IDLE_TRIMMING, IDLE_DONE } phase;
    uint64_t activity; /* entries applied plus reads from clients, at the last look */
    uint64_t active_ms;
    uint64_t next_trim_ms; /* at the earliest */
};

/* The arguments are borrowed until idle_stop. */
void idle_start(struct idle *self, struct io_loop *loop, struct replica *replica,
                struct fronts *fronts);
/* Harmless on a zeroed struct. */
void idle_stop(struct idle *self);
/* Trims at once. For the pause between two stores, in which the loop stands still anyway. */
void idle_trim_heap(void);
