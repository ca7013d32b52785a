#include "client/endpoint_conn.h"

#include "base/check.h"
#include "tls/socket.h"

#include <stdio.h>

#define BACKOFF_MS_MIN     100
#define BACKOFF_MS_MAX     10000
#define AFTER_UP_MS        25
#define ADDRESS_MS         500 /* for each of several addresses, at first */
#define LOOKUP_THREADS_MAX 8
#define OUTPUT_IOVS        64
#define TLS_ALERT          "\x15\x03" /* how such a record begins */

/* ---- going down ------------------------------------------------------------------------- */

static const char *reason_text(err e)
{
    switch (e.code) {
    case ERR_REFUSED_:
        return "connect: connection refused";
    case ERR_UNREACHABLE_:
        return "connect: no route to host";
    case ERR_TIMED_OUT_:
        return "i/o timeout";
    case ERR_NOT_FOUND_:
        return "connect: no such file or directory";
    case ERR_AGAIN_:
        return "server misbehaving";
    default:
        return err_text(e);
    }
}

static const char *dialled_host(const struct endpoint_conn *self)
{
    return self->tunnel ? self->tunnel->host : self->endpoint.host;
}

static uint16_t dialled_port(const struct endpoint_conn *self)
{
    return self->tunnel ? self->tunnel->port : self->endpoint.port;
}

static void failure_note(struct endpoint_conn *self, err e)
{
    const struct endpoint *at = &self->endpoint;
    char text[IO_ADDRESS_TEXT_BYTES_MAX] = "";
    const char *tls_failure = tls_socket_failure(&self->socket);
    if (!at->tls && err_is(e, ERR_MISMATCH))
        tls_failure = "the server expects TLS, and this client sent plain text (use https://)";
    self->failed = e;
    self->tls_failed = tls_failure != NULL;
    if (tls_failure) {
        (void)snprintf(self->failure, sizeof(self->failure), "%s", tls_failure);
        return;
    }
    if (tunnel_refusal(&self->socket)) {
        (void)snprintf(self->failure, sizeof(self->failure),
                       "failed to do connect handshake with the proxy in HTTPS_PROXY, response: %s",
                       tunnel_refusal(&self->socket));
        return;
    }
    if (self->state == ENDPOINT_CONN_LOOKUP) {
        (void)snprintf(self->failure, sizeof(self->failure), "dial tcp: lookup %.120s: %s",
                       dialled_host(self),
                       err_is(e, ERR_NOT_FOUND) ? "no such host" : reason_text(e));
        return;
    }
    if (self->state != ENDPOINT_CONN_CONNECTING) {
        (void)snprintf(self->failure, sizeof(self->failure), "%s",
                       !err_is(e, ERR_CLOSED) ? reason_text(e)
                       : self->heard || at->tls
                           ? "EOF"
                           : "EOF (closed without an answer; does the server expect https://?)");
        return;
    }
    if (self->dial.addresses.count > 0)
        io_address_text(&self->dial.addresses.items[self->dial.addresses.at], text);
    (void)snprintf(self->failure, sizeof(self->failure), "%sdial %s %s: %s",
                   self->tunnel ? "proxyconnect tcp: " : "", at->unix_socket ? "unix" : "tcp", text,
                   reason_text(e));
}

void endpoint_conn_disconnect(struct endpoint_conn *self)
{
    io_dial_cancel(&self->dial);
    self->state = ENDPOINT_CONN_IDLE;
    struct rpc_client *rpc = TAKE(self->rpc);
    rpc_client_free(rpc);
    io_socket_close(&self->socket);
    hub_touch(self->hub);
}

/* The attempt or connection has failed: the endpoint is left alone for a while, longer each time
 * that it never came up. */
static void give_up(void *ctx, err e)
{
    struct endpoint_conn *self = ctx;
    bool was_up = self->state >= ENDPOINT_CONN_UP;
    failure_note(self, e);
    io_dial_rotate(&self->dial);
    self->backoff_ms = was_up || self->backoff_ms == 0 ? BACKOFF_MS_MIN : self->backoff_ms * 8 / 5;
    if (self->backoff_ms > BACKOFF_MS_MAX)
        self->backoff_ms = BACKOFF_MS_MAX;
    self->not_before_ms =
        io_loop_now_ms(self->hub->loop) + (was_up ? AFTER_UP_MS : self->backoff_ms);
    endpoint_conn_disconnect(self);
}

/* ---- rpc's events ----------------------------------------------------------------------- */

static void on_active(void *ctx, struct rpc_client *client)
{
    struct endpoint_conn *self = ctx;
    hub_touch(self->hub);
}

static void come_up(struct endpoint_conn *self)
{
    self->state = ENDPOINT_CONN_UP;
    self->up_ms = io_loop_now_ms(self->hub->loop);
    self->backoff_ms = 0;
    self->failure[0] = 0;
    self->tls_failed = false;
    self->was_ever_up = true;
    hub_touch(self->hub);
}

static void on_ready(void *ctx, struct rpc_client *client)
{
    come_up(ctx);
}

static void on_going_away(void *ctx, struct rpc_client *client)
{
    struct endpoint_conn *self = ctx;
    self->state = ENDPOINT_CONN_USED_UP;
    hub_touch(self->hub);
}

static const struct rpc_client_handler handler = {
    .active = on_active, .ready = on_ready, .going_away = on_going_away};

/* ---- connecting ------------------------------------------------------------------------- */

static err connect_to(void *ctx, const struct io_address *address, uint64_t deadline_ms)
{
    struct endpoint_conn *self = ctx;
    self->state = ENDPOINT_CONN_CONNECTING;
    hub_touch(self->hub);
    struct tls_dial dial = {.context = self->config->tls,
                            .host = self->endpoint.host,
                            .unix_socket = self->endpoint.unix_socket,
                            .http2 = self->config->protocol == RPC_CLIENT_HTTP2};
    if (self->endpoint.tls && !dial.context)
        TRY(hub_default_tls(self->hub, &dial.context));
    io_socket_close(&self->socket);
    self->socket.owner = self;
    self->heard = false;
    TRY(io_socket_connect(&self->socket, self->hub->loop, address, deadline_ms, &self->hub->ready));
    if (self->tunnel)
        tunnel_dial(self->tunnel, &self->socket, self->endpoint.tls ? &dial : NULL);
    else if (self->endpoint.tls)
        tls_socket_dial(&self->socket, &dial);
    return OK;
}

/* The socket has failed. While connecting, another address may do, unless TLS was refused. */
static void fail(struct endpoint_conn *self, err e)
{
    if (!endpoint_conn_dialing(self) || err_is(e, ERR_MISMATCH) ||
        !io_dial_has_next(&self->dial, e)) {
        give_up(self, e);
        return;
    }
    if (err_is(e, ERR_TIMED_OUT)) /* for calls whose time ends before the rounds do */
        failure_note(self, e);
    endpoint_conn_disconnect(self);
    io_dial_next(&self->dial, e);
}

void endpoint_conn_connect(struct endpoint_conn *self)
{
    CHECK(self->state == ENDPOINT_CONN_IDLE && !self->bad);
    self->state = self->endpoint.unix_socket ? ENDPOINT_CONN_CONNECTING : ENDPOINT_CONN_LOOKUP;
    self->dial.timeout_ms = self->config->dial_timeout_ms;
    io_dial_start(&self->dial, dialled_host(self), dialled_port(self), self->endpoint.unix_socket);
}

static void greet(struct endpoint_conn *self)
{
    const struct rpc_client_config config = {
        .protocol = self->config->protocol,
        .authority = bytes_str(self->endpoint.authority),
        .user_agent = self->config->user_agent,
        .tls = self->endpoint.tls,
        .window_bytes = self->config->window_bytes,
        .ping_interval_ms = self->config->ping_interval_ms,
        .ping_timeout_ms = self->config->ping_timeout_ms,
    };
    self->rpc = rpc_client_new(self->hub->pool, &config, &handler, self);
    self->state = ENDPOINT_CONN_GREETING;
    if (self->config->protocol == RPC_CLIENT_HTTP1)
        come_up(self);
    hub_touch(self->hub);
}

void endpoint_conn_check_deadline(struct endpoint_conn *self, uint64_t now_ms)
{
    if (!endpoint_conn_dialing(self))
        return;
    if (now_ms < self->dial.deadline_ms)
        hub_wake_at(self->hub, self->dial.deadline_ms);
    else if (self->state == ENDPOINT_CONN_LOOKUP)
        failure_note(self, ERR_TIMED_OUT); /* for calls whose time ends; the lookup goes on */
    else
        fail(self, ERR_TIMED_OUT);
}

void endpoint_conn_try_next_address(struct endpoint_conn *self, uint64_t now_ms)
{
    bool declined = self->declined;
    self->declined = false;
    if (!declined || self->state != ENDPOINT_CONN_UP || self->dial.addresses.count < 2 ||
        rpc_client_open_count(self->rpc) > 0 || now_ms < self->up_ms + ADDRESS_MS)
        return;
    io_dial_rotate(&self->dial);
    endpoint_conn_disconnect(self);
}

/* ---- bytes ------------------------------------------------------------------------------ */

static bool read_some(struct endpoint_conn *self)
{
    uint8_t in[IO_READ_BYTES_MAX];
    size_t len = 0;
    err e = io_socket_read(&self->socket, in, sizeof(in), &len);
    uint64_t now_ms = io_loop_now_ms(self->hub->loop);
    if (err_is(e, ERR_AGAIN))
        return false;
    if (err_ok(e) && !self->heard && bytes_has_prefix(bytes_of(in, len), BYTES_LIT(TLS_ALERT)))
        e = ERR_MISMATCH;
    if (err_ok(e)) {
        self->heard = true;
        health_note_input(self);
        rpc_client_read(self->rpc, bytes_of(in, len), now_ms);
    } else {
        rpc_client_read_end(self->rpc, now_ms);
        fail(self, e);
        return false;
    }
    return len == sizeof(in);
}

bool endpoint_conn_ready(struct endpoint_conn *self)
{
    struct io_socket *socket = &self->socket;
    if (socket->ready & IO_READY_FAILED) {
        fail(self, socket->error);
        return false;
    }
    if (socket->ready & IO_READY_CONNECTED) {
        socket->ready &= ~(unsigned)IO_READY_CONNECTED;
        greet(self);
    }
    if (self->rpc && (socket->ready & IO_READY_READ))
        return read_some(self);
    return false;
}

void endpoint_conn_flush(struct endpoint_conn *self)
{
    struct iovec iov[OUTPUT_IOVS];
    unsigned count;
    if (!self->rpc)
        return;
    for (;;) {
        size_t len = rpc_client_output(self->rpc, iov, OUTPUT_IOVS, &count), sent = 0;
        if (len == 0)
            break;
        err e = io_socket_write(&self->socket, iov, count, &sent);
        rpc_client_wrote(self->rpc, sent);
        if (!err_ok(e) && !err_is(e, ERR_AGAIN)) {
            if (self->endpoint.tls && !self->heard)
                (void)read_some(self); /* the server's alert tells why it has closed */
            if (self->rpc)
                fail(self, e);
            return;
        }
        if (sent < len)
            return;
    }
    if (rpc_client_finished(self->rpc)) {
        if (self->state == ENDPOINT_CONN_USED_UP)
            endpoint_conn_disconnect(self);
        else
            fail(self, ERR_CLOSED);
    }
}

/* ---- birth and death -------------------------------------------------------------------- */

void endpoint_conn_init(struct endpoint_conn *self, struct hub *hub,
                        const struct endpoint_conn_config *config, struct endpoint *endpoint,
                        bool bad)
{
    *self = (struct endpoint_conn){.hub = hub, .config = config, .endpoint = *endpoint, .bad = bad};
    endpoint->text = NULL;
    self->number = hub->next_number++;
    self->socket.fd = -1;
    self->dial = (struct io_dial){.dialer = &hub->dialer,
                                  .first_round_ms = ADDRESS_MS,
                                  .connect = connect_to,
                                  .failed = give_up,
                                  .ctx = self};
    /* One for each endpoint, so that a name that gets no answer holds up no other. */
    hub->dialer.own_threads += hub->dialer.own_threads < LOOKUP_THREADS_MAX;
    if (!bad &&
        (config->tunnels == TUNNEL_ALL || (config->tunnels == TUNNEL_TLS && self->endpoint.tls)))
        self->tunnel = tunnel_new(&self->endpoint);
    if (bad)
        (void)snprintf(self->failure, sizeof(self->failure),
                       "dial tcp: address %.200s: bad address", self->endpoint.text);
    list_push(&hub->conns, &self->hub_node);
}

void endpoint_conn_bar(struct endpoint_conn *self, const char *reason)
{
    self->bad = self->is_barred = true;
    (void)snprintf(self->failure, sizeof(self->failure), "%s", reason);
}

void endpoint_conn_init_successor(struct endpoint_conn *self, const struct endpoint_conn *old)
{
    struct endpoint endpoint;
    CHECK(err_ok(endpoint_parse(bytes_str(old->endpoint.text), &endpoint)));
    endpoint.tls = old->endpoint.tls;
    endpoint_conn_init(self, old->hub, old->config, &endpoint, false);
    self->number = old->number;
    self->dial.addresses = old->dial.addresses; /* in case no name server answers */
    self->health = old->health;
    self->health.probe = NULL;
    self->was_ever_up = true;
    if (old->state == ENDPOINT_CONN_USED_UP) /* a server may say GOAWAY to every connection */
        self->not_before_ms = old->up_ms + AFTER_UP_MS;
    hub_touch(self->hub);
}

void endpoint_conn_done(struct endpoint_conn *self)
{
    endpoint_conn_disconnect(self);
    list_remove(&self->hub_node);
    tunnel_free(self->tunnel);
    endpoint_done(&self->endpoint);
}
