/* A leader hands over: because a client asks, its disk is unfit, or it is being removed.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

/* A time of 0 means never. */
struct handover {
    uint64_t transfer_token, transfer_target, transfer_start_ms; /* a client's MoveLeader */
    uint64_t for_disk_ms;    /* the last handover because of the disk */
    uint64_t for_removal_ms; /* the last handover because this member is being removed */
};

void handover_tick(struct replica *self);
/* Answers a client's MoveLeader once it is decided. */
void handover_run(struct replica *self);
/* Answers it now, because this member stops. */
void handover_end(struct replica *self);
/* Call before this member's removal is proposed. A leader hands over first, or the cluster would
 * have no leader until an election times out. Returns true while that is under way; false if this
 * member does not lead or cannot hand over. */
bool handover_before_removal(struct replica *self);
