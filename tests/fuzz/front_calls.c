/* What clients send, through front and services into a replica (front_member.h).
 *
 * An input is a list of steps, each after a newline and a percent sign. A step is a letter, the
 * digit of a connection, and the rest. The target frames the messages, so that mutations reach the
 * handlers.
 *
 *     g  PATH MESSAGE         a gRPC call               h  METHOD TARGET BODY   an HTTP/1.1 request
 *     s  PATH MESSAGE         the same, left open       r  BYTES                sent as they are
 *     m  MESSAGE              on the last call          c                       close the connection
 *     e                       half-close that call      u                       stop or resume reading
 *     x                       cancel that call          p                       stop or resume the core
 *     b  KEY                  put a large value         t                       a second passes
 *     w  PATH                 open a WebSocket          f  TEXT                 a message on it
 *     o  PATH                 POST with an open body    k  TEXT                 a chunk of it
 *
 * Requests carry the token of the last login that was answered in JSON. If the input begins with an
 * exclamation mark, the member serves only the host "m" and the origin "http://o". */
#include "front_member.h"
#include "steps.h"
#include "wire/splice.h"

#include <sys/socket.h>
#include <unistd.h>

#define CONNECTIONS       4
#define STEPS_MAX         64
#define PASSES_MAX        500 /* after one step */
#define LARGE_VALUE_BYTES 12000
#define SHORT_BYTES_MAX   126 /* HPACK writes such a length in one byte */

struct connection {
    int fd;          /* -1: closed */
    uint32_t stream; /* of its last call; 0: it has made none */
    bool is_unread;
};

struct clients {
    struct lone_member *member;
    struct connection connections[CONNECTIONS];
    bool core_stands;
    struct buf out, token;
};

/* ── Writing ────────────────────────────────────────────────────────────────────────────────── */

static void put_frame_head(struct clients *self, size_t len, unsigned type, unsigned flags,
                           uint32_t stream)
{
    append_number(&self->out, len, 3);
    append_number(&self->out, type << 8 | flags, 2);
    append_number(&self->out, stream, 4);
}

static void put_message(struct clients *self, const struct connection *to, struct bytes message,
                        unsigned flags)
{
    put_frame_head(self, 5 + message.len, DATA, flags, to->stream);
    append_number(&self->out, message.len, 5);
    append(&self->out, message);
}

static void put_call(struct clients *self, struct connection *to, struct bytes path,
                     struct bytes message, unsigned flags)
{
    /* The preface, empty SETTINGS, and no more than the first windows of 64 KiB. */
    if (to->stream == 0)
        append(&self->out, H2_PREFACE);
    to->stream += to->stream ? 2 : 1;
    const struct bytes fields[][2] = {{BYTES_LIT(":method"), BYTES_LIT("POST")},
                                      {BYTES_LIT(":scheme"), BYTES_LIT("http")},
                                      {BYTES_LIT(":authority"), BYTES_LIT("m")},
                                      {BYTES_LIT(":path"), path},
                                      {BYTES_LIT("content-type"), BYTES_LIT("application/grpc")},
                                      {BYTES_LIT("token"), buf_bytes(&self->token)}};
    size_t count = sizeof(fields) / sizeof(fields[0]) - (self->token.len == 0), len = 0;
    for (size_t i = 0; i < count; i++)
        len += 3 + fields[i][0].len + fields[i][1].len;
    put_frame_head(self, len, HEADERS, END_HEADERS, to->stream);
    for (size_t i = 0; i < count; i++) {
        append_number(&self->out, fields[i][0].len, 2); /* behind the zero of a literal field */
        append(&self->out, fields[i][0]);
        append_number(&self->out, fields[i][1].len, 1);
        append(&self->out, fields[i][1]);
    }
    put_message(self, to, message, flags);
}

static void put_large_value(struct clients *self, struct connection *to, struct bytes key)
{
    static const uint8_t value[LARGE_VALUE_BYTES];
    uint8_t message[LARGE_VALUE_BYTES + 2 * SHORT_BYTES_MAX];
    key.len = key.len < SHORT_BYTES_MAX ? key.len : SHORT_BYTES_MAX;
    uint8_t *end = wire_put_bytes_field(message, 1, key);
    end = wire_put_bytes_field(end, 2, bytes_of(value, sizeof(value)));
    put_call(self, to, BYTES_LIT("/etcdserverpb.KV/Put"),
             bytes_of(message, (size_t)(end - message)), END_STREAM);
}

static void put_request(struct clients *self, struct bytes text)
{
    append(&self->out, take_until(&text, BYTES_LIT(" ")));
    append(&self->out, BYTES_LIT(" "));
    append(&self->out, take_until(&text, BYTES_LIT(" ")));
    const char *type = bytes_has_prefix(text, BYTES_LIT("{")) ? "json" : "x-www-form-urlencoded";
    CHECK(err_ok(buf_printf(&self->out,
                            " HTTP/1.1\r\nHost: m\r\nContent-Type: application/%s\r\n"
                            "Content-Length: %zu\r\n",
                            type, text.len)));
    if (self->token.len)
        CHECK(err_ok(buf_printf(&self->out, "Authorization: %.*s\r\n", (int)self->token.len,
                                (const char *)self->token.data)));
    append(&self->out, BYTES_LIT("\r\n"));
    append(&self->out, text);
}

static void put_handshake(struct clients *self, struct bytes path)
{
    append(&self->out, BYTES_LIT("GET "));
    append(&self->out, path);
    append(&self->out,
           BYTES_LIT(" HTTP/1.1\r\nHost: m\r\nUpgrade: websocket\r\nConnection: upgrade\r\n"
                     "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: k\r\nCookie: token="));
    append(&self->out, buf_bytes(&self->token));
    append(&self->out, BYTES_LIT("\r\n\r\n"));
}

static void put_open_post(struct clients *self, struct bytes path)
{
    append(&self->out, BYTES_LIT("POST "));
    append(&self->out, path);
    append(&self->out, BYTES_LIT(" HTTP/1.1\r\nHost: m\r\nExpect: 100-continue\r\n"
                                 "Transfer-Encoding: chunked\r\nAuthorization: "));
    append(&self->out, buf_bytes(&self->token));
    append(&self->out, BYTES_LIT("\r\n\r\n"));
}

static void put_text_frame(struct clients *self, struct bytes text)
{
    append_number(&self->out, 0x8180 | (text.len < 126 ? text.len : 126), 2);
    if (text.len >= 126)
        append_number(&self->out, text.len, 2);
    append_number(&self->out, 0, 4); /* the mask */
    append(&self->out, text);
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static void hang_up(struct connection *self)
{
    if (self->fd >= 0)
        close(self->fd);
    *self = (struct connection){.fd = -1};
}

/* Returns true if anything has come. */
static bool read_answers(struct clients *self, struct connection *from)
{
    static uint8_t buffer[1 << 16];
    ssize_t len = from->fd < 0 || from->is_unread ? -1 : read(from->fd, buffer, sizeof(buffer));
    if (len == 0)
        hang_up(from);
    if (len <= 0)
        return false;
    struct bytes text = bytes_of(buffer, (size_t)len);
    (void)take_until(&text, BYTES_LIT("\"token\":\""));
    struct bytes token = take_until(&text, BYTES_LIT("\""));
    if (token.len > 0 && token.len <= SHORT_BYTES_MAX) {
        buf_clear(&self->token);
        CHECK(err_ok(buf_append(&self->token, token)));
    }
    return true;
}

static void settle(struct clients *self)
{
    bool more = true;
    for (unsigned passes = 0; more && passes < PASSES_MAX; passes++) {
        more = lone_member_pass(self->member, !self->core_stands);
        for (unsigned i = 0; i < CONNECTIONS; i++)
            more |= read_answers(self, &self->connections[i]);
    }
}

/* ── Steps ──────────────────────────────────────────────────────────────────────────────────── */

static void take_step(struct clients *self, uint8_t kind, struct connection *to, struct bytes rest)
{
    switch (kind) {
    case 'g':
    case 's': {
        struct bytes path = take_until(&rest, BYTES_LIT(" "));
        put_call(self, to, path, rest, kind == 'g' ? END_STREAM : 0);
        break;
    }
    case 'm':
        put_message(self, to, rest, 0);
        break;
    case 'e':
        put_frame_head(self, 0, DATA, END_STREAM, to->stream);
        break;
    case 'x':
        put_frame_head(self, 4, RST_STREAM, 0, to->stream);
        append_number(&self->out, 0, 4);
        break;
    case 'b':
        put_large_value(self, to, rest);
        break;
    case 'h':
        put_request(self, rest);
        break;
    case 'w':
        put_handshake(self, rest);
        break;
    case 'f':
        put_text_frame(self, rest);
        break;
    case 'o':
        put_open_post(self, rest);
        break;
    case 'k':
        append_chunk(&self->out, rest);
        break;
    case 'c':
        hang_up(to);
        break;
    case 'u':
        to->is_unread = !to->is_unread;
        break;
    case 'p':
        self->core_stands = !self->core_stands;
        break;
    case 't':
        lone_member_skip(self->member, 1000);
        break;
    default:
        append(&self->out, rest);
    }
}

static void send_out(struct clients *self, struct connection *to)
{
    if (self->out.len == 0)
        return;
    if (to->fd < 0)
        to->fd = lone_member_connect(self->member);
    (void)send(to->fd, self->out.data, self->out.len, MSG_NOSIGNAL); /* the rest is lost */
    buf_clear(&self->out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct clients self = {.member = lone_member_new(size > 0 && data[0] == '!')};
    for (unsigned i = 0; i < CONNECTIONS; i++)
        self.connections[i].fd = -1;
    struct bytes input = bytes_of(data, size);
    for (unsigned steps = 0; input.len > 0 && steps < STEPS_MAX; steps++) {
        struct bytes step = take_until(&input, STEP_SEPARATOR);
        if (step.len < 2)
            continue;
        struct connection *to = &self.connections[step.data[1] % CONNECTIONS];
        take_step(&self, step.data[0], to, bytes_skip(step, 2));
        send_out(&self, to);
        settle(&self);
    }
    lone_member_free(self.member); /* with its clients still there */
    for (unsigned i = 0; i < CONNECTIONS; i++)
        hang_up(&self.connections[i]);
    buf_done(&self.out);
    buf_done(&self.token);
    return 0;
}
