/* What clients, proxies and members ask of a TxnRequest. Thread: any.  Owns: nothing. */
#pragma once

#include "etcdserverpb.pb-c.h"

static inline bool wire_ops_are_ranges(Etcdserverpb__RequestOp *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            return false;
    return true;
}

/* Nothing but ranges, and no nested transaction: it need not enter the log, and may be repeated. */
static inline bool wire_txn_is_read_only(const Etcdserverpb__TxnRequest *txn)
{
    return wire_ops_are_ranges(txn->success, txn->n_success) &&
           wire_ops_are_ranges(txn->failure, txn->n_failure);
}

/* The first put or deletion, at any depth if `nested`; NULL if there is none. */
static inline Etcdserverpb__RequestOp *wire_txn_first_change(const Etcdserverpb__TxnRequest *txn,
                                                             bool nested)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            continue;
        if (op->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            return op;
        if (nested && (op = wire_txn_first_change(op->request_txn, true)))
            return op;
    }
    return NULL;
}
