/* A member that cannot read what an entry needs must end, because the other members apply the
 * entry. It would end again at each start. So the front reads these values before it proposes a
 * write, and refuses the write if one is damaged. */
#include "api/kv.h"

#include "base/budget.h"

/* Keys that are looked at for one request; the core finds damage beyond them. */
#define BUDGET          2000
#define READ_COST_BYTES 4096

static err read_values(const struct mvcc_view *view, struct mvcc_span span, unsigned *budget)
{
    struct mvcc_range_options options = {.span = span, .skip_count = true};
    AUTO(mvcc_range_done) struct mvcc_range range;
    mvcc_range_init(&range, &options, view->seq);
    for (;;) {
        enum mvcc_range_step step;
        struct mvcc_record record;
        TRY(mvcc_range_run(&range, view, budget, &step));
        if (step != MVCC_RANGE_ITEM)
            return OK;
        TRY(mvcc_view_read(view, range.item.seq, &record, NULL));
        budget_spend(budget, range.item.blob_bytes / READ_COST_BYTES);
    }
}

static err read_for_put(const struct mvcc_view *view, const Etcdserverpb__PutRequest *put,
                        unsigned *budget)
{
    if (!put->ignore_value)
        return OK;
    return read_values(view, mvcc_span_of(bytes_pb(put->key), BYTES_NONE), budget);
}

static err read_for_txn(const struct mvcc_view *view, const Etcdserverpb__TxnRequest *txn,
                        unsigned *budget);

static err read_for_branch(const struct mvcc_view *view, Etcdserverpb__RequestOp *const *ops,
                           size_t count, unsigned *budget)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            TRY(read_for_put(view, ops[i]->request_put, budget));
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            TRY(read_for_txn(view, ops[i]->request_txn, budget)); /* the decoder bounds the depth */
    }
    return OK;
}

static err read_for_txn(const struct mvcc_view *view, const Etcdserverpb__TxnRequest *txn,
                        unsigned *budget)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Etcdserverpb__Compare *c = txn->compare[i];
        if (c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE)
            TRY(read_values(view, mvcc_span_of(bytes_pb(c->key), bytes_pb(c->range_end)), budget));
    }
    TRY(read_for_branch(view, txn->success, txn->n_success, budget));
    return read_for_branch(view, txn->failure, txn->n_failure, budget);
}

err kv_damage_of_put(const struct mvcc_view *view, const Etcdserverpb__PutRequest *put)
{
    unsigned budget = BUDGET;
    return read_for_put(view, put, &budget);
}

err kv_damage_of_txn(const struct mvcc_view *view, const Etcdserverpb__TxnRequest *txn)
{
    unsigned budget = BUDGET;
    return read_for_txn(view, txn, &budget);
}
