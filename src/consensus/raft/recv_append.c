/* A follower's side of replication: AppendEntries of the Raft paper (figure 2, section 5.3).
 * Messages of past terms do not get here. R1 to R4 are the invariants in raft.h. */
#include "raft/raft_internal.h"

#include <inttypes.h>

/* Accepts the sender as this term's leader, and restarts the election timer (paper 5.2). A second
 * leader of the term would break R1, and is refused. */
err raft_follow(struct raft *self, const struct raft_message *m)
{
    /* R2: a leader takes no entries. raft_step has settled the term. */
    CHECK(self->role != RAFT_LEADER && m->term == self->term);
    if (self->role != RAFT_FOLLOWER) {
        /* Somebody won the election that we are campaigning in. */
        raft_become_follower(self, m->term, m->from);
        return OK;
    }
    if (self->leader != RAFT_NONE && self->leader != m->from)
        return ERR_MISMATCH;
    self->election_elapsed = 0;
    self->elections_passed = 0;
    self->leader = m->from;
    return OK;
}

static void reject_append(struct raft *self, const struct raft_message *m)
{
    raft_trace(self, RAFT_TRACE_DEBUG,
               "%" PRIx64 " rejects an append of %" PRIx64 ": it has no entry %" PRIu64 "/%" PRIu64,
               self->config.id, m->from, m->log_term, m->index);
    /* The hint skips our entries whose term is above the leader's at that index. The leader cannot
     * have them, and this saves a round trip for each. */
    uint64_t last = raft_log_last_index(&self->log);
    uint64_t hint;
    uint64_t hint_term;
    raft_log_find_conflict(&self->log, m->index < last ? m->index : last, m->log_term, &hint,
                           &hint_term);
    CHECK(hint <= m->index); /* or the leader would never get back to where the logs meet */
    struct raft_message answer = {.type = RAFT_MSG_APP_RESP,
                                  .to = m->from,
                                  .index = m->index,
                                  .reject = true,
                                  .reject_hint = hint,
                                  .log_term = hint_term};
    raft_append_answer_set_prefers_snapshot(&answer, self->config.prefers_snapshot);
    raft_send(self, answer);
}

/* True if the answer would only repeat what this leader knows already. */
static bool may_wait(const struct raft *self, const struct raft_message *m, uint64_t last)
{
    const struct raft_acknowledged *acked = &self->acked;
    return self->config.idle_acks_wait && m->entry_count == 0 && acked->to == m->from &&
           acked->term == self->term && last <= acked->index;
}

/* The answer leaves only when the entries are durable, because the leader counts it towards a
 * commit (thesis 3.8). */
static void accept_append(struct raft *self, const struct raft_message *m, uint64_t last)
{
    CHECK(self->log.committed <= last && last <= raft_log_last_index(&self->log));
    if (may_wait(self, m, last)) {
        self->acked.due = true;
        return;
    }
    self->acked = (struct raft_acknowledged){.to = m->from, .term = self->term, .index = last};
    raft_send(self, (struct raft_message){.type = RAFT_MSG_APP_RESP, .to = m->from, .index = last});
}

void raft_acknowledge_due(struct raft *self)
{
    struct raft_acknowledged *acked = &self->acked;
    bool due = acked->due && acked->to == self->leader && acked->term == self->term;
    acked->due = false;
    if (due && self->role == RAFT_FOLLOWER)
        raft_send(self, (struct raft_message){
                            .type = RAFT_MSG_APP_RESP, .to = acked->to, .index = acked->index});
}

err raft_recv_append(struct raft *self, const struct raft_message *m)
{
    TRY(raft_follow(self, m));
    if (m->index < self->log.committed) {
        /* A stale append. Tell the leader that we hold everything up to our commit index. */
        raft_send(self, (struct raft_message){.type = RAFT_MSG_APP_RESP,
                                              .to = m->from,
                                              .index = self->log.committed});
        return OK;
    }
    uint64_t last;
    /* The consistency check that keeps R3: our log must hold the entry before the new ones. Entries
     * that conflict are replaced. The commit index rises no further than the last new entry,
     * because ours after it may differ from the leader's (figure 2, steps 2 to 5). */
    err e = raft_log_try_append(&self->log, m->index, m->log_term, m->entries, m->entry_count,
                                m->commit, &last);
    if (err_is(e, ERR_NOT_FOUND)) {
        if (!self->stale_match_ticks) /* else the leader would repeat this append without pause */
            reject_append(self, m);
        return OK;
    }
    if (!err_ok(e)) {
        raft_trace(self, RAFT_TRACE_ERROR,
                   "%" PRIx64 " refuses an append of %" PRIx64
                   ": it would replace what is committed",
                   self->config.id, m->from);
        return e;
    }
    accept_append(self, m, last);
    return OK;
}

/* A heartbeat has no consistency check, so the leader limits its commit index to what we have
 * acknowledged. The answer returns the context, which confirms reads (thesis 6.4). */
err raft_recv_heartbeat(struct raft *self, const struct raft_message *m)
{
    if (m->commit > raft_log_last_index(&self->log) && !self->is_rolled_back) {
        /* The leader believes that we hold more than we do. Either it is faulty, or our log has
         * lost acknowledged entries. */
        raft_trace(self, RAFT_TRACE_ERROR,
                   "%" PRIx64 " refuses a heartbeat of %" PRIx64 ": commit %" PRIu64
                   " is beyond its log",
                   self->config.id, m->from, m->commit);
        return ERR_CORRUPT;
    }
    TRY(raft_follow(self, m));
    if (!self->is_rolled_back)
        raft_log_commit_to(&self->log, m->commit);
    else if (!raft_outwait_stale_match(self, m))
        return OK;
    struct raft_message answer = {.type = RAFT_MSG_HEARTBEAT_RESP,
                                  .to = m->from,
                                  .context = raft_keep_bytes(self, m->context)};
    raft_heartbeat_answer_set_no_space(&answer, self->no_space);
    raft_heartbeat_answer_set_unfit(&answer, self->unfit);
    raft_send(self, answer);
    return OK;
}
