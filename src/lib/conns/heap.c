#include "conns/heap.h"

#include "conns/client_conns.h"

#include <malloc.h>

/* Of the connections' own memory; what their requests held comes to about as much again. */
#define MUCH_BYTES ((size_t)32 << 20)
/* Long enough for what streams leave behind, their watchers, to be freed after them. */
#define QUIET_MS 5000

void heap_note(struct client_conns *set)
{
    struct io_timer *timer = &set->heap.timer;
    if (timer->deadline.armed || rpc_pool_freed_bytes(set->pool) < MUCH_BYTES)
        return;
    set->heap.read_count = set->read_count;
    io_loop_timer_after(set->config.loop, timer, QUIET_MS);
}

static void look(void *ctx)
{
    struct client_conns *set = ctx;
    if (set->read_count == set->heap.read_count) {
        rpc_pool_free_spares(set->pool);
        (void)malloc_trim(0);
        rpc_pool_forget_freed(set->pool);
    }
    heap_note(set);
}

void heap_init(struct client_conns *set)
{
    io_timer_init(&set->heap.timer, look, set);
}

void heap_done(struct client_conns *set)
{
    io_loop_timer_stop(set->config.loop, &set->heap.timer);
}
