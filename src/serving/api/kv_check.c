#include "api/kv.h"

#include "mvcc/range.h"

#include <stdlib.h>

typedef Etcdserverpb__RequestOp request_op;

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
 * What a branch puts (sorted, each once) and deletes (sorted by beginning, not overlapping). Lists
 * are sorted once and merged, never inserted into: a request may hold 100,000 operations. */

struct deletion {
    struct bytes begin;
    struct bytes end; /* exclusive */
};

struct sorted {
    void *items;
    size_t count, cap;
};

struct changes {
    struct sorted puts; /* struct bytes */
    struct sorted dels; /* struct deletion */
};

static int compare_puts(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

static int compare_dels(const void *a, const void *b)
{
    return bytes_compare(((const struct deletion *)a)->begin, ((const struct deletion *)b)->begin);
}

static void sort(struct sorted *self, size_t size, int (*compare)(const void *, const void *))
{
    const char *at = self->items;
    for (size_t i = 1; i < self->count; i++, at += size) {
        if (compare(at, at + size) > 0) { /* most clients send them in order */
            qsort(self->items, self->count, size, compare);
            return;
        }
    }
}

/* Merges from the back, which needs no second array. */
static void merge(struct arena *arena, struct sorted *self, const struct sorted *from, size_t size,
                  int (*compare)(const void *, const void *))
{
    size_t a = self->count, b = from->count, at = a + b;
    if (at > self->cap) {
        self->cap = at > 2 * self->cap ? at : 2 * self->cap;
        void *grown = arena_alloc(arena, self->cap * size);
        if (a)
            memcpy(grown, self->items, a * size);
        self->items = grown;
    }
    self->count = at;
    char *into = self->items;
    for (const char *more = from->items; b > 0; at--) {
        bool own = a > 0 && compare(into + (a - 1) * size, more + (b - 1) * size) > 0;
        memcpy(into + (at - 1) * size, own ? into + (a - 1) * size : more + (b - 1) * size, size);
        a -= own;
        b -= !own;
    }
}

static bool puts_have(const struct changes *self, struct bytes key)
{
    return self->puts.count &&
           bsearch(&key, self->puts.items, self->puts.count, sizeof(key), compare_puts);
}

static bool dels_cover(const struct changes *self, struct bytes key)
{
    const struct deletion *dels = self->dels.items;
    size_t low = 0, high = self->dels.count;
    while (low < high) {
        size_t mid = (low + high) / 2;
        if (bytes_compare(dels[mid].begin, key) <= 0)
            low = mid + 1;
        else
            high = mid;
    }
    return low > 0 && bytes_compare(key, dels[low - 1].end) < 0;
}

/* Joins deletions that touch or overlap. */
static void dels_join(struct sorted *self)
{
    struct deletion *dels = self->items;
    size_t kept = 0;
    for (size_t i = 0; i < self->count; i++) {
        if (kept == 0 || bytes_compare(dels[kept - 1].end, dels[i].begin) < 0)
            dels[kept++] = dels[i];
        else if (bytes_compare(dels[kept - 1].end, dels[i].end) < 0)
            dels[kept - 1].end = dels[i].end;
    }
    self->count = kept;
}

static void dels_merge(struct arena *arena, struct changes *into, const struct changes *from)
{
    merge(arena, &into->dels, &from->dels, sizeof(struct deletion), compare_dels);
    dels_join(&into->dels);
}

/* Returns false if the deletion cannot conflict with any put. */
static bool deletion_of(struct arena *arena, const Etcdserverpb__DeleteRangeRequest *del,
                        struct deletion *ret_deletion)
{
    struct mvcc_span span = mvcc_span_of(bytes_of_field(del->key), bytes_of_field(del->range_end));
    *ret_deletion = (struct deletion){span.key, span.end};
    if (span.kind == MVCC_SPAN_KEY) {
        /* The next possible key is this key followed by a zero byte. */
        uint8_t *end = arena_alloc_bytes(arena, span.key.len + 1);
        memcpy(end, span.key.data, span.key.len);
        end[span.key.len] = 0;
        ret_deletion->end = bytes_of(end, span.key.len + 1);
        return true;
    }
    /* An empty range deletes nothing. An open-ended range never conflicts either, because etcd's
     * check treats its end (one zero byte) as an ordinary key. Clients may rely on that. */
    return span.kind != MVCC_SPAN_FROM && bytes_compare(span.key, span.end) < 0;
}

static size_t count_of(request_op *const *ops, size_t count,
                       Etcdserverpb__RequestOp__RequestCase kind)
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        n += ops[i]->request_case == kind;
    return n;
}

static void own_deletions(struct arena *arena, request_op *const *ops, size_t count,
                          struct sorted *dels)
{
    dels->cap = count_of(ops, count, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE);
    if (dels->cap == 0)
        return;
    struct deletion *items = ARENA_ARRAY(arena, struct deletion, dels->cap);
    dels->items = items;
    for (size_t i = 0; i < count; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            dels->count += deletion_of(arena, ops[i]->request_delete_range, &items[dels->count]);
    sort(dels, sizeof(items[0]), compare_dels);
    dels_join(dels);
}

/* Checks the puts of one branch of a nested transaction against earlier changes, and adds them. */
static err merge_puts(struct arena *arena, struct changes *into, const struct changes *from,
                      const struct changes *other_side)
{
    const struct bytes *keys = from->puts.items;
    for (size_t i = 0; i < from->puts.count; i++) {
        /* Only one branch of a nested transaction runs, so both branches may put the same key. */
        if (puts_have(into, keys[i]) && !(other_side && puts_have(other_side, keys[i])))
            return ERR_DUPLICATE_KEY;
        if (dels_cover(into, keys[i]))
            return ERR_DUPLICATE_KEY;
    }
    merge(arena, &into->puts, &from->puts, sizeof(struct bytes), compare_puts);
    return OK;
}

static err merge_own_puts(struct arena *arena, request_op *const *ops, size_t count,
                          struct changes *into)
{
    struct changes own = {0};
    size_t n = count_of(ops, count, ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT);
    if (n == 0)
        return OK;
    struct bytes *keys = ARENA_ARRAY(arena, struct bytes, n);
    for (size_t i = 0, at = 0; i < count; i++)
        if (ops[i]->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            keys[at++] = bytes_of_field(ops[i]->request_put->key);
    own.puts = (struct sorted){.items = keys, .count = n, .cap = n};
    sort(&own.puts, sizeof(keys[0]), compare_puts);
    for (size_t i = 1; i < n; i++)
        if (bytes_equal(keys[i - 1], keys[i]))
            return ERR_DUPLICATE_KEY;
    return merge_puts(arena, into, &own, NULL);
}

static err branch_changes(struct arena *arena, request_op *const *ops, size_t count,
                          struct changes *ret_changes)
{
    struct changes all = {0};
    own_deletions(arena, ops, count, &all.dels);
    for (size_t i = 0; i < count; i++) {
        if (ops[i]->request_case != ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            continue;
        const Etcdserverpb__TxnRequest *txn = ops[i]->request_txn;
        struct changes then, otherwise;
        TRY(branch_changes(arena, txn->success, txn->n_success, &then));
        TRY(branch_changes(arena, txn->failure, txn->n_failure, &otherwise));
        TRY(merge_puts(arena, &all, &then, NULL));
        TRY(merge_puts(arena, &all, &otherwise, &then));
        dels_merge(arena, &all, &then);
        dels_merge(arena, &all, &otherwise);
    }
    TRY(merge_own_puts(arena, ops, count, &all));
    *ret_changes = all;
    return OK;
}

err kv_check_txn(struct arena *arena, const Etcdserverpb__TxnRequest *txn, uint64_t ops_max)
{
    struct changes unused;
    TRY(check_level(txn, ops_max));
    TRY(branch_changes(arena, txn->success, txn->n_success, &unused));
    return branch_changes(arena, txn->failure, txn->n_failure, &unused);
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
    return ops_are_serializable(txn->success, txn->n_success) &&
           ops_are_serializable(txn->failure, txn->n_failure);
}

struct mvcc_range_options kv_range_options(struct front *front,
                                           const Etcdserverpb__RangeRequest *range)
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
        .skip_lease = range->keys_only && (enum mvcc_target)range->sort_target == MVCC_TARGET_KEY,
        .count_only = range->count_only,
        .room = &front->sort_room,
    };
}
