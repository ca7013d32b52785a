#include "front/access.h"

#include "base/check.h"
#include "etcdserverpb.pb-c.h"
#include "front/front_internal.h"
#include "rpc/websocket.h"
#include "tls/socket.h"

#include <stdlib.h>

bool access_certificate_name(const struct request *request, struct bytes *ret_name)
{
    return request->front->config.identity.certificates && request->conn &&
           tls_socket_common_name(&request->conn->base.socket, ret_name);
}

void access_set_caller(struct request *request, struct auth_caller caller)
{
    struct request_access *self = &request->access;
    uint8_t *name = self->short_name;
    if (caller.name.len > sizeof(self->short_name)) {
        free(self->long_name);
        name = self->long_name = malloc(caller.name.len);
        CHECK(name);
    }
    if (caller.name.len)
        memcpy(name, caller.name.data, caller.name.len);
    self->caller =
        (struct auth_caller){.name = bytes_of(name, caller.name.len), .revision = caller.revision};
}

/* A browser shows its certificate for any site that makes it send a request. Over HTTP a
 * certificate therefore only lets its holder read pages, and never call the gateway.
 * A separate grpc-gateway marks the calls that it passes on. Its certificate is not its clients'.
 */
static bool certificate_counts(const struct request *request)
{
    if (request->call)
        return !rpc_call_metadata(request->call, RPC_METADATA_GATEWAY_ACCEPT).data;
    if (websocket_is_accepted(request->exchange))
        return false;
    return !request->exchange ||
           bytes_equal(http_exchange_method(request->exchange), BYTES_LIT("GET"));
}

/* A stream's token is looked at for each message. A forged one costs its signature only once. */
static err identify_by_token(struct request *request, const struct auth_view *auth,
                             struct bytes token, struct auth_caller *ret_caller)
{
    struct front *front = request->front;
    if (request->access.token_is_forged)
        return ERR_INVALID_AUTH_TOKEN;
    err e = identity_of_token(&front->identity, auth, token, io_loop_now_ms(front->config.loop),
                              ret_caller);
    request->access.token_is_forged = e.code && identity_is_costly(&front->identity, token);
    return e;
}

/* A certificate is noted while authentication is disabled too, so that a write does not fail if it
 * is enabled before the write is applied. A bad token never falls back to the certificate. */
static err identify(struct request *request, const struct replica_view *view)
{
    const struct auth_view *auth = &view->auth;
    struct bytes token = auth->enabled ? access_token(request) : BYTES_NONE;
    struct auth_caller caller = {.revision = auth->revision};
    if (token.data)
        TRY(identify_by_token(request, auth, token, &caller));
    else if (!access_certificate_name(request, &caller.name) || !certificate_counts(request))
        return OK;
    access_set_caller(request, caller);
    request->access.by_certificate = !token.data;
    if (!request->access.first_index) {
        request->access.first_index = view->applied_index;
        request->access.began_open = !auth->enabled;
    }
    return OK;
}

static err check_rule(struct request *request, const struct replica_view *view, enum auth_rule rule,
                      const ProtobufCMessage *message)
{
    const struct auth_caller *caller = &request->access.caller;
    if (rule == AUTH_RULE_OPEN)
        return OK;
    if (view->auth_standing.serves_nobody)
        return ERR_AUTH_STATE_INCOMPLETE;
    TRY(identify(request, view));
    request->access.caller.is_fenced = v2_fence_applies(request, view);
    request->access.caller.is_beside_etcd = view->auth_standing.may_have_etcd;
    TRY(auth_decide(&view->auth, caller, rule, message));
    /* The caller's JWT knows of a change that this view lacks, which may have been a revocation. */
    if (view->auth.enabled && caller->revision > view->auth.revision &&
        (rule == AUTH_RULE_RANGE || rule == AUTH_RULE_TXN))
        return ERR_AUTH_OLD_REVISION;
    request->access.stamp = auth_view_stamp(&view->auth);
    return OK;
}

static bool is_administrative(enum auth_rule rule, const ProtobufCMessage *message)
{
    if (rule == AUTH_RULE_ALARM)
        return ((const Etcdserverpb__AlarmRequest *)message)->action !=
               ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET;
    return rule == AUTH_RULE_ROOT || rule == AUTH_RULE_WHOLE_STORE || rule == AUTH_RULE_USER_GET ||
           rule == AUTH_RULE_ROLE_GET;
}

err access_check(struct request *request, const struct replica_view *view, enum auth_rule rule,
                 const ProtobufCMessage *message)
{
    TRY(check_rule(request, view, rule, message));
    return is_administrative(rule, message)
               ? identity_check_current(&view->auth, &request->access.caller)
               : OK;
}

struct auth_caller access_waiting_caller(struct request *request, const struct replica_view *view)
{
    const struct auth_caller *caller = &request->access.caller;
    if (caller->revision == 0) /* it began before authentication was enabled; a failure leaves 0 */
        (void)identify(request, view);
    /* A user who has been added since is somebody else with the same name. */
    const struct auth_user *user = auth_user_find(&view->auth, caller->name);
    bool replaced =
        user && user->added_index > request->access.first_index && !request->access.by_certificate;
    return (struct auth_caller){replaced ? BYTES_NONE : caller->name,
                                caller->revision ? AUTH_REVISION_ANY : 0,
                                v2_fence_applies(request, view)};
}

bool access_login_may_help(const struct request *request, err refused)
{
    return refused.code && request->access.began_open && request->access.by_certificate &&
           front_view(request->front)->auth.enabled;
}

err access_recheck(struct request *request, const struct replica_view *view)
{
    enum auth_rule rule = request->method->rule;
    if (v2_fence_skips_keys(request, view))
        return ERR_PERMISSION_DENIED;
    if (request->access.stamp == auth_view_stamp(&view->auth) &&
        request->access.caller.is_fenced == v2_fence_applies(request, view))
        return OK;
    /* Not by the age of a JWT: the call may have had its effect, and the client would repeat it. */
    if (request->credit != CREDIT_RESTS)
        return check_rule(request, view, rule, request->message);
    struct auth_caller caller = access_waiting_caller(request, view);
    err e = auth_decide(&view->auth, &caller, rule, request->message);
    return access_login_may_help(request, e) ? ERR_USER_EMPTY : e; /* at which clients log in */
}

void access_fail(struct request *request, err why)
{
    if (request->method->rule == AUTH_RULE_WHOLE_STORE && err_is(why, ERR_PERMISSION_DENIED) &&
        !front_view(request->front)->auth.enabled)
        request_fail_text(request, GRPC_PERMISSION_DENIED,
                          BYTES_LIT("etcdserver: permission denied: v2 authentication is on, so "
                                    "this call needs --user root with the v2 password"));
    else
        request_fail(request, why);
}

void access_refuse(struct request *request, const ProtobufCMessage *message, err why)
{
    audit_refusal(request, message, why);
    if (request->method->refuse)
        request->method->refuse(request, message, why);
    else
        access_fail(request, why);
}

void access_deliver_reply(struct request *request, const struct replica_reply *reply)
{
    struct front *front = request->front;
    bool passed_barrier = reply->kind == REPLY_READ && err_ok(reply->result.error);
    if (!passed_barrier || !request->method || request->serve_held) {
        request->on_reply(request, reply);
        return;
    }
    err e = access_recheck(request, front_view(front));
    if (e.code)
        access_refuse(request, request->message, e);
    else
        request->on_reply(request, reply);
}
