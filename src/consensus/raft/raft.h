/* Raft as a pure state machine: no clock, thread, descriptor or random source inside.
 *
 *      raft_step, raft_propose, raft_tick ...          raft_ready_take
 *   ------------------------------------------> raft ------------------> struct raft_ready
 *                     ^                                                        |
 *                     |   raft_advance (synchronous)                           v
 *                     +-- raft_step_local (asynchronous) <---- log written, entries applied
 *
 * Synchronous mode: take a ready; install its snapshot, store its entries, then its hard state;
 * send the messages; apply the committed entries; raft_advance. One ready at a time.
 *
 * Asynchronous mode (config.async_storage_writes): the ready's messages hold, besides those to
 * members, at most one MsgStorageAppend (to RAFT_APPEND_THREAD) and one MsgStorageApply (to
 * RAFT_APPLY_THREAD). Messages to members may go at once. A MsgStorageAppend is carried out in the
 * order above. When what a MsgStorageAppend carries is
 * durable, each of its responses is due: those to other members are sent, those to this node are
 * given to raft_step_local; likewise for MsgStorageApply when its entries are applied. Appends are
 * carried out in order, and so are applies; readies may be taken while both are outstanding. An
 * append that installs a snapshot may overtake applies handed out before it: whoever applies skips
 * entries that its state already holds.
 * raft_advance is not called. What vouches for the disk (MsgAppResp, answers to votes) is always
 * among the responses, never among the messages that go at once.
 *
 * Invariants (R: the paper "In Search of an Understandable Consensus Algorithm", figure 3)
 *   R1  at most one leader is elected in a term
 *   R2  a leader never changes or drops an entry of its log
 *   R3  logs that hold an entry with the same index and term are equal up to it
 *   R4  a committed entry is in the log of each later leader
 *   I1  applied <= applying <= committed <= last index; none of them ever falls
 *   I2  of each member: match < next; match only rises within a leadership, except after a rollback
 *   I3  entries at unstable.offset and above are in memory, below it in the storage
 *
 * Peers may be hostile: whatever a message says, raft_step either does what Raft says or refuses
 * it with an error; it never aborts. A CHECK that fails here is a bug of ours or of the storage.
 *
 * Memory. What a message given to raft_step points to is borrowed for the call; of the entries that
 * raft keeps it takes references. What a ready points to lives until the next raft_ready_take.
 *
 * Thread: the core's alone. Never blocks but in storage->entries. */
#pragma once

#include "raft/borrowed.h"
#include "raft/storage.h"
#include "raft/types.h"

struct raft;

enum raft_role {
    RAFT_FOLLOWER = 0,
    RAFT_CANDIDATE = 1,
    RAFT_LEADER = 2,
    RAFT_PRE_CANDIDATE = 3,
};

/* "StateFollower" and so on. */
const char *raft_role_text(enum raft_role role);

enum raft_read_mode {
    RAFT_READ_SAFE = 0,        /* a quorum confirms the leader for each round of reads */
    RAFT_READ_LEASE_BASED = 1, /* the leader trusts its lease; needs check_quorum and sane clocks */
};

enum raft_trace_level {
    RAFT_TRACE_DEBUG,
    RAFT_TRACE_INFO,
    RAFT_TRACE_NOTICE, /* an election begins, or the role changes: what an operator wants to see */
    RAFT_TRACE_WARN,
    RAFT_TRACE_ERROR,
};

struct raft_config {
    uint64_t id;               /* not RAFT_NONE, not a thread's */
    uint32_t election_ticks;   /* > heartbeat_ticks */
    uint32_t heartbeat_ticks;  /* > 0 */
    uint64_t applied;          /* last index that the state already holds; 0: none */
    uint64_t max_size_per_msg; /* bytes of entries in one MsgApp, but at least one entry */
    uint64_t max_committed_size_per_ready; /* bytes being applied at a time; 0: max_size_per_msg */
    uint64_t max_uncommitted_size; /* payload bytes proposed, not yet applied; 0: no limit */
    uint32_t max_inflight_msgs;    /* > 0; unanswered MsgApps with entries, for each peer */
    uint64_t max_inflight_bytes;   /* payload bytes of them; 0: no limit */
    enum raft_read_mode read_mode;
    bool check_quorum;
    bool pre_vote;
    bool async_storage_writes;
    bool disable_proposal_forwarding;
    bool disable_conf_change_validation;
    bool step_down_on_removal;
    /* Send appends only when the ready is taken: one chain for everything proposed and committed
     * since the last ready, instead of one for each proposal and each commit. Consecutive
     * acknowledgements are merged too. */
    bool group_appends;
    /* Delay the answer to an empty append that follows what this member has already acknowledged
     * (usually it only announces a commit) until the next tick, unless another acknowledgement
     * comes first. The answer says nothing new, and with one request at a time half of all appends
     * are of this kind. */
    bool idle_acks_wait;
    /* Repeat an unanswered probe (the append that finds where a member's log ends) without its
     * entries. etcd sends up to a full message again with each heartbeat. */
    bool light_probes;
    /* Vote requests and their answers carry the sender's commit index (in commit, with that entry's
     * term in reject_hint; etcd ignores both). Without it a cluster can fail to elect a leader: a
     * member that does not know that a removal is committed waits for the removed member's vote.
     * The members that do know need its vote, and do not get it if its log is longer. */
    bool commit_in_votes;
    /* A follower's request for a read index carries its term (in log_term, which etcd ignores). If
     * the leader and that follower are a quorum, the leader answers without a round of heartbeats.
     * The caller must use each answer only for reads that began before it asked. */
    bool term_in_reads;
    /* The heartbeats that confirm reads leave out learners, whose answers count for nothing.
     * Otherwise each read replica would make the reads at all others cost more. */
    bool reads_ask_voters;
    /* Another program has applied the entries up to this index, and this member has inherited the
     * result; 0: none. A replay of them may reach another state. So as the leader, this member
     * sends a snapshot in their place to each member that has set prefers_snapshot. */
    uint64_t inherited_index;
    bool prefers_snapshot;
    uint64_t seed; /* of the randomized election timeouts; differs between members */
    /* Receives log lines; may be NULL. text is valid during the call. */
    void (*trace)(void *ctx, enum raft_trace_level level, const char *text);
    void *trace_ctx;
};

struct raft_soft_state {
    uint64_t leader; /* RAFT_NONE: unknown */
    enum raft_role role;
};

/* A read that was asked for with raft_read_index may be served once applied >= index. */
struct raft_read_state {
    uint64_t index;
    struct bytes context; /* as given */
};

/* The work that raft asks of its caller. Arrays, snapshot, contexts and the entries' blobs belong
 * to raft and live until the next raft_ready_take or raft_free (raft_advance and raft_step leave
 * them alone). To keep an entry longer, take a reference (raft_entries_ref). To keep a message
 * longer, copy it (raft_message_copy). */
struct raft_ready {
    bool has_soft_state; /* changed since the last ready; volatile */
    struct raft_soft_state soft_state;
    bool has_hard_state; /* changed since the last ready: to be stored before messages go */
    struct raft_hard_state hard_state;
    /* Term or vote has changed, or there are entries: sync before sending the messages. */
    bool must_sync;
    /* Replaces the log; NULL: none. Install it before storing the entries, which may follow it. */
    const struct raft_snapshot *snapshot;
    const struct raft_entry *entries; /* to be stored, replacing what is at and after the first */
    size_t entry_count;
    const struct raft_entry *committed; /* to be applied, all of them durable before (async) or
                                           with this ready's entries (sync) */
    size_t committed_count;
    const struct raft_message *messages; /* sync: to be sent after entries and hard state are
                                            durable; async: see above */
    size_t message_count;
    const struct raft_read_state *read_states;
    size_t read_state_count;
};

/* storage is copied, its ctx must outlive the raft.
 * Fails: ERR_USAGE (config), ERR_CORRUPT (hard state, membership or `applied` contradict the log),
 *        what the storage fails with. */
err raft_new(const struct raft_config *config, const struct raft_storage *storage,
             struct raft **ret_raft);
/* NULL is legal. */
void raft_free(struct raft *self);

/* One tick of the caller's clock. */
void raft_tick(struct raft *self);
/* Starts an election now, if this member may campaign. */
void raft_campaign(struct raft *self);
/* A pre-candidate becomes a follower again, so that answers to its pre-vote start no election. */
void raft_withdraw(struct raft *self);
/* A pre-vote succeeds only if these members grant it too, so none of them has a newer log. While
 * there are any, a campaign begins with a pre-vote whatever the config says. */
void raft_await_pre_votes(struct raft *self, const struct raft_id_set *voters);
/* Becomes a follower without a leader, in the same term. */
void raft_step_down(struct raft *self);
/* Tells another voter to campaign at once. */
void raft_send_timeout_now(struct raft *self, uint64_t to);
/* While set, this member takes entries but counts towards no majority. rollback.c has the rules,
 * and says when the caller may clear it. It must be set again after a restart. */
void raft_set_rolled_back(struct raft *self, bool is_rolled_back);
bool raft_is_rolled_back(const struct raft *self);
/* Compares our log with that of a member that asks for a vote or pre-vote. Positive if ours is
 * more up to date, 0 if both end alike. */
int raft_compare_log(const struct raft *self, const struct raft_message *request);

/* A message from another member, whose identity the caller has proved to be message->from.
 * Fails: ERR_MISMATCH  not for us, not from a member, or not what Raft allows: refused, nothing
 *                      of it was done (a higher term may have been taken over)
 *        ERR_CORRUPT   a heartbeat shows that our log has lost entries that we acknowledged,
 *                      and raft_set_rolled_back has not been called
 *        ERR_NOT_FOUND an answer from someone who is no member
 *        ERR_PROPOSAL_DROPPED, ERR_NO_LEADER, ERR_LIMIT  a proposal or a read that a member
 *                      forwarded, as raft_propose and raft_read_index. */
err raft_step(struct raft *self, const struct raft_message *message);
/* Delivers a response of a MsgStorageAppend or MsgStorageApply that is addressed to this node, once
 * the work is done. Fails: ERR_MISMATCH, ERR_NOT_FOUND as above. */
err raft_step_local(struct raft *self, const struct raft_message *response);

/* Proposes entries (term and index are not looked at); all or none. A follower forwards them to
 * the leader; whether they arrive is not known.
 * Owns: references are taken as needed; data without a blob are copied.
 * Fails: ERR_PROPOSAL_DROPPED  no leader, leadership being transferred, over max_uncommitted_size,
 *                              forwarding disabled, leader removed
 *        ERR_MISMATCH          a membership change among them does not decode */
err raft_propose_entries(struct raft *self, const struct raft_entry *entries, size_t count);
/* The same with the entries of a MsgProp, whose type, sender and receiver are filled in. A follower
 * forwards its term and borrowed fields too. A term other than 0 must be the present one; the
 * entries then enter a log in that term or never. */
err raft_propose_message(struct raft *self, struct raft_message message);
err raft_propose(struct raft *self, struct bytes data, struct raft_blob *blob);
/* v1: as a ConfChange entry (exactly one change, transition auto), which every etcd understands.
 * A change that may not be made now enters the log as an empty entry. */
err raft_propose_conf_change(struct raft *self, const struct raft_conf_change *change, bool v1);
/* To be called for each committed membership entry, in order, when it is applied, unless the
 * application rejects it. *ret_state: the configuration that now holds.
 * Fails: ERR_MISMATCH  the change is not legal here; nothing changed. */
err raft_apply_conf_change(struct raft *self, const struct raft_conf_change *change,
                           struct raft_conf_state *ret_state);

/* Asks for an index that a linearizable read must wait for; the answer is a read state with this
 * context, of at most RAFT_CONTEXT_BYTES_MAX bytes. Reads get lost with messages and leaders: the
 * caller asks again, with a new context. All reads asked for since the last ready share a round.
 * Fails: ERR_NO_LEADER, ERR_LIMIT (context too long, or too many reads waiting). */
err raft_read_index(struct raft *self, struct bytes context);

/* Asks the leader to hand over; given up after an election timeout. */
void raft_transfer_leader(struct raft *self, uint64_t to);
/* Tells the transferee again, if there is one and it has the whole log. It ignores the order while
 * it has a membership change to apply. */
void raft_remind_transferee(struct raft *self);
/* Forgets this term's leader until it is heard from again. Ignored with lease-based reads. */
void raft_forget_leader(struct raft *self);
/* A connection to the member has failed, but not the one that carries appends. The member is no
 * heir until it accepts another append. Nothing is sent again: on a narrow link, the copies would
 * queue behind the originals and delay all later writes. */
void raft_report_interrupted(struct raft *self, uint64_t id);
/* Appends may be lost too, so those that the member has not acknowledged are sent again. */
void raft_report_unreachable(struct raft *self, uint64_t peer);
/* The snapshot that was being sent to peer has arrived, or failed. */
void raft_report_snapshot(struct raft *self, uint64_t peer, bool ok);

bool raft_has_ready(const struct raft *self);
/* Fails: what storage->entries fails with; then nothing was taken. */
err raft_ready_take(struct raft *self, struct raft_ready *ret_ready);
/* Synchronous mode: all that the last ready asks for is done. */
void raft_advance(struct raft *self);
/* Asynchronous mode, instead of giving MsgStorageApplyResp to raft_step_local: all committed
 * entries up to index are applied. */
void raft_applied(struct raft *self, uint64_t index);

/* ---- what others want to know ---- */
uint64_t raft_id(const struct raft *self);
enum raft_role raft_role(const struct raft *self);
uint64_t raft_leader(const struct raft *self);
uint64_t raft_term(const struct raft *self);
uint64_t raft_commit(const struct raft *self);
uint64_t raft_applied_index(const struct raft *self);
uint64_t raft_last_index(const struct raft *self);
/* The term of an entry; 0 if the log cannot tell. */
uint64_t raft_term_at(struct raft *self, uint64_t index);
/* One entry of the log, with a reference that the caller owns. False if the log does not have it,
 * or would have to wait for the disk. */
bool raft_entry_at(struct raft *self, uint64_t index, struct raft_entry *ret_entry);
/* True if the log holds a membership change that is not applied, or cannot be read now. */
bool raft_has_pending_change(struct raft *self);
/* The index of a received snapshot that is not installed yet; 0: none. */
uint64_t raft_pending_snapshot(const struct raft *self);
/* RAFT_NONE while no transfer is under way. */
uint64_t raft_transferee(const struct raft *self);
/* The configuration that was applied last; lives until it changes. */
const struct raft_conf_state *raft_conf(const struct raft *self);
/* Leader: has an entry of this term been committed? */
bool raft_committed_in_term(const struct raft *self);
/* Leader: a membership change may be in the log that is not applied yet; another one proposed now
 * would become an empty entry. */
bool raft_conf_change_pending(const struct raft *self);
/* Leader: the highest index that the member is known to hold. False: not a leader or no member. */
bool raft_peer_match(const struct raft *self, uint64_t peer, uint64_t *ret_index);
/* Leader: the lowest match among the recently active members, itself included. A member that is
 * being sent a snapshot counts with the snapshot's index. The log should keep the entries after
 * it. A member that has received a snapshot may be silent for RAFT_INSTALL_ELECTIONS election
 * timeouts and still counts: opening a large store takes long, and it would then need the next. */
#define RAFT_INSTALL_ELECTIONS 120
uint64_t raft_active_match_min(const struct raft *self);
/* The same among the members that can still catch up from our log and make progress, even if they
 * are silent now: they get a snapshot, or have stored an entry within so many election timeouts. */
#define RAFT_ADVANCE_ELECTIONS 60
uint64_t raft_advancing_match_min(const struct raft *self);
/* Leader: the newest committed entry that every member is known to hold, learners included. */
uint64_t raft_match_min(const struct raft *self);
/* Leader: has the member answered in this term, within the last one or two election timeouts? */
bool raft_peer_is_active(const struct raft *self, uint64_t peer);
/* Leader: is the member sent each new entry, without a probe, snapshot or answer before it? */
bool raft_peer_gets_entries(const struct raft *self, uint64_t peer);
/* Leader: the best of these voters to hand over to. It is recently active, replicating, not unfit,
 * has space on its disk and the highest match. RAFT_NONE if there is none. */
uint64_t raft_heir(const struct raft *self, const struct raft_id_set *voters);
/* Says whether this member's disk is full. If it is, the member reports that in each heartbeat
 * answer and skips a few elections. A leader sends no entries to such members while a quorum has
 * space; otherwise they take what still fits into their logs. */
void raft_set_no_space(struct raft *self, bool no_space);
/* Leader: are the recently active voters with space on their disks a quorum? without_self leaves
 * this member out of the count. */
bool raft_quorum_has_space(const struct raft *self, bool without_self);
/* Leader: the member has said that it has no space. */
bool raft_peer_has_no_space(const struct raft *self, uint64_t peer);
/* Sends a follower a snapshot although its log is complete, because its state is wrong. It takes
 * only a snapshot that is ahead of its log, so it gets no entries until the others have committed
 * an empty entry that this call proposes. The renewal is given up if they do not do that within an
 * election timeout.
 * One of two voters is needed for that commit, so it gets the entry and then the snapshot. Its raft
 * ignores that snapshot, and its caller must take it. Commits may wait until it has arrived.
 * Fails: ERR_AGAIN if the others are no quorum with space on their disks, or while another member
 * waits for a snapshot. */
err raft_renew_peer(struct raft *self, uint64_t peer);
/* An unfit member says so in each heartbeat answer, and raft_heir passes it over. It may still win
 * an election. */
void raft_set_unfit(struct raft *self, bool unfit);
/* While held, this member does not campaign. Used while its disk is stalled. */
void raft_hold_elections(struct raft *self, bool hold);
/* While set, a member with an empty log is sent a snapshot, even if the whole log is still here. */
void raft_withhold_first_entry(struct raft *self, bool withhold);

enum raft_progress_state { RAFT_PROBE = 0, RAFT_REPLICATE = 1, RAFT_SNAPSHOT = 2 };

struct raft_peer_status {
    uint64_t id;
    uint64_t match;
    uint64_t next;
    uint64_t pending_snapshot;
    enum raft_progress_state state;
    bool is_learner;
    bool is_voter;
    bool recent_active;
    bool paused;
    uint32_t inflight_count;
    uint64_t inflight_bytes;
    bool inflight_full;
};

struct raft_status {
    uint64_t id;
    struct raft_hard_state hard_state;
    struct raft_soft_state soft_state;
    uint64_t applied;
    uint64_t last_index;
    uint64_t transferee;
    uint32_t peer_count; /* 0 if not the leader */
    struct raft_peer_status peers[RAFT_MEMBERS_MAX];
};

void raft_status(const struct raft *self, struct raft_status *ret_status);
/* "StateReplicate match=5 next=6 paused inflight=2[full]": for people and traces. */
void raft_peer_status_text(const struct raft_peer_status *self, char *ret_text, size_t size);

/* For transcripts and tests, which need to know when an election starts. */
void raft_set_election_timeout(struct raft *self, uint32_t ticks);
