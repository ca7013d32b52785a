#include "api/tracing.h"

#include "api/kv.h"
#include "base/array.h"
#include "wire/txn.h"

static void describe_range(struct span *span, const void *message)
{
    const Etcdserverpb__RangeRequest *range = message;
    span_set_text(span, "range_begin", bytes_of_field(range->key));
    span_set_text(span, "range_end", bytes_of_field(range->range_end));
    span_set_int(span, "rev", range->revision);
    span_set_int(span, "limit", range->limit);
    span_set_bool(span, "count_only", range->count_only);
    span_set_bool(span, "keys_only", range->keys_only);
}

static void describe_put(struct span *span, const void *message)
{
    span_set_text(span, "key", bytes_of_field(((const Etcdserverpb__PutRequest *)message)->key));
}

static void describe_delete(struct span *span, const void *message)
{
    const Etcdserverpb__DeleteRangeRequest *del = message;
    span_set_text(span, "range_begin", bytes_of_field(del->key));
    span_set_text(span, "range_end", bytes_of_field(del->range_end));
}

static void describe_first_success(struct span *span, const Etcdserverpb__TxnRequest *txn)
{
    static const Etcdserverpb__RequestOp none = ETCDSERVERPB__REQUEST_OP__INIT;
    const Etcdserverpb__RequestOp *op = txn->n_success ? txn->success[0] : &none;
    struct bytes key = BYTES_NONE;
    const char *type = "";
    int64_t lease = -1;
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE) {
        key = bytes_of_field(op->request_range->key);
        type = "range";
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        key = bytes_of_field(op->request_put->key);
        type = "put";
        lease = op->request_put->lease;
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE) {
        key = bytes_of_field(op->request_delete_range->key);
        type = "delete_range";
    } else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN) {
        type = "txn";
    }
    span_set_text(span, "success_first_key", key);
    span_set_text(span, "success_first_type", bytes_str(type));
    span_set_int(span, "success_first_lease", lease);
}

static void describe_txn(struct span *span, const void *message)
{
    const Etcdserverpb__TxnRequest *txn = message;
    span_set_text(span, "compare_first_key",
                  txn->n_compare ? bytes_of_field(txn->compare[0]->key) : BYTES_NONE);
    describe_first_success(span, txn);
    span_set_int(span, "compare_len", (int64_t)txn->n_compare);
    span_set_int(span, "success_len", (int64_t)txn->n_success);
    span_set_int(span, "failure_len", (int64_t)txn->n_failure);
    span_set_bool(span, "read_only", wire_txn_is_read_only(txn));
}

static void describe_compact(struct span *span, const void *message)
{
    const Etcdserverpb__CompactionRequest *compact = message;
    span_set_bool(span, "is_physical", compact->physical);
    span_set_int(span, "rev", compact->revision);
}

static void describe_grant(struct span *span, const void *message)
{
    const Etcdserverpb__LeaseGrantRequest *grant = message;
    span_set_int(span, "id", grant->id);
    span_set_int(span, "ttl", grant->ttl);
}

static void describe_revoke(struct span *span, const void *message)
{
    span_set_int(span, "id", ((const Etcdserverpb__LeaseRevokeRequest *)message)->id);
}

static void describe_renew(struct span *span, const void *message)
{
    span_set_int(span, "id", ((const Etcdserverpb__LeaseKeepAliveRequest *)message)->id);
}

static const struct {
    const char *method, *span;
    void (*describe)(struct span *span, const void *message);
} operations[] = {
    {"Range", "range", describe_range},
    {"RangeStream", "range_streaming", describe_range},
    {"Put", "put", describe_put},
    {"DeleteRange", "delete_range", describe_delete},
    {"Txn", "txn", describe_txn},
    {"Compact", "compact", describe_compact},
    {"LeaseGrant", "lease_grant", describe_grant},
    {"LeaseRevoke", "lease_revoke", describe_revoke},
    {"LeaseKeepAlive", "lease_renew", describe_renew},
};

struct span *tracing_begin_operation(const struct span *call, const char *method,
                                     const ProtobufCMessage *message)
{
    for (size_t i = 0; i < COUNT(operations); i++) {
        if (strcmp(method, operations[i].method) != 0)
            continue;
        struct span *span = span_begin_child(call, operations[i].span);
        operations[i].describe(span, message);
        return span;
    }
    return NULL;
}

struct span *tracing_begin_watch(const struct span *call,
                                 const Etcdserverpb__WatchCreateRequest *create)
{
    struct span *span = span_begin_child(call, "watch");
    span_set_text(span, "key", bytes_of_field(create->key));
    span_set_text(span, "range_end", bytes_of_field(create->range_end));
    span_set_int(span, "start_rev", create->start_revision);
    span_set_bool(span, "progress_notify", create->progress_notify);
    span_set_bool(span, "prev_kv", create->prev_kv);
    span_set_bool(span, "fragment", create->fragment);
    return span;
}
