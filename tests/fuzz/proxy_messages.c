/* The same bytes as a member's watch response, as a list of registered proxies, and as a client's
 * transaction, which must not reach outside its namespace. */
#include "base/check.h"
#include "etcdserverpb.pb-c.h"
#include "proxy/namespace.h"
#include "proxy/peek.h"
#include "proxy/registration.h"
#include "wire/binary.h"
#include "wire/decode.h"

#define PREFIX     BYTES_LIT("ns\xff")
#define PREFIX_END BYTES_LIT("nt")

static void check_range(ProtobufCBinaryData key, ProtobufCBinaryData end)
{
    bool refused_by_members = key.len == 0 && end.len == 0;
    CHECK(refused_by_members || bytes_has_prefix(bytes_of_field(key), PREFIX));
    CHECK(end.len == 0 || bytes_has_prefix(bytes_of_field(end), PREFIX) ||
          bytes_equal(bytes_of_field(end), PREFIX_END));
}

static void check_txn(const Etcdserverpb__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_compare; i++)
        check_range(txn->compare[i]->key, txn->compare[i]->range_end);
    for (size_t i = 0; i < txn->n_success + txn->n_failure; i++) {
        const Etcdserverpb__RequestOp *op =
            i < txn->n_success ? txn->success[i] : txn->failure[i - txn->n_success];
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE)
            check_range(op->request_range->key, op->request_range->range_end);
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT)
            check_range(op->request_put->key, field_of_bytes(BYTES_NONE));
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE)
            check_range(op->request_delete_range->key, op->request_delete_range->range_end);
        if (op->request_case == ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN)
            check_txn(op->request_txn);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(arena_done) struct arena arena;
    struct bytes in = bytes_of(data, size), list = in, response = in;
    struct watch_reply reply;
    Etcdserverpb__TxnRequest *txn;
    ProtobufCMessage *members;
    arena_init(&arena, 4096);

    if (err_ok(peek_watch_reply(in, &reply)) && reply.events.len) {
        struct bytes last = peek_events_from(reply.events, reply.last_revision);
        CHECK(peek_event(&last) == reply.last_revision);
        CHECK(peek_events_from(reply.events, reply.last_revision + 1).len == 0);
    }
    (void)namespace_leave(PREFIX, &etcdserverpb__watch_response__descriptor, &arena, &response)
        .code;
    if (err_ok(registration_members(&arena, &list)))
        CHECK(err_ok(wire_decode(&etcdserverpb__member_list_response__descriptor, list, &arena,
                                 NULL, &members, NULL)));
    if (err_ok(wire_decode(&etcdserverpb__txn_request__descriptor, in, &arena, NULL, WIRE_OUT(&txn),
                           NULL))) {
        namespace_enter(PREFIX, &txn->base, &arena);
        check_txn(txn);
    }
    return 0;
}
