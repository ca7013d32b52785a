/* Moves nodes between etcd's v2 store (state/v2_tree.h) and our v2 API.
 *
 * Once the cluster can have no member of etcd 3.5 or older, ordinary transactions write the nodes
 * into the store, so HashKV stays equal on all members. Each transaction takes its nodes out of the
 * tree, a directory after its children, so any member can go on after a crash. Values, indices and
 * expiration times stay.
 *
 * Thread: a front's, under a guard, except for v2_move_back. */
#pragma once

#include "base/arena.h"
#include "mvcc/store.h"
#include "replica/view.h"

#define V2_MOVE_NODES_MAX 100

/* Requests to be proposed in this order. Proposing them twice does no harm. */
struct v2_move_step {
    struct bytes grants[V2_MOVE_NODES_MAX]; /* LeaseGrantRequest */
    size_t grant_count;
    struct bytes txn; /* TxnRequest */
};
/* Is there anything to move now? *ret_progress changes with each step that is applied. */
bool v2_move_is_due(const struct replica_view *view, int64_t *ret_progress);
/* The next step, if one is due. It lies in the arena. */
const struct v2_move_step *v2_move_plan(const struct mvcc_view *view, int64_t now_ns,
                                        struct arena *arena);

/* No node that a POST has made, here or in etcd, has a greater number as its name.
 * Fails: ERR_CORRUPT. */
err v2_move_last_name(const struct mvcc_view *view, uint64_t *ret_name);

/* For an export: copies the nodes of our v2 API, as last published, into the tree. *ret_copied:
 * there were some. Fails: ERR_CORRUPT. */
err v2_move_back(struct mvcc_store *store, bool *ret_copied);
