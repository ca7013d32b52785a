#include "proxy/own_call.h"

#include "base/check.h"
#include "wire/decode.h"
#include "wire/encode.h"

#define TIMEOUT_MS 3000

static void on_message(void *ctx, struct bytes message)
{
    struct own_call *self = ctx;
    buf_clear(&self->answer);
    CHECK(err_ok(buf_append(&self->answer, message)));
}

static void on_done(void *ctx, enum grpc_status status, struct bytes text)
{
    struct own_call *self = ctx;
    AUTO(arena_done) struct arena arena;
    ProtobufCMessage *response = NULL;
    arena_init(&arena, 4096);
    struct bytes answer = arena_copy(&arena, buf_bytes(&self->answer));
    self->relayed = NULL;
    own_call_stop(self);
    if (status == GRPC_OK &&
        !err_ok(wire_decode(self->method->response, answer, &arena, NULL, &response, NULL)))
        text = BYTES_LIT("malformed response");
    self->done(self, response, text);
}

void own_call_start(struct own_call *self, struct proxy_context *proxy,
                    const struct client_method *method, const ProtobufCMessage *request,
                    uint64_t delay_ms, own_call_done_fn *done)
{
    static const struct relay_handler handler = {.message = on_message, .done = on_done};
    static const struct http_header needs_leader = {
        {(const uint8_t *)"hasleader", sizeof("hasleader") - 1},
        {(const uint8_t *)"true", sizeof("true") - 1}};
    CHECK(!self->relayed);
    *self = (struct own_call){.method = method, .done = done};
    CHECK(err_ok(wire_encode(request, &self->request)));
    const struct relay_request relayed = {.metadata = &needs_leader,
                                          .metadata_count = 1,
                                          .path = bytes_str(method->path),
                                          .message = buf_bytes(&self->request),
                                          .deadline_ms =
                                              io_loop_now_ms(proxy->loop) + delay_ms + TIMEOUT_MS,
                                          .delay_ms = delay_ms,
                                          .repeatable = method->read,
                                          .handler = &handler,
                                          .ctx = self};
    self->relayed = relay_call_start(proxy->relay, &relayed);
}

void own_call_stop(struct own_call *self)
{
    relay_call_abandon(TAKE(self->relayed));
    buf_done(&self->request);
    buf_done(&self->answer);
}
