/* The spans of a traced call: one for the call, and inside it one for the operation that its latest
 * message asks for. */
#include "front/front_internal.h"

void call_trace_begin(struct request *request)
{
    struct bytes parent =
        request->call ? rpc_call_metadata(request->call, RPC_METADATA_TRACEPARENT)
                      : http_exchange_header(request->exchange, "grpc-metadata-traceparent");
    if (!parent.data && request->exchange)
        parent = http_exchange_header(request->exchange, "traceparent");
    request->trace.call = span_begin_call(request->front->config.tracer, parent,
                                          request->method->service, request->method->name);
}

void call_trace_message(struct request *request, const ProtobufCMessage *message)
{
    span_end(request->trace.operation);
    request->trace.operation =
        request->front->config.trace_operation(request->trace.call, request->method->name, message);
}

static void add_event(struct request *request, const char *name)
{
    span_add_event(request->trace.operation ? request->trace.operation : request->trace.call, name);
}

void call_trace_proposal(struct request *request)
{
    request->trace.has_proposed = true;
    add_event(request, "Send raft proposal");
}

void call_trace_reply(struct request *request)
{
    if (request->trace.has_proposed)
        add_event(request, "Receive raft result");
    request->trace.has_proposed = false;
    if (request->method->client_streams)
        span_end(TAKE(request->trace.operation));
}

void call_trace_end(struct request *request, unsigned code)
{
    /* OpenTelemetry's conventions for gRPC: the codes' names, and which are the server's fault. */
    static const char *const names[] = {"OK",
                                        "CANCELLED",
                                        "UNKNOWN",
                                        "INVALID_ARGUMENT",
                                        "DEADLINE_EXCEEDED",
                                        "NOT_FOUND",
                                        "ALREADY_EXISTS",
                                        "PERMISSION_DENIED",
                                        "RESOURCE_EXHAUSTED",
                                        "FAILED_PRECONDITION",
                                        "ABORTED",
                                        "OUT_OF_RANGE",
                                        "UNIMPLEMENTED",
                                        "INTERNAL",
                                        "UNAVAILABLE",
                                        "DATA_LOSS",
                                        "UNAUTHENTICATED"};
    bool is_ours = code == GRPC_UNKNOWN || code == GRPC_DEADLINE_EXCEEDED ||
                   (code >= GRPC_UNIMPLEMENTED && code <= GRPC_DATA_LOSS);
    span_set_text(request->trace.call, "rpc.response.status_code", bytes_str(names[code]));
    if (is_ours)
        span_set_failed(request->trace.call, names[code]);
    span_end(TAKE(request->trace.operation));
    span_end(TAKE(request->trace.call));
}
