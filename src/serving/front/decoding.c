/* Keeps a request that is past a limit from taking much more memory than its own size. It is
 * decoded before anybody knows who sent it. */
#include "front/front_internal.h"

#include "base/bug.h"
#include "observe/audit_log.h"
#include "wire/measure.h"

/* A shorter transaction takes no more than the decoder's slack, whatever its shape. */
#define MEASURED_BYTES_MIN (WIRE_ARENA_SLACK_BYTES_DEFAULT / WIRE_ARENA_FACTOR_DEFAULT)
/* Only a transaction has a use for very many parts. Any other request needs at most two copies of
 * its text. In JSON, a part with a key is never as short as in protobuf. */
#define FLAT_ARENA_FACTOR 3
#define JSON_ARENA_FACTOR 16
#define TXN_LISTS         3

static bool is_txn(const struct request *request)
{
    return request->method->input == &etcdserverpb__txn_request__descriptor;
}

static struct wire_decode_opts opts_of(const struct request *request)
{
    unsigned txn_factor = request->call ? WIRE_ARENA_FACTOR_DEFAULT : JSON_ARENA_FACTOR;
    return (struct wire_decode_opts){.arena_factor =
                                         is_txn(request) ? txn_factor : FLAT_ARENA_FACTOR};
}

static err check_txn(struct request *request, struct bytes input)
{
    const struct front_config *config = &request->front->config;
    const struct wire_decode_opts opts = opts_of(request);
    struct wire_shape shape;
    TRY((request->call ? wire_measure : wire_json_measure)(request->method->input, input, &opts,
                                                           &shape));
    if (shape.breadth > config->max_txn_ops)
        return ERR_TOO_MANY_OPS;
    /* The limit on size holds only for the log, but every nested transaction goes there. */
    bool is_nested = shape.item_count > TXN_LISTS * shape.breadth;
    if (is_nested && request->call && input.len > config->max_request_bytes)
        return ERR_REQUEST_TOO_LARGE;
    request->decoded_bytes = shape.struct_bytes;
    return OK;
}

err decoding_check(struct request *request, struct bytes input)
{
    if (BUG(txn_unmeasured))
        return OK;
    err e = input.len >= MEASURED_BYTES_MIN && is_txn(request) ? check_txn(request, input) : OK;
    if (e.code && audit_log_record_bytes) { /* the record names the caller, if there is one */
        (void)access_check(request, front_view(request->front), AUTH_RULE_ANYBODY, NULL);
        audit_refusal(request, NULL, e);
    }
    return e;
}

struct wire_decode_opts decoding_begin(struct request *request)
{
    /* The measure leaves out padding, and the free ends of lists. */
    arena_reserve(&request->arena, 2 * request->decoded_bytes);
    return opts_of(request);
}
