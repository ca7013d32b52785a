/* Transactions. One that writes goes through the log. A read-only one runs here on a view, using
 * the same code. Both yield a tree of results. The answer's sizes are computed from the leaves up,
 * and its bytes are then written from the root down. */
#include "api/kv.h"
#include "api/propose.h"
#include "api/quota.h"
#include "base/check.h"
#include "front/answer.h"
#include "state/txn.h"
#include "wire/encode.h"
#include "wire/numbers.h"
#include "wire/txn.h"

/* One response of the tree. `size` excludes the response's own tag and length. */
struct txn_part {
    const struct state_op *op;
    uint32_t field; /* of ResponseOp */
    struct answer_walk *walk;
    struct txn_part *children;
    size_t size;
};

struct txn_answer {
    struct wire_header header;
    struct txn_part root;
};

/* ── What is read for the answer ────────────────────────────────────────────────────────────── */

static void plan_txn(struct answer *answer, const Etcdserverpb__TxnRequest *txn,
                     const struct state_op *op, struct txn_part *ret_part);

static void plan_range(struct answer *answer, const Etcdserverpb__RangeRequest *range,
                       struct txn_part *part)
{
    struct mvcc_range_options options = kv_range_options(answer_request(answer)->front, range);
    part->field = OP_ANSWER_FIELD_RANGE;
    part->walk = answer_walk(answer, &options, part->op->seq, RANGE_ANSWER_FIELD_KVS);
}

static void plan_previous(struct answer *answer, struct mvcc_span span, uint32_t field,
                          struct txn_part *part)
{
    struct mvcc_range_options options = {.span = span, .skip_count = true};
    part->walk = answer_walk(answer, &options, part->op->seq, field);
}

static void plan_op(struct answer *answer, const Etcdserverpb__RequestOp *request,
                    const struct state_op *op, struct txn_part *part)
{
    part->op = op;
    switch (request->request_case) {
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE:
        plan_range(answer, request->request_range, part);
        return;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT:
        part->field = OP_ANSWER_FIELD_PUT;
        if (request->request_put->prev_kv)
            plan_previous(answer,
                          mvcc_span_of(bytes_of_field(request->request_put->key), BYTES_NONE),
                          PUT_ANSWER_FIELD_PREV_KV, part);
        return;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE:
        part->field = OP_ANSWER_FIELD_DELETE;
        if (request->request_delete_range->prev_kv && op->deleted)
            plan_previous(answer,
                          mvcc_span_of(bytes_of_field(request->request_delete_range->key),
                                       bytes_of_field(request->request_delete_range->range_end)),
                          DELETE_ANSWER_FIELD_PREV_KVS, part);
        return;
    case ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN:
        plan_txn(answer, request->request_txn, op, part);
        return;
    case ETCDSERVERPB__REQUEST_OP__REQUEST__NOT_SET:
    case _ETCDSERVERPB__REQUEST_OP__REQUEST__CASE_IS_INT_SIZE:
        break;
    }
    CHECK(false); /* refused at the check */
}

/* The decoder's depth limit bounds the recursion. */
static void plan_txn(struct answer *answer, const Etcdserverpb__TxnRequest *txn,
                     const struct state_op *op, struct txn_part *ret_part)
{
    struct request *request = answer_request(answer);
    Etcdserverpb__RequestOp *const *ops = op->succeeded ? txn->success : txn->failure;
    ret_part->op = op;
    ret_part->field = OP_ANSWER_FIELD_TXN;
    ret_part->children = ARENA_ARRAY(&request->arena, struct txn_part, op->child_count);
    for (uint32_t i = 0; i < op->child_count; i++)
        plan_op(answer, ops[i], &op->children[i], &ret_part->children[i]);
}

/* ── Sizes, from the leaves up ──────────────────────────────────────────────────────────────── */

static size_t op_header_size(const struct state_op *op)
{
    return wire_message_field_size(
        ANSWER_FIELD_HEADER, wire_varint_field_size(HEADER_FIELD_REVISION, (uint64_t)op->revision));
}

static size_t response_op_size(const struct txn_part *part)
{
    return wire_message_field_size(part->field, part->size);
}

static size_t txn_body_size(struct txn_part *part);

static void part_measure(struct txn_part *part)
{
    size_t size = op_header_size(part->op);
    if (part->walk)
        size += part->walk->bytes;
    switch (part->field) {
    case OP_ANSWER_FIELD_RANGE:
        CHECK(part->walk);
        size += wire_varint_field_size(RANGE_ANSWER_FIELD_MORE, part->walk->more) +
                wire_varint_field_size(RANGE_ANSWER_FIELD_COUNT, part->walk->count);
        break;
    case OP_ANSWER_FIELD_DELETE:
        size += wire_varint_field_size(DELETE_ANSWER_FIELD_DELETED, (uint64_t)part->op->deleted);
        break;
    case OP_ANSWER_FIELD_TXN:
        size += txn_body_size(part);
        break;
    default:
        break;
    }
    part->size = size;
}

/* `succeeded` and the responses. */
static size_t txn_body_size(struct txn_part *part)
{
    size_t size = wire_varint_field_size(TXN_ANSWER_FIELD_SUCCEEDED, part->op->succeeded);
    for (uint32_t i = 0; i < part->op->child_count; i++) {
        part_measure(&part->children[i]);
        size += wire_message_field_size(TXN_ANSWER_FIELD_RESPONSES,
                                        response_op_size(&part->children[i]));
    }
    return size;
}

/* ── Bytes, from the top down ───────────────────────────────────────────────────────────────── */

static void put_varint_field(struct answer *answer, uint32_t number, uint64_t value)
{
    size_t size = wire_varint_field_size(number, value);
    if (size)
        wire_put_varint_field(answer_literal(answer, size), number, value);
}

static void put_txn_body(struct answer *answer, const struct txn_part *part);

static void put_part(struct answer *answer, const struct txn_part *part)
{
    size_t header = wire_varint_field_size(HEADER_FIELD_REVISION, (uint64_t)part->op->revision);
    size_t prefix = wire_prefix_size(TXN_ANSWER_FIELD_RESPONSES, response_op_size(part)) +
                    wire_prefix_size(part->field, part->size) + op_header_size(part->op);
    uint8_t *at = answer_literal(answer, prefix);
    at = wire_put_prefix(at, TXN_ANSWER_FIELD_RESPONSES, response_op_size(part));
    at = wire_put_prefix(at, part->field, part->size);
    at = wire_put_prefix(at, ANSWER_FIELD_HEADER, header);
    wire_put_varint_field(at, HEADER_FIELD_REVISION, (uint64_t)part->op->revision);
    if (part->field == OP_ANSWER_FIELD_DELETE)
        put_varint_field(answer, DELETE_ANSWER_FIELD_DELETED, (uint64_t)part->op->deleted);
    if (part->walk)
        answer_splice(answer, part->walk);
    if (part->field == OP_ANSWER_FIELD_RANGE) {
        CHECK(part->walk);
        put_varint_field(answer, RANGE_ANSWER_FIELD_MORE, part->walk->more);
        put_varint_field(answer, RANGE_ANSWER_FIELD_COUNT, part->walk->count);
    }
    if (part->field == OP_ANSWER_FIELD_TXN)
        put_txn_body(answer, part);
}

static void put_txn_body(struct answer *answer, const struct txn_part *part)
{
    put_varint_field(answer, TXN_ANSWER_FIELD_SUCCEEDED, part->op->succeeded);
    for (uint32_t i = 0; i < part->op->child_count; i++)
        put_part(answer, &part->children[i]);
}

static void compose_txn(struct answer *answer, void *ctx)
{
    struct txn_answer *self = ctx;
    txn_body_size(&self->root);
    wire_put_header_field(answer_literal(answer, wire_header_field_size(&self->header)),
                          &self->header);
    put_txn_body(answer, &self->root);
}

static void answer_txn(struct request *request, struct answer *answer, const struct state_op *op,
                       int64_t revision)
{
    struct txn_answer *ctx = ARENA_NEW(&request->arena, struct txn_answer);
    ctx->header = request_header(request, front_view(request->front), revision);
    plan_txn(answer, (const void *)request->message, op, &ctx->root);
    answer_start(answer, compose_txn, ctx);
}

/* ── Transactions that write ────────────────────────────────────────────────────────────────── */

/* Copies the results, because the reply returns to the core before a long answer is complete. */
static void copy_children(struct arena *arena, struct state_op *op)
{
    struct state_op *copy = ARENA_ARRAY(arena, struct state_op, op->child_count);
    for (uint32_t i = 0; i < op->child_count; i++) {
        copy[i] = op->children[i];
        copy_children(arena, &copy[i]);
    }
    op->children = copy;
}

static void txn_done(struct request *request, const struct replica_reply *reply)
{
    if (reply->result.error.code) {
        request_fail(request, reply->result.error);
        return;
    }
    struct state_op *op = ARENA_NEW(&request->arena, struct state_op);
    *op = reply->result.op;
    copy_children(&request->arena, op);
    answer_txn(request, answer_new_of_write(request), op, reply->result.revision);
}

/* ── Transactions that only read ────────────────────────────────────────────────────────────── */

struct txn_read {
    struct txn_run run;
    struct state_op op;
    struct mvcc_pin pin;
};

static void read_release(struct request *request)
{
    struct txn_read *self = request->data;
    txn_abandon(&self->run);
    mvcc_pin_drop(request->front->config.pins, &self->pin);
}

#define READ_BUDGET 2000

static bool read_job(struct request *request)
{
    struct txn_read *self = request->data;
    struct front *front = request->front;
    unsigned budget = READ_BUDGET;
    bool done = false;
    self->run.view = front_view(front)->mvcc;
    err e = mvcc_pin_touch(&self->pin, io_loop_now_ms(front->config.loop));
    if (err_ok(e)) {
        struct revlog_slice slice;
        front_slice_begin(request, &slice, &budget);
        e = revlog_slice_end(&slice, txn_step(&self->run, &budget, &done));
    }
    txn_pause(&self->run);
    if (err_ok(e) && done)
        e = self->run.error;
    if (e.code) {
        request_fail(request, e);
        return false;
    }
    if (!done)
        return true;
    struct answer *answer = answer_new(request);
    answer_take_pin(answer, &self->pin);
    answer_txn(request, answer, &self->op, self->run.revision);
    return false;
}

static void txn_read(struct request *request)
{
    struct front *front = request->front;
    const struct mvcc_view *view = front_view(front)->mvcc;
    struct txn_read *self = ARENA_NEW(&request->arena, struct txn_read);
    txn_init_read(&self->run, &request->arena, (const void *)request->message, &self->op, view);
    request->data = self;
    request->release = read_release;
    if (!read_job(request) || request->state == REQUEST_ANSWERED || request->data != self)
        return;
    /* Its ranges may name any revision that this view still has. */
    uint64_t oldest_seq = view->compact_seq ? view->compact_seq : 1;
    request_pin(request, oldest_seq, &self->pin);
    front_add_job(request, read_job);
}

static void read_after_barrier(struct request *request, const struct replica_reply *reply)
{
    err e = front_may_read_keys(request->front, reply);
    if (e.code)
        request_fail(request, e);
    else
        txn_read(request);
}

/* Before 3.4.44, 3.5.30 and 3.6.11, etcd checks nothing in nested transactions, and a member that
 * did not propose an entry drops its ranges first. It would so apply a transaction that we refuse
 * for its old auth revision. Without a comparison the failure branch never runs, so it gets one of
 * the nested changes, which etcd does check. That is done in every cluster, because a member that
 * has been down since this one started may run etcd. But if all members are known to be ours, the
 * added key must not make the transaction too large. */
static void make_etcd_check_author(struct request *request)
{
    Etcdserverpb__TxnRequest txn =
        *(const Etcdserverpb__TxnRequest *)(const void *)request->message;
    if (txn.n_compare || wire_txn_first_change(&txn, false) || !wire_txn_first_change(&txn, true))
        return;
    Etcdserverpb__RequestOp op = *wire_txn_first_change(&txn, true), *failure = &op;
    Etcdserverpb__PutRequest without_value = ETCDSERVERPB__PUT_REQUEST__INIT;
    if (op.request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT) {
        without_value.key = op.request_put->key;
        op.request_put = &without_value;
    }
    txn.failure = &failure;
    txn.n_failure = 1;
    struct bytes checked = wire_encode_arena(&txn.base, &request->arena);
    if (!request->access.caller.is_beside_etcd &&
        !propose_fits(request, ENTRY_FIELD_TXN, checked.len))
        return;
    request->raw = checked;
    request->canonical = true;
}

static void propose_txn(struct request *request)
{
    kv_spare_v2(request, (ProtobufCMessage *)(uintptr_t)request->message);
    if (request->access.caller.revision)
        make_etcd_check_author(request);
    propose_request(request, ENTRY_FIELD_TXN, txn_done);
}

void kv_txn(struct request *request, const ProtobufCMessage *message)
{
    const Etcdserverpb__TxnRequest *txn = (const void *)message;
    if (!quota_admits(request, txn_cost(txn)))
        return;
    err e = kv_check_txn(txn, request->front->config.max_txn_ops);
    request->only_reads = !e.code && wire_txn_is_read_only(txn);
    if (e.code)
        request_fail(request, e);
    else if (!request->only_reads)
        kv_damage_check_txn(request, txn, propose_txn);
    else if (kv_txn_is_serializable(txn))
        txn_read(request);
    else
        front_read_barrier(request->front, request, read_after_barrier);
}
