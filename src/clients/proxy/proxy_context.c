#include "proxy/proxy_context.h"

#include "base/log.h"
#include "proxy/methods.h"
#include "wire/json.h"

#define LOGGED_BYTES_MAX 2048

void proxy_call_fail(struct proxy_call *self, err e)
{
    rpc_call_finish(self->rpc, (enum grpc_status)err_grpc_code(e), bytes_str(err_text(e)));
}

void *proxy_call_decode(struct proxy_call *self, struct bytes message)
{
    ProtobufCMessage *request = NULL;
    arena_reset(&self->proxy->scratch);
    if (err_ok(wire_decode(self->method->request, message, &self->proxy->scratch, NULL, &request,
                           NULL)))
        return request;
    rpc_call_finish(
        self->rpc, GRPC_INTERNAL,
        BYTES_LIT(
            "grpc: error unmarshalling request: proto: cannot parse invalid wire-format data"));
    return NULL;
}

bool proxy_call_may_send(struct proxy_call *self, size_t bytes)
{
    size_t max = self->proxy->config.members.send_bytes_max;
    if (bytes <= max)
        return true;
    const char *text = arena_printf(
        &self->proxy->scratch, "trying to send message larger than max (%zu vs. %zu)", bytes, max);
    rpc_call_finish(self->rpc, GRPC_RESOURCE_EXHAUSTED, bytes_str(text));
    return false;
}

void proxy_call_log(const struct proxy_call *self, bool is_request, struct bytes message)
{
    if (!self->proxy->config.log_calls)
        return;
    const ProtobufCMessageDescriptor *type =
        is_request ? self->method->request : self->method->response;
    AUTO(buf_done) struct buf json = {.limit = LOGGED_BYTES_MAX};
    AUTO(arena_done) struct arena arena;
    ProtobufCMessage *decoded;
    arena_init(&arena, 4096);
    bool shown = type && message.len <= LOGGED_BYTES_MAX &&
                 err_ok(wire_decode(type, message, &arena, NULL, &decoded, NULL)) &&
                 err_ok(wire_json_write(decoded, WIRE_JSON_GATEWAY, &json));
    LOGI(is_request ? "received payload logged as grpc.request.content field"
                    : "returned response payload logged as grpc.response.content field",
         LOG_BYTES("grpc.service", rpc_call_service(self->rpc)),
         LOG_BYTES("grpc.method", rpc_call_method(self->rpc)), LOG_UINT("bytes", message.len),
         LOG_BYTES(is_request ? "grpc.request.content" : "grpc.response.content",
                   shown ? buf_bytes(&json) : BYTES_LIT("(not shown)")));
}
