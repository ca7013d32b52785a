#include "v2/txn.h"

#include "base/check.h"
#include "wire/binary.h"
#include "wire/encode.h"

struct v2_txn {
    struct arena *arena;
    Etcdserverpb__TxnRequest request;
    Etcdserverpb__Compare *compares[V2_TXN_ITEMS_MAX];
    Etcdserverpb__RequestOp *ops[V2_TXN_ITEMS_MAX];
};

struct v2_txn *v2_txn_new(struct arena *arena)
{
    struct v2_txn *self = ARENA_NEW(arena, struct v2_txn);
    self->arena = arena;
    self->request = (Etcdserverpb__TxnRequest)ETCDSERVERPB__TXN_REQUEST__INIT;
    self->request.compare = self->compares;
    self->request.success = self->ops;
    return self;
}

void v2_txn_compare_mod(struct v2_txn *self, struct bytes key, struct bytes end,
                        Etcdserverpb__Compare__CompareResult result, int64_t revision)
{
    CHECK(self->request.n_compare < V2_TXN_ITEMS_MAX);
    Etcdserverpb__Compare *compare = ARENA_NEW(self->arena, Etcdserverpb__Compare);
    *compare = (Etcdserverpb__Compare)ETCDSERVERPB__COMPARE__INIT;
    compare->result = result;
    compare->target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare->key = field_of_bytes(key);
    compare->range_end = field_of_bytes(end);
    compare->target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare->mod_revision = revision;
    self->compares[self->request.n_compare++] = compare;
}

static Etcdserverpb__RequestOp *txn_op(struct v2_txn *self)
{
    CHECK(self->request.n_success < V2_TXN_ITEMS_MAX);
    Etcdserverpb__RequestOp *op = ARENA_NEW(self->arena, Etcdserverpb__RequestOp);
    *op = (Etcdserverpb__RequestOp)ETCDSERVERPB__REQUEST_OP__INIT;
    self->ops[self->request.n_success++] = op;
    return op;
}

void v2_txn_put(struct v2_txn *self, struct bytes key, struct bytes value, int64_t lease)
{
    Etcdserverpb__RequestOp *op = txn_op(self);
    Etcdserverpb__PutRequest *put = ARENA_NEW(self->arena, Etcdserverpb__PutRequest);
    *put = (Etcdserverpb__PutRequest)ETCDSERVERPB__PUT_REQUEST__INIT;
    put->key = field_of_bytes(key);
    put->value = field_of_bytes(value);
    put->lease = lease;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = put;
}

void v2_txn_delete(struct v2_txn *self, struct bytes key, struct bytes end)
{
    Etcdserverpb__RequestOp *op = txn_op(self);
    Etcdserverpb__DeleteRangeRequest *del =
        ARENA_NEW(self->arena, Etcdserverpb__DeleteRangeRequest);
    *del = (Etcdserverpb__DeleteRangeRequest)ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    del->key = field_of_bytes(key);
    del->range_end = field_of_bytes(end);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = del;
}

struct bytes v2_txn_encode(const struct v2_txn *self)
{
    return wire_encode_arena(&self->request.base, self->arena);
}
