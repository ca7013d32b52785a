#include "replica/replica_internal.h"

bool handover_is_ordered(const struct replica *self, uint64_t to)
{
    return self->handover.transfer_token && self->handover.transfer_target == to;
}

static void attempt_transfer(struct replica *self)
{
    struct handover *handover = &self->handover;
    (void)raft_peer_match(self->raft, handover->transfer_target, &handover->transfer_match);
    tracker_hand_over(&self->tracker, HANDOVER_OPERATOR, handover->transfer_target);
}

/* Raft gives a transfer up after an election timeout, which a slow sync can outlast. Each attempt
 * holds all writes, so the target must keep up with the quorum, and must not have ignored one. */
static bool deserves_another_attempt(const struct replica *self)
{
    uint64_t match;
    return self->handover.transfer_token && raft_transferee(self->raft) == RAFT_NONE &&
           raft_peer_match(self->raft, self->handover.transfer_target, &match) &&
           match >= raft_commit(self->raft) &&
           (match < raft_last_index(self->raft) || match != self->handover.transfer_match);
}

void handover_tick(struct replica *self)
{
    if (deserves_another_attempt(self))
        attempt_transfer(self);
    if (!self->leading || !self->tracker.troubles)
        return;
    struct health_cluster cluster;
    replica_health(self, &cluster);
    if (tracker_should_yield(&self->tracker, &cluster))
        tracker_hand_over(&self->tracker, HANDOVER_TROUBLE, tracker_heir(&self->tracker));
}

void replica_transfer_leader(struct replica *self, uint64_t token, uint64_t target, uint64_t now_ms)
{
    self->now_ms = now_ms;
    const struct member *m = membership_find(cluster_members(self), target);
    err refused = OK;
    if (self->stopping)
        refused = ERR_STOPPED;
    else if (!self->leading)
        refused = ERR_NOT_LEADER;
    else if (!m || m->learner)
        refused = ERR_BAD_LEADER_TRANSFEREE;
    if (!err_ok(refused) || target == self->member_id) {
        publish_error(self, token, REPLY_MEMBER, refused);
        return;
    }
    if (self->handover.transfer_token)
        publish_error(self, self->handover.transfer_token, REPLY_MEMBER,
                      ERR_TIMEOUT_LEADER_TRANSFER);
    self->handover.transfer_token = token;
    self->handover.transfer_target = target;
    self->handover.transfer_start_ms = now_ms;
    attempt_transfer(self);
}

bool handover_before_removal(struct replica *self)
{
    if (raft_role(self->raft) != RAFT_LEADER)
        return false;
    if (raft_transferee(self->raft) != RAFT_NONE)
        return true;
    if (!tracker_hand_over(&self->tracker, HANDOVER_REMOVAL, tracker_heir(&self->tracker)))
        return false;
    self->handover.was_for_removal = true;
    return true;
}

static void transfer_answer(struct replica *self, err error)
{
    publish_error(self, self->handover.transfer_token, REPLY_MEMBER, error);
    self->handover.transfer_token = TOKEN_NONE;
}

void handover_run(struct replica *self)
{
    if (!self->handover.transfer_token)
        return;
    if (self->leader == self->handover.transfer_target)
        transfer_answer(self, OK);
    else if (self->now_ms >= self->handover.transfer_start_ms + request_timeout_ms(self))
        transfer_answer(self, ERR_TIMEOUT_LEADER_TRANSFER);
}

void handover_end(struct replica *self)
{
    if (self->handover.transfer_token)
        transfer_answer(self, self->leading ? ERR_STOPPED : OK);
}
