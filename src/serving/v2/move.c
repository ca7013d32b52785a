#include "v2/move.h"

#include "base/array.h"
#include "base/crc.h"
#include "base/units.h"
#include "mvcc/range.h"
#include "state/v2_account.h"
#include "state/v2_tree.h"
#include "v2/txn.h"
#include "wire/encode.h"

#include <limits.h>

#define STEP_BYTES ((size_t)256 << 10)
#define CLIENTS    BYTES_LIT(V2_TREE_CLIENTS)
#define AUTH       BYTES_LIT(V2_TREE_AUTH)
/* The file /2/X is the key AUTH_PREFIX X, and its value is the same text. */
#define AUTH_PREFIX BYTES_LIT(V2_ACCOUNT_PREFIX)
#define EXPORTED    BYTES_LIT(V2_TREE_EXPORTED)
#define EQUAL       ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL
#define GREATER     ETCDSERVERPB__COMPARE__COMPARE_RESULT__GREATER

static_assert(V2_MOVE_NODES_MAX + 2 <= V2_TXN_ITEMS_MAX,
              "a step also puts the move's key and the base");

/* ── Where the move stands ──────────────────────────────────────────────────────────────────── */

/* All zeros if the key is missing. */
static struct mvcc_state state_of(const struct mvcc_view *view, struct bytes key)
{
    struct mvcc_state state;
    bool found;
    return err_ok(mvcc_view_find(view, key, view->seq, &state, &found, NULL)) && found
               ? state
               : (struct mvcc_state){0};
}

bool v2_move_is_due(const struct replica_view *view, int64_t *ret_progress)
{
    if (v2_home_of(view) != V2_HOME_MOVING)
        return false;
    *ret_progress = state_of(view->mvcc, V2_TREE_MOVE_KEY).main;
    return true;
}

/* The tree's last index, which may be far above the store's revision. Earlier releases wrote it
 * only into the move's key, which a v3 client's deletion of all keys does not spare. */
static err moved_index(const struct mvcc_view *view, uint64_t *ret_index)
{
    struct v2_number index;
    TRY(v2_number_read(view, V2_BASE_KEY, &index));
    if (!index.revision)
        TRY(v2_number_read(view, V2_TREE_MOVE_KEY, &index));
    *ret_index = (uint64_t)index.value;
    return OK;
}

err v2_move_last_name(const struct mvcc_view *view, uint64_t *ret_name)
{
    uint64_t index;
    TRY(moved_index(view, &index));
    *ret_name = index + (uint64_t)view->revision;
    return OK;
}

/* ── From the tree into the store ───────────────────────────────────────────────────────────── */

struct mover {
    const struct mvcc_view *view;
    struct arena *arena;
    int64_t now_ns;
    struct v2_txn *txn;
    struct v2_move_step *step;
};

static struct bytes joined(struct arena *arena, struct bytes head, struct bytes tail)
{
    uint8_t *both = arena_alloc_bytes(arena, head.len + tail.len);
    memcpy(both, head.data, head.len);
    memcpy(both + head.len, tail.data, tail.len);
    return bytes_of(both, head.len + tail.len);
}

/* By a compare that always holds. */
static void take_out_of_tree(struct mover *self, struct bytes path)
{
    v2_txn_compare_mod(self->txn, joined(self->arena, V2_TREE_MOVE_KEY, path), BYTES_NONE, GREATER,
                       -1);
}

/* The id follows from the node, so that a step which is proposed twice grants one lease. */
static int64_t grant(struct mover *self, const struct v2_tree_node *node)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = (node->expiration_ns ^ ((int64_t)crc32c(0, node->path) << 31)) | 1;
    int64_t left_ns = node->expiration_ns - self->now_ns;
    request.ttl = left_ns > 0 ? left_ns / NS_PER_S + 1 : 1;
    self->step->grants[self->step->grant_count++] = wire_encode_arena(&request.base, self->arena);
    return request.id;
}

/* A node that a client has already written through our API is left as it is. One whose time is up
 * moves too, so that its watchers see it expire. */
static void move_node(struct mover *self, const struct v2_tree_node *from)
{
    struct bytes key = v2_key(self->arena, bytes_skip(from->path, CLIENTS.len));
    take_out_of_tree(self, from->path);
    if (state_of(self->view, key).main)
        return;
    const struct v2_node node = v2_node_of_tree(from);
    v2_txn_put(self->txn, key, v2_node_encode(self->arena, &node),
               from->expiration_ns ? grant(self, from) : 0);
}

static void move_auth_node(struct mover *self, const struct v2_tree_node *from)
{
    take_out_of_tree(self, from->path);
    struct bytes key = joined(self->arena, AUTH_PREFIX, bytes_skip(from->path, AUTH.len + 1));
    if (!from->dir && !bytes_equal(key, V2_BASE_KEY) && !state_of(self->view, key).main)
        v2_txn_put(self->txn, key, from->value, 0);
}

static void move_leaves(struct mover *self, struct bytes dir,
                        void (*move)(struct mover *, const struct v2_tree_node *))
{
    AUTO(buf_done) struct buf at = {0};
    struct v2_tree_node node;
    size_t count = 0, bytes = 0;
    while (count < V2_MOVE_NODES_MAX && bytes < STEP_BYTES &&
           v2_tree_next(self->view, dir, &at, &node)) {
        if (v2_tree_has_children(self->view, node.path))
            continue;
        move(self, &node);
        count++;
        bytes += node.path.len + node.value.len;
    }
}

const struct v2_move_step *v2_move_plan(const struct mvcc_view *view, int64_t now_ns,
                                        struct arena *arena)
{
    struct mover self = {view, arena, now_ns, v2_txn_new(arena),
                         ARENA_NEW(arena, struct v2_move_step)};
    uint8_t index[8];
    bytes_put_be64(index, v2_tree_index(view));
    v2_txn_compare_mod(self.txn, V2_TREE_MOVE_KEY, BYTES_NONE, EQUAL,
                       state_of(view, V2_TREE_MOVE_KEY).main);
    v2_txn_put(self.txn, V2_TREE_MOVE_KEY, bytes_of(index, sizeof(index)), 0);
    bool store_is_stale = v2_tree_has(view, V2_TREE_EXPORTED);
    struct v2_number base;
    if (store_is_stale || v2_number_read(view, V2_BASE_KEY, &base).code || !base.revision ||
        (uint64_t)base.value < v2_tree_index(view))
        v2_txn_put(self.txn, V2_BASE_KEY, bytes_of(index, sizeof(index)), 0);
    if (store_is_stale) {
        struct bytes root = v2_key(arena, BYTES_LIT("/"));
        take_out_of_tree(&self, EXPORTED);
        v2_txn_delete(self.txn, root, V2_BASE_KEY);
        v2_txn_delete(self.txn, v2_key_end(arena, V2_BASE_KEY), v2_key_end(arena, root));
    } else if (v2_tree_has_children(view, AUTH)) { /* before the nodes that it protects */
        move_leaves(&self, AUTH, move_auth_node);
    } else {
        move_leaves(&self, CLIENTS, move_node);
    }
    self.step->txn = v2_txn_encode(self.txn);
    return self.step;
}

/* ── From the store into the tree ───────────────────────────────────────────────────────────── */

/* False if the tree has the node already, or if its directory has expired. */
static bool has_place(struct mvcc_store *store, struct bytes path)
{
    struct mvcc_view now;
    struct v2_tree_node node;
    mvcc_store_peek(store, &now);
    const uint8_t *slash = memrchr(path.data, '/', path.len);
    struct bytes parent = bytes_of(path.data, (size_t)(slash - path.data));
    return parent.len + 1 < path.len && !v2_tree_find(&now, path, &node) &&
           (bytes_equal(parent, CLIENTS) || (v2_tree_find(&now, parent, &node) && node.dir));
}

static void make_auth_dirs(struct mvcc_store *store)
{
    static const char *const dirs[] = {V2_TREE_AUTH, V2_TREE_AUTH "/roles", V2_TREE_AUTH "/users"};
    for (size_t i = 0; i < COUNT(dirs); i++)
        v2_tree_put(store, &(struct v2_tree_node){.path = bytes_str(dirs[i]), .dir = true});
}

static err copy_back(struct mvcc_store *store, uint64_t seq, int64_t base, bool *copied)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 256);
    struct mvcc_record record;
    struct wire_kv kv;
    TRY(mvcc_view_read(mvcc_store_view(store), seq, &record, NULL));
    TRY(mvcc_kv_decode(record.blob, &kv));
    struct v2_node node = {.own_created = true, .modified = base + kv.mod, .value = kv.value};
    struct bytes path;
    if (bytes_equal(kv.key, V2_BASE_KEY)) { /* it is stale now, even without any node */
        *copied = true;
        return OK;
    }
    if (bytes_has_prefix(kv.key, AUTH_PREFIX)) {
        make_auth_dirs(store);
        path = joined(&arena, BYTES_LIT(V2_TREE_AUTH "/"), bytes_skip(kv.key, AUTH_PREFIX.len));
    } else if (v2_path_of(&arena, kv.key, &path) &&
               err_ok(v2_node_of_kv(record.blob, base, &node))) {
        path = joined(&arena, CLIENTS, path);
    } else {
        return OK; /* no node */
    }
    const struct v2_tree_node copy = {.path = path,
                                      .value = node.value,
                                      .created = (uint64_t)v2_node_created(&node),
                                      .modified = (uint64_t)node.modified,
                                      .expiration_ns = node.expiration_ns,
                                      .dir = node.dir};
    if (has_place(store, copy.path)) {
        v2_tree_put(store, &copy);
        *copied = true;
    }
    return OK;
}

err v2_move_back(struct mvcc_store *store, bool *ret_copied)
{
    const struct mvcc_view *view = mvcc_store_view(store);
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 64);
    struct bytes root = v2_key(&arena, BYTES_LIT("/"));
    const struct mvcc_range_options options = {.span = mvcc_span_of(root, v2_key_end(&arena, root)),
                                               .skip_count = true};
    AUTO(mvcc_range_done) struct mvcc_range range;
    mvcc_range_init(&range, &options, view->seq);
    struct v2_number base;
    TRY(v2_number_read(view, V2_BASE_KEY, &base));
    bool copied = false;
    int64_t newest = 0; /* not the revision: members may be stopped after different v3 writes */
    enum mvcc_range_step step =
        v2_tree_has(view, V2_TREE_EXPORTED) ? MVCC_RANGE_END : MVCC_RANGE_ITEM;
    while (step != MVCC_RANGE_END) {
        unsigned budget = UINT_MAX;
        TRY(mvcc_range_run(&range, view, &budget, &step));
        if (step != MVCC_RANGE_ITEM)
            continue;
        TRY(copy_back(store, range.item.seq, base.value, &copied));
        newest = range.item.main > newest ? range.item.main : newest;
    }
    if (copied) {
        uint64_t moved;
        TRY(moved_index(view, &moved));
        uint64_t ours = moved + (uint64_t)newest, theirs = v2_tree_index(view);
        v2_tree_put(store, &(struct v2_tree_node){.path = EXPORTED});
        v2_tree_set_index(store, ours > theirs ? ours : theirs);
    }
    *ret_copied = copied;
    return OK;
}
