/* What the core has published: one pointer a batch, read by any thread under a guard of at most
 * a slice's length. Everything in it belongs to one moment: the keys, the members, the alarms.
 * Thread: any, under an epoch guard; nothing in it may be kept past the guard. */
#pragma once

#include "base/epoch.h"
#include "mvcc/space.h"
#include "replica/auth_peers.h"
#include "replica/learners.h"
#include "replica/renewal.h"
#include "state/members.h"
#include "state/state.h"

struct mvcc_view;
struct tree_node;

/* What this member knows of the versions that the members run. */
struct replica_versions {
    uint64_t unreached_id;         /* a member that is not connected; 0: all are */
    struct cluster_version lowest; /* major 0: some member has not reported its version afresh */
};

struct replica_view {
    struct epoch_item retired;
    const struct mvcc_view *mvcc;
    const struct membership *members;   /* those applied; before, those of the bootstrap */
    const struct alarms *alarms;        /* sorted by member and type */
    const struct tree_node *lease_keys; /* for lease/lease.h */
    size_t lease_count;
    struct auth_view auth;
    struct auth_standing auth_standing;
    uint64_t cluster_id;
    uint64_t member_id;
    uint64_t leader_id; /* 0: none known */
    uint64_t term;
    uint64_t commit_index;
    uint64_t applied_index;
    uint64_t applied_term;          /* of the entry there */
    uint64_t history_id;            /* state/history.h; 0: not known */
    uint64_t history_version;       /* see replica_history */
    struct cluster_version version; /* of the cluster */
    struct cluster_version storage_version;
    struct replica_versions versions;
    struct mvcc_space space;      /* the next two are its sums */
    int64_t size_bytes;           /* dbSize, never 0 */
    int64_t size_in_use_bytes;    /* never 0 either: JSON would leave the field out */
    int64_t uncounted_bytes;      /* changes that neither of them counts yet */
    uint64_t leader_since_ms;     /* when this leader was first seen; 0 while there is none */
    uint64_t leaderless_since_ms; /* 0 while there is a leader */
    unsigned proposals_pending;   /* these six for the metrics, as the batch left them */
    uint64_t proposals_failed;
    unsigned leader_changes;
    unsigned reads_failed;
    unsigned reads_slow;
    unsigned heartbeats_late;
    uint64_t leases_granted; /* these four too, since start */
    uint64_t leases_revoked;
    uint64_t leases_renewed;
    uint64_t leases_expired;
    uint64_t compacted_count;    /* changes that compactions have let go */
    uint64_t compaction_done_ms; /* when the last one had done so; 0: none since the start */
    uint64_t compaction_took_ms;
    bool is_swept;                  /* no compaction has work left */
    struct learner_report learners; /* this member's settings */
    unsigned learner_places;        /* learners that could be added now */
    bool is_learner;
    bool is_member;    /* it is in the applied membership: until then it catches up */
    bool is_removed;   /* this member has applied its own removal */
    bool is_published; /* its name and client URLs are in the applied membership */
    bool disk_stalled; /* one of the next two, although the disk has space */
    bool store_stalled;
    bool log_stalled; /* it has not answered for an election timeout or more */
    bool disk_full;
    unsigned troubles; /* this member's (health/trouble.h) */
    enum files_state files;
    bool declines; /* writes and linearizable reads get ERR_DECLINED */
    /* The member has started, has been cut off or is being sent a snapshot, and has yet to apply
     * what a quorum had committed by then. */
    bool is_behind;
    bool has_caught_up; /* is_behind has been false since this store was opened */
    /* No leader has been heard of since this store was opened, and it is too early to give up. */
    bool awaits_leader;
    /* It is late enough, and the copy is a published member's that has no sign of authentication.
     */
    bool is_stranded;
    /* The store is being made again from the log. It shows old keys, passwords and permissions. */
    bool is_rebuilding;
};

static inline bool replica_view_is_read_replica(const struct replica_view *self)
{
    return self->is_learner && self->learners.role == LEARNER_REPLICA;
}

/* Such a learner serves only what etcd's learners serve, and is not ready. */
static inline bool replica_view_awaits_promotion(const struct replica_view *self)
{
    return self->is_learner && self->learners.role != LEARNER_REPLICA;
}

/* Its answer to the other calls. One that promotes itself will serve soon, and may stand where
 * clients knew a voter. It declines, because etcd's refusal would end their watches for good. */
static inline err replica_view_learner_refusal(const struct replica_view *self)
{
    return self->learners.role == LEARNER_PROMOTE ? ERR_DECLINED : ERR_NOT_SUPPORTED_FOR_LEARNER;
}

/* How long a step of a call may wait for the cluster. The formula is etcd's. */
static inline uint64_t replica_request_timeout_ms(uint64_t election_ms)
{
    return 5000 + 2 * election_ms;
}

/* A member that could not publish itself counts as ready once a leader has stood for this long. No
 * member publishes while the version of another is unknown (request_form_of). */
#define REPLICA_READY_LEADER_MS 1000

/* Whether clients may be served. Callers remember the first true. now_ms may lie before the
 * view's times, because each loop reads the clock once a pass. */
static inline bool replica_view_is_ready(const struct replica_view *self, uint64_t now_ms)
{
    if (self->is_rebuilding)
        return false;
    if (self->is_published && self->version.major)
        return true;
    return self->is_member && self->leader_id &&
           now_ms >= self->leader_since_ms + REPLICA_READY_LEADER_MS;
}
