/* Turns the events of rpc into requests, and hands their messages to the methods' handlers. */
#include "front/front_internal.h"

#include "base/clock.h"
#include "base/units.h"
#include "front/gateway.h"

#include <stdlib.h>

/* Some HTTP clients shut down their sending side right after the request, and read on. One that
 * does so later than this has waited first, and has now closed the connection. */
#define HALF_CLOSE_NS UINT64_C(100000000)
/* A member that stood still reads request and close together, and cannot tell the two kinds apart.
 * It gives up a request that has lain in the socket for so long. */
#define HALF_CLOSE_UNREAD_MS 1000

/* Clients ask the same again and again: the last method is looked at first. */
static const struct method *conn_method(struct front_conn *self, const struct rpc_call *call,
                                        bool *ret_service_known)
{
    const struct method *last = self->last_method;
    if (self->kind != FRONT_CLIENTS && self->kind != FRONT_GRPC)
        return NULL;
    if (!last || !bytes_equal(rpc_call_method(call), bytes_str(last->name)) ||
        !bytes_equal(rpc_call_service(call), bytes_str(last->service)))
        self->last_method =
            method_find(rpc_call_service(call), rpc_call_method(call), ret_service_known);
    return self->last_method;
}

static bool call_space(void *ctx)
{
    const struct front_conn *conn = ctx;
    return conn->unread_bytes <= conn->front->config.bounds->conn_unread_bytes;
}

static void call_begin(void *ctx, struct rpc_call *call)
{
    struct front_conn *conn = ctx;
    bool known = false;
    const struct method *method = conn_method(conn, call, &known);
    if (!method) {
        rpc_call_finish_unknown(call, known);
        return;
    }
    struct request *request = request_new(conn->front, conn);
    request->call = call;
    request->method = method;
    rpc_call_set_data(call, request);
    call_metrics_started(method);
    call_metrics_client(method, rpc_call_metadata(call, RPC_METADATA_CLIENT_API_VERSION));
    if (conn->front->config.tracer)
        call_trace_begin(request);
    if (!method->client_streams)
        rpc_call_set_unary(call);
    if (method->server_streams)
        request_note_leader_wish(request);
}

/* What the Go library says of such a message. */
static struct bytes unmarshalling_text(err e)
{
    if (err_is(e, ERR_NOT_UTF8))
        return BYTES_LIT("grpc: error unmarshalling request: string field contains invalid UTF-8");
    if (err_is(e, ERR_LIMIT))
        return BYTES_LIT(
            "grpc: error unmarshalling request: proto: exceeded maximum recursion "
            "depth");
    return BYTES_LIT(
        "grpc: error unmarshalling request: proto: cannot parse invalid wire-format "
        "data");
}

static void refuse_undecodable(struct request *request, err e)
{
    call_metrics_stream_failed(request->method, false);
    request_refuse_message(request, GRPC_INTERNAL, unmarshalling_text(e));
}

static void serve_message(struct request *request, struct bytes raw)
{
    struct front *front = request->front;
    const struct method *method = request->method;
    if (request->decoded_bytes) { /* or all fronts could decode such a message at once */
        request_count_as(request, CREDIT_TAKEN);
        admission_report(front);
    }
    if (method->keeps && !request->kept)
        raw = arena_copy(&request->arena, raw);
    request->raw = raw;
    ProtobufCMessage *message;
    const struct wire_decode_opts opts = decoding_begin(request);
    err e = wire_decode(method->input, raw, &request->arena, &opts, &message, &request->canonical);
    request_count_as(request, request->credit == CREDIT_RESTS ? CREDIT_RESTS : CREDIT_TAKEN);
    if (e.code) {
        refuse_undecodable(request, e);
        dispatch_wipe_input(request, raw);
        return;
    }
    request->message = message;
    if (request->trace.call)
        call_trace_message(request, message);
    if (!request->data) /* of a stream the first message alone is asked */
        e = request_admissible(request, front_view(front));
    if (e.code)
        request_fail(request, e);
    else
        dispatch_message(request, message, raw, serve_message);
    dispatch_wipe_input(request, raw);
}

static bool too_much_waits(struct front *front)
{
    return admission_waiting_load(front) >= front->config.bounds->waiting.max_bytes;
}

/* Flow control holds back large messages and long bursts, but not those that become so by
 * unpacking. */
static bool swells_connection(const struct request *request)
{
    const size_t read_bytes_max = 64 << 10;
    return request->message_bytes > rpc_call_message_wire_bytes(request->call) &&
           request->conn->request_bytes + request->message_bytes > read_bytes_max;
}

/* The credit counts a large message from now on. The next one is granted only if that allows it. */
static void end_reservation(struct request *request)
{
    admission_report(request->front);
    large_messages_release(&request->large);
    window_loans_release(request);
}

/* Keeps the message until there is credit for it. */
static void wait_for_credit(struct request *request)
{
    request->kept = rpc_call_take_message(request->call, &request->raw);
    request->state = REQUEST_WAITING;
    request_count_as(request, CREDIT_WAITS);
    end_reservation(request);
    rpc_call_pause(request->call);
}

static void call_message(void *ctx, struct rpc_call *call, struct bytes raw)
{
    struct request *request = rpc_call_data(call);
    if (!request || request->state != REQUEST_OPEN)
        return;
    call_metrics_message(request->method, false, raw.len);
    request->message_bytes = raw.len;
    refusal_note_message(request, raw);
    if (request->method->client_streams) {
        request->tab.counts[TOP_CALLS]++;
        top_settle_soon(request);
    }
    err e = decoding_check(request, raw);
    if (err_is(e, ERR_LIMIT)) {
        refuse_undecodable(request, e);
    } else if (e.code) {
        request_fail(request, e);
    } else if (request->credit != CREDIT_NONE || admission_has_credit(request)) {
        serve_message(request, raw);
    } else {
        if (too_much_waits(request->front) && swells_connection(request))
            request_fail(request, ERR_REQUEST_TOO_MANY_REQUESTS);
        else
            wait_for_credit(request);
        if (request->raw.data != raw.data)
            dispatch_wipe_input(request, raw);
    }
}

static bool reserve(void *ctx, struct rpc_call *call, size_t len)
{
    struct request *request = rpc_call_data(call);
    if (request && window_loans_cover(request, len))
        return window_loans_ask(request, len);
    return !request || large_messages_reserve(&request->large, ctx, call, len);
}

static void unreserve(void *ctx, struct rpc_call *call, size_t len)
{
    struct request *request = rpc_call_data(call);
    if (request)
        end_reservation(request);
}

static void call_half_closed(void *ctx, struct rpc_call *call)
{
    struct request *request = rpc_call_data(call);
    if (request && request->on_half_closed)
        request->on_half_closed(request);
    else if (request && request->method->ends_if_empty)
        request_finish(request); /* it never said anything */
}

static void request_is_writable(struct request *self)
{
    if (self->job && list_empty(&self->node))
        list_push(&self->front->jobs, &self->node);
    if (self->on_writable)
        self->on_writable(self);
}

static void call_writable(void *ctx, struct rpc_call *call)
{
    if (rpc_call_data(call))
        request_is_writable(rpc_call_data(call));
}

static void http_writable(void *ctx, struct http_exchange *exchange)
{
    if (http_exchange_data(exchange))
        request_is_writable(http_exchange_data(exchange));
}

static void call_closed(void *ctx, struct rpc_call *call)
{
    struct request *request = rpc_call_data(call);
    if (request) {
        rpc_call_set_data(call, NULL);
        to_core_withdraw(request);
        request_lost(request);
    }
}

static void call_cancelled(void *ctx, struct rpc_call *call, enum rpc_cancel why)
{
    struct request *request = rpc_call_data(call);
    if (request)
        to_core_withdraw(request);
    if (request && request->method && why == RPC_CANCEL_REFUSED)
        call_metrics_stream_failed(request->method, false);
    /* A full socket delays the close, and a waiter that has given up must not get the lock. */
    if (request && request->method && request->method->blocks)
        call_closed(ctx, call);
}

/* Credit must not wait for the client to read. */
static void end_credit_if_answered(struct request *request)
{
    if (request->state == REQUEST_ANSWERED)
        request_set_credit(request, CREDIT_UNREAD);
}

static void http_request(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    struct front_conn *conn = ctx;
    struct request *request = request_new(conn->front, conn);
    request->exchange = exchange;
    conn->is_http1 = http_exchange_version(exchange) == 1;
    /* Only a body may wait for credit, so probes and metrics never do. */
    request_set_credit(request, CREDIT_TAKEN);
    http_exchange_set_data(exchange, request);
    pages_serve(request, body);
    end_credit_if_answered(request);
}

static bool has_waited(const struct request *request)
{
    return clock_mono_ns() - request->begin_ns > HALF_CLOSE_NS ||
           (request->conn &&
            io_socket_quiet_ms(&request->conn->base.socket) > HALF_CLOSE_UNREAD_MS);
}

/* A client that has given up waiting for a lock must not get it, nor may its write be sent. */
static void http_half_closed(void *ctx, struct http_exchange *exchange)
{
    struct request *request = http_exchange_data(exchange);
    if (!request)
        return;
    const struct method *method = request->method;
    if (has_waited(request))
        to_core_withdraw(request);
    if (request->credit == CREDIT_RESTS || (request->credit == CREDIT_WAITS && request->given_up) ||
        (method && (method->server_streams || method->blocks)))
        http_exchange_abort(exchange);
}

static void http_closed(void *ctx, struct http_exchange *exchange, bool complete)
{
    struct request *request = http_exchange_data(exchange);
    if (request) {
        http_exchange_set_data(exchange, NULL);
        to_core_withdraw(request);
        request_lost(request);
    }
}

const struct rpc_handler calls_handler = {
    .call_space = call_space,
    .call_begin = call_begin,
    .call_message = call_message,
    .call_half_closed = call_half_closed,
    .reserve = reserve,
    .unreserve = unreserve,
    .call_writable = call_writable,
    .call_cancelled = call_cancelled,
    .call_closed = call_closed,
    .http_begin = gateway_begin,
    .http_request = http_request,
    .http_body = gateway_body,
    .http_body_end = gateway_body_end,
    .http_writable = http_writable,
    .http_half_closed = http_half_closed,
    .http_closed = http_closed,
};

static struct admission_progress progress_now(struct front *self)
{
    const struct replica_view *view = front_view(self);
    return (struct admission_progress){io_loop_now_ms(self->config.loop), view->applied_index,
                                       view->proposals_failed + view->reads_failed};
}

static void note_progress(struct front *self)
{
    const struct admission_progress now = progress_now(self);
    if (!self->admission.progress.at_ms ||
        now.applied_index != self->admission.progress.applied_index)
        self->admission.progress = now;
}

/* HTTP clients seldom name a deadline. In a cluster that is stuck, each part of a long queue would
 * take a request timeout to fail, and its clients had better try another member. */
static bool has_waited_in_vain(const struct request *request)
{
    struct front *front = request->front;
    const struct admission_progress now = progress_now(front), *last = &front->admission.progress;
    uint64_t timeout_ms = replica_request_timeout_ms(front->config.election_timeout_ms);
    return last->at_ms && now.failures > last->failures && now.at_ms - last->at_ms >= timeout_ms &&
           clock_mono_ns() - request->begin_ns >= timeout_ms * NS_PER_MS;
}

/* As in http_request, the body lasts only while it is served. It may hold a password. */
static void end_wait_of_body(struct request *request, bool is_refused)
{
    void *kept = TAKE(request->kept);
    struct bytes body = request->raw;
    request->raw = BYTES_NONE;
    request_count_as(request, CREDIT_TAKEN);
    request_input_fn *serve = TAKE(request->serve_body);
    if (is_refused)
        request_refuse_body(request, ERR_REQUEST_TOO_MANY_REQUESTS);
    else if (has_waited_in_vain(request))
        request_fail(request, ERR_CONTEXT_DEADLINE);
    else
        serve(request, body);
    explicit_bzero(kept, body.len);
    free(kept);
    end_credit_if_answered(request);
}

/* A change of leader lets thousands go at once. */
void calls_admit_waiting(struct front *self)
{
    self->stage_begin_ns = clock_mono_ns();
    bool has_admitted = false;
    if (!turns_empty(&self->admission.turns))
        note_progress(self);
    struct request *request;
    while ((request = admission_take_excess_body(self))) {
        struct front_conn *conn = request->conn;
        end_wait_of_body(request, true);
        client_conn_has_output(&conn->base);
    }
    while ((request = admission_next(self)) && !front_is_late(self)) {
        has_admitted = true;
        struct front_conn *conn = request->conn;
        admission_admit(request);
        if (request->call) {
            rpc_call_resume(request->call);
            serve_message(request, request->raw);
        } else {
            end_wait_of_body(request, false);
        }
        client_conn_has_output(&conn->base);
    }
    if (has_admitted)
        admission_leave_line(self);
    if (!self->admission.held_back ||
        admission_waiting_load(self) > self->config.bounds->waiting.max_bytes / 2)
        return;
    self->admission.held_back = false;
    client_conns_resume(&self->conns);
}
