/* What the files of the KV service share.
 * Thread: the front's. */
#pragma once

#include "etcdserverpb.pb-c.h"
#include "front/service.h"
#include "mvcc/range.h"
#include "wire/binary.h"

/* The checks that need no look at the store, in etcd's order.
 * Fail: with the error for the client. */
err kv_check_range(const Etcdserverpb__RangeRequest *range);
err kv_check_stream(const Etcdserverpb__RangeRequest *range);
err kv_check_put(const Etcdserverpb__PutRequest *put);
err kv_check_delete(const Etcdserverpb__DeleteRangeRequest *del);
/* Checks the number of operations, their keys, and that no key is changed twice. */
err kv_check_txn(const Etcdserverpb__TxnRequest *txn, uint64_t ops_max);
/* Whether a transaction of reads needs no barrier: all its ranges are serializable, and it has a
 * range if it compares anything. */
bool kv_txn_is_serializable(const Etcdserverpb__TxnRequest *txn);

/* Checks the stored values that applying the write needs, and fails the request if one is damaged.
 * Otherwise calls propose: at once, or later with the same request->raw and request->data. */
void kv_damage_check_put(struct request *request, const Etcdserverpb__PutRequest *put,
                         void (*propose)(struct request *request));
void kv_damage_check_txn(struct request *request, const Etcdserverpb__TxnRequest *txn,
                         void (*propose)(struct request *request));

struct mvcc_range_options kv_range_options(struct front *front,
                                           const Etcdserverpb__RangeRequest *range);
bool kv_range_has_filters(const Etcdserverpb__RangeRequest *range);

/* If a DeleteRangeRequest or TxnRequest would delete the nodes of the v2 API along with other keys,
 * narrows it to spare them. Changes message and request->raw. */
void kv_spare_v2(struct request *request, ProtobufCMessage *message);

/* Answers with a response that holds only its header. */
void kv_answer_header(struct request *request, int64_t revision);

/* Handlers that have files of their own. */
void kv_range_stream(struct request *request, const ProtobufCMessage *message);
void kv_txn(struct request *request, const ProtobufCMessage *message);

/* For a read that begins again after a fetch. The newer view may hold values that were written
 * after the caller's permission was revoked. Returns false if it has refused the request. */
static inline bool kv_is_still_permitted(struct request *request)
{
    err e = access_recheck(request, front_view(request->front));
    if (e.code)
        access_refuse(request, request->message, e);
    return err_ok(e);
}
