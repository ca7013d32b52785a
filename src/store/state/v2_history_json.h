/* The history of the v2 tree as the "EventHistory" of etcd's v2 store (members_v2.h):
 *
 *   {"Queue":{"Events":[…],"Size":N,"Front":0,"Back":N,"Capacity":1000},
 *    "StartIndex":I,"LastIndex":J}
 *
 * Events is a ring, with one event for each index from I to J in the form that clients get.
 * Thread: as in v2_history.h. */
#pragma once

#include "mvcc/store.h"
#include "wire/json_tree.h"

/* Appends the newest events, as far as the buffer's limit allows. `tree` may be NULL.
 * Fails: ERR_LIMIT. */
err v2_history_write_json(const struct mvcc_view *tree, struct buf *out);
/* After the tree and its index have been loaded. Events that make no sense are left out. */
void v2_history_load_json(const struct json *history, struct mvcc_store *store);
