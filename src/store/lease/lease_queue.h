/* Leases in the order in which the leader must look at them: a heap by scheduled_ms, then by ID.
 * Thread: the core's.  Owns: `items`, which its holder frees, but not the leases. */
#pragma once

#include "lease/lease.h"

/* Begins as zeros. */
struct lease_queue {
    struct lease **items;
    size_t count, cap;
};

/* Schedules a lease that is in no queue for its deadline. */
void lease_queue_add(struct lease_queue *self, struct lease *lease);
void lease_queue_remove(struct lease_queue *self, struct lease *lease);
/* The deadline of items[0] has moved on. */
void lease_queue_postpone_first(struct lease_queue *self);
