/* Calls of the Auth service that only read. Each is linearizable. */
#include "api/auth.h"

#include "state/auth.h"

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

/* Both lists are a header, and the names as field 2. They are made in one piece, because buckets
 * have no history from which a later slice could go on. */
static err put_names(const struct mvcc_view *view, enum mvcc_bucket bucket, struct buf *out)
{
    struct mvcc_bucket_cursor at;
    mvcc_bucket_cursor_seek(&at, view, bucket, BYTES_NONE);
    for (; mvcc_bucket_cursor_valid(&at); mvcc_bucket_cursor_next(&at)) {
        size_t len = mvcc_bucket_cursor_key_bytes(&at);
        size_t size = wire_message_field_size(2, len);
        TRY(buf_reserve(out, size));
        mvcc_bucket_cursor_key(&at, wire_put_prefix(out->data + out->len, 2, len));
        out->len += size;
    }
    return OK;
}

static void answer_names(struct request *request, const struct replica_reply *reply,
                         enum mvcc_bucket bucket)
{
    const struct replica_view *view = front_view(request->front);
    AUTO(buf_done) struct buf names = {0};
    if (failed(request, reply->result.error) ||
        failed(request, put_names(view->mvcc, bucket, &names)))
        return;
    struct wire_header header = request_header(request, view, view->mvcc->revision);
    uint8_t head[WIRE_HEADER_FIELD_BYTES_MAX];
    const struct bytes parts[] = {
        bytes_of(head, (size_t)(wire_put_header_field(head, &header) - head)), buf_bytes(&names)};
    request_answer(request, parts, 2);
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
