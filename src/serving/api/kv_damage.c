/* A member that cannot read what an entry needs must end, because the other members apply the
 * entry. It would end again at each start. So the front reads these values before it proposes a
 * write, and refuses the write if one is damaged. */
#include "api/kv.h"

#include "base/budget.h"

/* Keys that are looked at for one request; the core finds damage beyond them. */
#define BUDGET 2000

struct needed_value {
    uint64_t seq;
    struct needed_value *next;
};

struct damage_check {
    struct request *request;
    void (*propose)(struct request *request);
    void *data; /* the handler's, while the check is a job */
    struct needed_value *first, *last;
    unsigned budget; /* for listing them */
};

static err list_values(struct damage_check *self, struct mvcc_span span)
{
    const struct mvcc_view *view = front_view(self->request->front)->mvcc;
    struct mvcc_range_options options = {.span = span, .skip_count = true};
    AUTO(mvcc_range_done) struct mvcc_range range;
    mvcc_range_init(&range, &options, view->seq);
    for (;;) {
        enum mvcc_range_step step;
        TRY(mvcc_range_run(&range, view, &self->budget, &step));
        if (step != MVCC_RANGE_ITEM)
            return OK;
        struct needed_value *value = ARENA_NEW(&self->request->arena, struct needed_value);
        value->seq = range.item.seq;
        *(self->last ? &self->last->next : &self->first) = value;
        self->last = value;
        budget_spend(&self->budget, range.item.blob_bytes / REVLOG_UNIT_BYTES);
    }
}

static err list_for_put(struct damage_check *self, const Etcdserverpb__PutRequest *put)
{
    return put->ignore_value ? list_values(self, mvcc_span_of(bytes_of_field(put->key), BYTES_NONE))
                             : OK;
}

static err list_for_txn(struct damage_check *self, const Etcdserverpb__TxnRequest *txn);

static err list_for_branch(struct damage_check *self, Etcdserverpb__RequestOp *const *ops,
                           size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            TRY(list_for_put(self, ops[i]->request_put));
        else if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            TRY(list_for_txn(self, ops[i]->request_txn)); /* the decoder bounds the depth */
    }
    return OK;
}

static err list_for_txn(struct damage_check *self, const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++) {
        const Etcdserverpb__Compare *c = txn->compare[i];
        if (c->target == ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE)
            TRY(list_values(self,
                            mvcc_span_of(bytes_of_field(c->key), bytes_of_field(c->range_end))));
    }
    TRY(list_for_branch(self, txn->success, txn->n_success));
    return list_for_branch(self, txn->failure, txn->n_failure);
}

static err check_values(struct damage_check *self, const struct revlog *log, unsigned *budget)
{
    for (; self->first && *budget > 0; self->first = self->first->next) {
        budget_spend(budget, 1);
        err e = revlog_check_soon(log, self->first->seq, NULL);
        if (!err_is(e, ERR_NOT_FOUND)) /* overwritten and compacted meanwhile */
            TRY(e);
    }
    return revlog_slice_checked();
}

static bool check_job(struct request *request)
{
    struct damage_check *self = request->data;
    struct revlog_slice slice;
    unsigned budget = BUDGET;
    front_slice_begin(request, &slice, &budget);
    err e = revlog_slice_end(&slice, check_values(self, slice.log, &budget));
    if (err_ok(e) && (self->first || front_is_fetching_for(request)))
        return true;
    request->data = self->data;
    if (e.code)
        request_fail(request, e);
    else
        self->propose(request);
    return false;
}

static void check_start(const struct damage_check *listed, err outcome)
{
    struct request *request = listed->request;
    if (outcome.code) {
        request_fail(request, outcome);
        return;
    }
    if (!listed->first) {
        listed->propose(request);
        return;
    }
    struct damage_check *self = ARENA_NEW(&request->arena, struct damage_check);
    *self = *listed;
    self->data = request->data;
    request->data = self;
    if (!check_job(request))
        return;
    if (!request->method->keeps)
        request->raw = arena_copy(&request->arena, request->raw);
    front_add_job(request, check_job);
}

void kv_damage_check_put(struct request *request, const Etcdserverpb__PutRequest *put,
                         void (*propose)(struct request *request))
{
    struct damage_check check = {.request = request, .propose = propose, .budget = BUDGET};
    check_start(&check, list_for_put(&check, put));
}

void kv_damage_check_txn(struct request *request, const Etcdserverpb__TxnRequest *txn,
                         void (*propose)(struct request *request))
{
    struct damage_check check = {.request = request, .propose = propose, .budget = BUDGET};
    check_start(&check, list_for_txn(&check, txn));
}
