/* Bounds the bytes of this member's writes that raft has and that are not answered yet.
 *
 * A linearizable read queues behind such bytes: on the link to the leader, on the link back, and at
 * the disk. Writes beyond the window wait at their own member, where no read waits for them. They
 * wait there only for WINDOW_WAIT_MS: with long links or slow syncs they would otherwise time out,
 * although links and disks have room for them.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct window {
    uint64_t number; /* of times that it was emptied */
    uint64_t term, since_ms;
    size_t bytes;
    bool reopened; /* in this pass, so another is due */
};

/* True if another message may be sent, of any size, whose oldest write has waited since then. */
bool window_admits(struct replica *self, uint64_t since_ms);
/* Returns the number for window_give_back, which is never 0. */
uint64_t window_take(struct replica *self, size_t bytes);
void window_give_back(struct replica *self, uint64_t number, size_t bytes);
