/* The steps from replica_resign and replica_stop to effects.stopped.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct stop {
    bool resigned;
    bool led;           /* at that time */
    uint64_t begin_ms;  /* of replica_stop */
    uint64_t handed_ms; /* when another member was seen to lead; 0: not yet */
};

void stop_run(struct replica *self);
/* When the next pass is due; UINT64_MAX: no sooner than the next tick. */
uint64_t stop_deadline_ms(const struct replica *self);
