#include "api/kv.h"

#include "base/array.h"
#include "base/check.h"
#include "mvcc/range.h"

#include <stdlib.h>

typedef Etcdserverpb__RequestOp request_op;
typedef Etcdserverpb__RequestOp__RequestCase op_kind;

err kv_check_range(const Etcdserverpb__RangeRequest *range)
{
    if (range->key.len == 0)
        return ERR_EMPTY_KEY;
    if ((unsigned)range->sort_order > MVCC_ORDER_DESCEND)
        return ERR_INVALID_SORT_OPTION;
    if ((unsigned)range->sort_target > MVCC_TARGET_VALUE)
        return ERR_INVALID_SORT_OPTION;
    return OK;
}

err kv_check_put(const Etcdserverpb__PutRequest *put)
{
    if (put->key.len == 0)
        return ERR_EMPTY_KEY;
    if (put->ignore_value && put->value.len != 0)
        return ERR_VALUE_PROVIDED;
    if (put->ignore_lease && put->lease != 0)
        return ERR_LEASE_PROVIDED;
    return OK;
}

err kv_check_delete(const Etcdserverpb__DeleteRangeRequest *del)
{
    return del->key.len == 0 ? ERR_EMPTY_KEY : OK;
}

/* ── Fields and counts, level by level ──────────────────────────────────────────────────────── */

static err check_level(const Etcdserverpb__TxnRequest *txn, uint64_t ops_max);

static err check_op(const request_op *op, uint64_t ops_max)
{
    switch (op->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        return kv_check_range(op->request_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        return kv_check_put(op->request_put);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        return kv_check_delete(op->request_delete_range);
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        return check_level(op->request_txn, ops_max);
    case ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET:
    case _ETCDSERVERPB__REQUEST_OP__REQUEST__CASE_IS_INT_SIZE:
        break;
    }
    return ERR_KEY_NOT_FOUND;
}

/* Nesting is bounded by the decoder's depth, the number of all operations by the request's size. */
static err check_level(const Etcdserverpb__TxnRequest *txn, uint64_t ops_max)
{
    uint64_t ops = txn->n_compare;
    ops = txn->n_success > ops ? txn->n_success : ops;
    ops = txn->n_failure > ops ? txn->n_failure : ops;
    if (ops > ops_max)
        return ERR_TOO_MANY_OPS;
    for (size_t i = 0; i < txn->n_compare; i++)
        if (txn->compare[i]->key.len == 0)
            return ERR_EMPTY_KEY;
    for (size_t i = 0; i < txn->n_success; i++)
        TRY(check_op(txn->success[i], ops_max - ops));
    for (size_t i = 0; i < txn->n_failure; i++)
        TRY(check_op(txn->failure[i], ops_max - ops));
    return OK;
}

/* ── No key changed twice ───────────────────────────────────────────────────────────────────────
 * A put conflicts with each earlier put or deletion of its key, except in the other branch of the
 * same transaction. As in etcd, a branch's deletions count first, then its nested transactions in
 * their order, and its puts last.
 *
 * A request may hold 100,000 operations, so the check is a merge sort. Puts and deletions have a
 * stack each. Every part of the request leaves one run of sorted, disjoint spans on both. */

/* The keys from `begin` up to, but not including, `end`. If `end` is empty, only `begin`. */
struct span {
    struct bytes begin, end;
};

struct heights {
    size_t puts, dels;
};

struct stacks {
    struct span *puts, *dels, *scratch;
    struct heights top;
};

static bool span_precedes(const struct span *self, struct bytes key)
{
    return self->end.len ? bytes_compare(self->end, key) <= 0 : bytes_compare(self->begin, key) < 0;
}

static bool run_covers(const struct span *stack, size_t low, size_t high, struct bytes key)
{
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (span_precedes(&stack[middle], key))
            low = middle + 1;
        else if (bytes_compare(key, stack[middle].begin) < 0)
            high = middle;
        else
            return true;
    }
    return false;
}

/* Merges the runs that begin at `first` and at `second`. Returns the new top, which is lower if
 * spans overlapped. */
static size_t runs_merge(struct span *stack, size_t first, size_t second, size_t top,
                         struct span *scratch)
{
    if (first == second || second == top || span_precedes(&stack[second - 1], stack[second].begin))
        return top;
    size_t count = 0;
    for (size_t a = first, b = second; a < second || b < top;) {
        bool take_a = b == top || (a < second && bytes_compare(stack[a].begin, stack[b].begin) < 0);
        const struct span *next = &stack[take_a ? a++ : b++];
        if (count == 0 || span_precedes(&scratch[count - 1], next->begin))
            scratch[count++] = *next;
        else if (bytes_compare(scratch[count - 1].end, next->end) < 0)
            scratch[count - 1].end = next->end;
    }
    memcpy(&stack[first], scratch, count * sizeof(*stack));
    return first + count;
}

static void merge(struct stacks *self, struct heights first, struct heights second)
{
    self->top.puts = runs_merge(self->puts, first.puts, second.puts, self->top.puts, self->scratch);
    self->top.dels = runs_merge(self->dels, first.dels, second.dels, self->top.dels, self->scratch);
}

/* For two parts that may both be executed. */
static err check_and_merge(struct stacks *self, struct heights first, struct heights second)
{
    size_t puts = self->top.puts;
    for (size_t i = second.puts; i < puts && first.dels < second.dels; i++)
        if (run_covers(self->dels, first.dels, second.dels, self->puts[i].begin))
            return ERR_DUPLICATE_KEY;
    merge(self, first, second);
    return self->top.puts < puts ? ERR_DUPLICATE_KEY : OK;
}

static err push_txn(struct stacks *self, const Etcdserverpb__TxnRequest *txn);

static err push_op(struct stacks *self, const request_op *op)
{
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
        return push_txn(self, op->request_txn);
    if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        self->puts[self->top.puts++] = (struct span){.begin = bytes_of_field(op->request_put->key)};
        return OK;
    }
    const struct span span = {bytes_of_field(op->request_delete_range->key),
                              bytes_of_field(op->request_delete_range->range_end)};
    /* An empty range deletes nothing. An open-ended range never conflicts either, because etcd's
     * check treats its end (one zero byte) as an ordinary key. Clients may rely on that. */
    if (!span_precedes(&span, span.begin))
        self->dels[self->top.dels++] = span;
    return OK;
}

static err push_ops_of_kind(struct stacks *self, request_op *const *ops, size_t count, op_kind kind)
{
    for (; count > 0 && ops[0]->request_case != kind; count--)
        ops++;
    if (count <= 1)
        return count ? push_op(self, ops[0]) : OK;
    struct heights first = self->top;
    TRY(push_ops_of_kind(self, ops, count / 2, kind));
    struct heights second = self->top;
    TRY(push_ops_of_kind(self, ops + count / 2, count - count / 2, kind));
    return check_and_merge(self, first, second);
}

static err push_branch(struct stacks *self, request_op *const *ops, size_t count)
{
    static const op_kind order[] = {ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE,
                                    ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN,
                                    ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT};
    struct heights first = self->top;
    for (size_t i = 0; i < COUNT(order); i++) {
        struct heights second = self->top;
        TRY(push_ops_of_kind(self, ops, count, order[i]));
        TRY(check_and_merge(self, first, second));
    }
    return OK;
}

static err push_txn(struct stacks *self, const Etcdserverpb__TxnRequest *txn)
{
    struct heights first = self->top;
    TRY(push_branch(self, txn->success, txn->n_success));
    struct heights second = self->top;
    TRY(push_branch(self, txn->failure, txn->n_failure));
    merge(self, first, second);
    return OK;
}

static void count_changes(const Etcdserverpb__TxnRequest *txn, struct heights *sum)
{
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const request_op *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        sum->puts += op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
        sum->dels += op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            count_changes(op->request_txn, sum);
    }
}

err kv_check_txn(const Etcdserverpb__TxnRequest *txn, uint64_t ops_max)
{
    TRY(check_level(txn, ops_max));
    struct heights most = {0};
    count_changes(txn, &most);
    size_t changes = most.puts + most.dels;
    if (most.puts == 0 || changes == 1)
        return OK;
    struct span *spans = malloc(2 * changes * sizeof(*spans));
    CHECK(spans);
    struct stacks stacks = {.puts = spans, .dels = spans + most.puts, .scratch = spans + changes};
    err e = push_txn(&stacks, txn);
    free(spans);
    return e;
}

static bool ops_are_serializable(request_op *const *ops, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!ops[i]->request_range->serializable)
            return false;
    return true;
}

bool kv_txn_is_serializable(const Etcdserverpb__TxnRequest *txn)
{
    /* Only a range can ask for stale data. Clients check a lock with comparisons alone. */
    if (txn->n_compare && !txn->n_success && !txn->n_failure)
        return false;
    return ops_are_serializable(txn->success, txn->n_success) &&
           ops_are_serializable(txn->failure, txn->n_failure);
}

static struct mvcc_range_options options_of(const Etcdserverpb__RangeRequest *range)
{
    return (struct mvcc_range_options){
        .span = mvcc_span_of(bytes_of_field(range->key), bytes_of_field(range->range_end)),
        .limit = range->limit,
        .order = (enum mvcc_order)range->sort_order,
        .target = (enum mvcc_target)range->sort_target,
        .min_mod_revision = range->min_mod_revision,
        .max_mod_revision = range->max_mod_revision,
        .min_create_revision = range->min_create_revision,
        .max_create_revision = range->max_create_revision,
        .keys_only = range->keys_only,
        .count_only = range->count_only,
    };
}

struct mvcc_range_options kv_range_options(struct front *front,
                                           const Etcdserverpb__RangeRequest *range)
{
    struct mvcc_range_options options = options_of(range);
    options.space = front->config.sort_budget;
    options.lacked_space = &front->lacked_sort_budget;
    return options;
}

bool kv_range_has_filters(const Etcdserverpb__RangeRequest *range)
{
    const struct mvcc_range_options options = options_of(range);
    return mvcc_range_has_filters(&options);
}
