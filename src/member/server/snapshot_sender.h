/* Reads a snapshot for another member: one moment of the state, in slices on a worker.
 * Thread: the core's, except for the reading. */
#pragma once

#include "base/epoch.h"
#include "mvcc/view_pin.h"
#include "peer/peers.h"

#include <pthread.h>

struct snapshot_sender {
    const struct replica *replica;
    struct epoch *epoch;
    struct epoch_slot *slot; /* for whoever reads, one at a time */
    struct mvcc_pins *pins;
    uint64_t (*now_ms)(void *ctx); /* NULL: the clock (a simulator has another) */
    void *now_ctx;
    pthread_mutex_t lock;
};

void snapshot_sender_init(struct snapshot_sender *self, const struct replica *replica,
                          struct epoch *epoch, struct mvcc_pins *pins);
/* No reading may be under way. */
void snapshot_sender_done(struct snapshot_sender *self);
/* What the newest view shows when it is opened. */
struct peer_snapshot_body snapshot_sender_body(struct snapshot_sender *self);
