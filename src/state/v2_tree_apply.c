/* Entries of the v2 form. The member of etcd that proposed an entry answers its client, so only
 * the effect matters here: a request that etcd refuses changes nothing, not even the index. */
#include "state/v2_tree.h"

#include "base/log.h"
#include "wire/decode.h"

#include <inttypes.h>

/* etcd takes a new node that would expire before the year 2000 for a permanent one. */
#define EXPIRATION_MIN_NS INT64_C(946684800000000000)

struct change {
    struct mvcc_store *store;
    const Etcdserverpb__Request *request;
    struct bytes path, value, prev_value;
    uint64_t index;    /* that the tree has after this change */
    bool updates_dirs; /* etcd 3.5 refuses to change the time to live of a directory */
    bool exists;
    struct v2_tree_node old; /* if it exists */
};

static bool find(struct mvcc_store *store, struct bytes path, struct v2_tree_node *ret_node)
{
    struct mvcc_view view;
    mvcc_store_peek(store, &view);
    return v2_tree_find(&view, path, ret_node);
}

/* Members of etcd propose clean paths below /1 and /2, except that a path may end with a slash. */
static bool path_read(const char *text, struct bytes *ret_path)
{
    struct bytes path = bytes_str(text ? text : "");
    if (path.len && path.data[path.len - 1] == '/')
        path.len--;
    if (!bytes_has_prefix(path, BYTES_LIT(V2_TREE_CLIENTS "/")) &&
        !bytes_has_prefix(path, BYTES_LIT(V2_TREE_AUTH "/")) &&
        !bytes_equal(path, BYTES_LIT(V2_TREE_AUTH)))
        return false;
    size_t depth = 0;
    for (size_t i = 0; i < path.len; i++)
        depth += path.data[i] == '/';
    if (depth > V2_TREE_DEPTH_MAX)
        LOGW("a key of etcd's v2 store is more than 255 levels deep, and is not kept",
             LOG_BYTES("path-prefix", bytes_of(path.data, V2_TREE_DEPTH_MAX)));
    if (depth > V2_TREE_DEPTH_MAX || strstr(text, "//"))
        return false;
    *ret_path = path;
    return true;
}

static bool compares(const struct change *self)
{
    return self->request->previndex || self->prev_value.len;
}

static bool compare_holds(const struct change *self)
{
    uint64_t prev_index = self->request->previndex;
    return !self->old.dir && (!prev_index || prev_index == self->old.modified) &&
           (!self->prev_value.len || bytes_equal(self->prev_value, self->old.value));
}

/* False: a file stands where a directory is needed. */
static bool make_parents(const struct change *self)
{
    for (size_t end = 1; end < self->path.len; end++) {
        struct v2_tree_node parent = {.path = bytes_of(self->path.data, end),
                                      .created = self->index,
                                      .modified = self->index,
                                      .dir = true};
        if (self->path.data[end] != '/' || bytes_equal(parent.path, BYTES_LIT(V2_TREE_CLIENTS)))
            continue;
        if (!find(self->store, parent.path, &parent))
            v2_tree_put(self->store, &parent);
        if (!parent.dir)
            return false;
    }
    return true;
}

static void create(const struct change *self, struct bytes value)
{
    const Etcdserverpb__Request *request = self->request;
    if (!make_parents(self))
        return;
    const struct v2_tree_node node = {
        .path = self->path,
        .value = request->dir ? BYTES_NONE : value,
        .created = self->index,
        .modified = self->index,
        .expiration_ns = request->expiration < EXPIRATION_MIN_NS ? 0 : request->expiration,
        .dir = request->dir};
    v2_tree_put(self->store, &node);
    v2_tree_count_change(self->store);
}

static void update(const struct change *self)
{
    struct v2_tree_node node = self->old;
    if (!self->exists || (compares(self) && !compare_holds(self)))
        return;
    if (node.dir && (self->value.len || !self->updates_dirs))
        return;
    if (!node.dir) {
        node.value = self->request->refresh ? node.value : self->value;
        node.modified = self->index;
    }
    node.expiration_ns = self->request->expiration < 0 ? 1 : self->request->expiration;
    v2_tree_put(self->store, &node);
    v2_tree_count_change(self->store);
}

static void put(const struct change *self, bool must_be_new)
{
    const Etcdserverpb__Request *request = self->request;
    if (must_be_new) {
        if (!self->exists)
            create(self, self->value);
    } else if (request->has_prevexist || compares(self)) {
        update(self);
    } else if (self->exists ? !self->old.dir : !request->refresh) {
        create(self, request->refresh ? self->old.value : self->value);
    }
}

/* The node itself goes last, so that the next slice finds the request still to be done. */
static bool remove_all(struct mvcc_store *store, struct bytes path, unsigned *budget)
{
    AUTO(buf_done) struct buf at = {0};
    while (*budget > 0) {
        struct mvcc_view view;
        struct v2_tree_node below;
        --*budget;
        mvcc_store_peek(store, &view);
        if (!v2_tree_next(&view, path, &at, &below)) {
            v2_tree_remove(store, path);
            v2_tree_count_change(store);
            return true;
        }
        v2_tree_remove(store, below.path);
    }
    return false;
}

static bool may_delete(const struct change *self, const struct mvcc_view *view)
{
    if (!self->exists)
        return false;
    if (compares(self))
        return compare_holds(self);
    return !self->old.dir || self->request->recursive ||
           (self->request->dir && !v2_tree_has_children(view, self->path));
}

static bool expire(struct mvcc_store *store, int64_t now_ns, unsigned *budget)
{
    AUTO(buf_done) struct buf path = {0};
    for (;;) {
        struct mvcc_view view;
        struct v2_tree_node node;
        mvcc_store_peek(store, &view);
        if (!v2_tree_first_to_expire(&view, &path, &node) || node.expiration_ns > now_ns)
            return true;
        if (!remove_all(store, node.path, budget))
            return false;
    }
}

bool v2_tree_apply(struct mvcc_store *store, const Etcdserverpb__Request *request,
                   struct cluster_version version, struct arena *arena, unsigned *budget)
{
    const char *method = request->method ? request->method : "";
    if (strcmp(method, "SYNC") == 0)
        return expire(store, request->time, budget);
    struct mvcc_view view;
    mvcc_store_peek(store, &view);
    struct change change = {.store = store,
                            .request = request,
                            .value = wire_string_bytes(arena, request->val),
                            .prev_value = wire_string_bytes(arena, request->prevvalue),
                            .updates_dirs = version.minor < 5,
                            .index = v2_tree_index(&view) + 1};
    bool in_order = strcmp(method, "POST") == 0 && request->path;
    const char *path = in_order ? arena_printf(arena, "%s/%020" PRIu64, request->path, change.index)
                                : request->path;
    if (!path_read(path, &change.path))
        return true;
    change.exists = v2_tree_find(&view, change.path, &change.old);
    if (strcmp(method, "DELETE") == 0)
        return !may_delete(&change, &view) || remove_all(store, change.path, budget);
    if (in_order || strcmp(method, "PUT") == 0)
        put(&change, in_order || (request->has_prevexist && !request->prevexist));
    return true;
}
