/* Where the nodes of the v2 API are, and what their indices count.
 *
 *     TREE ── the cluster version reaches 3.6 ──> MOVING ── the last step (move.h) ──> STORE
 *
 * A cluster that never had an older version begins at STORE. There an index is a revision plus the
 * base, which is the tree's last index. So no index is used twice, and clients keep theirs.
 *
 * Thread: any, under a guard. */
#pragma once

#include "replica/view.h"

enum v2_home {
    V2_HOME_TREE,   /* etcd's v2 store, which members of etcd serve too (tree.h) */
    V2_HOME_MOVING, /* requests wait: a lock that is held must never seem free */
    V2_HOME_STORE,
};

enum v2_home v2_home_of(const struct replica_view *view);

/* Holds the base as a big-endian u64. A move by an earlier release has not written it. */
#define V2_BASE_KEY BYTES_LIT("\0v2/\0base")

/* A number in the store, and the revision that has written it; both 0 if there is none. */
struct v2_number {
    int64_t value, revision;
};
/* Fails: ERR_CORRUPT. */
err v2_number_read(const struct mvcc_view *view, struct bytes key, struct v2_number *ret_number);
/* The index of the newest change; 0 if it cannot be read. */
int64_t v2_index_of(const struct replica_view *view);
