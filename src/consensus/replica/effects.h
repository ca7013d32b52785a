/* The work that a pass of the replica asks of its caller, and how the caller reports back.
 *
 *     appends     batches for the log              → replica_log_done, cumulative, in order
 *     sends       messages that may go now         borrowed until the next event
 *     replies     one batch for each front         → replica_replies_give_back
 *     flush       records for the store to write   → replica_flush_done
 *     snapshots   to send with the newest view     → replica_peer_report (SENT or FAILED)
 *     installed   make a new replica from the staged store
 *
 * The new view is already published when replica_pass returns (replica_view_get).
 * No effect waits for another. Messages that vouch for the disk stay in the replica until their
 * batch is done. So `sends` may leave at once, and should leave before the appends are handed over.
 *
 * Thread: the core's, unless said otherwise at a field. */
#pragma once

#include "base/arena.h"
#include "base/mailbox.h"
#include "mvcc/view_pin.h"
#include "raft/types.h"
#include "state/state.h"

/* {front, insists, slot, generation}, packed by the front; the core reads the first two. */
#define TOKEN_FRONT_BITS 8
#define TOKEN_NONE       UINT64_C(0)
#define TOKEN_SLOT_MASK  0x7fffffu
#define TOKEN_INSISTS    (UINT64_C(1) << 55) /* the call is declined only if the member stops */
static inline unsigned token_front(uint64_t token)
{
    return (unsigned)(token >> (64 - TOKEN_FRONT_BITS));
}
#define TOKEN_REST ((UINT64_C(1) << (64 - TOKEN_FRONT_BITS)) - 1)
static inline uint64_t token_make(unsigned front, uint32_t slot, uint32_t generation)
{
    return (uint64_t)front << 56 | (uint64_t)(slot & TOKEN_SLOT_MASK) << 32 | generation;
}

/* A batch for the write-ahead log. The log writes the snapshot record, the entries and the hard
 * state, syncs if asked, and only then reports the batch. Entries replace the log's from their
 * first index on. The batch is immutable and valid until replica_log_done names it or a later one.
 * `node` is for the log's use. The log's thread may read all fields and the entries' data, but must
 * not touch a blob's reference count. */
struct replica_append {
    struct mailbox_node node;
    uint64_t batch; /* dense from 1 */
    const struct raft_entry *entries;
    size_t entry_count;
    struct raft_hard_state hard_state;
    bool has_hard_state;
    bool has_snapshot; /* write a snapshot record */
    bool installs;     /* that snapshot replaces the whole log */
    bool must_sync;
    uint64_t snapshot_index;
    uint64_t snapshot_term;
    const struct raft_conf_state *snapshot_conf;
    uint64_t release_index; /* once this batch is durable, segments wholly at or below
                             * it may go; 0: nothing new */
};

enum replica_lease_kind {
    LEASE_KEEP_ALIVE, /* restarts the lease's full time */
    LEASE_TIME_LEFT,
    LEASE_LIST, /* of a leader with at most LEASE_LIST_MAX leases */
};
#define LEASE_LIST_MAX 4096
/* Forwarded questions about leases whose answers the replica awaits. Further ones wait with it. */
#define LEASE_FORWARDS_MAX 16384u

enum replica_reply_kind {
    REPLY_RESULT, /* a proposal: result */
    REPLY_READ,   /* a barrier: result.error; if OK, any later view may be read */
    REPLY_MEMBER, /* a conf change or a transfer of leadership: result.error */
    REPLY_LEASE,  /* a question about a lease: result.error, lease */
    REPLY_TASK,   /* work done outside of the replica: result.error */
};

struct replica_lease_answer {
    int64_t ttl_s;      /* kept alive: as granted, 0 where there is none; time to live: what is
                         * left, -1 where there is none */
    int64_t granted_s;  /* time to live */
    const int64_t *ids; /* list: the soonest to end first; in the replies' arena */
    size_t id_count;
};

struct replica_reply {
    uint64_t token;
    enum replica_reply_kind kind;
    uint32_t number; /* of a replica_lease_ask */
    struct state_result result;
    struct replica_lease_answer lease;
    /* A proposal's data, if it has failed with ERR_AUTH_OLD_REVISION, and so had no effect at any
     * member. In the replies' arena. */
    struct bytes stale_entry;
};

/* One front's replies of one pass. They belong to the front until it posts them back and the core
 * calls replica_replies_give_back. Until then the pin keeps the changes that the results refer to.
 * A request that reads them for longer must take a pin of its own first. */
struct replica_replies {
    struct mailbox_node node;
    unsigned front;
    uint64_t applied_index; /* of the view that was published before them */
    struct replica_reply *items;
    size_t count;
    size_t cap;
    struct arena arena; /* children of results */
    struct mvcc_pin pin;
    uint64_t seq_min; /* the pin's; 0: nothing is promised */
    struct replica_replies *next;
};

/* Asks the store to write the records up to seq and close them with a frame of these fields. If
 * open_seq is above seq, the records of an unfinished entry follow, without a frame. The newest
 * flush covers all before it. */
struct replica_flush {
    uint64_t seq;
    uint64_t open_seq;
    uint64_t index;
    uint64_t term;
    int64_t revision;
    int64_t compact_revision;
    struct raft_conf_state conf;
};

/* A question about a lease that only the leader can answer → replica_lease_answered(ask). */
struct replica_lease_forward {
    uint64_t ask;
    uint64_t leader_id;
    enum replica_lease_kind kind; /* keep alive or time to live */
    int64_t lease_id;
};

/* The `ask` of a learner that asks for its own promotion. */
#define PROMOTION_OWN UINT64_MAX

/* A promotion that only the leader can check → replica_promotion_answered(ask). */
struct replica_promote_forward {
    uint64_t ask;
    uint64_t leader_id;
    uint64_t member_id;
    struct bytes auth_token; /* of the client; may be empty */
};

/* Something that this member has done of its own accord, and that the operator should know of. */
struct replica_act {
    enum replica_act_kind {
        ACT_COMPACTED,         /* relief.h: a round has ended at `revision` */
        ACT_STAYS_FULL,        /* and has freed next to nothing */
        ACT_LIFTED_ALARM,      /* the NOSPACE of member_id */
        ACT_SENDS_STORE,       /* renewal.h: to member_id */
        ACT_ASKS_TO_LEAD,      /* so that it can send member_id a store */
        ACT_CANCELLED_READERS, /* slow_readers.h: for the compaction at `revision` */
    } kind;
    uint64_t member_id;
    int64_t revision, freed_bytes, in_use_bytes;
    unsigned reader_count;
    struct mvcc_reader reader; /* the one that was furthest behind */
};
#define REPLICA_ACTS_MAX 5 /* in one pass: three of the relief, and one of each other part */

struct replica_effects {
    const struct replica_append *const *appends;
    size_t append_count;
    const struct raft_message *sends;
    size_t send_count;
    /* MsgSnaps for members that need entries that the log has released. Send each with the state of
     * the newest view or a later one, and with that view's index, term and members. Borrowed like
     * sends. */
    const struct raft_message *const *snapshots;
    size_t snapshot_count;
    struct replica_replies *replies;   /* a list by next; the caller hands each over */
    const struct replica_flush *flush; /* NULL: none; to be copied */
    const struct replica_lease_forward *lease_forwards;
    size_t lease_forward_count;
    const struct replica_promote_forward *promote_forwards;
    size_t promote_forward_count;
    const err *promoted; /* outcomes of the promotions decided here, for metrics */
    size_t promoted_count;
    struct replica_act acts[REPLICA_ACTS_MAX];
    size_t act_count;
    err failure;               /* this member cannot go on (its store is corrupt, its log
                                * contradicts itself): it must end */
    bool sync_store;           /* what is written of the store is to be synced */
    uint64_t floor_seq;        /* all marks up to it are made: cleaning may go up to it */
    uint64_t bucket_floor_seq; /* likewise, for the changes of the small buckets alone */
    uint64_t long_entry_index; /* an entry that several passes applied ended in this one; 0: none */
    uint64_t long_entry_begin_ms;
    bool space_changed; /* a sweep has come to rest → replica_store_resized */
    bool view_changed;
    bool members_changed; /* peers are to be dialled or dropped */
    bool probe_peers;     /* all of them, now → replica_peer_probed */
    bool more;            /* call again without sleeping */
    bool stopped;         /* replica_stop has done what it could */
    /* A received snapshot has replaced the log: make a new replica from the staged store on its
     * disk. Stays set until then. */
    bool installed;
    uint64_t deadline_ms; /* call again by then */
};
