/* Members, cluster version and the v2 tree (v2_tree.h) as the v2 store's JSON: the data of a raft
 * snapshot, and the truth about members for etcd up to 3.5, which stops where it is missing; 3.7
 * passes over it.
 *
 *   {"Root":{"Path":"/",…,"Children":{
 *      "0":{… "members":{… "HEX":{… "raftAttributes":…, "attributes":…}},
 *             "removed_members":{… "HEX":…}, "version":… },
 *      "1":{…}}},
 *    "WatcherHub":{…},"CurrentIndex":N,"Stats":{…},"CurrentVersion":2}
 *
 * A node is a directory with Children or a key with a Value; leaves hold texts that are JSON
 * themselves: {"peerURLs":["u"],"isLearner":true} and {"name":"n","clientURLs":["u"]}.
 *
 * etcd 3.6 stops if Root holds nodes of clients. So from that cluster version on, the tree lies
 * under "KeptRoot", which only we read.
 *
 * Thread: any. */
#pragma once

#include "state/members.h"

struct mvcc_store;
struct mvcc_view;

/* In a message to another member. A file may hold more. */
#define V2_STORE_BYTES_MAX ((size_t)48 << 20)

/* Appends. `tree` is the view that holds the v2 tree; NULL: no tree. Fails: ERR_LIMIT of the
 * buffer. */
err membership_put_v2_store(const struct membership *self, const struct mvcc_view *tree,
                            struct buf *out);
/* Fails: ERR_SYNTAX (also where a member has no peer URL: nobody could reach it), ERR_LIMIT. */
err membership_parse_v2_store(struct bytes json, struct membership **ret_membership);
/* Puts the tree into an open store that has none. Fails: ERR_SYNTAX, ERR_LIMIT. */
err v2_store_load_tree(struct bytes json, struct mvcc_store *store);
