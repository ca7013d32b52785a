/* Calls of the Auth service that only read. Each is linearizable. */
#include "api/auth.h"

#include "base/budget.h"
#include "state/auth.h"
#include "wire/numbers.h"

/* One slice of a list takes this many short names. */
#define LIST_BUDGET     2000
#define LIST_COST_BYTES 128

static bool failed(struct request *request, err e)
{
    if (front_view(request->front)->auth_standing.incomplete)
        e = ERR_AUTH_STATE_INCOMPLETE;
    if (e.code)
        request_fail(request, e);
    return e.code != 0;
}

static Etcdserverpb__ResponseHeader *header_of(struct request *request)
{
    Etcdserverpb__ResponseHeader *header = ARENA_NEW(&request->arena, Etcdserverpb__ResponseHeader);
    request_set_header(request, header, front_view(request->front)->mvcc->revision);
    return header;
}

static void answer_status(struct request *request, const struct replica_reply *reply)
{
    if (failed(request, reply->result.error))
        return;
    const struct auth_view *auth = &front_view(request->front)->auth;
    Etcdserverpb__AuthStatusResponse response = ETCDSERVERPB__AUTH_STATUS_RESPONSE__INIT;
    response.header = header_of(request);
    response.enabled = auth->enabled;
    response.authrevision = auth->revision;
    request_answer_message(request, &response.base);
}

void auth_status(struct request *request, const ProtobufCMessage *message)
{
    front_read_barrier(request->front, request, answer_status);
}

static void answer_user(struct request *request, const struct replica_reply *reply)
{
    const Etcdserverpb__AuthUserGetRequest *get = (const void *)request->message;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct bytes name = wire_string_bytes(&request->arena, get->name);
    Authpb__User *user;
    if (failed(request, reply->result.error) ||
        failed(request, auth_read_user(view, name, &request->arena, &user)))
        return;
    Etcdserverpb__AuthUserGetResponse response = ETCDSERVERPB__AUTH_USER_GET_RESPONSE__INIT;
    response.header = header_of(request);
    response.n_roles = user->n_roles;
    response.roles = user->roles;
    request_answer_message(request, &response.base);
}

void auth_user_get(struct request *request, const ProtobufCMessage *message)
{
    front_read_barrier(request->front, request, answer_user);
}

/* The role root may do anything, whatever has been granted to it. */
static void show_all_keys(struct arena *arena, Authpb__Role *role)
{
    Authpb__Permission *all = ARENA_NEW(arena, Authpb__Permission);
    authpb__permission__init(all);
    all->permtype = AUTHPB__PERMISSION__TYPE__READWRITE;
    all->range_end = (ProtobufCBinaryData){1, ARENA_NEW(arena, uint8_t)};
    role->n_keypermission = 1;
    role->keypermission = ARENA_NEW(arena, Authpb__Permission *);
    role->keypermission[0] = all;
}

static void answer_role(struct request *request, const struct replica_reply *reply)
{
    const Etcdserverpb__AuthRoleGetRequest *get = (const void *)request->message;
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    struct bytes name = wire_string_bytes(&request->arena, get->role);
    Authpb__Role *role;
    if (failed(request, reply->result.error) ||
        failed(request, auth_read_role(view, name, &request->arena, &role)))
        return;
    if (bytes_equal(name, BYTES_LIT(AUTH_ROOT)))
        show_all_keys(&request->arena, role);
    Etcdserverpb__AuthRoleGetResponse response = ETCDSERVERPB__AUTH_ROLE_GET_RESPONSE__INIT;
    response.header = header_of(request);
    response.n_perm = role->n_keypermission;
    response.perm = role->keypermission;
    request_answer_message(request, &response.base);
}

void auth_role_get(struct request *request, const ProtobufCMessage *message)
{
    front_read_barrier(request->front, request, answer_role);
}

/* Both lists are a header, and the names as field 2. */
struct listing {
    enum mvcc_bucket bucket;
    uint64_t auth_revision; /* of the names so far */
    struct buf names;
    size_t last_name_bytes;
};

static void listing_release(struct request *request)
{
    struct listing *self = request->data;
    buf_done(&self->names);
}

/* ERR_AGAIN: the budget is spent. */
static err put_names(struct listing *self, const struct mvcc_view *view, unsigned budget)
{
    struct buf *out = &self->names;
    static_assert(USER_LIST_FIELD_USERS == ROLE_LIST_FIELD_ROLES, "one encoding serves both");
    struct mvcc_bucket_cursor at;
    struct bytes last =
        out->len ? bytes_skip(buf_bytes(out), out->len - self->last_name_bytes) : BYTES_NONE;
    mvcc_bucket_cursor_seek(&at, view, self->bucket, last);
    if (out->len)
        mvcc_bucket_cursor_next(&at);
    for (; mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at)) {
        if (budget == 0)
            return ERR_AGAIN;
        size_t len = self->last_name_bytes = mvcc_bucket_cursor_key_bytes(&at);
        size_t size = wire_message_field_size(USER_LIST_FIELD_USERS, len);
        TRY(buf_reserve(out, size));
        mvcc_bucket_cursor_key(&at,
                               wire_put_prefix(out->data + out->len, USER_LIST_FIELD_USERS, len));
        out->len += size;
        budget_spend(&budget, 1 + len / LIST_COST_BYTES);
    }
    return OK;
}

/* Buckets have no history. If users or roles change between two slices the list begins again, and
 * in one piece, because under constant changes it would never end. */
static err list_slice(struct request *request, const struct replica_view *view)
{
    struct listing *self = request->data;
    TRY(access_recheck(request, view));
    bool is_outdated = self->names.len && self->auth_revision != view->auth.revision;
    if (is_outdated)
        buf_clear(&self->names);
    self->auth_revision = view->auth.revision;
    return put_names(self, view->mvcc, is_outdated ? UINT32_MAX : LIST_BUDGET);
}

static bool list_job(struct request *request)
{
    struct listing *self = request->data;
    const struct replica_view *view = front_view(request->front);
    err e = list_slice(request, view);
    if (err_is(e, ERR_AGAIN))
        return true;
    if (failed(request, e))
        return false;
    struct wire_header header = request_header(request, view, view->mvcc->revision);
    uint8_t head[WIRE_HEADER_FIELD_BYTES_MAX];
    const struct bytes parts[] = {
        bytes_of(head, (size_t)(wire_put_header_field(head, &header) - head)),
        buf_bytes(&self->names)};
    request_answer(request, parts, 2);
    buf_done(&self->names);
    return false;
}

static void answer_names(struct request *request, const struct replica_reply *reply,
                         enum mvcc_bucket bucket)
{
    if (failed(request, reply->result.error))
        return;
    struct listing *self = ARENA_NEW(&request->arena, struct listing);
    self->bucket = bucket;
    request->data = self;
    request->release = listing_release;
    front_add_job(request, list_job);
}

static void answer_users(struct request *request, const struct replica_reply *reply)
{
    answer_names(request, reply, MVCC_BUCKET_AUTH_USERS);
}

static void answer_roles(struct request *request, const struct replica_reply *reply)
{
    answer_names(request, reply, MVCC_BUCKET_AUTH_ROLES);
}

void auth_user_list(struct request *request, const ProtobufCMessage *message)
{
    front_read_barrier(request->front, request, answer_users);
}

void auth_role_list(struct request *request, const ProtobufCMessage *message)
{
    front_read_barrier(request->front, request, answer_roles);
}
