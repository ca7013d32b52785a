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
#include "wire/json_writer.h"

/* Writes the member "EventHistory", without events if they exceed the buffer's limit. `tree` may be
 * NULL. */
void v2_history_put_json(const struct mvcc_view *tree, struct json_writer *json);
/* After the tree and its index have been loaded. Events that make no sense are left out. */
void v2_history_load_json(const struct json *history, struct mvcc_store *store);
