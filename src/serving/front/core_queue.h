/* The batches that fronts and the core exchange through mailboxes. Neither side ever waits.
 *
 *     front ── front_batch ──────> core_inbox.batches        proposals, barriers, changes
 *           <─ replica_replies ─── front_inbox.replies
 *           ── replica_replies ──> core_inbox.replies_back   handled, for reuse
 *           <─ front_batch ─────── front_inbox.batches       empty, for reuse
 *           <─ front_blob ──────── front_inbox.blobs         no entry refers to it any more
 *
 * Each thread frees what it allocated: batches and blobs are the front's, replies the core's.
 * Thread: any may post; only a mailbox's owner reads it. */
#pragma once

#include "base/mailbox.h"
#include "io/loop.h"
#include "replica/effects.h"
#include "replica/replica.h"

struct core_inbox {
    struct mailbox batches;      /* of struct front_batch */
    struct mailbox replies_back; /* of struct replica_replies */
};

struct front_inbox {
    struct mailbox replies; /* of struct replica_replies */
    struct mailbox batches; /* of struct front_batch */
    struct mailbox blobs;   /* of struct front_blob */
};

/* A change of members or of leadership. */
struct front_member_request {
    uint64_t token;
    bool is_transfer;            /* of leadership, to change.member.id */
    struct member_change change; /* its texts are the request's, until its reply */
};

#define FRONT_BATCH_MAX             256
#define FRONT_BATCH_LEASES_MAX      64
#define FRONT_BATCH_MEMBERS_MAX     8
#define FRONT_BATCH_TASKS_MAX       8
#define FRONT_BATCH_WITHDRAWALS_MAX 64
#define FRONT_BATCH_BYTES           ((size_t)1 << 20) /* of proposals, but for the last one */

/* One pass's requests of one front. */
struct front_batch {
    struct mailbox_node node;
    unsigned front;
    unsigned proposal_count, read_count, member_count, lease_count, defragment_count;
    unsigned withdrawal_count;
    struct replica_proposal proposals[FRONT_BATCH_MAX];
    uint64_t reads[FRONT_BATCH_MAX];
    struct front_member_request members[FRONT_BATCH_MEMBERS_MAX];
    struct replica_lease_ask leases[FRONT_BATCH_LEASES_MAX];
    uint64_t defragments[FRONT_BATCH_TASKS_MAX]; /* each answered by a REPLY_TASK */
    /* Of proposals and changes of members in this batch or an earlier one. */
    struct replica_withdrawal withdrawals[FRONT_BATCH_WITHDRAWALS_MAX];
    struct raft_blob *blob; /* holds the proposals; the reader drops this one reference when it has
                             * proposed them. NULL: none */
};

/* The buffer in which a batch's proposals lie side by side, counted as a whole by the core. */
struct front_blob {
    struct raft_blob blob;
    struct mailbox_node node;
    struct front_inbox *home;
    struct io_loop *loop; /* is woken to free it; NULL: it is too small for that */
    uint8_t data[];
};
