/* Builds the transactions by which the v2 API changes the store.
 * Owns: nothing. All lies in the arena; keys and values are borrowed until it is encoded. */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "v2/v2_internal.h"

/* Compares, and operations. A write needs one for each part of its path and at most four more. */
#define V2_TXN_ITEMS_MAX (V2_PARTS_MAX + 4)

struct v2_txn;

struct v2_txn *v2_txn_new(struct arena *arena);
/* Compares the mod revision of one key or, if `end` is not empty, of all keys in the range. */
void v2_txn_compare_mod(struct v2_txn *self, struct bytes key, struct bytes end,
                        Etcdserverpb__Compare__CompareResult result, int64_t revision);
void v2_txn_put(struct v2_txn *self, struct bytes key, struct bytes value, int64_t lease);
void v2_txn_delete(struct v2_txn *self, struct bytes key, struct bytes end);
/* An etcdserverpb.TxnRequest. */
struct bytes v2_txn_encode(const struct v2_txn *self);
