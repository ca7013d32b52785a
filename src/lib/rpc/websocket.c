/* wslay reads and writes the frames. Its layer for messages is not used, because that cannot pause
 * between two messages, and queues answers where no bound on slow clients sees them. */
#include "rpc/websocket.h"

#include "base/check.h"
#include "base/space.h"
#include "rpc/conn_internal.h"
#include "rpc/http_target.h"
#include "wire/base64.h"

#include <openssl/sha.h>
#include <strings.h>
#include <wslay/wslay.h>

#define KEY_SUFFIX           "258EAFA5-E914-47DA-95CA-C5AB0DC85B11" /* RFC 6455, 1.3 */
#define CONTROL_BYTES_MAX    125
#define CODE_TRY_AGAIN_LATER 1013

struct websocket {
    struct http_upgrade upgrade; /* first */
    struct http_exchange *exchange;
    wslay_frame_context_ptr frames;
    websocket_object_fn *receiver;
    struct bytes input;   /* during read_input: what wslay has not taken */
    struct bytes payload; /* in wslay's buffer: what has not been cut into objects */
    uint64_t frame_bytes; /* of the current frame's payload, so far */
    bool in_message;      /* the next data frame must be a continuation */
    bool message_ends;    /* after `payload` */
    bool in_answer;       /* a fragment has been sent */
    struct nesting nesting;
    uint8_t control[CONTROL_BYTES_MAX];
};

static struct websocket *websocket_of(const struct http_exchange *exchange)
{
    return (struct websocket *)exchange->upgrade;
}

/* ---- writing ---------------------------------------------------------------------------- */

static ssize_t put_output(const uint8_t *data, size_t len, int flags, void *ctx)
{
    struct websocket *self = ctx;
    out_put(&self->exchange->conn->out, bytes_of(data, len));
    conn_touch(self->exchange->conn);
    return (ssize_t)len;
}

static void send_frame(struct websocket *self, uint8_t opcode, struct bytes payload, bool is_last)
{
    struct wslay_frame_iocb frame = {.fin = is_last,
                                     .opcode = opcode,
                                     .payload_length = payload.len,
                                     .data = payload.data,
                                     .data_length = payload.len};
    CHECK(wslay_frame_send(self->frames, &frame) == (ssize_t)payload.len);
}

static void write_body(struct http_exchange *exchange, struct bytes piece, bool is_last)
{
    struct websocket *self = websocket_of(exchange);
    if (piece.len && piece.data[piece.len - 1] == '\n') {
        piece.len--;
        is_last = true;
    }
    if (piece.len == 0 && !self->in_answer)
        return;
    send_frame(self, self->in_answer ? WSLAY_CONTINUATION_FRAME : WSLAY_TEXT_FRAME, piece, is_last);
    self->in_answer = !is_last;
}

/* With 0 the frame has no code. */
static void close_with(struct websocket *self, unsigned code)
{
    const uint8_t payload[] = {(uint8_t)(code >> 8), (uint8_t)code};
    send_frame(self, WSLAY_CONNECTION_CLOSE, bytes_of(payload, code ? sizeof(payload) : 0), true);
    http_exchange_abort(self->exchange);
}

static void refuse_input(struct http_exchange *exchange, unsigned status)
{
    close_with(websocket_of(exchange), status == 413   ? WSLAY_CODE_MESSAGE_TOO_BIG
                                       : status == 503 ? CODE_TRY_AGAIN_LATER
                                                       : WSLAY_CODE_POLICY_VIOLATION);
}

/* ---- objects ---------------------------------------------------------------------------- */

static void deliver_object(struct websocket *self)
{
    struct http_exchange *exchange = self->exchange;
    struct bytes text = buf_bytes(&exchange->body);
    if (self->receiver && !exchange->over && text.len && space_trim(text).len)
        self->receiver(exchange, text);
    exchange_drop_body(exchange);
    self->nesting = (struct nesting){0};
}

/* Takes the payload up to the end of one object. */
static void take_payload(struct websocket *self)
{
    struct bytes piece = bytes_of(self->payload.data, 0);
    bool is_whole = false;
    while (piece.len < self->payload.len && !is_whole)
        is_whole = nesting_step(&self->nesting, piece.data[piece.len++]);
    self->payload = bytes_skip(self->payload, piece.len);
    if (self->receiver)
        exchange_body(self->exchange, piece);
    explicit_bzero((void *)(uintptr_t)piece.data, piece.len); /* it may hold a password */
    if (is_whole)
        deliver_object(self);
}

/* As in etcd, a newline stands between two messages. No string may hold one. */
static void end_message(struct websocket *self)
{
    self->message_ends = false;
    if (self->nesting.depth == 0 || self->nesting.in_string || !self->receiver)
        deliver_object(self);
    else
        exchange_body(self->exchange, BYTES_LIT("\n"));
}

/* ---- frames ----------------------------------------------------------------------------- */

static ssize_t give_input(uint8_t *to, size_t capacity, int flags, void *ctx)
{
    struct websocket *self = ctx;
    size_t len = capacity < self->input.len ? capacity : self->input.len;
    if (len == 0)
        return -1;
    memcpy(to, self->input.data, len);
    self->input = bytes_skip(self->input, len);
    return (ssize_t)len;
}

/* RFC 6455, 5.1 to 5.5. wslay has checked the lengths, and that a control frame is whole. */
static bool is_legal(const struct websocket *self, const struct wslay_frame_iocb *frame)
{
    if (!frame->mask || frame->rsv)
        return false;
    if (wslay_is_ctrl_frame(frame->opcode))
        return frame->opcode <= WSLAY_PONG;
    return frame->opcode <= WSLAY_BINARY_FRAME &&
           self->in_message == (frame->opcode == WSLAY_CONTINUATION_FRAME);
}

/* Repeats the client's code, if a frame may carry it (RFC 6455, 7.4). */
static void answer_close(struct websocket *self, struct bytes payload)
{
    unsigned code = payload.len < 2 ? 0 : (unsigned)payload.data[0] << 8 | payload.data[1];
    bool is_valid = (code >= 1000 && code <= 1003) || (code >= 1007 && code <= 1014) ||
                    (code >= 3000 && code <= 4999);
    close_with(self, is_valid || payload.len == 0 ? code : WSLAY_CODE_PROTOCOL_ERROR);
}

/* wslay hands a frame over in pieces, each with the frame's head. */
static void take_frame_piece(struct websocket *self, const struct wslay_frame_iocb *frame)
{
    uint64_t offset = self->frame_bytes;
    bool is_whole = offset + frame->data_length == frame->payload_length;
    self->frame_bytes = is_whole ? 0 : offset + frame->data_length;
    if (!wslay_is_ctrl_frame(frame->opcode)) {
        self->payload = bytes_of(frame->data, frame->data_length);
        self->message_ends = is_whole && frame->fin;
        if (is_whole)
            self->in_message = !frame->fin;
        return;
    }
    CHECK(offset + frame->data_length <= sizeof(self->control));
    memcpy(self->control + offset, frame->data, frame->data_length);
    struct bytes payload = bytes_of(self->control, (size_t)frame->payload_length);
    if (is_whole && frame->opcode == WSLAY_PING)
        send_frame(self, WSLAY_PONG, payload, true);
    else if (is_whole && frame->opcode == WSLAY_CONNECTION_CLOSE)
        answer_close(self, payload);
}

/* Returns false if more input is needed. */
static bool read_frame_piece(struct websocket *self)
{
    struct wslay_frame_iocb frame;
    ssize_t result = wslay_frame_recv(self->frames, &frame);
    if (result == WSLAY_ERR_WANT_READ)
        return false;
    if (result >= 0 && is_legal(self, &frame))
        take_frame_piece(self, &frame);
    else
        close_with(self, WSLAY_CODE_PROTOCOL_ERROR);
    return true;
}

static struct bytes read_input(struct http_exchange *exchange, struct bytes in)
{
    struct websocket *self = websocket_of(exchange);
    self->input = in;
    while (exchange_takes_upgraded_input(exchange)) {
        if (self->payload.len)
            take_payload(self);
        else if (self->message_ends)
            end_message(self);
        else if (!read_frame_piece(self))
            break;
    }
    return self->input;
}

static void release(struct http_exchange *exchange)
{
    struct websocket *self = websocket_of(exchange);
    wslay_frame_context_free(self->frames);
    pool_release(exchange->conn->pool, self);
}

/* ---- the handshake (RFC 6455, 4.2) ------------------------------------------------------ */

static bool has_token(const struct http_exchange *exchange, const char *name, const char *token)
{
    for (size_t i = 0; i < exchange->header_count; i++) {
        struct http_header header = exchange->headers[i];
        while (header.value.len && bytes_equal(header.name, bytes_str(name))) {
            struct bytes item = http_list_take(&header.value, ',');
            if (item.len == strlen(token) &&
                strncasecmp((const char *)item.data, token, item.len) == 0)
                return true;
        }
    }
    return false;
}

bool websocket_is_requested(const struct http_exchange *exchange)
{
    return exchange->version == 1 && has_token(exchange, "upgrade", "websocket") &&
           has_token(exchange, "connection", "upgrade");
}

static bool refuse_handshake(struct http_exchange *exchange, unsigned status)
{
    const struct http_header headers[] = {
        {BYTES_LIT("Content-Type"), BYTES_LIT("text/plain; charset=utf-8")},
        {BYTES_LIT("Sec-WebSocket-Version"), BYTES_LIT("13")}};
    struct bytes text = bytes_str(http_status_text(status));
    http_response_begin(exchange, status, headers, 2, text.len + 1);
    http_response_body(exchange, text);
    http_response_body(exchange, BYTES_LIT("\n"));
    http_response_end(exchange);
    return false;
}

static err write_head(struct bytes key, const char *protocol, struct buf *out)
{
    AUTO(buf_done) struct buf challenge = {0};
    uint8_t digest[SHA_DIGEST_LENGTH];
    TRY(buf_append(&challenge, key));
    TRY(buf_append(&challenge, BYTES_LIT(KEY_SUFFIX)));
    if (!SHA1(challenge.data, challenge.len, digest)) /* the system's openssl.cnf may forbid it */
        return ERR_NOT_FOUND;
    TRY(buf_append(out, BYTES_LIT("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                                  "Connection: Upgrade\r\nSec-WebSocket-Accept: ")));
    TRY(base64_write(bytes_of(digest, sizeof(digest)), out));
    if (protocol)
        TRY(buf_printf(out, "\r\nSec-WebSocket-Protocol: %s", protocol));
    return buf_append(out, BYTES_LIT("\r\n\r\n"));
}

bool websocket_accept(struct http_exchange *exchange, const char *protocol)
{
    static const struct wslay_frame_callbacks callbacks = {put_output, give_input};
    CHECK(exchange->version == 1 && !exchange->responding && !exchange->upgrade);
    struct bytes key = http_exchange_header(exchange, "sec-websocket-key");
    AUTO(buf_done) struct buf head = {0};
    if (!bytes_equal(exchange->method, BYTES_LIT("GET")))
        return refuse_handshake(exchange, 405);
    if (key.len == 0 || !has_token(exchange, "sec-websocket-version", "13"))
        return refuse_handshake(exchange, 400);
    if (write_head(key, protocol, &head).code)
        return refuse_handshake(exchange, 500);

    struct websocket *self = POOL_NEW(exchange->conn->pool, struct websocket);
    self->upgrade = (struct http_upgrade){read_input, write_body, refuse_input, release};
    self->exchange = exchange;
    CHECK(wslay_frame_context_init(&self->frames, &callbacks, self) == 0);
    exchange->upgrade = &self->upgrade;
    exchange->close_after = true;
    (void)put_output(head.data, head.len, 0, self);
    return true;
}

bool websocket_is_accepted(const struct http_exchange *exchange)
{
    return exchange && exchange->upgrade;
}

void websocket_listen(struct http_exchange *exchange, websocket_object_fn *receiver)
{
    websocket_of(exchange)->receiver = receiver;
}
