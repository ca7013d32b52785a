/* Who is in the cluster, and who leads it: lists and changes.
 *
 *     add ─ URLs parse, id ─┐
 *     remove, update ───────┼─> core: may it? ─> entry ─> applied here ─> the list as it is then
 *     promote ──────────────┘   (the leader checks; ours waits until the change is seen here)
 *
 * Requests are checked in the same order as in etcd. */
#include "api/cluster.h"

#include "api/services.h"
#include "base/clock.h"
#include "base/url.h"
#include "etcdserverpb.pb-c.h"
#include "state/ids.h"

#include <stdlib.h>

/* Limits the sum of a request's URLs. Real members need far less. */
#define URLS_BYTES_MAX ((size_t)64 << 10)

/* ── Answers ────────────────────────────────────────────────────────────────────────────────── */

static char **copy_texts(struct arena *arena, struct text_list list)
{
    char **copy = ARENA_ARRAY(arena, char *, list.count);
    for (size_t i = 0; i < list.count; i++)
        copy[i] = wire_string_of(arena, bytes_str(list.items[i]));
    return copy;
}

static Etcdserverpb__Member *copy_member(struct arena *arena, const struct member *from)
{
    Etcdserverpb__Member *to = ARENA_NEW(arena, Etcdserverpb__Member);
    etcdserverpb__member__init(to);
    to->id = from->id;
    to->name = wire_string_of(arena, bytes_str(from->name));
    to->n_peerurls = from->peer_urls.count;
    to->peerurls = copy_texts(arena, from->peer_urls);
    to->n_clienturls = from->client_urls.count;
    to->clienturls = copy_texts(arena, from->client_urls);
    to->islearner = from->learner;
    return to;
}

/* How the answer differs from the membership in the view. */
struct changed {
    const struct member *added;
    uint64_t removed_id; /* may be this member, which will not see its removal applied */
};

static void note_change(struct request *request, struct changed changed)
{
    struct changed *kept = ARENA_NEW(&request->arena, struct changed);
    *kept = changed;
    request->data = kept;
}

/* All responses have the header in field 1 and the members in field 2, except MemberAddResponse,
 * which has the new member in field 2 and the members in field 3. */
static void answer_members(struct request *request)
{
    struct arena *arena = &request->arena;
    const struct membership *members = front_view(request->front)->members;
    const struct changed *changed = request->data;
    const struct member *added = changed ? changed->added : NULL;
    uint64_t gone = changed ? changed->removed_id : 0;
    size_t count = 0;
    Etcdserverpb__MemberAddResponse with_added = ETCDSERVERPB__MEMBER_ADD_RESPONSE__INIT;
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    Etcdserverpb__ResponseHeader header;
    request_set_header(request, &header, 0);
    Etcdserverpb__Member **list = ARENA_ARRAY(arena, Etcdserverpb__Member *, members->count);
    for (size_t i = 0; i < members->count; i++)
        if (members->members[i].id != gone)
            list[count++] = copy_member(arena, &members->members[i]);
    with_added.header = response.header = &header;
    with_added.n_members = response.n_members = count;
    with_added.members = response.members = list;
    if (added)
        with_added.member = copy_member(arena, added);
    request_answer_message(request, added ? &with_added.base : &response.base);
}

static void answer_after(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        answer_members(request);
}

static void cluster_member_list(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__MemberListRequest *list = (const void *)message;
    if (list->linearizable)
        front_read_barrier(request->front, request, answer_after);
    else
        answer_members(request);
}

/* ── Changes ────────────────────────────────────────────────────────────────────────────────── */

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* Parses and sorts the URLs of a new member. */
static err read_urls(struct arena *arena, char *const *texts, size_t count,
                     struct text_list *ret_urls)
{
    const char **urls = ARENA_ARRAY(arena, const char *, count);
    size_t bytes = 0;
    if (count == 0 || count > MEMBER_URLS_MAX)
        return ERR_MEMBER_BAD_URLS;
    for (size_t i = 0; i < count; i++) {
        struct url url;
        const char *reason;
        if (!err_ok(url_parse(arena, bytes_str(texts[i]), &url, &reason)))
            return ERR_MEMBER_BAD_URLS;
        urls[i] = url.text;
        bytes += strlen(url.text);
    }
    if (bytes > URLS_BYTES_MAX)
        return ERR_MEMBER_BAD_URLS;
    qsort(urls, count, sizeof(*urls), compare_texts);
    *ret_urls = (struct text_list){urls, count};
    return OK;
}

static uint64_t new_member_id(struct arena *arena, struct text_list urls)
{
    struct bytes *texts = ARENA_ARRAY(arena, struct bytes, urls.count);
    for (size_t i = 0; i < urls.count; i++)
        texts[i] = bytes_str(urls.items[i]);
    return member_id_added(texts, urls.count, clock_wall_ns() / 1000000000);
}

err cluster_new_member(struct arena *arena, char *const *urls, size_t count, bool learner,
                       struct member **ret_member)
{
    struct member *member = ARENA_NEW(arena, struct member);
    *member = (struct member){.name = "", .learner = learner};
    TRY(read_urls(arena, urls, count, &member->peer_urls));
    member->id = new_member_id(arena, member->peer_urls);
    *ret_member = member;
    return OK;
}

void cluster_member_change(struct request *request, enum member_change_kind kind,
                           const struct member *member, request_reply_fn *on_reply)
{
    struct front_member_request what = {.change = {.kind = kind, .member = *member}};
    if (request->access.stamp) /* only a token that has been checked is fit for a header */
        what.change.auth_token = arena_copy(&request->arena, access_token(request));
    front_member_request(request->front, request, &what, on_reply);
}

static void cluster_member_add(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__MemberAddRequest *add = (const void *)message;
    struct member *member = NULL;
    err e = cluster_new_member(&request->arena, add->peerurls, add->n_peerurls, add->islearner,
                               &member);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    note_change(request, (struct changed){.added = member});
    cluster_member_change(request, MEMBER_ADD, member, answer_after);
}

/* As in etcd, bad URLs are reported before a lack of permission. */
static void refuse_add(struct request *request, const ProtobufCMessage *message, err why)
{
    const Etcdserverpb__MemberAddRequest *add = (const void *)message;
    struct text_list urls;
    err e = read_urls(&request->arena, add->peerurls, add->n_peerurls, &urls);
    if (e.code)
        request_fail(request, e);
    else
        access_fail(request, why);
}

static void cluster_member_remove(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__MemberRemoveRequest *remove = (const void *)message;
    note_change(request, (struct changed){.removed_id = remove->id});
    cluster_member_change(request, MEMBER_REMOVE, &(struct member){.id = remove->id, .name = ""},
                          answer_after);
}

/* etcd does not check an update. We refuse only URLs that no member could read back from the
 * log. */
static bool update_is_sound(char *const *texts, size_t count)
{
    size_t bytes = 0;
    if (count > MEMBER_URLS_MAX)
        return false;
    for (size_t i = 0; i < count; i++) {
        bytes += strlen(texts[i]);
        if (strstr(texts[i], "\xC0\x80")) /* the decoder's form of a NUL */
            return false;
    }
    return bytes <= URLS_BYTES_MAX;
}

static void cluster_member_update(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__MemberUpdateRequest *update = (const void *)message;
    if (!update_is_sound(update->peerurls, update->n_peerurls)) {
        request_fail(request, ERR_MEMBER_BAD_URLS);
        return;
    }
    const struct text_list urls = {(const char *const *)update->peerurls, update->n_peerurls};
    cluster_member_change(request, MEMBER_UPDATE,
                          &(struct member){update->id, .name = "", .peer_urls = urls},
                          answer_after);
}

static void answer_whatever(struct request *request, const struct replica_reply *reply)
{
    (void)reply;
    answer_members(request);
}

/* A follower applies the promotion later than the leader, so it waits for a read barrier. */
static void promoted(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code)
        request_fail(request, reply->result.error);
    else
        front_read_barrier(request->front, request, answer_whatever);
}

static void cluster_member_promote(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__MemberPromoteRequest *promote = (const void *)message;
    cluster_member_change(request, MEMBER_PROMOTE, &(struct member){.id = promote->id, .name = ""},
                          promoted);
}

static const struct method methods[] = {
    {.name = "MemberAdd",
     METHOD_TYPES(etcdserverpb__member_add_request, etcdserverpb__member_add_response,
                  AUTH_RULE_WHOLE_STORE),
     .run = cluster_member_add,
     .checked_fresh = true,
     .refuse = refuse_add,
     .gateway = "/v3/cluster/member/add",
     .keeps = true},
    {.name = "MemberRemove",
     METHOD_TYPES(etcdserverpb__member_remove_request, etcdserverpb__member_remove_response,
                  AUTH_RULE_WHOLE_STORE),
     .run = cluster_member_remove,
     .checked_fresh = true,
     .gateway = "/v3/cluster/member/remove"},
    {.name = "MemberUpdate",
     METHOD_TYPES(etcdserverpb__member_update_request, etcdserverpb__member_update_response,
                  AUTH_RULE_WHOLE_STORE),
     .run = cluster_member_update,
     .checked_fresh = true,
     .gateway = "/v3/cluster/member/update",
     .keeps = true},
    {.name = "MemberList",
     METHOD_TYPES(etcdserverpb__member_list_request, etcdserverpb__member_list_response,
                  AUTH_RULE_IDENTIFIED),
     .run = cluster_member_list,
     .gateway = "/v3/cluster/member/list"},
    {.name = "MemberPromote",
     METHOD_TYPES(etcdserverpb__member_promote_request, etcdserverpb__member_promote_response,
                  AUTH_RULE_WHOLE_STORE),
     .run = cluster_member_promote,
     .checked_once = true,
     .gateway = "/v3/cluster/member/promote"},
    {0},
};

const struct service cluster_service = {
    .name = "etcdserverpb.Cluster",
    .methods = methods,
};
