/* A v3 client that deletes "all keys" does not mean the nodes of the v2 API, which share the store.
 * The range is rewritten to start after those nodes. This happens before the request is proposed,
 * so that members running etcd apply the same range. */
#include "api/kv.h"

#include "etcdserverpb.pb-c.h"
#include "mvcc/range.h"
#include "wire/encode.h"

#define NODES        BYTES_LIT("\0v2/")
#define BEHIND_NODES BYTES_LIT("\0v20")
/* Limits how many deleted keys are skipped in search of the first live key. */
#define FIRST_BUDGET 4096

/* Whether the range's first key is a v2 node. If a client's key sorts before the nodes, that key
 * must be deleted, and the range is left as it is. */
static bool begins_with_nodes(const struct mvcc_view *view, struct mvcc_span span)
{
    struct mvcc_range_options options = {.span = span, .skip_count = true};
    struct mvcc_range range;
    enum mvcc_range_step step;
    unsigned budget = FIRST_BUDGET;
    mvcc_range_init(&range, &options, view->seq);
    bool found = err_ok(mvcc_range_run(&range, view, &budget, &step)) && step == MVCC_RANGE_ITEM &&
                 bytes_has_prefix(mvcc_range_key(&range), NODES);
    mvcc_range_done(&range);
    return found;
}

static bool spare_range(const struct mvcc_view *view, Etcdserverpb__DeleteRangeRequest *del)
{
    struct bytes key = bytes_of(del->key.data, del->key.len);
    struct bytes end = bytes_of(del->range_end.data, del->range_end.len), behind = BEHIND_NODES;
    bool is_open = bytes_equal(end, BYTES_LIT("\0"));
    if (end.len == 0 || bytes_compare(key, NODES) >= 0 ||
        (!is_open && bytes_compare(end, behind) <= 0) ||
        !begins_with_nodes(view, mvcc_span_of(key, end)))
        return false;
    del->key = (ProtobufCBinaryData){behind.len, (uint8_t *)(uintptr_t)behind.data};
    return true;
}

/* Nesting is bounded by the decoder's depth. */
static bool spare_txn(const struct mvcc_view *view, const Etcdserverpb__TxnRequest *txn)
{
    bool changed = false;
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            changed = spare_range(view, op->request_delete_range) || changed;
        else if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            changed = spare_txn(view, op->request_txn) || changed;
    }
    return changed;
}

void kv_spare_v2(struct request *request, ProtobufCMessage *message)
{
    const struct mvcc_view *view = front_view(request->front)->mvcc;
    bool is_txn = message->descriptor == &etcdserverpb__txn_request__descriptor;
    if (is_txn ? !spare_txn(view, (Etcdserverpb__TxnRequest *)(void *)message)
               : !spare_range(view, (Etcdserverpb__DeleteRangeRequest *)(void *)message))
        return;
    request->raw = wire_encode_arena(message, &request->arena);
    request->canonical = true;
}
