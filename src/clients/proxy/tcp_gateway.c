#include "proxy/tcp_gateway.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/log.h"
#include "base/seed.h"
#include "io/dial.h"
#include "io/socket.h"
#include "io/splice.h"
#include "proxy/tcp_choice.h"

#include <stdlib.h>

#define READ_BYTES       (64 << 10)
#define BULKY_BYTES      (8 << 10)
#define MOVES_PER_READ   4
#define SOCKETS_PER_PASS 32
#define LOOKUP_THREADS   4
#define GREETING_MS      1500 /* less than the 2 s after which clients give up by themselves */
/* For each address. Long enough for one lost SYN, which is sent again after a second. */
#define CONNECT_TIMEOUT_MS 1500

struct endpoint_state {
    bool inactive;
    bool probed; /* a probe is under way */
};

struct tcp_gateway {
    struct tcp_gateway_config config;
    struct io_dialer dialer;
    struct endpoint_state *states;
    struct tcp_candidate *candidates; /* scratch space of pick() */
    struct tcp_choice choice;
    struct list pipes;
    struct list ready;
    struct io_stage stage;
    struct io_timer retry_timer;
    struct io_splicer splicer;
    uint8_t input[READ_BYTES];
};

struct side {
    struct io_socket socket;
    struct buf unsent; /* read from the other side, not yet taken by this one */
    bool heard;        /* its peer has sent something */
    bool greeted;      /* its peer began with bytes that a server answers at once */
    bool read_all;     /* its peer sends no more */
    bool is_bulky;     /* its last bytes came in a large piece */
    bool gone;         /* its peer takes no more */
};

/* A client's connection and the one to its member. A probe is a pipe without a client. */
struct pipe {
    struct tcp_gateway *gateway;
    struct list node;
    struct side client, member;
    struct io_dial *dial; /* NULL once the member is connected */
    void (*dialled)(void *ctx, err e);
    struct io_timer greeting_timer;
    unsigned endpoint;
    bool tried[]; /* by endpoint */
};

static void on_greeting_overdue(void *ctx);

static struct pipe *pipe_new(struct tcp_gateway *gateway)
{
    struct pipe *self = calloc(1, sizeof(*self) + gateway->config.endpoint_count * sizeof(bool));
    CHECK(self);
    self->gateway = gateway;
    self->client.socket = self->member.socket = (struct io_socket){.fd = -1, .owner = self};
    io_timer_init(&self->greeting_timer, on_greeting_overdue, self);
    list_push(&gateway->pipes, &self->node);
    return self;
}

static void pipe_free(struct pipe *self)
{
    if (self->dial)
        io_dial_cancel(self->dial);
    free(self->dial);
    io_loop_timer_stop(self->gateway->dialer.loop, &self->greeting_timer);
    io_socket_close(&self->client.socket);
    io_socket_close(&self->member.socket);
    buf_done(&self->client.unsent);
    buf_done(&self->member.unsent);
    list_remove(&self->node);
    free(self);
}

/* ---- copying ---------------------------------------------------------------------------- */

/* Returns how many of the bytes need not be kept. */
static size_t side_write(struct side *self, struct bytes bytes)
{
    const struct iovec iov = {(void *)(uintptr_t)bytes.data, bytes.len};
    size_t sent = 0;
    err e = io_socket_write(&self->socket, &iov, 1, &sent);
    self->gone = !err_ok(e) && !err_is(e, ERR_AGAIN);
    return self->gone ? bytes.len : sent;
}

static bool may_read(const struct side *from, const struct side *to)
{
    return !from->read_all && !to->gone && to->unsent.len == 0;
}

/* Whether the bytes hold a whole ClientHello of TLS, or HTTP/2's preface. A server rightly waits
 * for the rest of a greeting, and an answer of HTTP/1.1 may take any time. */
static bool is_greeting(struct bytes first)
{
    enum { RECORD_HEAD_BYTES = 5, MESSAGE_HEAD_BYTES = 4, MESSAGE_LENGTH_MASK = 0xffffff };
    if (bytes_has_prefix(first, BYTES_LIT("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")))
        return true;
    if (first.len < RECORD_HEAD_BYTES + MESSAGE_HEAD_BYTES ||
        !bytes_has_prefix(first, BYTES_LIT("\x16\x03")))
        return false;
    size_t record = (size_t)first.data[3] << 8 | first.data[4];
    size_t message = bytes_get_be32(first.data + RECORD_HEAD_BYTES) & MESSAGE_LENGTH_MASK;
    return first.len >= RECORD_HEAD_BYTES + record && record >= MESSAGE_HEAD_BYTES + message;
}

/* Behind a large piece, more are likely to follow. For a few bytes, splicing would cost more.
 * Returns false if nothing came. */
static bool splice_more(struct tcp_gateway *self, struct side *from, struct side *to)
{
    size_t total = 0, len = IO_SPLICE_BYTES;
    for (unsigned i = 0; i < MOVES_PER_READ && len == IO_SPLICE_BYTES && may_read(from, to); i++) {
        len = io_splicer_move(&self->splicer, from->socket.fd, to->socket.fd, &to->unsent);
        total += len;
    }
    from->is_bulky = total >= BULKY_BYTES;
    return total > 0;
}

static void copy(struct tcp_gateway *self, struct side *from, struct side *to)
{
    uint8_t *input = self->input;
    if (to->unsent.len && (to->socket.ready & IO_READY_WRITE)) {
        buf_consume(&to->unsent, side_write(to, buf_bytes(&to->unsent)));
        if (to->unsent.len == 0)
            buf_done(&to->unsent);
    }
    if (!may_read(from, to) || !(from->socket.ready & IO_READY_READ))
        return;
    size_t len = 0;
    from->socket.ready &= ~(unsigned)IO_READY_READ;
    if (from->is_bulky && splice_more(self, from, to))
        return;
    err e = io_socket_read(&from->socket, input, READ_BYTES, &len);
    if (err_ok(e)) {
        from->greeted |= !from->heard && is_greeting(bytes_of(input, len));
        from->heard = true;
        size_t sent = side_write(to, bytes_of(input, len));
        if (sent < len)
            CHECK(err_ok(buf_append(&to->unsent, bytes_of(input + sent, len - sent))));
        from->is_bulky = len >= BULKY_BYTES;
    } else if (!err_is(e, ERR_AGAIN)) {
        from->read_all = true;
        io_socket_shutdown(&to->socket);
    }
}

static void side_want(struct side *self, const struct side *other)
{
    io_socket_want(&self->socket, (may_read(self, other) ? IO_READY_READ : 0) |
                                      (self->unsent.len ? IO_READY_WRITE : 0));
}

/* A client that has only stopped sending still gets its answer. The member's end is final. */
static void pipe_run(struct pipe *self)
{
    struct side *client = &self->client, *member = &self->member;
    copy(self->gateway, client, member);
    copy(self->gateway, member, client);
    if (member->read_all || client->gone || client->socket.broken) {
        io_socket_part(&client->socket);
        pipe_free(self);
        return;
    }
    struct io_loop *loop = self->gateway->dialer.loop;
    if (member->heard)
        io_loop_timer_stop(loop, &self->greeting_timer);
    else if (client->greeted && !self->greeting_timer.deadline.armed)
        io_loop_timer_after(loop, &self->greeting_timer, GREETING_MS);
    side_want(client, member);
    side_want(member, client);
}

/* ---- dialling --------------------------------------------------------------------------- */

static void note_dial(struct tcp_gateway *self, unsigned endpoint, err e, bool probe)
{
    struct endpoint_state *state = &self->states[endpoint];
    const char *address = self->config.endpoints[endpoint].address;
    if (err_is(e, ERR_LIMIT)) {
        LOGW("out of file descriptors", LOG_STR("address", address),
             LOG_PROBLEM("file-descriptors"));
        return; /* not the endpoint's fault */
    }
    if (err_ok(e) && state->inactive)
        LOGI("activated", LOG_STR("address", address));
    if (!err_ok(e) && (probe || !state->inactive))
        LOGW(probe ? "failed to activate endpoint (stay inactive for another interval)"
                   : "deactivated endpoint",
             LOG_STR("address", address),
             LOG_NS("interval", (int64_t)self->config.retry_delay_ms * 1000000), LOG_ERR(e),
             LOG_PROBLEM("proxy-endpoint"));
    state->inactive = !err_ok(e);
}

static int pick(struct tcp_gateway *self, const bool *tried, bool inactive)
{
    for (unsigned i = 0; i < self->config.endpoint_count; i++)
        self->candidates[i] =
            (struct tcp_candidate){.priority = self->config.endpoints[i].priority,
                                   .weight = self->config.endpoints[i].weight,
                                   .usable = !tried[i] && self->states[i].inactive == inactive};
    return tcp_choice_pick(&self->choice, self->candidates, self->config.endpoint_count);
}

static void on_greeting_overdue(void *ctx)
{
    struct pipe *self = ctx;
    struct tcp_gateway *gateway = self->gateway;
    bool has_other = false;
    for (unsigned i = 0; i < gateway->config.endpoint_count; i++)
        has_other |= i != self->endpoint && !gateway->states[i].inactive;
    if (!has_other || (self->member.socket.ready & IO_READY_READ))
        return;
    note_dial(gateway, self->endpoint, ERR_TIMED_OUT, false);
    pipe_free(self);
}

static err connect_to(void *ctx, const struct io_address *to, uint64_t deadline_ms)
{
    struct pipe *self = ctx;
    return io_socket_connect(&self->member.socket, self->gateway->dialer.loop, to, deadline_ms,
                             &self->gateway->ready);
}

static void end_dial(void *ctx, err e)
{
    struct pipe *self = ctx;
    free(TAKE(self->dial));
    self->dialled(self, e);
}

static void dial_ready(struct pipe *self)
{
    if (self->member.socket.ready & IO_READY_FAILED) {
        io_socket_close(&self->member.socket);
        io_dial_next(self->dial, self->member.socket.error);
    } else {
        end_dial(self, OK);
    }
}

/* `done` may be called at once, and may free the pipe. */
static void dial(struct pipe *self, unsigned endpoint, void (*done)(void *ctx, err e))
{
    const struct tcp_endpoint *to = &self->gateway->config.endpoints[endpoint];
    self->endpoint = endpoint;
    self->tried[endpoint] = true;
    self->dialled = done;
    self->dial = malloc(sizeof(*self->dial));
    CHECK(self->dial);
    *self->dial = (struct io_dial){.dialer = &self->gateway->dialer,
                                   .timeout_ms = CONNECT_TIMEOUT_MS,
                                   .connect = connect_to,
                                   .failed = end_dial,
                                   .ctx = self};
    io_dial_start(self->dial, to->host, to->port, false);
}

static void dial_next(struct pipe *self);

static void on_dialled(void *ctx, err e)
{
    struct pipe *self = ctx;
    note_dial(self->gateway, self->endpoint, e, false);
    if (err_ok(e))
        pipe_run(self);
    else
        dial_next(self);
}

static void dial_next(struct pipe *self)
{
    int endpoint = pick(self->gateway, self->tried, false);
    if (endpoint < 0)
        endpoint = pick(self->gateway, self->tried, true);
    if (endpoint < 0)
        pipe_free(self);
    else
        dial(self, (unsigned)endpoint, on_dialled);
}

static void on_probed(void *ctx, err e)
{
    struct pipe *self = ctx;
    self->gateway->states[self->endpoint].probed = false;
    note_dial(self->gateway, self->endpoint, e, true);
    pipe_free(self);
}

static void on_retry_timer(void *ctx)
{
    struct tcp_gateway *self = ctx;
    for (unsigned i = 0; i < self->config.endpoint_count; i++) {
        if (!self->states[i].inactive || self->states[i].probed)
            continue;
        self->states[i].probed = true;
        dial(pipe_new(self), i, on_probed);
    }
    io_loop_timer_after(self->dialer.loop, &self->retry_timer, self->config.retry_delay_ms);
}

/* ---- the gateway ------------------------------------------------------------------------ */

static bool run(void *ctx)
{
    struct tcp_gateway *self = ctx;
    struct io_socket *socket;
    for (int i = 0; i < SOCKETS_PER_PASS && (socket = io_socket_take_ready(&self->ready)); i++) {
        struct pipe *pipe = socket->owner;
        if (!pipe->dial)
            pipe_run(pipe);
        else if (socket == &pipe->member.socket)
            dial_ready(pipe);
    }
    return !list_empty(&self->ready);
}

void tcp_gateway_accept(struct tcp_gateway *self, int fd)
{
    struct pipe *pipe = pipe_new(self);
    if (!err_ok(io_socket_adopt(&pipe->client.socket, self->dialer.loop, fd, &self->ready))) {
        pipe_free(pipe);
        return;
    }
    io_socket_want(&pipe->client.socket, 0);
    dial_next(pipe);
}

err tcp_gateway_new(struct io_loop *loop, const struct tcp_gateway_config *config,
                    struct tcp_gateway **ret_gateway)
{
    struct io_workers *workers;
    struct io_splicer splicer;
    CHECK(config->endpoint_count > 0 && config->retry_delay_ms > 0);
    TRY(io_splicer_init(&splicer));
    err e = io_workers_new(LOOKUP_THREADS, &workers);
    if (e.code) {
        io_splicer_done(&splicer);
        return e;
    }
    struct tcp_gateway *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    self->splicer = splicer;
    io_dialer_init(&self->dialer, loop, workers);
    self->dialer.own_threads = LOOKUP_THREADS;
    self->states = calloc(config->endpoint_count, sizeof(*self->states));
    self->candidates = calloc(config->endpoint_count, sizeof(*self->candidates));
    CHECK(self->states && self->candidates);
    prng_init(&self->choice.prng, seed_new());
    list_init(&self->pipes);
    list_init(&self->ready);
    self->stage = (struct io_stage){.run = run, .ctx = self};
    list_init(&self->stage.node);
    io_loop_stage_add(loop, &self->stage);
    io_timer_init(&self->retry_timer, on_retry_timer, self);
    io_loop_timer_after(loop, &self->retry_timer, config->retry_delay_ms);
    *ret_gateway = self;
    return OK;
}

void tcp_gateway_free(struct tcp_gateway *self)
{
    if (!self)
        return;
    LIST_FOREACH_SAFE (node, after, &self->pipes)
        pipe_free(LIST_ENTRY(node, struct pipe, node));
    io_loop_timer_stop(self->dialer.loop, &self->retry_timer);
    io_loop_stage_remove(self->dialer.loop, &self->stage);
    io_dialer_done(&self->dialer);
    io_loop_run_tasks(self->dialer.loop); /* lookups that have come back */
    io_splicer_done(&self->splicer);
    free(self->states);
    free(self->candidates);
    free(self);
}
