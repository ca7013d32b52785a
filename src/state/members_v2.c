#include "state/members_v2.h"

#include "base/check.h"
#include "base/time_text.h"
#include "state/ids.h"
#include "state/v2_tree.h"
#include "wire/decode.h"
#include "wire/json.h"

#include <inttypes.h>
#include <json-c/json.h>
#include <limits.h>
#include <stdio.h>

#define JSON_DEPTH_MAX  (2 * V2_TREE_DEPTH_MAX + 8)
#define NEVER           "0001-01-01T00:00:00Z"
#define VALUE_BYTES_MAX ((size_t)1 << 20)
#define REMOVED_MAX     4096
/* etcd writes into the event ring that it loads, so the ring must have its declared length. */
#define EVENTS_KEPT 1000

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

static err put_text(struct buf *out, const char *text)
{
    return buf_append(out, bytes_str(text));
}

/* Writes a whole key or, if `value` is NULL, a directory up to its children. */
static err put_node(struct buf *out, const char *name, const char *path, const char *value)
{
    TRY(buf_printf(out, "\"%s\":", name));
    TRY(buf_printf(out, "{\"Path\":\"%s\",\"CreatedIndex\":0,\"ModifiedIndex\":0,", path));
    TRY(put_text(out, "\"ExpireTime\":\"" NEVER "\",\"Value\":"));
    TRY(member_put_json_text(out, value ? value : ""));
    return put_text(out, value ? ",\"Children\":null}" : ",\"Children\":{");
}

static err put_member(struct buf *out, const struct member *member)
{
    char id[ID_TEXT_MAX], path[96];
    struct buf value AUTO(buf_done);
    buf_init(&value, VALUE_BYTES_MAX);
    snprintf(path, sizeof(path), "/0/members/%s", id_text(member->id, id));
    TRY(put_node(out, id, path, NULL));
    if (member->name[0]) {
        TRY(member_put_attributes_json(member, &value));
        TRY(buf_append(&value, bytes_of("", 1)));
        snprintf(path, sizeof(path), "/0/members/%s/attributes", id);
        TRY(put_node(out, "attributes", path, (const char *)value.data));
        TRY(put_text(out, ","));
        buf_clear(&value);
    }
    TRY(member_put_raft_attributes_json(member, &value));
    TRY(buf_append(&value, bytes_of("", 1)));
    snprintf(path, sizeof(path), "/0/members/%s/raftAttributes", id);
    TRY(put_node(out, "raftAttributes", path, (const char *)value.data));
    return put_text(out, "}}");
}

static err put_cluster(const struct membership *self, struct buf *out)
{
    TRY(put_node(out, "0", "/0", NULL));
    TRY(put_node(out, "members", "/0/members", NULL));
    for (size_t i = 0; i < self->count; i++) {
        if (i)
            TRY(put_text(out, ","));
        TRY(put_member(out, &self->members[i]));
    }
    TRY(put_text(out, "}}"));
    if (self->removed_count) {
        TRY(put_text(out, ","));
        TRY(put_node(out, "removed_members", "/0/removed_members", NULL));
        for (size_t i = 0; i < self->removed_count; i++) {
            char id[ID_TEXT_MAX], path[96];
            snprintf(path, sizeof(path), "/0/removed_members/%s", id_text(self->removed[i], id));
            if (i)
                TRY(put_text(out, ","));
            TRY(put_node(out, id, path, ""));
        }
        TRY(put_text(out, "}}"));
    }
    if (self->version.major) {
        char version[CLUSTER_VERSION_TEXT_MAX];
        TRY(put_text(out, ","));
        TRY(put_node(out, "version", "/0/version", cluster_version_text(self->version, version)));
    }
    return put_text(out, "}}");
}

/* Up to its children, or to the end of a file. */
static err put_tree_node(const struct v2_tree_node *node, struct buf *out)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, 256);
    const char *path = arena_copy_str(&arena, node->path);
    char expiration[TIME_TEXT_BYTES] = NEVER;
    if (node->expiration_ns)
        (void)time_text_format((uint64_t)node->expiration_ns, expiration);
    if (out->data[out->len - 1] != '{')
        TRY(put_text(out, ","));
    TRY(wire_json_write_string(wire_string_bytes(&arena, strrchr(path, '/') + 1), WIRE_JSON_GO,
                               out));
    TRY(put_text(out, ":{\"Path\":"));
    TRY(wire_json_write_string(wire_string_bytes(&arena, path), WIRE_JSON_GO, out));
    TRY(buf_printf(out, ",\"CreatedIndex\":%" PRIu64 ",\"ModifiedIndex\":%" PRIu64, node->created,
                   node->modified));
    TRY(buf_printf(out, ",\"ExpireTime\":\"%s\",\"Value\":", expiration));
    TRY(wire_json_write_string(node->value, WIRE_JSON_GO, out));
    return put_text(out, node->dir ? ",\"Children\":{" : ",\"Children\":null}");
}

/* The root's children from /1 on, and the end of the root. */
static err put_tree(const struct mvcc_view *tree, struct buf *out)
{
    AUTO(buf_done) struct buf at = {0};
    struct v2_tree_node node;
    TRY(put_node(out, "1", V2_TREE_CLIENTS, NULL));
    size_t open_dirs = 2;
    while (tree && v2_tree_next(tree, BYTES_NONE, &at, &node)) {
        size_t parents = 0;
        for (size_t i = 0; i < node.path.len; i++)
            parents += node.path.data[i] == '/';
        for (; open_dirs > parents; open_dirs--)
            TRY(put_text(out, "}}"));
        TRY(put_tree_node(&node, out));
        open_dirs += node.dir;
    }
    for (; open_dirs > 0; open_dirs--)
        TRY(put_text(out, "}}"));
    return OK;
}

err membership_put_v2_store(const struct membership *self, const struct mvcc_view *tree,
                            struct buf *out)
{
    TRY(put_text(out, "{"));
    TRY(put_node(out, "Root", "/", NULL));
    TRY(put_cluster(self, out));
    TRY(put_text(out, ","));
    if (!v2_tree_is_served(self->version)) {
        TRY(put_tree(NULL, out));
        TRY(put_text(out, ","));
        TRY(put_node(out, "KeptRoot", "/", NULL));
    }
    TRY(put_tree(tree, out));
    TRY(buf_printf(out, ",\"CurrentIndex\":%" PRIu64, tree ? v2_tree_index(tree) : 0));
    TRY(put_text(out, ",\"WatcherHub\":{\"EventHistory\":{\"Queue\":{\"Events\":["));
    for (unsigned i = 0; i < EVENTS_KEPT; i++)
        TRY(put_text(out, i ? ",null" : "null"));
    TRY(buf_printf(out, "],\"Size\":0,\"Front\":0,\"Back\":0,\"Capacity\":%d},", EVENTS_KEPT));
    return put_text(out,
                    "\"StartIndex\":0,\"LastIndex\":0}},\"Stats\":{"
                    "\"getsSuccess\":0,\"getsFail\":0,\"setsSuccess\":0,\"setsFail\":0,"
                    "\"deleteSuccess\":0,\"deleteFail\":0,\"updateSuccess\":0,\"updateFail\":0,"
                    "\"createSuccess\":0,\"createFail\":0,\"compareAndSwapSuccess\":0,"
                    "\"compareAndSwapFail\":0,\"compareAndDeleteSuccess\":0,"
                    "\"compareAndDeleteFail\":0,\"expireCount\":0,\"watchers\":0},"
                    "\"CurrentVersion\":2}");
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static struct json_object *child_of(struct json_object *node, const char *name)
{
    struct json_object *children, *child;
    if (!json_object_is_type(node, json_type_object) ||
        !json_object_object_get_ex(node, "Children", &children) ||
        !json_object_is_type(children, json_type_object) ||
        !json_object_object_get_ex(children, name, &child))
        return NULL;
    return child;
}

static struct json_object *children_of(struct json_object *node)
{
    struct json_object *children = NULL;
    if (!json_object_is_type(node, json_type_object) ||
        !json_object_object_get_ex(node, "Children", &children) ||
        !json_object_is_type(children, json_type_object))
        return NULL;
    return children;
}

/* data NULL: no such key. */
static struct bytes text_of(struct json_object *node, const char *field)
{
    struct json_object *value;
    if (!json_object_is_type(node, json_type_object) ||
        !json_object_object_get_ex(node, field, &value) ||
        !json_object_is_type(value, json_type_string))
        return BYTES_NONE;
    return bytes_of(json_object_get_string(value), (size_t)json_object_get_string_len(value));
}

static struct bytes value_of(struct json_object *node)
{
    return text_of(node, "Value");
}

/* Memberships are immutable, so each step replaces the previous one. */
static void replace(struct membership **self, struct membership *next)
{
    membership_free(*self);
    *self = next;
}

static err read_member(const char *hex, struct json_object *node, struct membership **members)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, 4096);
    struct member raft, attributes = {.name = ""};
    uint64_t id;
    bool promote;
    TRY(id_parse(bytes_str(hex), &id));
    if ((*members)->count == MEMBERS_MAX)
        return ERR_LIMIT;
    TRY(member_parse_json(value_of(child_of(node, "raftAttributes")), &arena, &raft, &promote));
    if (raft.peer_urls.count == 0)
        return ERR_SYNTAX;
    struct bytes text = value_of(child_of(node, "attributes"));
    if (text.len)
        TRY(member_parse_json(text, &arena, &attributes, &promote));
    raft.id = id;
    raft.name = attributes.name;
    raft.client_urls = attributes.client_urls;
    replace(members, membership_with_member(*members, &raft));
    return OK;
}

static err read_members(struct json_object *cluster, struct membership **members)
{
    struct json_object *children = children_of(child_of(cluster, "members"));
    if (!children)
        return ERR_SYNTAX;
    json_object_object_foreach(children, hex, node)
    {
        TRY(read_member(hex, node, members));
    }
    return (*members)->count ? OK : ERR_SYNTAX;
}

static err read_removed(struct json_object *cluster, struct membership **members)
{
    struct json_object *children = children_of(child_of(cluster, "removed_members"));
    if (!children)
        return OK;
    json_object_object_foreach(children, hex, node)
    {
        uint64_t id;
        (void)node;
        TRY(id_parse(bytes_str(hex), &id));
        if ((*members)->removed_count == REMOVED_MAX)
            return ERR_LIMIT;
        replace(members, membership_with_removed(*members, id));
    }
    return OK;
}

static err read_root(struct json_object *root, struct membership **members)
{
    struct json_object *top;
    if (!json_object_is_type(root, json_type_object) ||
        !json_object_object_get_ex(root, "Root", &top))
        return ERR_SYNTAX;
    struct json_object *cluster = child_of(top, "0");
    TRY(read_members(cluster, members));
    TRY(read_removed(cluster, members));
    struct bytes text = value_of(child_of(cluster, "version"));
    struct cluster_version version = {0, 0};
    if (text.len)
        TRY(cluster_version_parse(text, &version));
    replace(members, membership_versioned(*members, version));
    return OK;
}

/* json-c cuts a name off at a NUL, so that one node would replace another. Each NUL becomes the two
 * bytes that stand for it in decoded strings (wire/decode.h). */
static err hide_nuls(struct bytes json, struct buf *out)
{
    const struct bytes nul = BYTES_LIT("\\u0000");
    size_t copied = 0;
    for (size_t i = 0; i < json.len; i++) {
        if (json.data[i] != '\\')
            continue;
        if (bytes_has_prefix(bytes_skip(json, i), nul)) {
            TRY(buf_append(out, bytes_of(json.data + copied, i - copied)));
            TRY(put_text(out, "\xc0\x80"));
            copied = i + nul.len;
        }
        i++; /* the escaped character may be a backslash */
    }
    return buf_append(out, bytes_skip(json, copied));
}

static err parse(struct bytes json, struct json_object **ret_root)
{
    if (json.len == 0 || json.len > INT_MAX)
        return json.len ? ERR_LIMIT : ERR_SYNTAX;
    AUTO(buf_done) struct buf text = {0};
    TRY(hide_nuls(json, &text));
    json = buf_bytes(&text);
    struct json_tokener *tokener = json_tokener_new_ex(JSON_DEPTH_MAX);
    CHECK(tokener);
    json_tokener_set_flags(tokener, JSON_TOKENER_STRICT | JSON_TOKENER_VALIDATE_UTF8);
    struct json_object *root =
        json_tokener_parse_ex(tokener, (const char *)json.data, (int)json.len);
    enum json_tokener_error error = json_tokener_get_error(tokener);
    bool whole = error == json_tokener_success && json_tokener_get_parse_end(tokener) == json.len;
    json_tokener_free(tokener);
    if (!whole) {
        json_object_put(root);
        return error == json_tokener_error_depth ? ERR_LIMIT : ERR_SYNTAX;
    }
    *ret_root = root;
    return OK;
}

err membership_parse_v2_store(struct bytes json, struct membership **ret_membership)
{
    struct json_object *root;
    TRY(parse(json, &root));
    struct membership *members = membership_new();
    err e = read_root(root, &members);
    json_object_put(root);
    if (!err_ok(e)) {
        membership_free(members);
        return e;
    }
    *ret_membership = members;
    return OK;
}

/* ── Reading the tree ───────────────────────────────────────────────────────────────────────── */

static uint64_t number_of(struct json_object *node, const char *field)
{
    return json_object_get_uint64(json_object_object_get(node, field));
}

static err load_children(struct json_object *dir, struct buf *path, struct mvcc_store *store);

/* `path` holds the parent's path, and the node's afterwards. */
static err load_node(const char *name, struct json_object *json, struct buf *path,
                     struct mvcc_store *store)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 256);
    TRY(buf_printf(path, "/%s", name));
    struct v2_tree_node node = {.path = buf_bytes(path),
                                .value =
                                    wire_string_bytes(&arena, (const char *)value_of(json).data),
                                .created = number_of(json, "CreatedIndex"),
                                .modified = number_of(json, "ModifiedIndex"),
                                .dir = children_of(json) != NULL};
    /* Since each node spells its path out, the tree is no larger than its JSON. */
    if (!name[0] || strchr(name, '/') || text_of(json, "Path").len < node.path.len)
        return ERR_SYNTAX;
    /* The year 1 means never. So does, in effect, any other year that is out of range. */
    if (time_text_parse(text_of(json, "ExpireTime"), &node.expiration_ns).code ||
        node.expiration_ns < 0)
        node.expiration_ns = 0;
    if (!bytes_equal(node.path, BYTES_LIT(V2_TREE_CLIENTS)))
        v2_tree_put(store, &node);
    return load_children(json, path, store);
}

static err load_children(struct json_object *dir, struct buf *path, struct mvcc_store *store)
{
    struct json_object *children = children_of(dir);
    size_t dir_len = path->len;
    if (!children)
        return OK;
    json_object_object_foreach(children, name, child)
    {
        if (dir_len > 0 || strcmp(name, "1") >= 0) /* the tree begins after /0 */
            TRY(load_node(name, child, path, store));
        path->len = dir_len;
    }
    return OK;
}

err v2_store_load_tree(struct bytes json, struct mvcc_store *store)
{
    AUTO(buf_done) struct buf path = {0};
    struct json_object *root;
    TRY(parse(json, &root));
    struct json_object *kept = json_object_object_get(root, "KeptRoot");
    err e = load_children(kept ? kept : json_object_object_get(root, "Root"), &path, store);
    v2_tree_set_index(store, number_of(root, "CurrentIndex"));
    json_object_put(root);
    return e;
}
