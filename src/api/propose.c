#include "api/propose.h"

#include "state/request.h"

void propose_body(struct request *request, unsigned field, struct bytes body,
                  request_reply_fn *on_reply)
{
    struct front *front = request->front;
    uint64_t id = front_next_id(front);
    size_t size = state_request_size(field, body.len, id, BYTES_NONE, 0);
    if (size > front->config.max_request_bytes) {
        request_fail(request, ERR_REQUEST_TOO_LARGE);
        return;
    }
    uint8_t *at = front_propose(front, request, id, size, on_reply);
    state_request_write(at, field, body, id, BYTES_NONE, 0);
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
