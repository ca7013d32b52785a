/* The part of the v3 store that belongs to the v2 API (v2/v2.h).
 * Thread: any, under the guard of the view. */
#pragma once

#include "index/span.h"

struct tree_node;

/* Nodes and accounts, and behind them the key by which a transaction removes nodes from etcd's v2
 * store (V2_TREE_MOVE_KEY). */
#define V2_KEYS_BEGIN  BYTES_LIT("\0v2/")
#define V2_KEYS_END    BYTES_LIT("\0v2;")
#define V2_KEYS_PREFIX BYTES_LIT("\0v2") /* of all those */
/* The upper half of the ID of a node's lease, while v2 authentication is on. It protects the lease
 * until the node is attached. */
#define V2_LEASE_TAG INT64_C(0x76326c65)

bool v2_keys_overlap(const struct mvcc_span *span);
bool v2_keys_own_lease(const struct tree_node *lease_keys, int64_t lease_id);
