#include "state/members_v2.h"

#include "base/time_text.h"
#include "state/ids.h"
#include "state/v2_history_json.h"
#include "state/v2_tree.h"
#include "wire/decode.h"
#include "wire/json_tree.h"
#include "wire/json_writer.h"

#include <stdio.h>

#define JSON_DEPTH_MAX  (2 * V2_TREE_DEPTH_MAX + 8)
#define ARENA_BYTES     ((size_t)64 << 10)
#define NEVER           "0001-01-01T00:00:00Z"
#define VALUE_BYTES_MAX ((size_t)1 << 20)
#define REMOVED_MAX     4096

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

/* Writes a whole key, or a directory up to its children. Its name has been written. */
static void put_fields(struct json_writer *json, struct bytes path, const struct v2_tree_node *node)
{
    char expiration[TIME_TEXT_BYTES] = NEVER;
    if (node->expiration_ns)
        (void)time_text_format((uint64_t)node->expiration_ns, expiration);
    json_begin_object(json, NULL);
    json_put_string(json, "Path", path);
    json_put_uint(json, "CreatedIndex", node->created);
    json_put_uint(json, "ModifiedIndex", node->modified);
    json_put_text(json, "ExpireTime", expiration);
    json_put_string(json, "Value", node->value);
    if (node->dir) {
        json_begin_object(json, "Children");
        return;
    }
    json_put_null(json, "Children");
    json_end_object(json);
}

static void end_dir(struct json_writer *json)
{
    json_end_object(json);
    json_end_object(json);
}

/* A directory if `value` is NULL. */
static void put_node(struct json_writer *json, const char *name, const char *path,
                     const char *value)
{
    json_put_name(json, bytes_str(name));
    put_fields(json, bytes_str(path),
               &(struct v2_tree_node){.value = bytes_str(value ?: ""), .dir = !value});
}

static err put_member(struct json_writer *json, const struct member *member)
{
    char id[ID_TEXT_MAX], path[96];
    struct buf value AUTO(buf_done);
    buf_init(&value, VALUE_BYTES_MAX);
    snprintf(path, sizeof(path), "/0/members/%s", id_text(member->id, id));
    put_node(json, id, path, NULL);
    if (member->name[0]) {
        TRY(member_put_attributes_json(member, &value));
        TRY(buf_append(&value, bytes_of("", 1)));
        snprintf(path, sizeof(path), "/0/members/%s/attributes", id);
        put_node(json, "attributes", path, (const char *)value.data);
        buf_clear(&value);
    }
    TRY(member_put_raft_attributes_json(member, &value));
    TRY(buf_append(&value, bytes_of("", 1)));
    snprintf(path, sizeof(path), "/0/members/%s/raftAttributes", id);
    put_node(json, "raftAttributes", path, (const char *)value.data);
    end_dir(json);
    return OK;
}

static err put_cluster(const struct membership *self, struct json_writer *json)
{
    put_node(json, "0", "/0", NULL);
    put_node(json, "members", "/0/members", NULL);
    for (size_t i = 0; i < self->count; i++)
        TRY(put_member(json, &self->members[i]));
    end_dir(json);
    if (self->removed_count) {
        put_node(json, "removed_members", "/0/removed_members", NULL);
        for (size_t i = 0; i < self->removed_count; i++) {
            char id[ID_TEXT_MAX], path[96];
            snprintf(path, sizeof(path), "/0/removed_members/%s", id_text(self->removed[i], id));
            put_node(json, id, path, "");
        }
        end_dir(json);
    }
    if (self->version.major) {
        char version[CLUSTER_VERSION_TEXT_MAX];
        put_node(json, "version", "/0/version", cluster_version_text(self->version, version));
    }
    end_dir(json);
    return OK;
}

static void put_tree_node(const struct v2_tree_node *node, struct json_writer *json)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, 256);
    const char *path = arena_copy_str(&arena, node->path);
    json_put_name(json, wire_string_bytes(&arena, strrchr(path, '/') + 1));
    put_fields(json, wire_string_bytes(&arena, path), node);
}

/* The root's children from /1 on, and the end of the root. */
static void put_tree(const struct mvcc_view *tree, struct json_writer *json)
{
    AUTO(buf_done) struct buf at = {0};
    struct v2_tree_node node;
    put_node(json, "1", V2_TREE_CLIENTS, NULL);
    size_t open_dirs = 2;
    while (tree && err_ok(json->failure) && v2_tree_next(tree, BYTES_NONE, &at, &node)) {
        size_t parents = 0;
        for (size_t i = 0; i < node.path.len; i++)
            parents += node.path.data[i] == '/';
        for (; open_dirs > parents; open_dirs--)
            end_dir(json);
        put_tree_node(&node, json);
        open_dirs += node.dir;
    }
    for (; open_dirs > 0; open_dirs--)
        end_dir(json);
}

err membership_put_v2_store(const struct membership *self, const struct mvcc_view *tree,
                            struct buf *out)
{
    static const char stats[] =
        "{\"getsSuccess\":0,\"getsFail\":0,\"setsSuccess\":0,\"setsFail\":0,"
        "\"deleteSuccess\":0,\"deleteFail\":0,\"updateSuccess\":0,\"updateFail\":0,"
        "\"createSuccess\":0,\"createFail\":0,\"compareAndSwapSuccess\":0,"
        "\"compareAndSwapFail\":0,\"compareAndDeleteSuccess\":0,"
        "\"compareAndDeleteFail\":0,\"expireCount\":0,\"watchers\":0}";
    struct json_writer json = json_writer_of(out);
    json_begin_object(&json, NULL);
    put_node(&json, "Root", "/", NULL);
    TRY(put_cluster(self, &json));
    if (!v2_tree_is_served(self->version)) {
        put_tree(NULL, &json);
        put_node(&json, "KeptRoot", "/", NULL);
    }
    put_tree(tree, &json);
    json_put_uint(&json, "CurrentIndex", tree ? v2_tree_index(tree) : 0);
    json_begin_object(&json, "WatcherHub");
    v2_history_put_json(tree, &json);
    json_end_object(&json);
    json_put_raw(&json, "Stats", bytes_str(stats));
    json_put_int(&json, "CurrentVersion", 2);
    json_end_object(&json);
    return json.failure;
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static const struct json *children_of(const struct json *node)
{
    return json_get(node, "Children");
}

static const struct json *child_of(const struct json *node, const char *name)
{
    return json_get(children_of(node), name);
}

static struct bytes value_of(const struct json *node)
{
    return json_text(json_get(node, "Value"));
}

/* Memberships are immutable, so each step replaces the previous one. */
static void replace(struct membership **self, struct membership *next)
{
    membership_free(*self);
    *self = next;
}

static err read_member(const struct json *node, struct membership **members)
{
    struct arena arena AUTO(arena_done);
    arena_init(&arena, 4096);
    struct member raft, attributes = {.name = ""};
    uint64_t id;
    bool promote;
    TRY(id_parse(node->name, &id));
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

static err read_members(const struct json *nodes, struct membership **members)
{
    for (size_t i = 0; i < json_object_count(nodes); i++)
        TRY(read_member(&nodes->items[i], members));
    return (*members)->count ? OK : ERR_SYNTAX;
}

static err read_removed(const struct json *nodes, struct membership **members)
{
    for (size_t i = 0; i < json_object_count(nodes); i++) {
        uint64_t id;
        TRY(id_parse(nodes->items[i].name, &id));
        if ((*members)->removed_count == REMOVED_MAX)
            return ERR_LIMIT;
        replace(members, membership_with_removed(*members, id));
    }
    return OK;
}

static err read_cluster(const struct json *cluster, struct membership **members)
{
    TRY(read_members(children_of(child_of(cluster, "members")), members));
    TRY(read_removed(children_of(child_of(cluster, "removed_members")), members));
    struct bytes text = value_of(child_of(cluster, "version"));
    struct cluster_version version = {0, 0};
    if (text.len)
        TRY(cluster_version_parse(text, &version));
    replace(members, membership_versioned(*members, version));
    return OK;
}

err membership_parse_v2_store(struct bytes json, struct membership **ret_membership)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    const struct json *root;
    TRY(json_read(json, JSON_DEPTH_MAX, &arena, &root));
    struct membership *members = membership_new();
    err e = read_cluster(child_of(json_get(root, "Root"), "0"), &members);
    if (!err_ok(e)) {
        membership_free(members);
        return e;
    }
    *ret_membership = members;
    return OK;
}

/* ── Reading the tree ───────────────────────────────────────────────────────────────────────── */

static err load_children(const struct json *dir, struct buf *path, struct mvcc_store *store);

/* `path` holds the parent's path, and the node's afterwards. A path has the form of a decoded
 * string, in which two bytes stand for a NUL (wire/decode.h). */
static err load_node(const struct json *json, struct buf *path, struct mvcc_store *store)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 256);
    const char *name = wire_string_of(&arena, json->name);
    TRY(buf_printf(path, "/%s", name));
    struct v2_tree_node node = {.path = buf_bytes(path),
                                .value = value_of(json),
                                .created = json_uint64(json_get(json, "CreatedIndex")),
                                .modified = json_uint64(json_get(json, "ModifiedIndex")),
                                .dir = children_of(json)->kind == JSON_OBJECT};
    /* Since each node spells its path out, the tree is no larger than its JSON. */
    const char *spelled = wire_string_of(&arena, json_text(json_get(json, "Path")));
    if (!name[0] || strchr(name, '/') || strlen(spelled) < node.path.len)
        return ERR_SYNTAX;
    /* The year 1 means never. So does, in effect, any other year that is out of range. */
    if (time_text_parse(json_text(json_get(json, "ExpireTime")), &node.expiration_ns).code ||
        node.expiration_ns < 0)
        node.expiration_ns = 0;
    if (!bytes_equal(node.path, BYTES_LIT(V2_TREE_CLIENTS)))
        v2_tree_put(store, &node);
    return load_children(json, path, store);
}

static err load_children(const struct json *dir, struct buf *path, struct mvcc_store *store)
{
    const struct json *children = children_of(dir);
    size_t dir_len = path->len;
    for (size_t i = 0; i < json_object_count(children); i++) {
        const struct json *child = &children->items[i];
        /* The tree begins after /0. */
        if (dir_len > 0 || bytes_compare(child->name, BYTES_LIT("1")) >= 0)
            TRY(load_node(child, path, store));
        path->len = dir_len;
    }
    return OK;
}

err v2_store_load_tree(struct bytes json, struct mvcc_store *store)
{
    AUTO(buf_done) struct buf path = {0};
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    const struct json *root;
    TRY(json_read(json, JSON_DEPTH_MAX, &arena, &root));
    const struct json *kept = json_get(root, "KeptRoot");
    err e = load_children(json_is_set(kept) ? kept : json_get(root, "Root"), &path, store);
    v2_tree_set_index(store, json_uint64(json_get(root, "CurrentIndex")));
    v2_history_load_json(json_get(json_get(root, "WatcherHub"), "EventHistory"), store);
    return e;
}
