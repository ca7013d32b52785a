#include "state/v2_tree_apply.h"

#include "base/log.h"
#include "wire/decode.h"

#include <inttypes.h>

/* etcd takes a new node that would expire before the year 2000 for a permanent one. */
#define EXPIRATION_MIN_NS INT64_C(946684800000000000)
/* Few, so that a watcher can still read all events of a mass expiry. */
#define TRIMMED_BY_AN_ENTRY 2

struct change {
    struct mvcc_store *store;
    const Etcdserverpb__Request *request;
    struct bytes path, value, prev_value;
    uint64_t index;             /* that the tree has after this change */
    bool updates_dirs;          /* etcd 3.5 refuses to change the time to live of a directory */
    enum v2_tree_error missing; /* as v2_tree_resolve says, with `old` */
    struct v2_tree_node old;
    struct v2_tree_event event; /* what has happened */
};

enum v2_tree_error v2_tree_resolve(const struct mvcc_view *view, struct bytes path,
                                   struct v2_tree_node *ret_node)
{
    for (size_t end = 1; end <= path.len; end++) {
        if (end < path.len && path.data[end] != '/')
            continue;
        struct bytes part = bytes_of(path.data, end);
        bool is_root = bytes_equal(part, BYTES_LIT(V2_TREE_CLIENTS)); /* it is not stored */
        *ret_node = (struct v2_tree_node){.path = part, .dir = is_root};
        if (!is_root && !v2_tree_find(view, part, ret_node))
            return V2_TREE_NOT_FOUND;
        if (end < path.len && !ret_node->dir)
            return V2_TREE_NOT_DIR;
    }
    return V2_TREE_OK;
}

/* Members of etcd propose clean paths below /1 and /2, except that a path may end with a slash. */
static bool path_read(const char *text, struct bytes *ret_path)
{
    struct bytes path = bytes_str(text ? text : "");
    if (path.len && path.data[path.len - 1] == '/')
        path.len--;
    if (!v2_tree_is_client_path(path) && !bytes_has_prefix(path, BYTES_LIT(V2_TREE_AUTH "/")) &&
        !bytes_equal(path, BYTES_LIT(V2_TREE_AUTH)))
        return false;
    size_t depth = 0;
    for (size_t i = 0; i < path.len; i++)
        depth += path.data[i] == '/';
    if (depth > V2_TREE_DEPTH_MAX)
        LOGW("a key of etcd's v2 store is more than 255 levels deep, and is not kept",
             LOG_BYTES("path-prefix", bytes_of(path.data, V2_TREE_DEPTH_MAX)),
             LOG_PROBLEM("v2-store"));
    if (depth > V2_TREE_DEPTH_MAX || strstr(text, "//"))
        return false;
    *ret_path = path;
    return true;
}

static bool compares(const struct change *self)
{
    return self->request->previndex || self->prev_value.len;
}

static enum v2_tree_error compare(const struct change *self)
{
    uint64_t prev_index = self->request->previndex;
    if (self->old.dir)
        return V2_TREE_NOT_FILE;
    bool holds = (!prev_index || prev_index == self->old.modified) &&
                 (!self->prev_value.len || bytes_equal(self->prev_value, self->old.value));
    return holds ? V2_TREE_OK : V2_TREE_COMPARE_FAILED;
}

/* ── PUT and POST ───────────────────────────────────────────────────────────────────────────── */

static enum v2_tree_error store_node(struct change *self, enum v2_action action,
                                     const struct v2_tree_node *node)
{
    self->event = (struct v2_tree_event){action, *node, self->old,
                                         .refresh = self->request->refresh && action != V2_CREATE};
    self->event.node.modified = self->index; /* a directory itself keeps its index */
    v2_history_advance(self->store, &self->event);
    for (size_t end = self->old.path.len; end < self->path.len; end++)
        if (self->path.data[end] == '/')
            v2_tree_put(self->store, &(struct v2_tree_node){.path = bytes_of(self->path.data, end),
                                                            .created = self->index,
                                                            .modified = self->index,
                                                            .dir = true});
    v2_tree_put(self->store, node);
    return V2_TREE_OK;
}

static enum v2_tree_error create(struct change *self, enum v2_action action, struct bytes value)
{
    const Etcdserverpb__Request *request = self->request;
    const struct v2_tree_node node = {
        .path = self->path,
        .value = request->dir ? BYTES_NONE : value,
        .created = self->index,
        .modified = self->index,
        .expiration_ns = request->expiration < EXPIRATION_MIN_NS ? 0 : request->expiration,
        .dir = request->dir};
    return store_node(self, action, &node);
}

static enum v2_tree_error update(struct change *self)
{
    struct v2_tree_node node = self->old;
    if (compares(self) && compare(self))
        return compare(self);
    if (node.dir && (self->value.len || !self->updates_dirs))
        return V2_TREE_NOT_FILE;
    if (!node.dir) {
        node.value = self->request->refresh ? node.value : self->value;
        node.modified = self->index;
    }
    node.expiration_ns = self->request->expiration < 0 ? 1 : self->request->expiration;
    return store_node(self, compares(self) ? V2_COMPARE_AND_SWAP : V2_UPDATE, &node);
}

static enum v2_tree_error put(struct change *self, bool must_be_new)
{
    const Etcdserverpb__Request *request = self->request;
    bool updates = request->has_prevexist || compares(self);
    if (self->missing == V2_TREE_NOT_DIR)
        return self->missing;
    if (must_be_new)
        return self->missing ? create(self, V2_CREATE, self->value) : V2_TREE_EXISTS;
    if (self->missing && (updates || request->refresh))
        return self->missing;
    if (updates)
        return update(self);
    if (self->old.dir)
        return V2_TREE_NOT_FILE;
    return create(self, V2_SET, request->refresh ? self->old.value : self->value);
}

/* ── DELETE and SYNC ────────────────────────────────────────────────────────────────────────── */

/* Removes `old`. It goes last, so that the next slice finds the request still to be done. */
static bool remove_all(struct change *self, enum v2_action action, unsigned *budget)
{
    AUTO(buf_done) struct buf at = {0};
    const struct v2_tree_node *old = &self->old;
    while (*budget > 0) {
        struct mvcc_view view;
        struct v2_tree_node below;
        --*budget;
        mvcc_store_peek(self->store, &view);
        if (v2_tree_next(&view, old->path, &at, &below)) {
            v2_tree_remove(self->store, below.path);
            continue;
        }
        const struct v2_tree_node gone = {.path = old->path,
                                          .created = old->created,
                                          .modified = v2_tree_index(&view) + 1,
                                          .dir = old->dir};
        self->event = (struct v2_tree_event){action, gone, *old};
        v2_history_advance(self->store, &self->event);
        v2_tree_remove(self->store, old->path);
        return true;
    }
    return false;
}

static enum v2_tree_error check_delete(const struct change *self, const struct mvcc_view *view)
{
    if (self->missing)
        return self->missing;
    if (compares(self))
        return compare(self);
    if (!self->old.dir || self->request->recursive)
        return V2_TREE_OK;
    if (!self->request->dir)
        return V2_TREE_NOT_FILE;
    return v2_tree_has_children(view, self->path) ? V2_TREE_NOT_EMPTY : V2_TREE_OK;
}

static bool expire(struct mvcc_store *store, int64_t now_ns, unsigned *budget)
{
    AUTO(buf_done) struct buf path = {0};
    for (struct change change = {.store = store};;) {
        struct mvcc_view view;
        mvcc_store_peek(store, &view);
        if (!v2_tree_first_to_expire(&view, &path, &change.old) ||
            change.old.expiration_ns > now_ns)
            return true;
        if (!remove_all(&change, V2_EXPIRE, budget))
            return false;
    }
}

/* ── The whole ──────────────────────────────────────────────────────────────────────────────── */

const struct v2_tree_outcome *v2_tree_apply(struct mvcc_store *store,
                                            const Etcdserverpb__Request *request,
                                            struct cluster_version version, struct arena *arena,
                                            unsigned *budget)
{
    static const struct v2_tree_outcome expired = {V2_TREE_OK}, ignored = {V2_TREE_BAD_REQUEST};
    const char *method = request->method ? request->method : "";
    v2_history_trim(store, V2_HISTORY_EVENTS, TRIMMED_BY_AN_ENTRY);
    if (strcmp(method, "SYNC") == 0)
        return expire(store, request->time, budget) ? &expired : NULL;
    struct mvcc_view view;
    mvcc_store_peek(store, &view);
    struct change change = {.store = store,
                            .request = request,
                            .value = wire_string_bytes(arena, request->val),
                            .prev_value = wire_string_bytes(arena, request->prevvalue),
                            .updates_dirs = version.minor < 5,
                            .index = v2_tree_index(&view) + 1};
    bool in_order = strcmp(method, "POST") == 0 && request->path;
    bool deletes = strcmp(method, "DELETE") == 0;
    const char *path = in_order ? arena_printf(arena, "%s/%020" PRIu64, request->path, change.index)
                                : request->path;
    if (!(in_order || deletes || strcmp(method, "PUT") == 0) || !path_read(path, &change.path))
        return &ignored;
    change.missing = v2_tree_resolve(&view, change.path, &change.old);
    change.old.value = arena_copy(arena, change.old.value);
    change.event.node = change.event.before = change.old;
    enum v2_tree_error error =
        deletes ? check_delete(&change, &view)
                : put(&change, in_order || (request->has_prevexist && !request->prevexist));
    if (deletes && !error &&
        !remove_all(&change, compares(&change) ? V2_COMPARE_AND_DELETE : V2_DELETE, budget))
        return NULL;
    struct v2_tree_outcome *outcome = ARENA_NEW(arena, struct v2_tree_outcome);
    *outcome = (struct v2_tree_outcome){error, change.index - (error != V2_TREE_OK), change.event};
    return outcome;
}

const struct v2_tree_outcome *v2_tree_outcome_copy(const struct v2_tree_outcome *self,
                                                   struct arena *arena)
{
    struct v2_tree_outcome *copy = ARENA_NEW(arena, struct v2_tree_outcome);
    *copy = *self;
    copy->event.node.path = copy->event.before.path = arena_copy(arena, self->event.node.path);
    copy->event.node.value = arena_copy(arena, self->event.node.value);
    copy->event.before.value = arena_copy(arena, self->event.before.value);
    return copy;
}
