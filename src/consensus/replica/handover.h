/* Handovers for an operator, for this member's troubles, and before its removal.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct handover {
    uint64_t transfer_token, transfer_target, transfer_start_ms; /* a client's MoveLeader */
    uint64_t transfer_match; /* of its target, at the last attempt */
    bool was_for_removal;    /* this member has handed over in order to be removed */
};

/* True if a client's MoveLeader to that member is under way. */
bool handover_is_ordered(const struct replica *self, uint64_t to);
void handover_tick(struct replica *self);
/* Answers a client's MoveLeader once it is decided. */
void handover_run(struct replica *self);
/* Answers it now, because this member stops. */
void handover_end(struct replica *self);
/* Call before this member's removal is proposed. A leader hands over first, or the cluster would
 * have no leader until an election times out. Returns true while that is under way; false if this
 * member does not lead or cannot hand over. */
bool handover_before_removal(struct replica *self);
