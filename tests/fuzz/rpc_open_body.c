/* A POST body that stays open. The handler must get every byte once, and the same objects, over
 * HTTP/1.1 and HTTP/2, in any pieces (the first byte), and with a pause after each object. */
#include "rpc/open_body.h"
#include "rpc_handlers.h"
#include "steps.h"

#define BODY_BYTES_MAX 8000 /* fits a frame and the first window */

struct reader {
    struct http_exchange *exchange;
    struct bytes expected; /* the rest of the body */
    struct buf lengths;    /* of the objects */
    bool pauses, is_paused, has_ended;
};

static void begun(void *ctx, struct http_exchange *exchange)
{
    ((struct reader *)ctx)->exchange = exchange;
    CHECK(open_body_is_possible(exchange));
    open_body_allow(exchange);
}

static void take_object(void *ctx, struct http_exchange *exchange, struct bytes text)
{
    struct reader *self = ctx;
    CHECK(!self->is_paused && !self->has_ended);
    CHECK(bytes_equal(text, take_up_to(&self->expected, text.len)));
    append_number(&self->lengths, text.len, 2);
    self->is_paused = self->pauses;
    if (self->pauses)
        http_exchange_pause(exchange);
}

static void take_first(void *ctx, struct http_exchange *exchange, struct bytes text)
{
    CHECK(open_body_has_begun(exchange) && bytes_equal(text, BYTES_LIT("{}")));
    http_response_begin(exchange, 200, NULL, 0, HTTP_LENGTH_UNKNOWN);
}

static void ended(void *ctx, struct http_exchange *exchange)
{
    struct reader *self = ctx;
    CHECK(!self->is_paused && !self->has_ended && self->expected.len == 0);
    self->has_ended = true;
    http_response_end(exchange);
}

/* An empty piece ends the body. */
static void send_piece(struct rpc_conn *conn, bool is_http2, struct bytes piece)
{
    AUTO(buf_done) struct buf wire = {0};
    if (is_http2)
        append_frame(&wire, DATA, piece.len ? 0 : END_STREAM, 1, piece);
    else
        append_chunk(&wire, piece);
    rpc_conn_read(conn, buf_bytes(&wire), 1);
}

static void resume(struct reader *self, struct rpc_conn *conn)
{
    if (self->is_paused)
        http_exchange_resume(self->exchange);
    self->is_paused = false;
    fuzz_output(conn, SIZE_MAX);
}

static struct buf lengths_for(struct bytes body, bool is_http2, size_t piece_len, bool pauses)
{
    static const struct rpc_handler handler = {.http_begin = begun,
                                               .http_request = take_first,
                                               .http_body = take_object,
                                               .http_body_end = ended};
    struct reader self = {.expected = body, .pauses = pauses};
    const struct rpc_limits limits = fuzz_limits();
    struct rpc_pool *pool = rpc_pool_new(&limits, 1);
    struct rpc_conn *conn =
        rpc_conn_new(pool, is_http2 ? RPC_TLS_HTTP2 : RPC_PLAIN, &handler, &self);
    AUTO(buf_done) struct buf head = {0};
    if (is_http2) {
        append(&head, H2_PREFACE);
        append_frame(&head, HEADERS, END_HEADERS, 1, BYTES_LIT("\x83\x84")); /* POST / */
    } else {
        append(&head, BYTES_LIT("POST / HTTP/1.1\r\nHost: m\r\nExpect: 100-continue\r\n"
                                "Transfer-Encoding: chunked\r\n\r\n"));
    }
    rpc_conn_read(conn, buf_bytes(&head), 1);
    for (struct bytes piece = BYTES_LIT("{}"); piece.len; piece = take_up_to(&body, piece_len)) {
        send_piece(conn, is_http2, piece);
        resume(&self, conn);
    }
    send_piece(conn, is_http2, BYTES_NONE);
    while (self.is_paused)
        resume(&self, conn);
    CHECK(self.has_ended && rpc_pool_bodies_bytes(pool) == 0);
    rpc_conn_free(conn);
    rpc_pool_free(pool);
    return self.lengths;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes in = bytes_of(data, size);
    size_t piece_len = 1U + take_byte(&in);
    struct bytes body = take_up_to(&in, BODY_BYTES_MAX);
    AUTO(buf_done) struct buf at_once = lengths_for(body, false, SIZE_MAX, false);
    AUTO(buf_done) struct buf http1 = lengths_for(body, false, piece_len, true);
    AUTO(buf_done) struct buf http2 = lengths_for(body, true, piece_len, true);
    CHECK(bytes_equal(buf_bytes(&at_once), buf_bytes(&http1)));
    CHECK(bytes_equal(buf_bytes(&at_once), buf_bytes(&http2)));
    return 0;
}
