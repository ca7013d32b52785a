/* Sends a request's answer or error, as gRPC or as the gateway's JSON, and counts the call. */
#include "front/front_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "front/store_source.h"
#include "wire/encode.h"
#include "wire/json.h"
#include "wire/json_writer.h"

static void report_slow(const struct request *self, unsigned code, uint64_t took_ns)
{
    const struct front_config *config = &self->front->config;
    const struct method *method = self->method;
    if (!config->warning_unary_ns || took_ns <= config->warning_unary_ns ||
        method->client_streams || method->server_streams)
        return;
    struct io_address remote;
    bool known = self->conn && err_ok(io_socket_peer(&self->conn->base.socket, &remote));
    const struct front_slow_call call = {.service = method->service,
                                         .method = method->name,
                                         .remote = known ? &remote : NULL,
                                         .took_ns = took_ns,
                                         .request_bytes = self->message_bytes,
                                         .code = code};
    config->slow(&call);
}

static size_t parts_bytes(const struct bytes *parts, unsigned part_count)
{
    size_t bytes = 0;
    for (unsigned i = 0; i < part_count; i++)
        bytes += parts[i].len;
    return bytes;
}

static void count_end(struct request *self, unsigned code)
{
    if (code != GRPC_OK && self->state != REQUEST_ANSWERED)
        self->tab.counts[TOP_ERRORS]++;
    if (self->method && self->state != REQUEST_ANSWERED) {
        uint64_t now_ns = clock_mono_ns();
        uint64_t took_ns = now_ns - self->begin_ns;
        call_metrics_handled(self->method, code, took_ns);
        if (code == GRPC_OK || self->asked)
            call_metrics_request(self->method, self->only_reads, code, took_ns);
        if (self->range_ns)
            call_metrics_range(code == GRPC_OK, now_ns - self->range_ns);
        report_slow(self, code, took_ns);
        if (self->trace.call)
            call_trace_end(self, code);
    }
    audit_end(self, code == GRPC_OK ? BYTES_LIT("ok") : BYTES_LIT("unknown"));
    self->state = REQUEST_ANSWERED;
    request_set_credit(self, CREDIT_UNREAD);
    self->job = NULL;
    list_remove(&self->node);
}

/* gRPC codes as the gateway maps them. */
static unsigned http_status_of(unsigned code)
{
    static const uint16_t statuses[] = {200, 499, 500, 400, 504, 404, 409, 403, 429,
                                        400, 409, 400, 501, 500, 503, 500, 401};
    return code < COUNT(statuses) ? statuses[code] : 500;
}

/* Has the fields of etcd 3.7, and those that etcd dropped in 3.6. Older clients, such as Patroni's,
 * find the error only in those. */
static err error_put(struct buf *out, unsigned code, struct bytes text, bool in_stream)
{
    unsigned status = http_status_of(code);
    struct json_writer json = {.out = out, .form = WIRE_JSON_GATEWAY};
    json_begin_object(&json, NULL);
    if (in_stream)
        json_begin_object(&json, "error");
    json_put_uint(&json, "code", code);
    json_put_string(&json, "message", text);
    if (!in_stream) {
        json_put_string(&json, "error", text);
        json_end_object(&json);
        return json.failure;
    }
    json_put_uint(&json, "grpc_code", code);
    json_put_uint(&json, "http_code", status);
    json_put_text(&json, "http_status", http_status_text(status));
    json_end_object(&json);
    json_end_object(&json);
    return json_end_line(&json);
}

static void exchange_fail(struct request *self, unsigned code, struct bytes text)
{
    struct buf body;
    buf_init(&body, 0);
    bool in_stream = self->streaming || (self->method && self->method->server_streams);
    CHECK(err_ok(error_put(&body, code, arena_copy(&self->arena, text), in_stream)));
    if (self->streaming) {
        http_response_body(self->exchange, buf_bytes(&body));
        http_response_end(self->exchange);
    } else {
        http_response(self->exchange, http_status_of(code), "application/json", buf_bytes(&body));
    }
    buf_done(&body);
}

void request_time_out(struct request *self)
{
    if (!self->exchange || self->state == REQUEST_ANSWERED)
        return;
    if (http_response_has_begun(self->exchange) && !self->streaming)
        http_exchange_abort(self->exchange);
    else
        exchange_fail(self, GRPC_DEADLINE_EXCEEDED, BYTES_LIT("context deadline exceeded"));
    http_exchange_set_data(self->exchange, NULL);
    request_lost(self);
}

void request_fail_text(struct request *self, enum grpc_status status, struct bytes text)
{
    status = refusal_status(self, status);
    audit_end(self, text);
    count_end(self, status);
    if (self->call)
        rpc_call_finish(self->call, status, text);
    else if (self->exchange)
        exchange_fail(self, status, text);
}

void request_refuse_body(struct request *self, err why)
{
    request_fail_text(self, GRPC_RESOURCE_EXHAUSTED, bytes_str(err_text(why)));
}

void request_refuse_message(struct request *self, enum grpc_status status, struct bytes text)
{
    (self->on_bad_message ? self->on_bad_message : request_fail_text)(self, status, text);
}

void request_fail(struct request *self, err e)
{
    audit_failure(self, e);
    if (self->fail) {
        if (self->exchange)
            self->fail(self, e);
        return;
    }
    enum grpc_status status = (enum grpc_status)err_grpc_code(e);
    bool is_declined = err_is(e, ERR_DECLINED); /* clients go by its exact code and text */
    if (self->hides_codes && status != GRPC_DEADLINE_EXCEEDED && !is_declined)
        status = GRPC_UNKNOWN;
    const char *text = err_text(e);
    /* A client that requires a leader has asked to be stopped by ERR_NO_LEADER. */
    if (self->method && self->method->logs_in && status == GRPC_UNAVAILABLE &&
        !err_is(e, ERR_NO_LEADER) && !is_declined)
        text = arena_printf(&self->arena, "%s; log in again", text);
    request_fail_text(self, status, bytes_str(text));
}

err request_write_json(struct request *self, const struct bytes *parts, unsigned part_count,
                       struct buf *out)
{
    struct buf whole;
    buf_init(&whole, 0);
    err e = OK;
    for (unsigned i = 0; i < part_count && err_ok(e); i++)
        e = buf_append(&whole, parts[i]);
    struct arena arena;
    arena_init(&arena, 65536);
    ProtobufCMessage *message;
    if (err_ok(e))
        e = wire_decode(self->method->output, buf_bytes(&whole), &arena, NULL, &message, NULL);
    if (err_ok(e))
        e = wire_json_write(message, WIRE_JSON_GATEWAY, out);
    arena_done(&arena);
    buf_done(&whole);
    return e;
}

void request_begin_json(struct request *self, uint64_t length)
{
    static const struct http_header headers[] = {
        {{(const uint8_t *)"Content-Type", 12}, {(const uint8_t *)"application/json", 16}},
        {{(const uint8_t *)"Grpc-Metadata-Content-Type", 26},
         {(const uint8_t *)"application/grpc", 16}},
    };
    http_response_begin(self->exchange, 200, headers, 2, length);
}

/* One message of a stream, as a line. */
static void exchange_send(struct request *self, const struct bytes *parts, unsigned part_count)
{
    struct buf line;
    buf_init(&line, 0);
    if (!self->streaming)
        request_begin_json(self, HTTP_LENGTH_UNKNOWN);
    self->streaming = true;
    err e = buf_append(&line, BYTES_LIT("{\"result\":"));
    if (err_ok(e))
        e = request_write_json(self, parts, part_count, &line);
    if (err_ok(e))
        e = buf_append(&line, BYTES_LIT("}\n"));
    CHECK(err_ok(e)); /* our own message */
    http_response_body(self->exchange, buf_bytes(&line));
    buf_done(&line);
}

static void exchange_answer(struct request *self, const struct bytes *parts, unsigned part_count)
{
    struct buf json;
    buf_init(&json, 0);
    err e = request_write_json(self, parts, part_count, &json);
    if (err_ok(e)) {
        request_begin_json(self, json.len);
        http_response_body(self->exchange, buf_bytes(&json));
        http_response_end(self->exchange);
    } else {
        exchange_fail(self, GRPC_INTERNAL, bytes_str(err_text(e)));
    }
    buf_done(&json);
}

void request_answer(struct request *self, const struct bytes *parts, unsigned part_count)
{
    count_end(self, GRPC_OK);
    size_t bytes = parts_bytes(parts, part_count);
    if (self->call || self->exchange)
        call_metrics_message(self->method, true, bytes);
    if (self->call) {
        self->tab.counts[TOP_SENT_BYTES] += bytes;
        rpc_call_answer(self->call, parts, part_count);
    } else if (self->exchange) {
        exchange_answer(self, parts, part_count);
    }
}

void request_answer_source(struct request *self, const struct rpc_data_source *source)
{
    count_end(self, GRPC_OK);
    self->source_pending = true;
    if (!self->call) {
        source->ops->release(source->ctx);
        return;
    }
    call_metrics_message(self->method, true, source->len);
    top_note_sent(self, source->len);
    const struct rpc_data_source wrapped = store_source_wrap(self->conn, source);
    rpc_call_answer_source(self->call, &wrapped);
}

void request_answer_message(struct request *self, const ProtobufCMessage *message)
{
    struct bytes encoded = wire_encode_arena(message, &self->arena);
    request_answer(self, &encoded, 1);
}

void request_send(struct request *self, const struct bytes *parts, unsigned part_count)
{
    size_t bytes = parts_bytes(parts, part_count);
    call_metrics_message(self->method, true, bytes);
    top_note_sent(self, bytes);
    if (self->call)
        rpc_call_send(self->call, parts, part_count);
    else if (self->exchange)
        exchange_send(self, parts, part_count);
}

void request_end_json(struct request *self)
{
    count_end(self, GRPC_OK);
    http_response_end(self->exchange);
}

void request_break_json(struct request *self, err why)
{
    count_end(self, err_grpc_code(why));
    http_exchange_abort(self->exchange);
}

bool request_writable(const struct request *self)
{
    if (self->call)
        return rpc_call_writable(self->call);
    return !self->exchange || http_exchange_writable(self->exchange);
}

void request_finish(struct request *self)
{
    count_end(self, GRPC_OK);
    if (self->call) {
        rpc_call_finish(self->call, GRPC_OK, BYTES_NONE);
    } else if (self->exchange) {
        if (!self->streaming)
            request_begin_json(self, 0);
        http_response_end(self->exchange);
    }
}

struct wire_header request_header(const struct request *self, const struct replica_view *view,
                                  int64_t revision)
{
    return (struct wire_header){.cluster_id = self->front->config.cluster_id,
                                .member_id = self->front->config.member_id,
                                .revision = revision,
                                .raft_term = view->term};
}

void request_set_header(struct request *request, Etcdserverpb__ResponseHeader *header,
                        int64_t revision)
{
    struct wire_header values = request_header(request, front_view(request->front), revision);
    etcdserverpb__response_header__init(header);
    header->cluster_id = values.cluster_id;
    header->member_id = values.member_id;
    header->revision = values.revision;
    header->raft_term = values.raft_term;
}
