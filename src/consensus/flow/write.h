/* A write, as far as flow control knows it. It lies inside its owner's record. */
#pragma once

#include "base/list.h"

#include <stdint.h>

#define FLOW_SMALL_BYTES  2048 /* the writes of leases, locks and elections are smaller */
#define FLOW_UNSENT_BYTES ((size_t)256 << 10) /* a send queue of this size keeps its link busy */
#define FLOW_BURST_MS     5000 /* only a queue that has stood for so long refuses writes */

enum flow_place { FLOW_OUTSIDE, FLOW_ARRIVED, FLOW_HELD, FLOW_IN_FLIGHT };

struct flow_write {
    /* The owner sets these, and zeroes the others. */
    uint64_t sender; /* any number that tells its connection from the others */
    size_t bytes;
    uint64_t arrived_ms;
    uint64_t due_ms;      /* an answer is useless from then on; may be lowered at any time */
    uint64_t held_due_ms; /* if this is later, it becomes due_ms once the write is held */
    bool is_own;          /* the member has made it, and no client waits for it */
    bool crowds; /* its connection has nearly used up its memory, and may soon not be read */

    enum flow_place place;
    struct list node;
    struct list by_age; /* while it is held */
    uint64_t sent_ms;
    size_t flight_bytes; /* at that time, with its own */
    bool was_held;
    bool is_away;      /* large, forwarded, and not yet back in this member's log */
    bool uses_reserve; /* it has passed writes that were held */
};

static inline struct flow_write *flow_write_first(const struct list *writes)
{
    return list_empty(writes) ? NULL : LIST_ENTRY(writes->next, struct flow_write, node);
}

/* From its arrival to its deadline. */
static inline uint64_t flow_write_time_ms(const struct flow_write *self)
{
    return self->due_ms > self->arrived_ms ? self->due_ms - self->arrived_ms : 0;
}
