/* /v2/members: who is in the cluster, and changes of it, as etcdctl of the v2 API asks for them.
 *
 *     GET     /v2/members, /v2/members/leader
 *     POST    /v2/members        {"peerURLs":[…]} ─> 201 and the member
 *     PUT     /v2/members/ID     {"peerURLs":[…]} ─> 204
 *     DELETE  /v2/members/ID                      ─> 204
 *
 * What is refused is reported as {"message":…}. Served whether the keys of the v2 API are or not.
 */
#include "api/cluster.h"
#include "base/url.h"
#include "front/pages.h"
#include "state/ids.h"
#include "v2/guard.h"
#include "v2/reply.h"
#include "v2/v2.h"
#include "wire/json_writer.h"

#define BODY_BYTES_MAX (64U << 10)
#define PREFIX         BYTES_LIT("/v2/members")

/* ── Answers ────────────────────────────────────────────────────────────────────────────────── */

static void put_fields(struct json_writer *json, const struct member *member)
{
    char id[ID_TEXT_MAX];
    json_begin_object(json, NULL);
    json_put_text(json, "id", id_text(member->id, id));
    json_put_text(json, "name", member->name);
    json_put_texts(json, "peerURLs", member->peer_urls.items, member->peer_urls.count);
    json_put_texts(json, "clientURLs", member->client_urls.items, member->client_urls.count);
    json_end_object(json);
}

static err put_member(struct buf *out, const struct member *member)
{
    struct json_writer json = json_writer_of(out);
    put_fields(&json, member);
    return json.failure;
}

static err put_members(struct buf *out, const struct membership *members)
{
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    json_begin_array(&json, "members");
    for (size_t i = 0; i < members->count; i++)
        put_fields(&json, &members->members[i]);
    json_end_array(&json);
    json_end_object(&json);
    return json_end_line(&json);
}

static void answer_member(struct request *request, unsigned status, const struct member *member)
{
    struct buf body;
    buf_init(&body, (size_t)1 << 20);
    err e = put_member(&body, member);
    if (err_ok(e))
        e = buf_append(&body, BYTES_LIT("\n"));
    v2_reply_json(request, status, &body, e);
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static void serve_list(struct request *request)
{
    struct buf body;
    buf_init(&body, (size_t)1 << 20);
    err e = put_members(&body, front_view(request->front)->members);
    v2_reply_json(request, 200, &body, e);
}

static void serve_leader(struct request *request)
{
    const struct replica_view *view = front_view(request->front);
    const struct member *leader =
        view->leader_id ? membership_find(view->members, view->leader_id) : NULL;
    if (leader)
        answer_member(request, 200, leader);
    else
        v2_reply_error(request, 503, "During election");
}

static void serve_get(struct request *request, struct bytes name)
{
    if (name.len == 0)
        serve_list(request);
    else if (bytes_equal(name, BYTES_LIT("leader")))
        serve_leader(request);
    else
        v2_reply_error(request, 404, "Not found");
}

/* ── Changing ───────────────────────────────────────────────────────────────────────────────── */

static void no_such_member(struct request *request, struct bytes name)
{
    v2_reply_error(request, 404,
                   arena_printf(&request->arena, "No such member: %.*s", (int)name.len,
                                (const char *)name.data));
}

/* The member's id as the path has it. False: it is answered. */
static bool id_take(struct request *request, struct bytes name, uint64_t *ret_id)
{
    if (name.len == 0) {
        v2_reply(request, 405, "text/plain; charset=utf-8", BYTES_LIT("Method Not Allowed\n"));
        return false;
    }
    if (err_ok(id_parse(name, ret_id)))
        return true;
    no_such_member(request, name);
    return false;
}

/* {"peerURLs":[…]}, each of them a URL. NULL: it is answered. */
static const Etcdserverpb__MemberAddRequest *body_take(struct request *request, struct bytes body)
{
    struct arena *arena = &request->arena;
    struct bytes type = http_exchange_header(request->exchange, "content-type");
    ProtobufCMessage *message = NULL;
    if (!bytes_equal(type, BYTES_LIT("application/json"))) {
        v2_reply_error(request, 415,
                       arena_printf(arena, "Bad Content-Type %.*s, accept application/json",
                                    (int)type.len, (const char *)type.data));
        return NULL;
    }
    if (!err_ok(wire_json_parse(&etcdserverpb__member_add_request__descriptor, body, arena, NULL,
                                &message, NULL))) {
        v2_reply_error(request, 400, "the body is no JSON object with peerURLs");
        return NULL;
    }
    const Etcdserverpb__MemberAddRequest *add = (const void *)message;
    if (add->n_peerurls == 0) {
        v2_reply_error(request, 400, "no valid URLs given");
        return NULL;
    }
    for (size_t i = 0; i < add->n_peerurls; i++) {
        struct url url;
        const char *why;
        if (err_ok(url_parse(arena, bytes_str(add->peerurls[i]), &url, &why)))
            continue;
        v2_reply_error(request, 400, why);
        return NULL;
    }
    return add;
}

/* What the core's answer means; false: the client has its answer. */
static bool settled(struct request *request, const struct replica_reply *reply)
{
    const struct member *member = request->data;
    const struct membership *members = front_view(request->front)->members;
    char id[ID_TEXT_MAX];
    err e = reply->result.error;
    if (err_ok(e))
        return true;
    if (err_is(e, ERR_MEMBER_EXIST))
        v2_reply_error(request, 409, "membership: ID exists");
    else if (err_is(e, ERR_PEER_URL_EXIST))
        v2_reply_error(request, 409, "membership: peerURL exists");
    else if (!err_is(e, ERR_MEMBER_NOT_FOUND))
        v2_reply_failure(request, e);
    else if (!membership_was_removed(members, member->id))
        no_such_member(request, bytes_str(id_text(member->id, id)));
    else if (v2_method_is(request, "DELETE"))
        v2_reply_error(request, 410,
                       arena_printf(&request->arena, "Member permanently removed: %s",
                                    id_text(member->id, id)));
    else
        v2_reply_failure(request, e);
    return false;
}

static void added(struct request *request, const struct replica_reply *reply)
{
    if (settled(request, reply))
        answer_member(request, 201, request->data);
}

static void changed(struct request *request, const struct replica_reply *reply)
{
    if (settled(request, reply))
        v2_reply(request, 204, "", BYTES_NONE);
}

static void serve_post(struct request *request, struct bytes body)
{
    const Etcdserverpb__MemberAddRequest *add = body_take(request, body);
    struct member *member = NULL;
    if (!add)
        return;
    err e = cluster_new_member(&request->arena, add->peerurls, add->n_peerurls, false, &member);
    if (e.code) {
        v2_reply_error(request, 400, err_text(e));
        return;
    }
    request->data = member;
    cluster_member_change(request, MEMBER_ADD, member, added);
}

static void serve_put(struct request *request, struct bytes name, struct bytes body)
{
    struct member *member = NULL;
    uint64_t id;
    if (!id_take(request, name, &id))
        return;
    const Etcdserverpb__MemberAddRequest *update = body_take(request, body);
    if (!update)
        return;
    err e =
        cluster_new_member(&request->arena, update->peerurls, update->n_peerurls, false, &member);
    if (e.code) {
        v2_reply_error(request, 400, err_text(e));
        return;
    }
    member->id = id;
    request->data = member;
    cluster_member_change(request, MEMBER_UPDATE, member, changed);
}

static void serve_delete(struct request *request, struct bytes name)
{
    struct member *member = ARENA_NEW(&request->arena, struct member);
    *member = (struct member){.name = ""};
    if (!id_take(request, name, &member->id))
        return;
    request->data = member;
    cluster_member_change(request, MEMBER_REMOVE, member, changed);
}

/* ── Which of them ──────────────────────────────────────────────────────────────────────────── */

struct change {
    struct bytes name, body;
};

static void serve_change(struct request *request, const struct v2_pass *pass, void *ctx)
{
    const struct change *change = ctx;
    if (v2_method_is(request, "POST"))
        serve_post(request, change->body);
    else if (v2_method_is(request, "PUT"))
        serve_put(request, change->name, change->body);
    else
        serve_delete(request, change->name);
}

static void serve_members(struct request *request, struct bytes body)
{
    const struct bytes prefix = PREFIX;
    struct bytes name = bytes_skip(request->path, prefix.len);
    if (name.len > 0)
        name = bytes_skip(name, 1);
    if (v2_method_is(request, "GET")) {
        serve_get(request, name);
        return;
    }
    if (!v2_method_is(request, "POST") && !v2_method_is(request, "PUT") &&
        !v2_method_is(request, "DELETE")) {
        pages_refuse_method(request, "GET,POST,DELETE,PUT");
        return;
    }
    request->fail = v2_reply_failure;
    if (body.len > BODY_BYTES_MAX) {
        v2_reply_error(request, 413, "Request Entity Too Large");
        return;
    }
    struct change *change = ARENA_NEW(&request->arena, struct change);
    *change = (struct change){name, arena_copy(&request->arena, body)};
    err e = request_admissible(request, front_view(request->front));
    if (e.code)
        v2_reply_failure(request, e);
    else if (front_view(request->front)
                 ->auth.enabled) /* the front has asked for the v3 API's root */
        serve_change(request, NULL, change);
    else
        v2_guard(request, (struct v2_need){V2_MAY_ADMINISTER}, serve_change, change);
}

/* The client URLs of all members, as the old tool syncs by. */
static void serve_v2_machines(struct request *request, struct bytes request_body)
{
    const struct membership *members = front_view(request->front)->members;
    struct buf body;
    buf_init(&body, (size_t)1 << 20);
    err e = OK;
    bool first = true;
    for (size_t m = 0; m < members->count; m++) {
        const struct text_list *urls = &members->members[m].client_urls;
        for (size_t i = 0; i < urls->count && err_ok(e); i++) {
            e = buf_printf(&body, "%s%s", first ? "" : ", ", urls->items[i]);
            first = false;
        }
    }
    pages_answer_buf(request, 200, PAGE_TEXT_PLAIN, &body, e);
}

static const struct page pages[] = {
    {.path = "/v2/members",
     .serve = serve_members,
     .rule = AUTH_RULE_IDENTIFIED,
     .for_v2 = true,
     .checked_fresh = true,
     .subtree = true},
    {.path = "/v2/machines",
     .serve = serve_v2_machines,
     .rule = AUTH_RULE_IDENTIFIED,
     .for_v2 = true,
     .allow = "GET,HEAD"},
    {0},
};

const struct service v2_members_service = {
    .pages = pages,
};
