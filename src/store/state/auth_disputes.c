/* Notes entries that this member refuses and that an older etcd applies. Patch releases of etcd
 * added checks at apply, and the log does not say which release a member runs. To apply such an
 * entry would be a way around permissions, so it is refused and the operator is notified. */
#include "state/state_internal.h"

/* Before 3.4.44, 3.5.30 and 3.6.11 etcd checked only the key of a put in a transaction. A few
 * releases earlier it did not look into nested transactions either. */
static err check_op_as_before(struct state *self, const Etcdserverpb__RequestOp *op)
{
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
        return state_check_caller(self, AUTH_RULE_RANGE, &op->request_range->base);
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
        return state_check_caller(self, AUTH_RULE_DELETE, &op->request_delete_range->base);
    if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
        return OK;
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = op->request_put->key;
    return state_check_caller(self, AUTH_RULE_PUT, &put.base);
}

static err check_txn_as_before(struct state *self, const Etcdserverpb__TxnRequest *txn)
{
    Etcdserverpb__TxnRequest compares = *txn;
    compares.n_success = compares.n_failure = 0;
    TRY(state_check_write(self, txn_cost(txn), AUTH_RULE_TXN, &compares.base));
    for (size_t i = 0; i < txn->n_success; i++)
        TRY(check_op_as_before(self, txn->success[i]));
    for (size_t i = 0; i < txn->n_failure; i++)
        TRY(check_op_as_before(self, txn->failure[i]));
    return OK;
}

static bool cluster_is_before(const struct state *self, struct cluster_version version)
{
    return cluster_version_compare(self->members->version, version) < 0;
}

void state_note_refused_txn(struct state *self, const Etcdserverpb__TxnRequest *txn)
{
    if (cluster_is_before(self, (struct cluster_version){3, 7}) &&
        err_ok(check_txn_as_before(self, txn)))
        self->auth.disputed_index = self->entry_index;
}

/* Before 3.4.25 and 3.5.8 etcd stored any range. */
void state_note_refused_grant(struct state *self)
{
    if (cluster_is_before(self, (struct cluster_version){3, 6}))
        self->auth.disputed_index = self->entry_index;
}
