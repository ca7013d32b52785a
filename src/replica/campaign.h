/* Elections that begin sooner than raft's random timer would begin them.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct campaign {
    bool first_hastened;
};

void campaign_run(struct replica *self);
