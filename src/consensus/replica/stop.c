#include "replica/replica_internal.h"

void replica_resign(struct replica *self, uint64_t now_ms)
{
    self->now_ms = now_ms;
    self->stop.resigned = true;
    self->stop.led |= self->leading;
}

void replica_stop(struct replica *self, uint64_t now_ms)
{
    replica_resign(self, now_ms);
    if (self->stopping)
        return;
    self->stopping = true;
    self->stop.begin_ms = now_ms;
    barriers_fail_all(self, ERR_DECLINED);
}

static uint64_t stop_limit_ms(const struct replica *self)
{
    uint64_t slow_ms = (uint64_t)STOP_HEARTBEATS * self->settings.heartbeat_ms;
    return self->stop.begin_ms + (slow_ms > STOP_MS ? slow_ms : STOP_MS);
}

/* A stopping leader waits for the handover. Its proposals may still be committed meanwhile, and the
 * next leader may need its vote. */
void stop_run(struct replica *self)
{
    if (!self->stop.resigned || self->effects.stopped)
        return;
    uint64_t heir = self->leading ? tracker_heir(&self->tracker) : RAFT_NONE;
    bool moving = heir != RAFT_NONE || (self->stop.led && self->leader == RAFT_NONE);
    if (!self->stopping || (moving && self->now_ms < stop_limit_ms(self))) {
        /* Choose again if the chosen member has gone. It may have been stopped just before. */
        if (heir != RAFT_NONE &&
            !tracker_connected_since(&self->tracker, raft_transferee(self->raft), self->now_ms))
            tracker_hand_over(&self->tracker, HANDOVER_STOP, heir);
        return;
    }
    /* Linger, to forward proposals that others sent before they heard of the new leader. */
    if (self->stop.led && self->leader != RAFT_NONE && !self->leading) {
        if (!self->stop.handed_ms)
            self->stop.handed_ms = self->now_ms;
        if (self->now_ms < self->stop.handed_ms + STOP_LINGER_MS)
            return;
    }
    proposals_fail_all(self, ERR_STOPPED);
    lease_asks_fail_all(self, ERR_DECLINED);
    handover_end(self);
    self->effects.stopped = true;
}

uint64_t stop_deadline_ms(const struct replica *self)
{
    uint64_t end_ms = self->stop.handed_ms + STOP_LINGER_MS;
    return self->stop.handed_ms && self->now_ms < end_ms ? end_ms : UINT64_MAX;
}
