#include "replica/replica_internal.h"

/* An ordinary election is over sooner, and the calls that waited for it succeed. */
static unsigned patience_ticks(const struct replica *self)
{
    return DECLINE_AFTER_ELECTIONS * self->settings.election_ticks;
}

bool decline_is_cut_off(const struct replica *self)
{
    return self->settings.decline_without_leader && !self->leading &&
           self->decline.silent_ticks >= patience_ticks(self);
}

static bool catches_up(const struct replica *self)
{
    return self->decline.catches_up && barriers_is_behind(self) &&
           raft_role(self->raft) == RAFT_FOLLOWER && raft_leader(self->raft) != RAFT_NONE;
}

bool decline_is_due(const struct replica *self)
{
    return self->stopping || decline_holds_writes(self) || catches_up(self);
}

bool decline_may(const struct replica *self, uint64_t token)
{
    return self->stopping || !(token & TOKEN_INSISTS);
}

bool decline_holds_writes(const struct replica *self)
{
    return decline_is_cut_off(self) || disk_stands_back(self) || self->renewal.halted_ms ||
           (catches_up(self) && !self->barriers.catch_up_index);
}

void decline_until_caught_up(struct replica *self)
{
    replica_fell_behind(self);
    self->decline.catches_up = true;
}

void decline_heard(struct replica *self, const struct raft_message *message)
{
    bool replicates = message->type == RAFT_MSG_APP || message->type == RAFT_MSG_APP_RESP ||
                      message->type == RAFT_MSG_HEARTBEAT ||
                      message->type == RAFT_MSG_HEARTBEAT_RESP;
    if (!replicates || message->term != raft_term(self->raft) ||
        raft_leader(self->raft) == RAFT_NONE)
        return;
    if (decline_is_cut_off(self))
        decline_until_caught_up(self);
    self->decline.silent_ticks = 0;
}

void decline_tick(struct replica *self)
{
    self->decline.has_swept = false;
    if (self->leading && raft_conf(self->raft)->voters.count == 1)
        self->decline.silent_ticks = 0;
    else if (self->decline.silent_ticks < patience_ticks(self))
        self->decline.silent_ticks++;
}

void decline_run(struct replica *self)
{
    self->decline.catches_up &= barriers_is_behind(self);
    bool had_swept = self->decline.has_swept && !self->stopping;
    self->decline.has_swept = decline_is_due(self);
    if (had_swept || !decline_is_due(self))
        return;
    proposals_decline_unsent(self);
    barriers_decline(self);
}
