#include "v2/tree.h"

#include "base/clock.h"
#include "state/members_v2.h"
#include "state/request.h"
#include "wire/json_writer.h"

/* Above V2_STORE_BYTES_MAX a tree cannot be sent to another member any more. */
#define LIST_BYTES_MAX (2 * V2_STORE_BYTES_MAX)

/* ── Between the two forms ──────────────────────────────────────────────────────────────────── */

static char *tree_path(const char *root, struct bytes path, struct arena *arena)
{
    return arena_printf(arena, "%s%s", root, path.len > 1 ? arena_copy_str(arena, path) : "");
}

static struct bytes client_path(struct bytes path, struct arena *arena)
{
    if (!v2_tree_is_client_path(path))
        return BYTES_LIT("/");
    return wire_string_bytes(arena, arena_copy_str(arena, path) + strlen(V2_TREE_CLIENTS));
}

struct v2_event v2_event_of_tree(const struct v2_tree_event *event, struct arena *arena)
{
    return (struct v2_event){.action = event->action,
                             .path = client_path(event->node.path, arena),
                             .node = v2_node_of_tree(&event->node),
                             .before = v2_node_of_tree(&event->before),
                             .has_before = event->before.modified != 0,
                             .has_value = !v2_action_removes(event->action),
                             .refresh = event->refresh};
}

struct v2_refusal v2_refusal_of_tree(const struct v2_tree_outcome *outcome,
                                     const struct v2_params *params, struct arena *arena)
{
    static const enum v2_error errors[] = {
        [V2_TREE_BAD_REQUEST] = V2_INTERNAL,
        [V2_TREE_NOT_FOUND] = V2_KEY_NOT_FOUND,
        [V2_TREE_COMPARE_FAILED] = V2_COMPARE_FAILED,
        [V2_TREE_NOT_FILE] = V2_NOT_FILE,
        [V2_TREE_NOT_DIR] = V2_NOT_DIR,
        [V2_TREE_EXISTS] = V2_EXISTS,
        [V2_TREE_NOT_EMPTY] = V2_NOT_EMPTY,
    };
    const struct v2_event event = v2_event_of_tree(&outcome->event, arena);
    return (struct v2_refusal){errors[outcome->error],
                               outcome->error == V2_TREE_COMPARE_FAILED
                                   ? v2_node_mismatch(&event.before, params, arena)
                                   : arena_copy_str(arena, event.path)};
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

/* The tree has no older versions to pin, so a listing is made at once, as in etcd. */
struct listing {
    const struct mvcc_view *view;
    bool recursive;
    int64_t now_ns;
    struct arena scratch;
    struct buf out;
    struct json_writer json;
};

/* The recursion ends at V2_TREE_DEPTH_MAX. */
static void put_node(struct listing *self, const char *name, const struct v2_tree_node *from,
                     bool with_children)
{
    AUTO(buf_done) struct buf at = {0};
    const struct v2_node node = v2_node_of_tree(from);
    struct v2_tree_node child;
    unsigned count = 0;
    arena_reset(&self->scratch);
    v2_put_node_begin(&self->json, name, client_path(from->path, &self->scratch), &node, true,
                      self->now_ns);
    while (from->dir && with_children && err_ok(self->json.failure) &&
           v2_tree_next_child(self->view, from->path, &at, &child)) {
        if (bytes_has_prefix(bytes_skip(child.path, from->path.len), BYTES_LIT("/_")))
            continue;
        if (count++ == 0)
            json_begin_array(&self->json, "nodes");
        put_node(self, NULL, &child, self->recursive);
    }
    if (count)
        json_end_array(&self->json);
    v2_put_node_end(&self->json, &node);
}

static err put_answer(struct listing *self, const struct v2_tree_node *node)
{
    self->json = v2_begin_event(&self->out, V2_GET);
    put_node(self, "node", node, true);
    return v2_end_event(&self->json);
}

void v2_tree_get(struct request *request, const struct v2_params *params)
{
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    const char *path = tree_path(V2_TREE_CLIENTS, params->path, &request->arena);
    int64_t index = (int64_t)v2_tree_index(view);
    struct v2_tree_outcome found = {0};
    found.error = v2_tree_resolve(view, bytes_str(path), &found.event.node);
    v2_count(found.error ? V2_GETS_FAIL : V2_GETS_SUCCESS, 1);
    if (found.error) {
        v2_refuse(request, v2_refusal_of_tree(&found, params, &request->arena), index);
        return;
    }
    struct listing listing = {view, params->recursive, (int64_t)clock_wall_ns(),
                              .out = {.limit = LIST_BYTES_MAX}};
    arena_init(&listing.scratch, 1024);
    err e = put_answer(&listing, &found.event.node);
    if (e.code)
        v2_fail(request, e);
    else
        v2_answer(request, 200, index, &listing.out);
    arena_done(&listing.scratch);
    buf_done(&listing.out);
}

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

bool v2_tree_has_space(const struct mvcc_view *view, const struct v2_params *params,
                       struct arena *arena)
{
    struct v2_tree_node old;
    return v2_tree_find(view, bytes_str(tree_path(V2_TREE_CLIENTS, params->path, arena)), &old) &&
           !old.dir && params->value.len <= old.value.len;
}

/* etcd looks for this pattern anywhere in the path, and panics because no such member exists. */
static bool passes_for_member(const char *path)
{
    static const char members[] = "/0/members/";
    for (const char *at = strstr(path, members); at; at = strstr(at + 1, members)) {
        const char *id = at + strlen(members);
        size_t digits = strspn(id, "0123456789abcdefABCDEF");
        if (digits <= 16 && bytes_has_prefix(bytes_str(id + digits), BYTES_LIT("/attributes")))
            return true;
    }
    return false;
}

/* etcd 3.6 starts beside the directories that deleted users leave, but takes no v2 entry. */
static bool would_crash_etcd(const struct replica_view *view, const Etcdserverpb__Request *change)
{
    return view->auth_standing.with_etcd_3_6 ||
           (strcmp(change->method, "PUT") == 0 && passes_for_member(change->path));
}

void v2_tree_propose(struct request *request, struct bytes method, const char *root,
                     const struct v2_params *params, request_reply_fn *on_reply)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 1024);
    Etcdserverpb__Request change = ETCDSERVERPB__REQUEST__INIT;
    change.id = front_next_id(request->front);
    change.method = arena_copy_str(&arena, method);
    change.path = tree_path(root, params->path, &arena);
    if (would_crash_etcd(front_view(request->front), &change)) {
        request_fail(request, ERR_NOT_CAPABLE);
        return;
    }
    change.val = wire_string_of(&arena, params->value);
    change.dir = params->dir;
    change.prevvalue = wire_string_of(&arena, params->prev_value);
    change.previndex = params->prev_index;
    change.has_prevexist = params->has_prev_exist;
    change.prevexist = params->prev_exist;
    change.recursive = params->recursive;
    change.has_refresh = change.refresh = params->refresh;
    change.expiration = params->has_ttl ? v2_expiration_ns(params->ttl_s) : 0;
    struct bytes entry = request_v2(&arena, &change);
    memcpy(front_propose(request->front, request, change.id, entry.len, on_reply), entry.data,
           entry.len);
}
