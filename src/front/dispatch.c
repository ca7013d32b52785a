/* The only way from a decoded message to its method's handler, for gRPC and the gateway alike.
 *
 *     message ─> judged ─┬─ permitted ─> handler
 *                        └─ refused ─> held ─> read barrier ─> judged again ─> handler or refusal
 *
 * This member may be behind: the login or the grant that a caller relies on may have been
 * acknowledged by another member. The barrier keeps such a caller from being refused by mistake. */
#include "front/front_internal.h"

#include "base/check.h"
#include "state/auth_tokens.h"

static bool needs_quorum(enum auth_rule rule, const ProtobufCMessage *message)
{
    if (rule == AUTH_RULE_RANGE)
        return !((const Etcdserverpb__RangeRequest *)message)->serializable;
    return rule == AUTH_RULE_PUT || rule == AUTH_RULE_DELETE || rule == AUTH_RULE_TXN;
}

/* A member that has just started replays the cluster's past, in which authentication was disabled.
 * Until it has caught up once, that is no reason to let a stranger change the cluster. Other calls
 * are served, also without a quorum, unless the member is new or has seen a user root. */
bool dispatch_doubts(const struct request *request, const struct replica_view *view,
                     bool judged_fresh)
{
    const struct front *front = request->front;
    if (view->auth.enabled)
        return judged_fresh;
    uint64_t caught_up_index = front->config.core->caught_up_index;
    if (caught_up_index && view->applied_index >= caught_up_index)
        return false;
    return judged_fresh || auth_user_find(&view->auth, BYTES_LIT(AUTH_ROOT)) ||
           !(front->admission.ready ||
             replica_view_is_ready(view, io_loop_now_ms(front->config.loop)));
}

static bool should_catch_up(const struct request *request, const struct replica_view *view,
                            const ProtobufCMessage *message, err verdict)
{
    if (request->asked || request->data) /* it has caught up, or is a stream that has begun */
        return false;
    if (verdict.code)
        return view->leader_id || needs_quorum(request->method->rule, message);
    if (request->method->rule != AUTH_RULE_OPEN &&
        dispatch_doubts(request, view, request->method->judged_fresh))
        return true;
    /* A token from an entry yet to come: this member may not know that authentication is on. */
    return !view->auth.enabled && view->leader_id &&
           auth_token_is_ahead(access_token(request), view->applied_index);
}

static void caught_up(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    if (request->call)
        rpc_call_resume(request->call);
    request_input_fn *serve = TAKE(request->serve_held);
    serve(request, buf_bytes(&request->held));
}

void dispatch_hold(struct request *request, struct bytes input, request_input_fn *again)
{
    CHECK(err_ok(buf_append(&request->held, input)));
    request->serve_held = again;
    request->message = NULL; /* it points into `input` */
    request_count_as(request, request->credit);
    if (request->call)
        rpc_call_pause(request->call);
    front_read_barrier(request->front, request, caught_up);
}

static void run(struct request *request, const ProtobufCMessage *message)
{
    audit_call(request, message);
    request->method->run(request, message);
}

void dispatch_message(struct request *request, const ProtobufCMessage *message, struct bytes input,
                      request_input_fn *again)
{
    const struct replica_view *view = front_view(request->front);
    err e = access_check(request, view, request->method->rule, message);
    if (should_catch_up(request, view, message, e))
        dispatch_hold(request, input, again);
    else if (e.code)
        access_refuse(request, message, e);
    else
        run(request, message);
}

void dispatch_wipe_input(const struct request *request, struct bytes input)
{
    if (request->method->has_password)
        request_wipe_input(request, input);
}

void request_wipe_input(const struct request *self, struct bytes input)
{
    if (input.len == 0)
        return;
    self->front->conns.read_secret = true;
    /* The bytes lie in a buffer of this thread, and nothing reads them again. */
    explicit_bzero((void *)(uintptr_t)input.data, input.len);
}
