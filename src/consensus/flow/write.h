/* A write, as far as flow control knows it. It lies inside its owner's record. */
#pragma once

#include "base/list.h"

#include <stdint.h>

enum flow_place { FLOW_OUTSIDE, FLOW_ARRIVED, FLOW_HELD, FLOW_IN_FLIGHT };

struct flow_counts {
    size_t flight_bytes;
    uint64_t answered_bytes, others_bytes; /* applied so far: of this member, and of the others */
    uint64_t answered_ms;                  /* the last answer, or the end of a rest */
};

struct flow_write {
    /* The owner sets these, and zeroes the others. */
    uint64_t sender; /* any number that tells its connection from the others */
    size_t bytes;
    uint64_t arrived_ms;
    uint64_t due_ms; /* an answer is useless from then on; may be lowered at any time */
    bool is_own;     /* the member has made it, and no client waits for it */
    bool crowds;     /* its connection has nearly used up its memory, and may soon not be read */

    enum flow_place place;
    struct list node;
    struct list by_age; /* while it is held */
    uint64_t sent_ms;
    struct flow_counts counts; /* at that time */
};

static inline struct flow_write *flow_write_first(const struct list *writes)
{
    return list_empty(writes) ? NULL : LIST_ENTRY(writes->next, struct flow_write, node);
}

/* True if the write will have used up so many quarters of its time at at_ms. */
static inline bool flow_write_has_used(const struct flow_write *self, unsigned quarters,
                                       uint64_t at_ms)
{
    return at_ms >= self->due_ms ||
           4 * (at_ms - self->arrived_ms) >= quarters * (self->due_ms - self->arrived_ms);
}
