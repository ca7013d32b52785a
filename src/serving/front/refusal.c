/* Decides for every call whether a member that cannot serve it may decline it, and what the client
 * is notified then. A call that insists waits as it would with etcd, and ends with etcd's errors.
 * health/retries.h has the clients' rules. */
#include "front/front_internal.h"

#include "base/crc.h"

static enum retry_habit habit_of(const struct request *request)
{
    if (request->exchange)
        return retry_habit_of(http_exchange_header(request->exchange, "user-agent"), BYTES_NONE);
    if (!request->call)
        return RETRIES_HARDLY;
    return retry_habit_of(rpc_call_metadata(request->call, RPC_METADATA_USER_AGENT),
                          rpc_call_metadata(request->call, RPC_METADATA_CLIENT_API_VERSION));
}

static struct retry_call call_of(const struct request *request)
{
    return (struct retry_call){.digest = request->refusal.digest,
                               .is_unpaced = request->method->client_streams,
                               .deadline_ms = rpc_call_deadline_ms(request->call)};
}

void refusal_note_message(struct request *request, struct bytes message)
{
    const struct replica_view *view = front_view(request->front);
    struct request_refusal *self = &request->refusal;
    *self = (struct request_refusal){0};
    /* Go's client reopens a stream that wants a leader for ever, and at a slow pace. */
    if (!(view->declines || view->log_stalled) || request->wants_leader ||
        habit_of(request) != RETRIES_UP_TO_A_COUNT)
        return;
    self->has_digest = true;
    self->digest = crc32c(0, bytes_str(request->method->name));
    if (!request->method->has_password)
        self->digest = crc32c(self->digest, message);
    self->is_stuck = retries_arrived(&request->conn->retries, call_of(request),
                                     io_loop_now_ms(request->front->config.loop));
}

/* Probes and people want to hear of the trouble at once. */
static bool is_status_page(const struct request *request)
{
    return !request->method && !bytes_has_prefix(request->path, BYTES_LIT("/v2/"));
}

/* etcd exits on a full disk, and so fails such a client's calls at once too. */
static bool disk_is_full(struct front *front)
{
    front_guard_enter(front);
    bool is_full = front_view(front)->disk_full;
    front_guard_leave(front);
    return is_full;
}

/* etcd checks for a leader, and for the connections that a change of members needs, only when a
 * call arrives. A repeat could fail the check that this call has passed before the trouble began.
 */
static bool would_fail_anew(const struct request *request, enum replica_reply_kind kind)
{
    if (kind == REPLY_MEMBER)
        return true;
    if (request->refusal.has_digest || request->wants_leader || !request_requires_leader(request))
        return false;
    front_guard_enter(request->front);
    bool has_passed = !request_awaits_first_leader(request, front_view(request->front));
    front_guard_leave(request->front);
    return has_passed;
}

bool refusal_insists(const struct request *request, enum replica_reply_kind kind)
{
    if (request->may_have_effect || request->refusal.is_stuck)
        return true;
    enum retry_habit habit = habit_of(request);
    bool moves_on = habit == RETRIES_UNTIL_DEADLINE ||
                    (habit == RETRIES_UP_TO_A_COUNT && !would_fail_anew(request, kind));
    return !moves_on && !is_status_page(request) && !disk_is_full(request->front);
}

static err of_decline(struct request *request)
{
    /* The client would repeat all steps, and so put a second key in a lock's queue, say. */
    if (request->may_have_effect)
        return ERR_TIMEOUT;
    if (request_lacks_leader(request, front_view(request->front)))
        return ERR_NO_LEADER;
    if (request->refusal.has_digest && request->conn)
        retries_declined(&request->conn->retries, call_of(request),
                         io_loop_now_ms(request->front->config.loop));
    return ERR_DECLINED;
}

err refusal_error(struct request *request, err e)
{
    if (err_is(e, ERR_DECLINED))
        return of_decline(request);
    /* etcd has no barrier before a write, and ends an unsent one with a code that Go's client
     * repeats. A login that fails would fail the call behind it too. */
    if (err_is(e, ERR_TIMEOUT) && request->refusal.is_stuck &&
        request->question.kind == REPLY_READ && !request->method->server_streams &&
        (request->serve_held || request->method->logs_in))
        return ERR_CONTEXT_DEADLINE;
    return e;
}

/* While its context lives, Go's client repeats any call after these two codes, even a write. */
enum grpc_status refusal_status(const struct request *request, enum grpc_status status)
{
    bool invites_repeat = status == GRPC_CANCELLED || status == GRPC_DEADLINE_EXCEEDED;
    return request->may_have_effect && invites_repeat ? GRPC_UNKNOWN : status;
}
