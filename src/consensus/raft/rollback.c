/* A member whose disk was rolled back has forgotten votes and acknowledgements. Two majorities that
 * share only this member could elect two leaders, or commit two entries at one index. So from
 * raft_set_rolled_back on, it counts towards no quorum:
 *
 *  1. It neither votes nor campaigns.
 *  2. It stores entries, but acknowledges only committed ones.
 *  3. It confirms no reads, and keeps no leader in office.
 *  4. The leader's match may lie beyond its log, and the leader sends nothing below that. So the
 *     member tells its commit index, and the leader goes back there. A leader that runs etcd
 *     forgets a match only with its term, so the member ends that term.
 *
 * The caller ends this state once the member has applied an entry that was proposed after the
 * rollback. A quorum has committed that entry without relying on what this member has forgotten.
 * So the member holds all that was committed before, and an older campaign can win no more votes.
 *
 * If the other voters are no quorum, the cluster waits for an operator. Not even all voters
 * together may decide: those that were rolled back may have forgotten that they promoted another
 * voter, which holds newer entries, and nothing would tell the rest. */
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
}

/* Model: rollback.pml. */
void raft_weaken_answer(const struct raft *self, struct raft_message *m)
{
    if (m->type == RAFT_MSG_HEARTBEAT_RESP) {
        m->context = BYTES_NONE;
        raft_heartbeat_answer_set_resume_at(m, self->log.committed + 1);
    } else if (m->type == RAFT_MSG_APP_RESP && !m->reject && m->index > self->log.committed &&
               !(BUG(promotion_all_voters) && self->tracker.conf.voters.count == 2)) {
        m->index = self->log.committed;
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

/* Model: rollback.pml. */
void raft_forget_stale_match(struct raft_progress *peer, const struct raft_message *answer)
{
    uint64_t resume_at = raft_heartbeat_answer_resume_at(answer);
    peer->is_rolled_back = resume_at != 0;
    if (!resume_at || peer->match < resume_at)
        return;
    peer->match = resume_at - 1;
    if (peer->state != RAFT_SNAPSHOT)
        raft_progress_become_probe(peer);
}
