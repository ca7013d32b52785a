/* Asking the core. Everything that a front asks in one pass of its loop leaves as one batch
 * (core_queue.h). The reply goes to on_reply, except if the client has left by then.
 * Thread: the front's. */
#pragma once

#include "front/core_queue.h"
#include "front/request.h"

/* The part of struct front that only to_core.c uses. */
struct to_core {
    struct front_inbox inbox;
    struct front_batch *batch; /* being filled; NULL: none */
    struct front_batch *spare_batches;
    bool holds; /* full batches wait in `held` */
    struct mailbox held;
    struct buf entries; /* the batch's proposals, side by side */
    uint64_t next_id;
    unsigned ids_left;
    size_t lease_asks;           /* without a reply, also those of clients that have left */
    size_t lease_reported_bytes; /* to bounds.lease_items */
};

/* A new id for the header of a proposal. */
uint64_t front_next_id(struct front *self);
/* Queues a log entry of len bytes. The caller writes them to the returned address at once. */
uint8_t *front_propose(struct front *self, struct request *request, uint64_t request_id, size_t len,
                       request_reply_fn *on_reply);
/* The same for an entry whose result no request waits for. */
uint8_t *front_propose_unasked(struct front *self, uint64_t request_id, size_t len);
/* Replies with a view that holds every write that was acknowledged before this call. */
void front_read_barrier(struct front *self, struct request *request, request_reply_fn *on_reply);
/* The outcome of a barrier before a read of keys. Fails: as the barrier; ERR_CORRUPT_CLUSTER if
 * that alarm names this member, whose keys may then lack acknowledged writes. */
err front_may_read_keys(struct front *self, const struct replica_reply *barrier);
void front_member_request(struct front *self, struct request *request,
                          const struct front_member_request *what, request_reply_fn *on_reply);
void front_ask_lease(struct front *self, struct request *request, enum replica_lease_kind kind,
                     int64_t lease_id, request_reply_fn *on_reply);
/* Leaves the request's state as it is, so that a stream can have many renewals at the core. The
 * reply carries `number`. The request needs the hook ask_again. */
void front_renew_lease(struct request *request, int64_t lease_id, uint32_t number,
                       request_reply_fn *on_reply);
/* True if a stream should wait for its replies before it asks more. This bounds the core's memory.
 */
bool front_has_many_lease_asks(struct front *self);
/* Replies when the store has been cleaned, or earlier if cleaning takes long and goes on. */
void front_defragment(struct front *self, struct request *request, request_reply_fn *on_reply);
