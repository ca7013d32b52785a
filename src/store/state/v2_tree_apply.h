/* Applies entries of the v2 form to the tree, as etcd does. A request that etcd refuses changes
 * nothing, not even the index.
 * Thread: the core's, except for calls that take a view. */
#pragma once

#include "etcdserverpb_v2.pb-c.h"
#include "state/v2_history.h"

enum v2_tree_error {
    V2_TREE_OK,
    V2_TREE_BAD_REQUEST,
    V2_TREE_NOT_FOUND,
    V2_TREE_COMPARE_FAILED,
    V2_TREE_NOT_FILE,
    V2_TREE_NOT_DIR,
    V2_TREE_EXISTS,
    V2_TREE_NOT_EMPTY,
};

/* For the member that answers the client. With an error, event.node.path is the path at fault and
 * event.before the node there. */
struct v2_tree_outcome {
    enum v2_tree_error error;
    uint64_t index; /* the tree's, after the entry */
    struct v2_tree_event event;
};

/* Finds a node. If that fails, ret_node->path is the part of the path that is at fault. */
enum v2_tree_error v2_tree_resolve(const struct mvcc_view *view, struct bytes path,
                                   struct v2_tree_node *ret_node);
/* Counts *budget down for each node that is removed. The outcome lies in the arena. NULL: call
 * again with the same request. */
const struct v2_tree_outcome *v2_tree_apply(struct mvcc_store *store,
                                            const Etcdserverpb__Request *request,
                                            struct cluster_version version, struct arena *arena,
                                            unsigned *budget);
const struct v2_tree_outcome *v2_tree_outcome_copy(const struct v2_tree_outcome *self,
                                                   struct arena *arena);
