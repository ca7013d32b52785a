/* One connection at its limits, which are so low here that short inputs reach them, while time
 * passes and both ends stall. Nothing may stay counted against a limit at the end.
 *
 * The first byte is the transport's digit. The steps (steps.h) follow; S is the digit of a stream,
 * F that of a frame's flags, and T that of its type.
 *
 *     P                        HTTP/2's preface        u    the client stops or resumes reading
 *     h  S F NAME VALUE, ...   HEADERS, a line each    e    it closes its sending side
 *     m  S F MESSAGE           a gRPC message          t N  4^N ms pass
 *     z  S F N                 DATA of 2^N zeros       p    the handler pauses all requests
 *     f  S F T PAYLOAD         any frame               g    it resumes them, and grants memory
 *     k  DATA                  a chunk of HTTP/1.1     a    it aborts them
 *     r  BYTES                 sent as they are        s    the server shuts down
 *
 * The handler is that of rpc_handlers.h. It also echoes WebSockets, and open bodies for /o. */
#include "rpc/open_body.h"
#include "rpc/websocket.h"
#include "rpc_handlers.h"
#include "steps.h"

#include <stdlib.h>

#define STREAMS_MAX     4
#define STEPS_MAX       200
#define FIELD_BYTES_MAX 126 /* HPACK writes such a length in one byte */

struct session {
    struct rpc_pool *pool;
    struct rpc_conn *conn;
    void *calls[STREAMS_MAX], *exchanges[STREAMS_MAX]; /* the open ones */
    size_t reserved_bytes;
    uint64_t now_ms;
    struct buf in; /* what the server has yet to read */
    bool is_unread, has_ended;
};

/* ── The handler ────────────────────────────────────────────────────────────────────────────── */

static void replace(void *slots[STREAMS_MAX], const void *old, void *new)
{
    unsigned i = 0;
    while (i < STREAMS_MAX && slots[i] != old)
        i++;
    CHECK(i < STREAMS_MAX);
    slots[i] = new;
}

static void call_begin(void *ctx, struct rpc_call *call)
{
    replace(((struct session *)ctx)->calls, NULL, call);
    fuzz_begin(ctx, call);
}

static void call_message(void *ctx, struct rpc_call *call, struct bytes message)
{
    struct session *self = ctx;
    /* An owner takes over a reservation with its message, so only others are taken here. */
    bool takes = message.len % 2 && self->reserved_bytes == 0;
    void *taken = takes ? rpc_call_take_message(call, &message) : NULL;
    fuzz_message(ctx, call, message);
    free(taken);
    if (!rpc_call_writable(call))
        rpc_call_pause(call);
}

static void call_writable(void *ctx, struct rpc_call *call)
{
    rpc_call_resume(call);
}

static void call_closed(void *ctx, struct rpc_call *call)
{
    replace(((struct session *)ctx)->calls, call, NULL);
    fuzz_call_closed(ctx, call);
}

static bool reserve(void *ctx, struct rpc_call *call, size_t len)
{
    ((struct session *)ctx)->reserved_bytes += len;
    return len % 2;
}

static void unreserve(void *ctx, struct rpc_call *call, size_t len)
{
    ((struct session *)ctx)->reserved_bytes -= len;
}

static void http_begin(void *ctx, struct http_exchange *exchange)
{
    replace(((struct session *)ctx)->exchanges, NULL, exchange);
    fuzz_http_begin(ctx, exchange);
    if (bytes_equal(http_exchange_target(exchange), BYTES_LIT("/o")) &&
        open_body_is_possible(exchange))
        open_body_allow(exchange);
}

static void echo(struct http_exchange *exchange, struct bytes text)
{
    if (!http_response_has_begun(exchange))
        http_response_begin(exchange, 200, NULL, 0, HTTP_LENGTH_UNKNOWN);
    http_response_body(exchange, text);
    if (!http_exchange_writable(exchange))
        http_exchange_pause(exchange);
}

static void http_request(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    if (open_body_has_begun(exchange))
        echo(exchange, body);
    else if (!websocket_is_requested(exchange))
        fuzz_http_request(ctx, exchange, body);
    else if (websocket_accept(exchange, NULL))
        websocket_listen(exchange, echo);
}

static void http_body(void *ctx, struct http_exchange *exchange, struct bytes piece)
{
    echo(exchange, piece);
}

static void http_body_end(void *ctx, struct http_exchange *exchange)
{
    echo(exchange, BYTES_LIT("\n"));
    http_response_end(exchange);
}

static void http_writable(void *ctx, struct http_exchange *exchange)
{
    http_exchange_resume(exchange);
}

static void http_closed(void *ctx, struct http_exchange *exchange, bool complete)
{
    replace(((struct session *)ctx)->exchanges, exchange, NULL);
    fuzz_http_closed(ctx, exchange, complete);
}

static const struct rpc_handler handler = {
    .call_begin = call_begin,
    .call_message = call_message,
    .call_half_closed = fuzz_half_closed,
    .call_writable = call_writable,
    .call_closed = call_closed,
    .reserve = reserve,
    .unreserve = unreserve,
    .http_begin = http_begin,
    .http_request = http_request,
    .http_body = http_body,
    .http_body_end = http_body_end,
    .http_writable = http_writable,
    .http_closed = http_closed,
};

static void abort_call(struct rpc_call *call)
{
    rpc_call_finish(call, GRPC_UNAVAILABLE, rpc_call_path(call));
}

static void grant_and_resume(struct rpc_call *call)
{
    rpc_call_grant(call);
    rpc_call_resume(call);
}

static void for_each_request(struct session *self, void (*on_call)(struct rpc_call *),
                             void (*on_exchange)(struct http_exchange *))
{
    for (unsigned i = 0; i < STREAMS_MAX; i++) {
        if (self->calls[i])
            on_call(self->calls[i]);
        if (self->exchanges[i])
            on_exchange(self->exchanges[i]);
    }
}

/* ── The client ─────────────────────────────────────────────────────────────────────────────── */

static void append_string(struct buf *out, struct bytes text)
{
    text = take_up_to(&text, FIELD_BYTES_MAX);
    append_number(out, text.len, 1);
    append(out, text);
}

static void send_frame(struct session *self, uint8_t kind, struct bytes rest)
{
    static const uint8_t zeros[1 << 15];
    AUTO(buf_done) struct buf payload = {0};
    unsigned stream = take_digit(&rest), flags = take_digit(&rest);
    unsigned type = kind == 'f' ? take_digit(&rest) : kind == 'h' ? HEADERS : DATA;
    while (kind == 'h' && rest.len) {
        struct bytes line = take_until(&rest, BYTES_LIT("\n"));
        append_number(&payload, 0, 1); /* a literal field */
        append_string(&payload, take_until(&line, BYTES_LIT(" ")));
        append_string(&payload, line);
    }
    if (kind == 'm')
        append_number(&payload, rest.len, 5);
    append(&payload, kind == 'z' ? bytes_of(zeros, 1U << take_digit(&rest)) : rest);
    append_frame(&self->in, type, flags, stream, buf_bytes(&payload));
}

static void take_step(struct session *self, struct bytes step)
{
    uint8_t kind = take_byte(&step);
    switch (kind) {
    case 'P':
        append(&self->in, H2_PREFACE);
        break;
    case 'h':
    case 'm':
    case 'z':
    case 'f':
        send_frame(self, kind, step);
        break;
    case 'k':
        append_chunk(&self->in, step);
        break;
    case 'u':
        self->is_unread = !self->is_unread;
        break;
    case 'e':
        if (!self->has_ended)
            rpc_conn_read_end(self->conn, self->now_ms);
        self->has_ended = true;
        break;
    case 't':
        self->now_ms += UINT64_C(1) << 2 * take_digit(&step);
        rpc_pool_tick(self->pool, self->now_ms);
        break;
    case 'p':
        for_each_request(self, rpc_call_pause, http_exchange_pause);
        break;
    case 'g':
        for_each_request(self, grant_and_resume, http_exchange_resume);
        break;
    case 'a':
        for_each_request(self, abort_call, http_exchange_abort);
        break;
    case 's':
        rpc_conn_shutdown(self->conn);
        break;
    default:
        append(&self->in, step);
    }
}

static void move_bytes(struct session *self)
{
    if (self->in.len && !self->has_ended && rpc_conn_wants_read(self->conn)) {
        /* A copy of exact size shows an overrun, and a pointer that outlives the call. */
        void *exact = malloc(self->in.len);
        CHECK(exact);
        memcpy(exact, self->in.data, self->in.len);
        rpc_conn_read(self->conn, bytes_of(exact, self->in.len), self->now_ms);
        free(exact);
        buf_clear(&self->in);
    }
    if (!self->is_unread)
        fuzz_output(self->conn, 1000);
}

static struct rpc_limits low_limits(void)
{
    struct rpc_limits limits = fuzz_limits();
    limits.streams_announced = limits.streams_max = STREAMS_MAX;
    limits.idle_timeout_ms = limits.header_timeout_ms;
    limits.header_list_bytes_max = 1000;
    limits.headers_max = 20;
    limits.target_bytes_max = limits.pipeline_bytes_max = 100;
    limits.body_bytes_max = 200;
    limits.bodies_bytes_max = 300;
    limits.send_bytes_max = 30000;
    limits.arriving_bytes_max = 128 << 10;
    limits.call_unsent_bytes_max = 128;
    limits.conn_unsent_bytes_max = 10000;
    limits.control_burst = limits.queued_frames_max = 8;
    return limits;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    const struct rpc_limits limits = low_limits();
    struct session self = {.pool = rpc_pool_new(&limits, 1000), .now_ms = 1000};
    self.conn = rpc_conn_new(self.pool, take_digit(&input) % 3, &handler, &self);
    for (unsigned i = 0; i < STEPS_MAX && input.len && !rpc_conn_finished(self.conn); i++) {
        take_step(&self, take_until(&input, STEP_SEPARATOR));
        move_bytes(&self);
        CHECK(rpc_pool_bytes(self.pool) < FUZZ_POOL_BYTES_MAX);
    }
    rpc_conn_free(self.conn);
    CHECK(fuzz_open == 0 && fuzz_sources == 0 && self.reserved_bytes == 0);
    CHECK(rpc_pool_bodies_bytes(self.pool) == 0);
    CHECK(rpc_pool_arriving_bytes(self.pool) == 0);
    CHECK(rpc_pool_unsent_bytes(self.pool) == 0);
    rpc_pool_free(self.pool);
    buf_done(&self.in);
    return 0;
}
