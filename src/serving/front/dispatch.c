/* The only way from a decoded message to its method's handler, for gRPC and the gateway alike.
 *
 *     message ─> checked ─┬─ permitted ─> handler
 *                        └─ refused, or in doubt ─> held ─> read barrier ─> checked again
 *
 * This member may be behind. The login or the grant that a caller relies on may have been
 * acknowledged by another member, and so may `auth enable`. The barrier keeps a user from being
 * refused by mistake, and a stranger from being served. Pages are held in the same way.
 *
 * A member that has just started may never find a leader, and a barrier would only time out. So
 * while the view awaits one, a held request waits for that to end, and is then checked anew. */
#include "front/front_internal.h"

#include "auth/auth_tokens.h"
#include "base/check.h"

static bool needs_quorum(enum auth_rule rule, const ProtobufCMessage *message)
{
    if (rule == AUTH_RULE_RANGE)
        return !((const Etcdserverpb__RangeRequest *)message)->serializable;
    return rule == AUTH_RULE_PUT || rule == AUTH_RULE_DELETE || rule == AUTH_RULE_TXN;
}

static bool trusts_copy(const struct replica_view *view)
{
    return view->has_caught_up || view->is_stranded;
}

/* Only "authentication is disabled" is ever in doubt, because it lets everybody in. A member that
 * has lost its leader, or is stranded after a restart, cannot ask. It serves its copy, which was
 * open to all when the member last heard of the cluster, but it keeps no stranger's change for the
 * next leader. */
static bool doubts(const struct replica_view *view, bool changes_unchecked)
{
    if (view->auth.enabled)
        return false;
    return view->leader_id ? view->is_behind : !trusts_copy(view) || changes_unchecked;
}

bool dispatch_must_hold(struct request *request, const struct replica_view *view,
                        enum checked checked)
{
    if (request->access.is_settled)
        return false;
    if (doubts(view, checked != CHECKED_PLAIN) || (view->auth.enabled && checked == CHECKED_FRESH))
        return true;
    request->access.is_settled = trusts_copy(view);
    return false;
}

static enum checked checked_of(const struct method *method)
{
    return method->checked_fresh  ? CHECKED_FRESH
           : method->checked_once ? CHECKED_ONCE
                                  : CHECKED_PLAIN;
}

static bool has_begun(const struct request *request)
{
    return request->asked || request->data;
}

static bool should_catch_up(struct request *request, const struct replica_view *view,
                            const ProtobufCMessage *message, err verdict)
{
    const struct method *method = request->method;
    if (has_begun(request)) /* it has caught up, or is a stream */
        return false;
    if (request_awaits_first_leader(request, view))
        return true;
    if (verdict.code)
        return view->leader_id || needs_quorum(method->rule, message);
    if (method->rule != AUTH_RULE_OPEN && dispatch_must_hold(request, view, checked_of(method)))
        return true;
    /* A token from an entry yet to come: this member may not know that authentication is on. */
    return !view->auth.enabled && view->leader_id &&
           auth_token_is_ahead(access_token(request), view->applied_index);
}

/* A stream cannot be held once it has begun. It may have begun while the member replayed a time
 * with authentication, and go on in a time without. */
static bool is_stream_in_doubt(struct request *request, const struct replica_view *view)
{
    return has_begun(request) && request->method->rule != AUTH_RULE_OPEN &&
           dispatch_must_hold(request, view, CHECKED_PLAIN);
}

static void serve_held(struct request *request)
{
    request_set_paused(request, false);
    request_input_fn *serve = TAKE(request->serve_held);
    serve(request, buf_bytes(&request->held));
}

/* True if the call would not be held if it came now. */
static bool was_stranded_meanwhile(struct request *request)
{
    return front_view(request->front)->is_stranded && request->method &&
           checked_of(request->method) == CHECKED_PLAIN && !request_requires_leader(request);
}

static void caught_up(struct request *request, const struct replica_reply *reply)
{
    err e = reply->result.error;
    if (e.code && !was_stranded_meanwhile(request)) {
        request_fail(request, e);
        return;
    }
    request->access.is_settled = true;
    serve_held(request);
}

static void keep(struct request *request, struct bytes input, request_input_fn *again)
{
    if (request->held.len) { /* for the second time: the input is the end of what was kept */
        CHECK(input.len <= request->held.len);
        memmove(request->held.data, input.data, input.len);
        explicit_bzero(request->held.data + input.len, request->held.len - input.len);
        request->held.len = input.len;
    } else {
        CHECK(err_ok(buf_append(&request->held, input)));
    }
    request->serve_held = again;
    request->message = NULL; /* it points into `input` */
    request_count_as(request, request->credit);
    request_set_paused(request, true);
}

static bool take_turn(struct request *request)
{
    request->job = NULL; /* now, because the request may go on to wait in another list */
    list_remove(&request->node);
    request->state = REQUEST_OPEN;
    serve_held(request);
    return false;
}

void dispatch_hold(struct request *request, struct bytes input, request_input_fn *again)
{
    struct front *front = request->front;
    keep(request, input, again);
    if (!front_view(front)->awaits_leader) {
        front_read_barrier(front, request, caught_up);
        return;
    }
    request->state = REQUEST_WAITING;
    list_push(&front->awaiting_leader, &request->node);
}

void dispatch_look_for_leader(struct front *self)
{
    while (!list_empty(&self->awaiting_leader) && !front_view(self)->awaits_leader)
        front_add_job(LIST_ENTRY(list_pop(&self->awaiting_leader), struct request, node),
                      take_turn);
}

/* One read from a socket can bring hundreds of forged JWTs, and each costs up to a millisecond.
 * They take turns with other long work. To refuse them unchecked would hit the innocent, because
 * the clients of a proxy share one connection. */
bool dispatch_defer(struct request *request, struct bytes input, request_input_fn *again)
{
    struct front *front = request->front;
    if (!front->identity.verifier || request->deferred || has_begun(request) ||
        !front_view(front)->auth.enabled || !front_is_late(front) ||
        !identity_is_costly(&front->identity, access_token(request)))
        return false;
    keep(request, input, again);
    request->deferred = true;
    request->state = REQUEST_WAITING;
    front_add_job(request, take_turn);
    return true;
}

static void run(struct request *request, const ProtobufCMessage *message)
{
    audit_call(request, message);
    request->method->run(request, message);
}

void dispatch_message(struct request *request, const ProtobufCMessage *message, struct bytes input,
                      request_input_fn *again)
{
    top_note_message(request, message);
    if (dispatch_defer(request, input, again))
        return;
    const struct replica_view *view = front_view(request->front);
    err e = access_check(request, view, request->method->rule, message);
    if (e.code && v2_fence_narrow(request, view, (ProtobufCMessage *)(uintptr_t)message))
        e = access_check(request, view, request->method->rule, message);
    if (should_catch_up(request, view, message, e))
        dispatch_hold(request, input, again);
    else if (e.code)
        access_refuse(request, message, e);
    else if (is_stream_in_doubt(request, view))
        request_fail(request, ERR_TIMEOUT);
    else
        run(request, message);
}

void dispatch_body(struct request *request, struct bytes body, request_input_fn *serve)
{
    err e = admission_offer_body(request, body, serve);
    if (err_ok(e)) {
        serve(request, body);
        return;
    }
    if (!err_is(e, ERR_AGAIN))
        request_refuse_body(request, e);
    request_wipe_input(request, body); /* it may hold a password */
}

void dispatch_wipe_input(const struct request *request, struct bytes input)
{
    if (request->method->has_password)
        request_wipe_input(request, input);
}

void request_wipe_input(const struct request *self, struct bytes input)
{
    if (input.len == 0 || (self->serve_held && input.data == self->held.data))
        return;
    self->front->conns.read_secret = true;
    /* The bytes lie in a buffer of this thread, and nothing reads them again. */
    explicit_bzero((void *)(uintptr_t)input.data, input.len);
}
