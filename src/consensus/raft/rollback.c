/* A member whose disk was rolled back has forgotten votes and acknowledgements. Two majorities that
 * share only this member could elect two leaders, or commit two entries at one index. So from
 * raft_set_rolled_back on, it counts only in decisions that all voters share:
 *
 *  1. In place of a vote it gives its consent. A candidate wins with a majority of votes, or with
 *     the vote or consent of every voter. Then no voter has a newer log, or a higher term.
 *  2. It stores entries, but acknowledges only committed ones, and consents to the rest. An entry
 *     is committed if a majority has acknowledged it, or every voter holds it.
 *  3. It confirms no reads, and keeps a leader in office only while every voter answers.
 *  4. The leader's match may lie beyond its log, and the leader sends nothing below that. So the
 *     member tells its commit index, and the leader goes back there. etcd and earlier releases
 *     forget a match only with their term, so the member ends their term.
 *
 * The caller ends this state once the member has applied an entry that was proposed after the
 * rollback. A quorum has committed that entry without relying on what this member has forgotten.
 * So the member holds all that was committed before, and an older campaign can win no more votes.
 *
 * etcd and earlier releases take a consent for a refusal, which is safe.
 * tests/unit/consensus/raft/rollback_model_test.c explores these rules, and weaker ones. */
#include "base/bug.h"
#include "raft/raft_internal.h"

#include <inttypes.h>

bool raft_is_rolled_back(const struct raft *self)
{
    return self->is_rolled_back;
}

void raft_set_rolled_back(struct raft *self, bool is_rolled_back)
{
    self->is_rolled_back = is_rolled_back;
    self->stale_match_ticks = 0;
    if (is_rolled_back) /* its own vote and match have been counted in full */
        raft_step_down(self);
    else if (self->role == RAFT_LEADER)
        raft_send(self, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                              .to = self->config.id,
                                              .index = raft_log_last_index(&self->log)});
}

void raft_weaken_answer(const struct raft *self, struct raft_message *m)
{
    bool is_pre_vote = m->type == RAFT_MSG_PRE_VOTE_RESP;
    if (m->type == RAFT_MSG_HEARTBEAT_RESP) {
        m->context = BYTES_NONE;
        raft_heartbeat_answer_set_resume_at(m, self->log.committed + 1);
    } else if (m->type == RAFT_MSG_APP_RESP && !m->reject && m->index > self->log.committed) {
        raft_append_answer_set_consent(m, m->index);
        m->index = self->log.committed;
    } else if ((is_pre_vote || m->type == RAFT_MSG_VOTE_RESP) && !m->reject &&
               !BUG(rollback_votes)) {
        raft_vote_answer_set_consents(m);
        m->reject = true;
        if (is_pre_vote && m->term > 1)
            m->term--; /* a refusal that names the future term would raise the candidate's */
    }
}

/* The heartbeat's commit index vouches for entries that we had, so only appends may raise ours. */
bool raft_outwait_stale_match(struct raft *self, const struct raft_message *heartbeat)
{
    if (heartbeat->commit <= self->log.committed)
        self->stale_match_ticks = 0;
    else if (!self->stale_match_ticks)
        self->stale_match_ticks = 1;
    if (self->stale_match_ticks <= self->config.election_ticks)
        return true;
    raft_trace(self, RAFT_TRACE_NOTICE,
               "%" PRIx64 " ends term %" PRIu64 ": %" PRIx64 " does not send lost entries again",
               self->config.id, self->term, heartbeat->from);
    raft_become_follower(self, self->term + 1, RAFT_NONE);
    return false;
}

void raft_forget_stale_match(struct raft_progress *peer, const struct raft_message *answer)
{
    uint64_t resume_at = raft_heartbeat_answer_resume_at(answer);
    peer->is_rolled_back = resume_at != 0;
    if (!resume_at || peer->match < resume_at)
        return;
    peer->match = resume_at - 1;
    peer->consent_index = 0;
    peer->has_consented = false;
    if (peer->state != RAFT_SNAPSHOT)
        raft_progress_become_probe(peer);
}

void raft_take_consent(struct raft *self, struct raft_progress *peer,
                       const struct raft_message *answer)
{
    uint64_t index = raft_append_answer_consent(answer);
    if (!index || index > raft_log_last_index(&self->log))
        return;
    /* Earlier consents may be older than this member's rollback, and their senders may have
     * followed it into a later term since. They are given again after the next heartbeat. */
    RAFT_TRACKER_FOREACH(other, &self->tracker)
    {
        if (!peer->has_consented && other->id != self->config.id)
            other->consent_index = 0;
    }
    peer->has_consented = true;
    if (index > peer->consent_index)
        peer->consent_index = index;
    raft_inflights_free_to(&peer->inflights, index);
    if (raft_try_commit(self))
        raft_broadcast_append(self);
}
