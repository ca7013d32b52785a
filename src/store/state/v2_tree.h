/* The v2 store of etcd up to 3.5: a tree of nodes that lies beside the keys.
 *
 * Members of etcd keep this tree in memory, change it by entries of the v2 form and send it along
 * with their state. We do the same, so that no node is lost on the way to us or back. The tree is
 * in no hash. Our v2 API serves it until no such member can be in the cluster any more. From then
 * on entries of the v2 form have no effect, and the API moves the nodes into the store (v2/home.h).
 *
 *     /0       the members; kept by state/members.h, but their changes count in the tree's index
 *     /1/a/b   what clients call /a/b
 *     /2       users and roles of the v2 API
 *
 * Thread: the core's for calls that take the store; any, under a guard, for those that take a view.
 * Owns: nothing. Paths are clean, in the form of decoded strings (wire/decode.h). */
#pragma once

#include "mvcc/store.h"
#include "state/members.h"

/* Deeper nodes are not kept; each level repeats the whole path. */
#define V2_TREE_DEPTH_MAX 256
#define V2_TREE_CLIENTS   "/1"
#define V2_TREE_AUTH      "/2"
/* If this node exists, an export made the tree from the nodes of our v2 API. Their keys stayed in
 * the store, and are stale by the time the tree comes back. */
#define V2_TREE_EXPORTED "/exported-from-v3"
/* Two more markers keep what etcd's clients relied on when the tree's time ended: the cluster had
 * version 3.3, which serves v2 unless it is told not to; clients used v2 beside v3 authentication.
 * The third says that they must not. See v2_legacy.h. */
#define V2_TREE_ON_BY_DEFAULT  "/on-by-default"
#define V2_TREE_BESIDE_V3_AUTH "/beside-v3-auth"
#define V2_TREE_BEHIND_V3_AUTH "/behind-v3-auth"
/* A transaction that moves nodes has this key in its first compare. Each later compare whose key
 * begins with this key names a node, by the path that follows. If the transaction succeeds, those
 * nodes leave the tree. */
#define V2_TREE_MOVE_KEY BYTES_LIT("\0v2:moved")

struct v2_tree_node {
    struct bytes path;
    struct bytes value; /* lent by the view */
    uint64_t created, modified;
    int64_t expiration_ns; /* since 1970; 0: never */
    bool dir;
};

/* May a cluster of this version have members that serve the tree? */
static inline bool v2_tree_is_served(struct cluster_version cluster)
{
    return cluster_version_compare(cluster, (struct cluster_version){3, 6}) < 0;
}

static inline bool v2_tree_would_end(struct cluster_version from, struct cluster_version to)
{
    return cluster_version_is_decided(from) && v2_tree_is_served(from) && !v2_tree_is_served(to);
}

static inline bool v2_tree_is_client_path(struct bytes path)
{
    return bytes_has_prefix(path, BYTES_LIT(V2_TREE_CLIENTS "/"));
}

/* The number of changes so far. It names the nodes that a POST makes. */
uint64_t v2_tree_index(const struct mvcc_view *view);
void v2_tree_set_index(struct mvcc_store *store, uint64_t index);

bool v2_tree_find(const struct mvcc_view *view, struct bytes path, struct v2_tree_node *ret_node);
bool v2_tree_has_children(const struct mvcc_view *view, struct bytes path);
bool v2_tree_has(const struct mvcc_view *view, const char *path);
/* Of clients, users or roles. */
bool v2_tree_has_nodes(const struct mvcc_view *view);
/* Steps through the nodes below `dir` (empty: all), each directory before what it holds. `at` is
 * empty at first, and then holds the path of the node. False: there are no more. */
bool v2_tree_next(const struct mvcc_view *view, struct bytes dir, struct buf *at,
                  struct v2_tree_node *ret_node);
/* The same for the nodes that lie directly in `dir`. */
bool v2_tree_next_child(const struct mvcc_view *view, struct bytes dir, struct buf *at,
                        struct v2_tree_node *ret_node);
/* The node that expires first; its path lies in `path`. False: no node expires. */
bool v2_tree_first_to_expire(const struct mvcc_view *view, struct buf *path,
                             struct v2_tree_node *ret_node);
/* These two change one node, without a look at its parent or children. */
void v2_tree_put(struct mvcc_store *store, const struct v2_tree_node *node);
void v2_tree_remove(struct mvcc_store *store, struct bytes path);
