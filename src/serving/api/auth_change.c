/* Calls of the Auth service that become an entry of the log as they are. */
#include "api/auth.h"

#include "api/propose.h"
#include "auth/auth_role.h"
#include "base/check.h"
#include "bolt/format.h"
#include "etcdserverpb_internal.pb-c.h"
#include "wire/encode.h"

/* AuthEnable waits this long for a new report of a member that has just been upgraded. */
#define ENABLE_POLL_MS   50
#define ENABLE_POLLS_MAX 50

static unsigned entry_field_of(const ProtobufCMessage *message)
{
    const ProtobufCMessageDescriptor *entry = &etcdserverpb__internal_raft_request__descriptor;
    unsigned at = 0;
    while (at < entry->n_fields && entry->fields[at].descriptor != message->descriptor)
        at++;
    CHECK(at < entry->n_fields);
    return entry->fields[at].id;
}

void auth_propose(struct request *request, const ProtobufCMessage *message,
                  request_reply_fn *on_reply)
{
    propose_body(request, entry_field_of(message), wire_encode_arena(message, &request->arena),
                 on_reply);
}

static void changed(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    /* All these responses have the same form. */
    Etcdserverpb__AuthEnableResponse response = ETCDSERVERPB__AUTH_ENABLE_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, reply->result.revision);
    response.header = &header;
    request_answer_message(request, &response.base);
}

void auth_change(struct request *request, const ProtobufCMessage *message)
{
    if (front_view(request->front)->auth_standing.incomplete)
        request_fail(request, ERR_AUTH_STATE_INCOMPLETE);
    else
        auth_propose(request, message, changed);
}

/* A name is a key in snapshots. A longer one would make every later snapshot fail. */
bool auth_name_fits(struct request *request, const char *name)
{
    if (strlen(name) <= BOLT_KEY_BYTES_MAX)
        return true;
    request_fail(request, ERR_REQUEST_TOO_LARGE);
    return false;
}

void auth_role_add(struct request *request, const ProtobufCMessage *message)
{
    const char *name = ((const Etcdserverpb__AuthRoleAddRequest *)message)->name;
    if (!name[0] && front_view(request->front)->auth_standing.with_etcd_3_3)
        request_fail(request, ERR_ROLE_EMPTY); /* it would crash on the entry */
    else if (auth_name_fits(request, name))
        auth_change(request, message);
}

/* A bad range stays out of the log, because etcd before 3.4.25 and 3.5.8 would store it. */
void auth_role_grant(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__AuthRoleGrantPermissionRequest *grant = (const void *)message;
    if (!grant->perm)
        request_fail(request, ERR_PERMISSION_NOT_GIVEN);
    else if (!auth_permission_is_valid(grant->perm))
        request_fail(request, ERR_INVALID_AUTH_MGMT);
    else
        auth_change(request, message);
}

struct enabling {
    struct io_timer timer;
    unsigned polls;
};

static void enable_release(struct request *request)
{
    struct enabling *self = request->data;
    io_loop_timer_stop(request->front->config.loop, &self->timer);
}

static void enable_poll(void *ctx)
{
    struct request *request = ctx;
    struct enabling *self = request->data;
    struct front *front = request->front;
    front_guard_enter(front);
    const struct replica_view *view = front_view(front);
    if (!view->auth.enabled && view->auth_standing.may_enable) { /* rule 2 of state/v2_legacy.h */
        request->access.by_certificate = false;
        request->access.caller.revision = view->auth_standing.with_etcd ? 0 : AUTH_REVISION_ANY;
    }
    if (view->auth.enabled || view->auth_standing.may_enable)
        auth_change(request, request->message);
    else if (self->polls++ < ENABLE_POLLS_MAX)
        io_loop_timer_after(front->config.loop, &self->timer, ENABLE_POLL_MS);
    else
        request_fail(request, ERR_AUTH_MEMBER_UNFIT);
    front_guard_leave(front);
}

void auth_enable(struct request *request, const ProtobufCMessage *message)
{
    struct enabling *self = ARENA_NEW(&request->arena, struct enabling);
    io_timer_init(&self->timer, enable_poll, request);
    request->data = self;
    request->release = enable_release;
    enable_poll(request);
}
