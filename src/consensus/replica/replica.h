/* Raft and the replicated state as one deterministic node: events in, effects out. No file,
 * clock, thread or random source inside; equal events give equal effects.
 *
 *     replica_step, _propose, _read, …  ──>  raft ──> append ──> [log] ──> replica_log_done
 *                                              │                              │
 *                              vouching messages wait inside                  ▼
 *                                              └──> committed and durable ──> apply ──> publish
 *                                                                              │        replies
 *                                                                              └──> flush
 *
 * 1. A message that vouches for the disk leaves only after replica_log_done of its batch.
 * 2. Only entries that are durable here are applied, so a view never shows any others.
 * 3. A reply leaves only after the view that it depends on was published.
 * 4. A barrier is answered only after the leader has committed in its term, a quorum has confirmed
 *    the leader in a round that began after the barrier arrived, and the read index is applied.
 * 5. A proposal is answered exactly once: with its entry's result or with an error. After an error
 *    the entry may still be applied, as in etcd, but not after ERR_DECLINED. It is applied at most
 *    once, although a proposal that was lost with its leader is sent again.
 * 6. A received snapshot is installed by making a new replica from the disk. The old replica
 *    never acknowledges it.
 * 7. The leader's own proposals (the cluster version, revokes) are never forwarded.
 * 8. A lease never expires earlier than any leader told its client. So a leader that was paused for
 *    more than three heartbeats revokes no lease until a quorum has confirmed it: another leader
 *    may have renewed the lease meanwhile.
 *
 * A pass: the caller steps what has arrived, then calls replica_pass, which ticks at most once
 * (missed ticks are dropped), applies at most apply_ops_max operations, publishes and returns the
 * effects.
 *
 * Thread: the core's, except replica_view_get.
 * Source: Ongaro's thesis (2014), chapters 3, 4, 6.4, 9.6. */
#pragma once

#include "base/epoch.h"
#include "health/quorum.h"
#include "raft/log_cache.h"
#include "raft/raft.h"
#include "replica/effects.h"
#include "replica/probe_report.h"
#include "replica/view.h"
#include "state/history.h"
#include "state/state.h"

struct replica;
struct request_ids;
struct tail;

/* The node's position at its start, as wal/start.h decided it. */
struct replica_start {
    struct raft_hard_state hard_state; /* commit not below applied_index */
    struct raft_conf_state conf;       /* at applied_index; empty before the first entry */
    uint64_t applied_index;            /* the store's frame */
    uint64_t applied_term;
    struct history history;  /* as it was stored */
    bool began_empty;        /* the data is known not to come from a restore */
    uint64_t skip_until;     /* entries up to here are in the store already (an import); else 0 */
    uint64_t base_index;     /* at which the store was imported or received; 0: it began empty */
    uint64_t snapshot_index; /* the log begins behind it: first = snapshot_index + 1 */
    uint64_t snapshot_term;
    uint64_t last_index;     /* of the log; snapshot_index where it is empty */
    uint64_t recorded_index; /* of the log's newest snapshot record */
    bool lacks_store;        /* the state is empty, and not that of applied_index (renewal.h) */
    bool is_rolled_back;     /* VERDICT_ROLLED_BACK was recorded, and still holds */
    struct member_ids peers_ahead; /* replica_peers_ahead, as they were stored */
    struct mvcc_space space;
    const struct raft_entry *entries; /* the newest ones, ascending, ending at last_index; */
    size_t entry_count;               /* referenced by the replica */
};

/* When the leader compacts by itself, by etcd's rules (compactor.c). */
struct replica_compaction {
    uint64_t period_ms; /* keeps so much of the past; 0: not by time */
    int64_t revisions;  /* keeps so many revisions; 0: not by number */
    /* Besides these (relief.h): when so much of the quota is in use; 0: never. */
    unsigned quota_percent;
    int64_t quota_bytes;
    bool waits_for_space; /* the replica enforces the quota: rule 5 of relief.h */
    uint64_t keep_ms;     /* the history that this spares */
};

/* Large writes wait while the network does not take what was sent (flow/flow.h). A pass is due when
 * a queue falls below FLOW_UNSENT_BYTES. */
struct replica_send_queues {
    /* The bytes behind which such a message to that member would queue. NULL: nothing queues. */
    size_t (*unsent_bytes)(void *ctx, uint64_t to, enum raft_message_type type);
    void *ctx;
};

struct replica_config {
    uint64_t member_id;
    uint64_t cluster_id;
    const char *name; /* what it publishes of itself; copied */
    struct text_list client_urls;
    const struct membership *boot;         /* members before any is applied; copied; may be NULL */
    struct cluster_version server_version; /* 3.7: sent to others, and the bound below */
    struct cluster_version version_max;    /* --cluster-version-max; major 0: server_version */

    unsigned heartbeat_ms;
    unsigned election_ticks;
    unsigned founder_wait_ms; /* before a member that has just bootstrapped alone elects itself */
    bool pre_vote;
    bool fast_failover;          /* hasten elections, and move leadership away from bad links */
    bool no_disk_failover;       /* --disk-failover=false */
    unsigned snapshot_entries;   /* a snapshot record after so many; 0: 10,000 */
    unsigned kept_entries;       /* and so many before it stay readable; 0: 5,000 */
    bool strict_reconfig;        /* --strict-reconfig-check */
    bool decline_without_leader; /* --decline-without-leader */
    enum learner_role learner_role;
    bool auto_repair; /* --auto-repair is not off (renewal.h) */
    bool uses_jwt;    /* --auth-token */
    bool release_log; /* release old entries; the caller must then send effects.snapshots */
    /* Above this size old entries are kept only for a follower that makes progress, and a snapshot
     * record comes sooner; 0: 512 MiB. */
    uint64_t kept_bytes_max;
    size_t message_bytes_max; /* of entries in one message, but for a single one; 0: as etcd */
    uint64_t seed;
    uint64_t now_ms;

    unsigned front_count;       /* tokens name fronts 0 … front_count - 1 */
    size_t log_cache_bytes_max; /* newest entries kept in memory; 0: 2 MiB */
    unsigned apply_ops_max;     /* a pass; 0: 512 */
    bool revoke_has_priority;   /* LeaseRevoke is accepted up to twice backlog_max */
    unsigned backlog_max;       /* committed − applied beyond it, if 5 s behind: too many requests;
                                 * 0: 5000 */
    size_t flush_bytes;         /* a flush is asked for at this much; 0: 1 MiB */
    unsigned flush_ms;          /* or this long after the first change; 0: 100 */
    bool lease_checkpoints;     /* the leader notes what remains of long leases, for the next */
    bool renewals_await_apply;  /* of all committed entries, not only of their lease's revoke */
    struct replica_compaction compaction; /* automatic; of zeros: none */
    uint64_t (*clock_ns)(void); /* for histograms of what applying takes, nothing else; NULL: none
                                 * are kept */

    /* Borrowed. A pass is due when one stops waiting. NULL: reads wait for the disk. */
    struct revlog_reader *apply_reader, *sweep_reader;

    struct state *state; /* becomes the replica's */
    struct tail *tail;   /* borrowed: the store's; apply pauses where it is full */
    struct log_cache_source log;
    struct replica_send_queues send_queues;
    struct replica_start start;
    struct request_ids *ids; /* borrowed */
    struct epoch *epoch;     /* borrowed */
    void (*trace)(void *ctx, enum raft_trace_level level,
                  const char *line); /* raft's log lines; may be NULL */
    void *trace_ctx;
};

/* Fails: ERR_CORRUPT if the pieces contradict each other (commit beyond the log, applied
 * behind the log's first entry): the caller then still owns config->state. */
err replica_new(const struct replica_config *config, struct replica **ret_replica);
/* Histograms of the core's own. Once, before threads start. */
void replica_register_metrics(void);
/* No guard may be held and no append may be with the log. */
void replica_free(struct replica *self);

/* --- events ------------------------------------------------------------------------------ */

/* What a peer has proved. */
enum replica_verdict {
    VERDICT_NONE,
    VERDICT_OTHER_HISTORY, /* nothing may pass between the two members */
    VERDICT_FORMER_LEADER, /* it leads a cluster that this member has left or forgotten: exit */
    /* This member has lost entries that it acknowledged. The caller records that durably before the
     * next pass, and keeps the record for as long as replica_is_rolled_back. */
    VERDICT_ROLLED_BACK,
    /* This member was emptied and has bootstrapped alone. It must exit and never vote again. */
    VERDICT_LOST_CLUSTER,
};

/* True while this member catches up after a rollback, and counts towards no majority. */
bool replica_is_rolled_back(const struct replica *self);
/* True if this member has lately refused a leader, or a caller that is none of its members. */
bool replica_sees_split_brain(const struct replica *self);
/* True if this member seems to be a copy from before its cluster grew from one member. It then does
 * not lead until a start with --force-new-cluster. replica_peer_history finds that out. */
bool replica_is_fenced(const struct replica *self);
/* A caller took this member for one of its own cluster, and was refused for its other data. A lone
 * member has no peer to probe, so it learns of a split brain only in this way. */
void replica_caller_refused(struct replica *self);
/* False if no client has ever written a key, and there is no lease or user. */
bool replica_state_has_client_data(struct state *state);

/* A peer of this cluster ID has reported its history, or a zeroed one. It need not be a member. */
enum replica_verdict replica_peer_history(struct replica *self, uint64_t id,
                                          const struct history *theirs);
/* This member's history. The caller stores it whenever a view has a new history_version, and need
 * not wait for that: a history that lacks its newest facts is still true. */
const struct history *replica_history(const struct replica *self);

/* Steps a message from another member, whose sender the caller has checked against the membership.
 * Entries are referenced, not copied. These are silently dropped: messages that raft refuses;
 * MsgApp while the log has too much to write; MsgSnap (see below); and a proposed ConfChangeV2,
 * which etcd cannot apply. A message that leads to a verdict is not stepped. */
enum replica_verdict replica_step(struct replica *self, const struct raft_message *message,
                                  uint64_t now_ms);

/* Steps a MsgSnap whose state is completely staged and synced beside the store. Returns true if
 * it is accepted: effects.installed is then set once the log has its record, and this replica must
 * be replaced. Returns false if the snapshot is of no use and the staged store can be removed. */
bool replica_step_snapshot(struct replica *self, const struct raft_message *message,
                           uint64_t now_ms);
/* Set this from when the leader is told that its snapshot has arrived until the snapshot is stepped
 * or given up. Appends beyond our log are dropped meanwhile instead of rejected, because a
 * rejection would make the leader send the snapshot again. So are that leader's new entries, which
 * could overtake the snapshot of a renewal and make it look useless. */
void replica_set_staging(struct replica *self, bool staging);

struct replica_proposal {
    uint64_t token;
    uint64_t request_id; /* header.ID inside data; what the entry is known by */
    struct bytes data;   /* canonical InternalRaftRequest, inside blob */
    struct raft_blob *blob;
    uint64_t deadline_ms; /* of its caller: it is not sent from then on; 0, UINT64_MAX: none */
    uint64_t connection;  /* any number that tells it from the others, with which it takes turns */
    uint64_t auth_revision; /* it is refused unsent once a later one is applied; 0: never */
    bool crowds;            /* its connection has nearly used up its credit */
    bool needs_space;       /* it waits while the quota is full (relief.h) */
    bool until_swept;       /* a physical compaction: answered once it has finished, or has stood
                             * still for the time below */
};
/* Takes its own references. Each is answered by one REPLY_RESULT, unsent with
 * ERR_REQUEST_TOO_MANY_REQUESTS (overload) or ERR_DECLINED. Without a leader it waits here until
 * it is declined, or fails with ERR_CONTEXT_DEADLINE after 5 s + 2 election timeouts; once on its
 * way it fails after the same time with ERR_TIMEOUT, ERR_TIMEOUT_DUE_TO_LEADER_FAIL or
 * ERR_TIMEOUT_DUE_TO_CONNECTION_LOST. If flow control holds it, that time begins when it is sent.
 */
void replica_propose(struct replica *self, const struct replica_proposal *proposals, size_t count,
                     uint64_t now_ms);
struct replica_withdrawal {
    uint64_t token;
    uint64_t request_id; /* 0: of a change of members */
};
/* The caller of a proposal has given up, so it is not sent from now on. It is still answered: with
 * ERR_CONTEXT_CANCELED if it was never sent. Does nothing if it has been answered. */
void replica_withdraw(struct replica *self, struct replica_withdrawal what, uint64_t now_ms);
/* Barriers, each answered by one REPLY_READ: OK, ERR_TIMEOUT or ERR_DECLINED. */
void replica_read(struct replica *self, const uint64_t *tokens, size_t count, uint64_t now_ms);
/* This member has missed entries: its views say is_behind until it has caught up again. */
void replica_fell_behind(struct replica *self);
/* The same, when a snapshot begins to arrive. If that takes long, the member declines calls. */
void replica_await_snapshot(struct replica *self, uint64_t now_ms);

/* Asks for a change of members; its texts are copied. One REPLY_MEMBER answers it. With
 * config.strict_reconfig it may fail with ERR_MEMBER_NOT_ENOUGH_STARTED or ERR_UNHEALTHY, and a new
 * learner with ERR_LEARNER_LIMITS_DIFFER. It may also fail like any proposal, or with
 * membership_check's error when it is applied. The leader makes changes one at a time and queues
 * the others (etcd lets them time out), and each is checked again at its turn. A promotion may also
 * fail with ERR_LEARNER_NOT_READY, ERR_LEARNER_IS_REPLICA, ERR_NO_LEADER or
 * ERR_TIMEOUT_WAIT_APPLIED_INDEX. A follower hands it out as a promote_forward and retries until
 * its time is up, except if another member sent it (from_member): then it fails with ERR_NOT_LEADER
 * at once. Once proposed, a change does not time out before its deadline_ms. */
void replica_change_members(struct replica *self, uint64_t token,
                            const struct member_change *change, bool from_member, uint64_t now_ms);
/* A peer reports that this member has been removed. Answers the local requests for that removal,
 * because no peer will send this member the committed entry any more. */
void replica_learn_removal(struct replica *self, uint64_t now_ms);
/* The outcome of a promote_forward. An error that is not one of the leader's refusals means that no
 * answer came. */
void replica_promotion_answered(struct replica *self, uint64_t ask, err error, uint64_t now_ms);
/* Answered by one REPLY_MEMBER once target leads, with ERR_NOT_LEADER, ERR_BAD_LEADER_TRANSFEREE
 * or ERR_TIMEOUT_LEADER_TRANSFER. */
void replica_transfer_leader(struct replica *self, uint64_t token, uint64_t target,
                             uint64_t now_ms);

/* Questions about leases, each answered by one REPLY_LEASE. The leader answers itself; elsewhere
 * they are handed out as lease_forwards and asked again until the request's time is up
 * (ERR_NO_LEADER, ERR_TIMEOUT), but for those that another member sent here and LEASE_LIST, which
 * fail with ERR_NOT_LEADER at once.
 * Also ERR_TIMEOUT_WAIT_APPLIED_INDEX (1 s), ERR_DECLINED; a list: ERR_LIMIT.
 * now_ms must have been read after the questions arrived. */
struct replica_lease_ask {
    uint64_t token;
    enum replica_lease_kind kind;
    int64_t lease_id;
    bool from_member;
    uint32_t number; /* for the reply, because questions may share a token */
};
void replica_ask_leases(struct replica *self, const struct replica_lease_ask *asks, size_t count,
                        uint64_t now_ms);
/* The outcome of a lease_forward. An error means that no leader answered. */
void replica_lease_answered(struct replica *self, uint64_t ask, err error,
                            const struct replica_lease_answer *answer, uint64_t now_ms);

/* Proposes an alarm for a member, once. It is lost if this member is not, or ceases to be, the
 * leader. */
void replica_raise_alarm(struct replica *self, uint64_t member_id, enum alarm_type type);
/* Proposes to lift an alarm, once, on any member. It may be lost. */
void replica_lift_alarm(struct replica *self, uint64_t member_id, enum alarm_type type);
/* Releases the log up to this index as soon as the store holds it, even if a follower then needs a
 * snapshot. While the log is shorter, it proposes entries without effect. Call before each pass,
 * and with 0 at the end. */
void replica_release_early(struct replica *self, uint64_t index);

/* A task that a front asked of another part of this member has ended. Sends one REPLY_TASK, in
 * order with the replica's own replies and after the view of the next pass. */
void replica_task_done(struct replica *self, uint64_t token, err error);

/* All batches up to this one are durable. */
void replica_log_done(struct replica *self, uint64_t batch, uint64_t now_ms);

struct replica_flushed {
    uint64_t written_seq;   /* records that may leave the tail */
    uint64_t written_index; /* newest frame written */
    uint64_t synced_seq;
    uint64_t synced_index; /* newest frame durable: the log may let go of what lies before */
    struct mvcc_space space;
    uint64_t disk_free_bytes; /* 0: none, or unknown */
    bool disk_full;           /* no space for a further segment */
};
void replica_flush_done(struct replica *self, const struct replica_flushed *flushed,
                        uint64_t now_ms);
/* A compaction has freed space without a flush. Without this call, the quota would count that space
 * until the next write. */
void replica_store_resized(struct replica *self, const struct mvcc_space *space);
/* The log has no space for another segment, or has space again. As with a full store, this member
 * then leaves leading and writing to the others. If the members with space are no quorum, an alarm
 * makes all members refuse requests that need space, and the rest of the log is kept for raft's own
 * records. */
void replica_log_full(struct replica *self, bool full, uint64_t now_ms);

enum replica_peer_event {
    PEER_ACTIVE, /* a connection carries its messages */
    PEER_INACTIVE,
    PEER_UNDIALABLE, /* its streams are still open, but its new URLs do not answer */
    PEER_DIALABLE,
    PEER_GONE,        /* its streams have ended, and its port refuses a new connection */
    PEER_UNREACHABLE, /* messages may be lost, appends included */
    PEER_INTERRUPTED, /* messages may be lost, but the stream of appends is intact */
    PEER_SNAPSHOT_SENT,
    PEER_SNAPSHOT_FAILED,
    PEER_STATE_UNREADABLE, /* failed: this member's own store is damaged where it was read */
    PEER_VERSION,          /* its /version was read */
};
void replica_peer_report(struct replica *self, uint64_t peer, enum replica_peer_event event,
                         struct cluster_version version, uint64_t now_ms);

/* Hands leadership over and stands for no election any more, but goes on serving. */
void replica_resign(struct replica *self, uint64_t now_ms);
/* Resigns, declines calls and fails proposals that were sent with ERR_STOPPED.
 * effects->stopped is set once the process may end: another member leads, no member can take over,
 * or half a second (at least three heartbeats) has passed. */
void replica_stop(struct replica *self, uint64_t now_ms);

/* --- effects ----------------------------------------------------------------------------- */

/* Runs a pass. What it returns is valid until the next call, but for what effects.h says lives
 * longer. */
const struct replica_effects *replica_pass(struct replica *self, uint64_t now_ms);
void replica_replies_give_back(struct replica *self, struct replica_replies *replies);

/* --- looking in -------------------------------------------------------------------------- */

/* The newest published view. Thread: any, inside a guard of config->epoch. */
const struct replica_view *replica_view_get(const struct replica *self);
/* The last entry whose changes the newest view shows. That is its applied index, except while an
 * imported store is ahead of the log. */
uint64_t replica_view_index(const struct replica *self);

/* Drops a slice of the entries and changes that are in memory although the files have them too.
 * Returns true if there may be more. Call it between passes. */
bool replica_drop_caches(struct replica *self);

/* The members, this one included, as this member sees them now. */
void replica_health(const struct replica *self, struct health_cluster *ret_cluster);

/* Whether the sweep of every compaction has finished. */
bool replica_is_swept(const struct replica *self);

struct replica_status {
    uint64_t leader_id;
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t last_index;
    uint64_t recorded_index; /* of the newest snapshot record that was given to the log */
    bool is_leader;
    unsigned proposals_pending;
    unsigned proposals_failed; /* since start, for the metrics */
    unsigned leader_changes;
    unsigned reads_failed;
    unsigned reads_slow; /* rounds whose answer came too late, or never */
    unsigned heartbeats_late;
    unsigned appends_in_flight;
    uint64_t oldest_append_ms;          /* when it was handed out; 0: none */
    const struct raft_conf_state *conf; /* raft's; valid until the next event */
};
void replica_status_get(const struct replica *self, struct replica_status *ret_status);
/* Followers' progress as the leader sees it; false where this member does not lead or does not
 * know the id. */
bool replica_progress_get(const struct replica *self, uint64_t id, uint64_t *ret_match);

/* Changes how many operations a pass applies, and how many rows a slice of a sweep takes. The
 * simulator uses it to interrupt both at every possible point. */
void replica_set_slices(struct replica *self, unsigned apply_ops_max, unsigned sweep_rows);
