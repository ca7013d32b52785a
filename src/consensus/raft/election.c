/* Elections (Raft paper, sections 5.2 and 5.4.1), with the pre-vote of Ongaro's thesis (section
 * 9.6). R1 to R4 are the invariants in raft.h. */
#include "base/bug.h"
#include "raft/raft_internal.h"

#include <inttypes.h>

/* The context of a vote request if the leader itself asked for the election. */
#define CAMPAIGN_TRANSFER BYTES_LIT("CampaignTransfer")

/* Also true if the log cannot be read now. */
static bool has_unapplied_change(struct raft *self, uint64_t last)
{
    uint64_t lo = self->log.applied + 1;
    while (lo <= last) {
        const struct raft_entry *entries;
        size_t count;
        err e = raft_log_slice(&self->log, lo, last + 1, self->config.max_committed_size_per_ready,
                               &entries, &count);
        if (!err_ok(e))
            return true;
        bool found = false;
        for (size_t i = 0; i < count && !found; i++)
            found = entries[i].type != RAFT_ENTRY_NORMAL;
        raft_entries_unref(entries, count);
        if (found)
            return true;
        lo += count;
    }
    return false;
}

/* True if a committed membership change is not applied yet, so that the voters are not known. */
static bool has_unapplied_conf_change(struct raft *self)
{
    return has_unapplied_change(self, self->log.committed);
}

bool raft_has_pending_change(struct raft *self)
{
    return has_unapplied_change(self, raft_log_last_index(&self->log));
}

/* Adds this member's commit index to a vote request or answer (see commit_in_votes). */
static void report_commit(struct raft *self, struct raft_message *m)
{
    uint64_t term;
    if (!self->config.commit_in_votes ||
        !err_ok(raft_log_term(&self->log, self->log.committed, &term)))
        return;
    raft_vote_set_commit(m, self->log.committed, term);
}

/* If our log holds the sender's last committed entry, that entry and all before it are committed
 * here too (log matching). If this commits a membership change, a running campaign must start
 * again. Model: raft.pml. */
static void hear_commit(struct raft *self, const struct raft_message *m)
{
    uint64_t term;
    if (!self->config.commit_in_votes || self->role == RAFT_LEADER ||
        raft_vote_commit_term(m) == 0 || m->commit <= self->log.committed ||
        m->commit > raft_log_last_index(&self->log) ||
        !err_ok(raft_log_term(&self->log, m->commit, &term)) || term != raft_vote_commit_term(m))
        return;
    raft_trace(self, RAFT_TRACE_INFO,
               "%" PRIx64 " hears of %" PRIx64 " that its log is committed up to %" PRIu64,
               self->config.id, m->from, m->commit);
    (void)raft_log_commit_to(&self->log, m->commit);
    bool campaigns = self->role == RAFT_CANDIDATE || self->role == RAFT_PRE_CANDIDATE;
    if (campaigns && has_unapplied_conf_change(self))
        raft_become_follower(self, self->term, RAFT_NONE);
}

/* Asks all voters, and names our last entry so that they can compare logs. A pre-vote asks about
 * the next term without entering it, so a member that cannot win disturbs nobody (thesis 9.6). */
static void campaign(struct raft *self, enum raft_campaign kind)
{
    enum raft_message_type type = RAFT_MSG_VOTE;
    uint64_t term;
    if (kind == RAFT_CAMPAIGN_PRE) {
        raft_become_pre_candidate(self);
        type = RAFT_MSG_PRE_VOTE;
        term = self->term + 1;
    } else {
        raft_become_candidate(self);
        term = self->term;
    }
    struct raft_message request = {
        .type = type,
        .term = term,
        .index = raft_log_last_index(&self->log),
        .log_term = raft_log_last_term(&self->log),
    };
    if (kind == RAFT_CAMPAIGN_TRANSFER)
        request.context = CAMPAIGN_TRANSFER;
    report_commit(self, &request);
    RAFT_TRACKER_FOREACH(peer, &self->tracker)
    {
        if (!raft_conf_state_is_voter(&self->tracker.conf, peer->id))
            continue;
        if (peer->id == self->config.id) {
            /* Our own vote counts only once it is durable, like every other vote. */
            raft_send(self,
                      (struct raft_message){.type = type == RAFT_MSG_VOTE ? RAFT_MSG_VOTE_RESP
                                                                          : RAFT_MSG_PRE_VOTE_RESP,
                                            .to = peer->id,
                                            .term = term});
            continue;
        }
        request.to = peer->id;
        raft_send(self, request);
    }
}

/* Campaigns, if this member may. It must know the voters: a configuration takes effect when it is
 * applied, and a majority of one that is two changes old need not overlap the present one
 * (thesis 4.1). Model: rollback.pml. */
void raft_hup(struct raft *self, enum raft_campaign kind)
{
    if (self->role == RAFT_LEADER) {
        raft_trace(self, RAFT_TRACE_DEBUG, "%" PRIx64 " leads already, it does not campaign",
                   self->config.id);
        return;
    }
    if (!raft_promotable(self)) {
        raft_trace(self, RAFT_TRACE_WARN, "%" PRIx64 " may not lead, it does not campaign",
                   self->config.id);
        return;
    }
    if (self->is_rolled_back) { /* it forgets a silent leader all the same */
        raft_trace(self, RAFT_TRACE_WARN, "%" PRIx64 " was rolled back, it does not campaign",
                   self->config.id);
        self->leader = RAFT_NONE;
        return;
    }
    if (self->elections_held) {
        raft_trace(self, RAFT_TRACE_WARN, "%" PRIx64 " holds its elections, it does not campaign",
                   self->config.id);
        return;
    }
    if (has_unapplied_conf_change(self)) {
        raft_trace(self, RAFT_TRACE_WARN,
                   "%" PRIx64 " has a membership change to apply, it does not campaign",
                   self->config.id);
        return;
    }
    raft_trace(self, RAFT_TRACE_NOTICE, "%" PRIx64 " is starting a new election at term %" PRIu64,
               self->config.id, self->term);
    campaign(self, kind);
}

err raft_recv_hup(struct raft *self, const struct raft_message *m)
{
    (void)m;
    bool asks_first = self->config.pre_vote || self->awaited.count;
    raft_hup(self, asks_first ? RAFT_CAMPAIGN_PRE : RAFT_CAMPAIGN_ELECTION);
    return OK;
}

void raft_withdraw(struct raft *self)
{
    if (self->role != RAFT_PRE_CANDIDATE)
        return;
    /* Becoming a pre-candidate has changed nothing else, so the election timer runs on. */
    self->role = RAFT_FOLLOWER;
    raft_trace(self, RAFT_TRACE_INFO, "%" PRIx64 " withdraws its pre-vote at term %" PRIu64,
               self->config.id, self->term);
}

int raft_compare_log(const struct raft *self, const struct raft_message *request)
{
    if (!raft_log_is_up_to_date(&self->log, request->index, request->log_term))
        return 1;
    return request->index == raft_log_last_index(&self->log) &&
                   request->log_term == raft_log_last_term(&self->log)
               ? 0
               : -1;
}

/* A member that has heard a leader within the election timeout ignores candidates (thesis 4.2.3),
 * except one that the leader has asked to take over (thesis 3.10). */
bool raft_vote_is_disruptive(const struct raft *self, const struct raft_message *m)
{
    if (m->type != RAFT_MSG_VOTE && m->type != RAFT_MSG_PRE_VOTE)
        return false;
    bool in_lease = self->config.check_quorum && self->leader != RAFT_NONE &&
                    self->election_elapsed < self->config.election_ticks;
    return in_lease && !bytes_equal(m->context, CAMPAIGN_TRANSFER);
}

/* RequestVote of figure 2. One vote in a term keeps R1. Voting only for a log that is at least as
 * up to date as ours keeps R4 (paper 5.4.1). The answer leaves once the vote is durable
 * (thesis 3.8). Model: rollback.pml. */
err raft_recv_vote_request(struct raft *self, const struct raft_message *m)
{
    bool pre = m->type == RAFT_MSG_PRE_VOTE;
    hear_commit(self, m);
    /* We may vote again for the same candidate, or vote if we have neither voted nor seen a leader,
     * or give a pre-vote (which binds nobody) for a future term. A learner votes too, because the
     * candidate may know of its promotion before it does. */
    bool may = self->vote == m->from || (self->vote == RAFT_NONE && self->leader == RAFT_NONE) ||
               (pre && m->term > self->term) || BUG(vote_twice);
    may &= !self->is_rolled_back || BUG(rollback_votes);
    bool granted = may && (raft_log_is_up_to_date(&self->log, m->index, m->log_term) ||
                           BUG(vote_for_short_log));
    raft_trace(self, RAFT_TRACE_NOTICE,
               "%" PRIx64 " %s the %s of %" PRIx64 " for term %" PRIu64 " [its log: term %" PRIu64
               ", index %" PRIu64 "; own log: term %" PRIu64 ", index %" PRIu64 "]",
               self->config.id, granted ? "grants" : "rejects", raft_message_type_text(m->type),
               m->from, m->term, m->log_term, m->index, raft_log_last_term(&self->log),
               raft_log_last_index(&self->log));
    /* A rejection must carry a term, and there is none before the first election. */
    if (!granted && self->term == 0)
        return OK;
    struct raft_message answer = {
        .type = pre ? RAFT_MSG_PRE_VOTE_RESP : RAFT_MSG_VOTE_RESP,
        .to = m->from,
        /* A granted pre-vote is about the term asked for, which we are not in. */
        .term = granted ? m->term : self->term,
        .reject = !granted,
    };
    report_commit(self, &answer);
    raft_send(self, answer);
    if (granted && !pre) {
        /* R1: one vote in a term. */
        CHECK(m->term == self->term);
        CHECK(self->vote == RAFT_NONE || self->vote == m->from || BUG(vote_twice));
        self->election_elapsed = 0;
        self->vote = m->from;
    }
    return OK;
}

/* True also for one that is no member. */
static bool agrees(const struct raft *self, uint64_t id)
{
    const struct raft_progress *peer = raft_tracker_peek(&self->tracker, id);
    return !peer || peer->ballot == RAFT_BALLOT_YES;
}

static void end_won_pre_vote(struct raft *self)
{
    for (uint32_t i = 0; i < self->awaited.count; i++)
        if (!agrees(self, self->awaited.ids[i]))
            return;
    campaign(self, RAFT_CAMPAIGN_ELECTION);
}

/* The pre-vote is repeated, because the votes so far may be old, and so may the list of voters. */
void raft_await_pre_votes(struct raft *self, const struct raft_id_set *voters)
{
    bool are_fewer = voters->count < self->awaited.count;
    self->awaited = *voters;
    if (are_fewer && self->role == RAFT_PRE_CANDIDATE)
        raft_hup(self, RAFT_CAMPAIGN_PRE);
}

/* A candidate leads only once its own vote, and so its term, is durable. Otherwise it could crash,
 * win the same term again with the same votes, and write different entries at the same indexes. */
static bool own_vote_is_in(const struct raft *self)
{
    return agrees(self, self->config.id) || BUG(leads_before_durable);
}

/* Counts the answer. A won pre-vote begins the election. The winner of that sends an empty entry at
 * once, which announces it and lets it commit in its term (paper 5.2 and 8). */
err raft_recv_vote_answer(struct raft *self, const struct raft_message *m)
{
    enum raft_role role = self->role;
    /* R1: votes of different terms never add up. */
    CHECK(role == RAFT_PRE_CANDIDATE || (role == RAFT_CANDIDATE && m->term == self->term));
    hear_commit(self, m);
    if (self->role != role)
        return OK;
    raft_tracker_record_ballot(&self->tracker, m->from, !m->reject);
    uint32_t granted;
    uint32_t rejected;
    enum raft_vote_result result = raft_tracker_tally(&self->tracker, &granted, &rejected);
    raft_trace(self, RAFT_TRACE_INFO,
               "%" PRIx64 " has %u votes and %u rejections of its %s, the last from %" PRIx64,
               self->config.id, granted, rejected, raft_message_type_text(m->type), m->from);
    switch (result) {
    case RAFT_VOTE_WON:
        if (self->role == RAFT_PRE_CANDIDATE) {
            end_won_pre_vote(self);
        } else if (own_vote_is_in(self)) {
            raft_become_leader(self);
            raft_broadcast_append(self);
        }
        break;
    case RAFT_VOTE_LOST:
        /* The term is the one of the rejections that were counted, or ours. */
        raft_become_follower(self, self->term, RAFT_NONE);
        break;
    case RAFT_VOTE_PENDING:
        break;
    }
    return OK;
}
