/* Automatic compaction.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct compactor {
    uint64_t next_ms;
    uint64_t interval_ms;
    uint64_t success_ms; /* of the last compaction, or of the start */
    bool began;          /* the first whole period is over */
    int64_t asked;       /* the revision proposed last; 0 once it is applied */
    int64_t done;
    int64_t *samples; /* of the revision, oldest first */
    size_t count, cap;
};

void compactor_init(struct replica *self);
void compactor_free(struct replica *self);
void compactor_tick(struct replica *self);
