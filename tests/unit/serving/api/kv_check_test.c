/* Which transactions change a key twice: random ones, beside a model with a bit for each key. And
 * which have too many operations. */
#include "api/kv.h"
#include "base/prng.h"
#include "wire/encode.h"
#include "wire/json.h"
#include "wire/measure.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define KEYS 63

typedef Etcdserverpb__RequestOp request_op;

struct model {
    uint64_t puts, dels, conflicts;
};

static struct arena arena;
static struct prng prng;

static ProtobufCBinaryData key_of(uint64_t number)
{
    uint8_t *key = arena_alloc_bytes(&arena, 1);
    *key = (uint8_t)number;
    return (ProtobufCBinaryData){1, key};
}

static void follow(struct model *self, struct model later)
{
    self->conflicts |= later.conflicts | (later.puts & (self->puts | self->dels));
    self->puts |= later.puts;
    self->dels |= later.dels;
}

static struct model make_put(request_op *op)
{
    uint64_t key = prng_below(&prng, KEYS);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    op->request_put = ARENA_NEW(&arena, Etcdserverpb__PutRequest);
    etcdserverpb__put_request__init(op->request_put);
    op->request_put->key = key_of(key);
    return (struct model){.puts = 1ULL << key};
}

static struct model make_deletion(request_op *op)
{
    uint64_t key = prng_below(&prng, KEYS), end = (key + prng_below(&prng, 8)) % KEYS;
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op->request_delete_range = ARENA_NEW(&arena, Etcdserverpb__DeleteRangeRequest);
    etcdserverpb__delete_range_request__init(op->request_delete_range);
    op->request_delete_range->key = key_of(key);
    if (prng_below(&prng, 2))
        return (struct model){.dels = 1ULL << key};
    op->request_delete_range->range_end = key_of(end);
    return (struct model){.dels = end > key ? (1ULL << end) - (1ULL << key) : 0};
}

static struct model make_txn(Etcdserverpb__TxnRequest *txn, unsigned depth);

static struct model make_branch(unsigned depth, request_op ***ret_ops, size_t *ret_count)
{
    struct model dels = {0}, nested = {0}, puts = {0};
    *ret_count = prng_below(&prng, 4 + 2 * depth);
    *ret_ops = ARENA_ARRAY(&arena, request_op *, *ret_count);
    for (size_t i = 0; i < *ret_count; i++) {
        request_op *op = (*ret_ops)[i] = ARENA_NEW(&arena, request_op);
        etcdserverpb__request_op__init(op);
        uint64_t kind = prng_below(&prng, depth ? 3 : 2);
        if (kind == 0) {
            follow(&dels, make_deletion(op));
        } else if (kind == 1) {
            follow(&puts, make_put(op));
        } else {
            op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
            op->request_txn = ARENA_NEW(&arena, Etcdserverpb__TxnRequest);
            etcdserverpb__txn_request__init(op->request_txn);
            follow(&nested, make_txn(op->request_txn, depth - 1));
        }
    }
    follow(&dels, nested);
    follow(&dels, puts);
    return dels;
}

static struct model make_txn(Etcdserverpb__TxnRequest *txn, unsigned depth)
{
    struct model a = make_branch(depth, &txn->success, &txn->n_success);
    struct model b = make_branch(depth, &txn->failure, &txn->n_failure);
    return (struct model){a.puts | b.puts, a.dels | b.dels, a.conflicts | b.conflicts};
}

static void agrees_with_the_model(void **state)
{
    const unsigned rounds = 30000;
    unsigned refused = 0;
    prng_init(&prng, 1);
    arena_init(&arena, 1 << 16);
    for (unsigned i = 0; i < rounds; i++) {
        Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
        bool conflicts = make_txn(&txn, i % 3).conflicts != 0;
        assert_string_equal(err_name(kv_check_txn(&txn, 128)),
                            err_name(conflicts ? ERR_DUPLICATE_KEY : OK));
        refused += conflicts;
        arena_reset(&arena);
    }
    assert_in_range(refused, rounds / 5, rounds * 4 / 5);
    arena_done(&arena);
}

/* The front refuses by the shape before it decodes, so both must draw the line at the same place.
 */
static void the_shape_reports_which_are_too_long(void **state)
{
    prng_init(&prng, 2);
    arena_init(&arena, 1 << 16);
    for (unsigned i = 0; i < 3000; i++) {
        Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
        (void)make_txn(&txn, i % 4);
        AUTO(buf_done) struct buf json = {0};
        struct wire_shape shape, of_json;
        struct bytes encoded = wire_encode_arena(&txn.base, &arena);
        assert_true(err_ok(wire_measure(txn.base.descriptor, encoded, NULL, &shape)));
        assert_true(err_ok(wire_json_write(&txn.base, WIRE_JSON_GATEWAY, &json)));
        assert_true(
            err_ok(wire_json_measure(txn.base.descriptor, buf_bytes(&json), NULL, &of_json)));
        assert_memory_equal(&shape, &of_json, sizeof(shape));
        assert_false(err_is(kv_check_txn(&txn, shape.breadth), ERR_TOO_MANY_OPS));
        assert_true(!shape.breadth ||
                    err_is(kv_check_txn(&txn, shape.breadth - 1), ERR_TOO_MANY_OPS));
        arena_reset(&arena);
    }
    arena_done(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(agrees_with_the_model),
                                       cmocka_unit_test(the_shape_reports_which_are_too_long)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
