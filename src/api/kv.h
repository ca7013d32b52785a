/* The KV service: checks, ways of reads and writes, and what their answers are made of.
 * Thread: the front's.  Source: etcd's interface, "Check order per request", "Keys and ranges". */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "front/service.h"
#include "mvcc/range.h"

static inline struct bytes bytes_pb(ProtobufCBinaryData data)
{
    return bytes_of(data.data, data.len);
}

/* What can be said of a request without looking at the store, in etcd's order.
 * Fail: with the client's error. */
MUST err kv_check_range(const Etcdserverpb__RangeRequest *range);
MUST err kv_check_put(const Etcdserverpb__PutRequest *put);
MUST err kv_check_delete(const Etcdserverpb__DeleteRangeRequest *del);
/* Operations counted, keys, and no key changed twice. */
MUST err kv_check_txn(struct arena *arena, const Etcdserverpb__TxnRequest *txn, uint64_t ops_max);
/* Nothing but ranges, and no nested transaction: it need not enter the log. */
bool kv_txn_is_read_only(const Etcdserverpb__TxnRequest *txn);
/* All its ranges are serializable (true where there is none): it needs no barrier. */
bool kv_txn_is_serializable(const Etcdserverpb__TxnRequest *txn);

struct mvcc_range_options kv_range_options(struct front *front,
                                           const Etcdserverpb__RangeRequest *range);

/* If a DeleteRangeRequest or TxnRequest would delete the nodes of the v2 API along with other keys,
 * narrows it to spare them. Changes message and request->raw. */
void kv_spare_v2(struct request *request, ProtobufCMessage *message);

/* Handlers that have files of their own. */
void kv_range_stream(struct request *request, const ProtobufCMessage *message);
void kv_txn(struct request *request, const ProtobufCMessage *message);
