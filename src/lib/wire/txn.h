/* What clients, proxies and members ask of a TxnRequest. Thread: any.  Owns: nothing. */
#pragma once

#include "etcdserverpb.pb-c.h"

#include <stdbool.h>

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
