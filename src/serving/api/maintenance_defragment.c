/* Defragment: the store is cleaned beside everything else; see server/defragment.h.
 *
 *     cleaned ──read barrier──> cleaned again, if that has brought a compaction ──> answered
 *
 * A member that lags must not confirm that a deleted secret is gone. The barrier comes second, so
 * that a member without a leader frees its disk even for a client that gives up waiting. */
#include "api/maintenance.h"

static void answer(struct request *request, const struct replica_reply *reply)
{
    const struct bytes nothing = BYTES_NONE; /* the answer has not even a header */
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        request_answer(request, &nothing, 1);
}

static void after_barrier(struct request *request, const struct replica_reply *reply)
{
    const int64_t *compact_revision = request->data;
    if (reply->result.error.code) /* not Unavailable, which clients would repeat */
        request_fail_text(
            request, GRPC_FAILED_PRECONDITION,
            bytes_str(arena_printf(&request->arena,
                                   "the member has defragmented what it holds, but may lack the "
                                   "cluster's latest deletions and compactions (%s); repeat this "
                                   "once it has caught up",
                                   err_text(reply->result.error))));
    else if (front_view(request->front)->mvcc->compact_revision != *compact_revision)
        front_defragment(request->front, request, answer);
    else
        answer(request, reply);
}

static void after_cleaning(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        front_read_barrier(request->front, request, after_barrier);
}

void maintenance_defragment(struct request *request, const ProtobufCMessage *message)
{
    (void)message;
    int64_t *compact_revision = request->data = ARENA_NEW(&request->arena, int64_t);
    *compact_revision = front_view(request->front)->mvcc->compact_revision;
    front_defragment(request->front, request, after_cleaning);
}
