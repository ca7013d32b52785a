/* Fields of a message that etcd leaves empty and ignores, and that Coracle uses. A member of etcd
 * sends 0, so 0 always means "not said".
 *
 *     message                  field         meaning
 *     MsgProp                  reject_hint   milliseconds for which the proposals may still wait
 *                              entry.index   the same for that entry alone; it takes precedence
 *                              reject        the leader is not to check this change of members
 *     MsgApp, MsgHeartbeat     vote          the leader's clock in milliseconds; so it announces
 *                                            that it takes a MsgProp that names a term
 *     MsgProp with a term      vote          an estimate of that clock when it was sent
 *     MsgReadIndex             log_term      the sender's term (term_in_reads)
 *     votes, pre-votes and     commit        the sender's commit index (commit_in_votes),
 *       their answers          reject_hint   and the term of that entry
 *     MsgHeartbeat             index         the newest entry that every member holds
 *     MsgHeartbeat             reject        the receiver gets no entries, because its disk is full
 *     MsgHeartbeatResp         reject        the sender's disk is full
 *     MsgHeartbeatResp         index         1: the sender should not be handed the leadership
 *     MsgHeartbeatResp         log_term      microseconds in which the sender reaches a quorum
 *     MsgHeartbeatResp         commit        the sender was rolled back, and needs entries from here
 *     a rejecting MsgAppResp   vote          1: it prefers a snapshot to inherited entries
 *     MsgTimeoutNow            reject        an operator has chosen the receiver */
#pragma once

#include "raft/types.h"

static inline uint64_t raft_proposal_time_left_ms(const struct raft_message *m)
{
    return m->reject_hint;
}

static inline void raft_proposal_set_time_left_ms(struct raft_message *m, uint64_t left_ms)
{
    m->reject_hint = left_ms;
}

static inline bool raft_proposal_unchecked(const struct raft_message *m)
{
    return m->reject;
}

static inline void raft_proposal_set_unchecked(struct raft_message *m, bool unchecked)
{
    m->reject = unchecked;
}

static inline uint64_t raft_proposed_entry_time_left_ms(const struct raft_entry *entry)
{
    return entry->index;
}

static inline void raft_proposed_entry_set_time_left_ms(struct raft_entry *entry, uint64_t left_ms)
{
    entry->index = left_ms;
}

static inline uint64_t raft_leader_clock_ms(const struct raft_message *m)
{
    return m->vote;
}

static inline void raft_set_leader_clock_ms(struct raft_message *m, uint64_t clock_ms)
{
    m->vote = clock_ms;
}

static inline uint64_t raft_heartbeat_held_by_all(const struct raft_message *m)
{
    return m->index;
}

static inline void raft_heartbeat_set_held_by_all(struct raft_message *m, uint64_t index)
{
    m->index = index;
}

static inline bool raft_heartbeat_left_out(const struct raft_message *m)
{
    return m->reject;
}

static inline void raft_heartbeat_set_left_out(struct raft_message *m, bool left_out)
{
    m->reject = left_out;
}

static inline uint64_t raft_read_sender_term(const struct raft_message *m)
{
    return m->log_term;
}

static inline void raft_read_set_sender_term(struct raft_message *m, uint64_t term)
{
    m->log_term = term;
}

static inline uint64_t raft_vote_commit_term(const struct raft_message *m)
{
    return m->reject_hint;
}

static inline void raft_vote_set_commit(struct raft_message *m, uint64_t index, uint64_t term)
{
    m->commit = index;
    m->reject_hint = term;
}

static inline bool raft_heartbeat_answer_no_space(const struct raft_message *m)
{
    return m->reject;
}

static inline void raft_heartbeat_answer_set_no_space(struct raft_message *m, bool no_space)
{
    m->reject = no_space;
}

static inline bool raft_heartbeat_answer_unfit(const struct raft_message *m)
{
    return m->index == 1;
}

static inline void raft_heartbeat_answer_set_unfit(struct raft_message *m, bool unfit)
{
    m->index = unfit;
}

static inline uint64_t raft_heartbeat_answer_quorum_us(const struct raft_message *m)
{
    return m->log_term;
}

static inline void raft_heartbeat_answer_set_quorum_us(struct raft_message *m, uint64_t quorum_us)
{
    m->log_term = quorum_us;
}

static inline bool raft_timeout_now_by_operator(const struct raft_message *m)
{
    return m->reject;
}

static inline void raft_timeout_now_set_by_operator(struct raft_message *m, bool by_operator)
{
    m->reject = by_operator;
}

static inline uint64_t raft_heartbeat_answer_resume_at(const struct raft_message *m)
{
    return m->commit;
}

static inline void raft_heartbeat_answer_set_resume_at(struct raft_message *m, uint64_t index)
{
    m->commit = index;
}

static inline bool raft_append_answer_prefers_snapshot(const struct raft_message *m)
{
    return m->vote == 1;
}

static inline void raft_append_answer_set_prefers_snapshot(struct raft_message *m, bool prefers)
{
    m->vote = prefers;
}
