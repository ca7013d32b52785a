#include "api/propose.h"

#include "index/span.h"
#include "state/request.h"
#include "wire/utf8.h"

enum { FIELD_PUT = 4, FIELD_TXN = 6 };

/* A name from a certificate or a JWT may be any bytes, and a member of etcd stops at an entry
 * whose header is not UTF-8. No user has such a name, so nothing is lost by leaving it out. */
static struct auth_caller author_of(const struct request *request)
{
    struct auth_caller caller = request->access.caller;
    /* No change of users withdraws a certificate, so none needs to fail the writes under way. */
    if (request->access.by_certificate)
        caller.revision = AUTH_REVISION_ANY;
    return caller.revision && utf8_valid(caller.name) ? caller : (struct auth_caller){0};
}

void propose_body(struct request *request, unsigned field, struct bytes body,
                  request_reply_fn *on_reply)
{
    struct front *front = request->front;
    uint64_t id = front_next_id(front);
    const struct auth_caller author = author_of(request);
    size_t size = state_request_size(field, body.len, id, author.name, author.revision);
    /* Only values may be larger than a key. The name of a user, for one, becomes a key. */
    bool has_values = field == FIELD_PUT || field == FIELD_TXN;
    if (size > front->config.max_request_bytes || (size > MVCC_KEY_BYTES_MAX && !has_values)) {
        request_fail(request, ERR_REQUEST_TOO_LARGE);
        return;
    }
    uint8_t *at = front_propose(front, request, id, size, on_reply);
    state_request_write(at, field, body, id, author.name, author.revision);
}

void propose_request(struct request *request, unsigned field, request_reply_fn *on_reply)
{
    struct bytes body = request->raw;
    if (!request->canonical) {
        err e = state_request_canonical(field, request->raw, &request->arena, &body);
        if (e.code) {
            request_fail_text(request, GRPC_INTERNAL, bytes_str(err_text(e)));
            return;
        }
    }
    propose_body(request, field, body, on_reply);
}
