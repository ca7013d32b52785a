#include "peer/peer_conn.h"

#include "base/check.h"
#include "base/clock.h"
#include "flow/write.h"
#include "tls/causes.h"

#include <stdlib.h>

#define PEER_CONN_SLICE_NS      1000000
#define PEER_CONN_READS_A_PASS  4
#define PEER_CONN_WRITES_A_PASS 8
#define PEER_CONN_IOVECS        256
#define SWEEP_MS                1000
#define ACCEPTED_MAX            2048

enum conn_state { PEER_CONN_CONNECTING, PEER_CONN_OPEN, PEER_CONN_CLOSING };

struct peer_conn {
    struct list node;
    struct list output_node;
    struct peer_conn_net *net;
    struct io_socket socket;
    struct rpc_conn *http;     /* accepted */
    struct rpc_client *client; /* dialled and connected */
    struct http_fetch *fetch;
    struct bytes body; /* collected; it lies in the fetch until on_fetched has returned */
    const struct peer_conn_owner *owner; /* NULL: accepted, or given up */
    void *ctx;
    enum conn_state state;
    bool writable, is_rejected;
    err why;
    struct io_dial dial;
    uint64_t read_timeout_ms, stall_grace_ms;
    uint64_t stalled_ms; /* since when the socket takes nothing; 0: it does, or nothing waits */
    struct peer_url url; /* that is dialled, without its text */
};

static void mark_output(struct peer_conn *self)
{
    if (list_empty(&self->output_node))
        list_push(&self->net->output, &self->output_node);
}

/* Closes the connection in the next output stage. The first reason is kept. */
static void conn_fail(struct peer_conn *self, err why)
{
    if (self->state == PEER_CONN_CLOSING)
        return;
    self->state = PEER_CONN_CLOSING;
    self->why = why;
    io_dial_cancel(&self->dial);
    mark_output(self);
}

/* ---- HTTP's events ---------------------------------------------------------------------- */

void peer_conn_active(void *conn, struct rpc_conn *http)
{
    mark_output(conn);
}

static void client_active(void *ctx, struct rpc_client *client)
{
    mark_output(ctx);
}

static const struct rpc_client_handler client_handler = {.active = client_active};

static void on_response(void *ctx, struct http_fetch *fetch, unsigned status)
{
    struct peer_conn *self = ctx;
    self->fetch = fetch;
    if (self->owner && self->owner->response)
        self->owner->response(self->ctx, self, status);
}

static void on_body(void *ctx, struct http_fetch *fetch, struct bytes piece)
{
    struct peer_conn *self = ctx;
    if (self->owner && self->owner->body)
        self->owner->body(self->ctx, self, piece);
    else
        self->body = piece;
}

static void on_fetched(void *ctx, struct http_fetch *fetch, err result)
{
    struct peer_conn *self = ctx;
    if (self->owner && self->owner->fetched)
        self->owner->fetched(self->ctx, self, result);
    self->body = BYTES_NONE;
    self->fetch = self->fetch == fetch ? NULL : self->fetch;
    if (!err_ok(result) && !err_is(result, ERR_LIMIT))
        conn_fail(self, result);
}

static void on_writable(void *ctx, struct http_fetch *fetch)
{
    struct peer_conn *self = ctx;
    if (self->owner && self->owner->writable)
        self->owner->writable(self->ctx, self);
}

static const struct http_fetch_handler fetch_handler = {
    .response = on_response, .body = on_body, .writable = on_writable, .closed = on_fetched};

/* ---- Dialling --------------------------------------------------------------------------- */

static struct peer_conn *conn_new(struct peer_conn_net *net)
{
    struct peer_conn *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->net = net;
    self->socket = (struct io_socket){.fd = -1, .owner = self};
    list_init(&self->output_node);
    list_push(&net->conns, &self->node);
    return self;
}

static void report_tls_failure(struct peer_conn *self, const char *reason)
{
    const struct peer_dialer *dialer = self->net->dialer;
    if (!reason || !self->url.is_secure)
        return;
    self->is_rejected |= !tls_socket_is_remote_at_fault(&self->socket);
    if (self->owner && self->owner->tls_failed)
        self->owner->tls_failed(self->ctx, reason);
    else if (dialer && dialer->tls_failed)
        dialer->tls_failed(dialer->ctx, self->url.authority, reason);
}

static err connect_to(void *ctx, const struct io_address *to, uint64_t deadline_ms)
{
    struct peer_conn *self = ctx;
    struct peer_conn_net *net = self->net;
    const struct peer_dialer *dialer = net->dialer ? net->dialer : &(struct peer_dialer){0};
    if (self->url.is_secure && !dialer->tls) {
        report_tls_failure(self, "the URL is https, and this member has " TLS_CAUSE_PLAIN_MEMBER
                                 " settings");
        return ERR_UNSUPPORTED;
    }
    bool binds = dialer->from.len > 0 && dialer->from.storage.ss_family == to->storage.ss_family;
    TRY(io_socket_connect_from(&self->socket, net->loop, binds ? &dialer->from : NULL, to,
                               deadline_ms, &net->ready));
    if (self->url.is_secure)
        tls_socket_dial(&self->socket, &(struct tls_dial){.context = dialer->tls,
                                                          .workers = dialer->handshakes,
                                                          .host = self->url.host,
                                                          .unix_socket = self->url.is_unix,
                                                          .deadline_ms = deadline_ms});
    return OK;
}

static void address_failed(struct peer_conn *self, err why)
{
    report_tls_failure(self, tls_socket_failure(&self->socket));
    io_socket_close(&self->socket);
    if (self->state == PEER_CONN_CLOSING)
        return;
    self->why = why;
    io_dial_next(&self->dial, why);
}

/* A refusal shows that the member is gone. A later address that this host cannot even try must
 * not hide that. */
static void dial_failed(void *ctx, err why)
{
    struct peer_conn *self = ctx;
    conn_fail(self, err_ok(self->why) ? why : self->why);
}

struct peer_conn *peer_conn_dial(struct peer_conn_net *net, const struct peer_conn_dial *dial)
{
    struct peer_conn *self = conn_new(net);
    self->owner = dial->owner;
    self->ctx = dial->ctx;
    self->read_timeout_ms = dial->read_timeout_ms;
    self->stall_grace_ms = dial->stall_grace_ms;
    self->url = *dial->url;
    self->url.text = NULL;
    self->dial = (struct io_dial){.dialer = &net->io_dialer,
                                  .timeout_ms = dial->dial_timeout_ms,
                                  .connect = connect_to,
                                  .failed = dial_failed,
                                  .ctx = self};
    io_dial_start(&self->dial, self->url.host, self->url.port, self->url.is_unix);
    return self;
}

static void conn_opened(struct peer_conn *self)
{
    struct rpc_client_config config = {.protocol = RPC_CLIENT_HTTP1,
                                       .authority = bytes_str(self->url.authority),
                                       .read_timeout_ms = self->read_timeout_ms};
    rpc_pool_set_now(self->net->pool, io_loop_now_ms(self->net->loop));
    self->client = rpc_client_new(self->net->pool, &config, &client_handler, self);
    self->state = PEER_CONN_OPEN;
    self->writable = true;
    if (self->owner && self->owner->opened)
        self->owner->opened(self->ctx, self);
}

/* ---- Accepting -------------------------------------------------------------------------- */

/* Closes the oldest idle connection, so that idle strangers cannot lock members out. */
static bool evict_idle(struct peer_conn_net *net)
{
    LIST_FOREACH (node, &net->conns) {
        struct peer_conn *conn = LIST_ENTRY(node, struct peer_conn, node);
        if (conn->http && conn->state == PEER_CONN_OPEN && rpc_conn_open_count(conn->http) == 0) {
            conn_fail(conn, ERR_LIMIT);
            return true;
        }
    }
    return false;
}

struct peer_conn *peer_conn_accept(struct peer_conn_net *net, int fd, struct tls_session *session)
{
    struct peer_conn *self = conn_new(net);
    err e = tls_socket_adopt(&self->socket, net->loop, fd, session, &net->ready);
    if (!err_ok(e)) {
        list_remove(&self->node);
        free(self);
        return NULL;
    }
    /* Streams are sent on accepted connections. Flow control cannot see a queue in the kernel. */
    io_socket_limit_unsent(&self->socket, FLOW_UNSENT_BYTES);
    self->writable = true;
    self->state = PEER_CONN_OPEN;
    rpc_pool_set_now(net->pool, io_loop_now_ms(net->loop));
    self->http = rpc_conn_new(net->pool, RPC_PLAIN, net->handler, self);
    if (++net->accepted_count > net->accepted_max && !evict_idle(net)) {
        conn_fail(self, ERR_LIMIT);
        return NULL;
    }
    return self;
}

/* ---- In and out ------------------------------------------------------------------------- */

static void update_want(struct peer_conn *self)
{
    if (self->state != PEER_CONN_OPEN || !self->http)
        return;
    bool read = rpc_conn_wants_read(self->http);
    unsigned want =
        (self->socket.want & ~(unsigned)IO_READY_READ) | (read ? (unsigned)IO_READY_READ : 0U);
    if (want != self->socket.want)
        io_socket_want(&self->socket, want);
}

static void read_end(struct peer_conn *self, err e)
{
    uint64_t now_ms = io_loop_now_ms(self->net->loop);
    io_socket_want(&self->socket, self->socket.want & ~(unsigned)IO_READY_READ);
    if (!err_is(e, ERR_CLOSED)) {
        report_tls_failure(self, tls_socket_failure(&self->socket));
        conn_fail(self, e);
    } else if (self->client) {
        rpc_client_read_end(self->client, now_ms);
        conn_fail(self, ERR_CLOSED);
    } else {
        rpc_conn_read_end(self->http, now_ms);
        mark_output(self);
    }
}

static void conn_read(struct peer_conn *self)
{
    struct peer_conn_net *net = self->net;
    for (unsigned i = 0; i < PEER_CONN_READS_A_PASS && self->state == PEER_CONN_OPEN; i++) {
        size_t len;
        err e = io_socket_read(&self->socket, net->read_buffer, sizeof(net->read_buffer), &len);
        if (err_is(e, ERR_AGAIN))
            break;
        if (!err_ok(e)) {
            read_end(self, e);
            break;
        }
        struct bytes in = bytes_of(net->read_buffer, len);
        uint64_t now_ms = io_loop_now_ms(net->loop);
        if (self->client)
            rpc_client_read(self->client, in, now_ms);
        else
            rpc_conn_read(self->http, in, now_ms);
        if (len < sizeof(net->read_buffer) || (self->http && !rpc_conn_wants_read(self->http)))
            break;
    }
    update_want(self);
}

static bool wants_write(const struct peer_conn *self)
{
    if (self->client)
        return rpc_client_wants_write(self->client);
    return self->http && rpc_conn_wants_write(self->http);
}

static bool is_finished(const struct peer_conn *self)
{
    return self->client ? rpc_client_finished(self->client)
                        : self->http && rpc_conn_finished(self->http);
}

/* One write. False: nothing left, or the socket is full. */
static bool conn_write(struct peer_conn *self)
{
    struct iovec iov[PEER_CONN_IOVECS];
    unsigned count;
    size_t bytes = self->client ? rpc_client_output(self->client, iov, PEER_CONN_IOVECS, &count)
                                : rpc_conn_output(self->http, iov, PEER_CONN_IOVECS, &count);
    if (bytes == 0)
        return false;
    size_t wrote = 0;
    err e = io_socket_write(&self->socket, iov, count, &wrote);
    if (self->client)
        rpc_client_wrote(self->client, wrote);
    else
        rpc_conn_wrote(self->http, wrote);
    if (wrote)
        self->stalled_ms = 0;
    if (!err_ok(e) && !err_is(e, ERR_AGAIN))
        conn_fail(self, e);
    self->writable = wrote == bytes;
    return self->writable && self->state == PEER_CONN_OPEN && wants_write(self);
}

/* Frees the connection. Its exchanges and its fetch end first, and then the owner is notified. */
static void conn_bury(struct peer_conn *self)
{
    struct peer_conn_net *net = self->net;
    self->state = PEER_CONN_CLOSING;
    if (self->http)
        net->accepted_count--;
    rpc_conn_free(self->http);
    rpc_client_free(self->client);
    io_dial_cancel(&self->dial);
    io_socket_close(&self->socket);
    list_remove(&self->node);
    list_remove(&self->output_node);
    if (self->owner)
        self->owner->closed(self->ctx, self, self->why);
    free(self);
}

/* Writes the connection's share of this pass. Returns true if it could write more. */
static bool conn_output(struct peer_conn *self)
{
    for (unsigned i = 0; i < PEER_CONN_WRITES_A_PASS; i++)
        if (self->state != PEER_CONN_OPEN || !self->writable || !conn_write(self))
            break;
    if (self->state == PEER_CONN_OPEN && is_finished(self))
        conn_fail(self, ERR_CLOSED);
    return self->state == PEER_CONN_OPEN && self->writable && wants_write(self);
}

bool peer_conn_net_output(struct peer_conn_net *self)
{
    struct list busy;
    list_init(&busy);
    /* Freeing a connection may close or dial others. Those join the end of the list, and may have
     * to wait for the next pass. */
    LIST_FOREACH_SAFE (node, after, &self->output) {
        struct peer_conn *conn = LIST_ENTRY(node, struct peer_conn, output_node);
        list_remove(node);
        bool more = conn_output(conn);
        list_remove(node); /* events may have put it back */
        if (conn->state == PEER_CONN_CLOSING) {
            conn_bury(conn);
            continue;
        }
        update_want(conn);
        if (more)
            list_push(&busy, node);
    }
    struct list *node;
    while ((node = list_pop(&busy)))
        list_push(&self->output, node);
    uint64_t next_ms = rpc_pool_next_ms(self->pool);
    if (next_ms == UINT64_MAX)
        io_loop_timer_stop(self->loop, &self->tick_timer);
    else
        io_loop_timer_at(self->loop, &self->tick_timer, next_ms);
    return !list_empty(&self->output);
}

static void conn_ready(struct peer_conn *self, unsigned ready)
{
    if (ready & IO_READY_FAILED) {
        address_failed(self, self->socket.error);
        return;
    }
    if ((ready & IO_READY_CONNECTED) && self->state == PEER_CONN_CONNECTING)
        conn_opened(self);
    if (self->state != PEER_CONN_OPEN)
        return;
    if (ready & IO_READY_WRITE) {
        self->writable = true;
        mark_output(self);
    }
    if (ready & IO_READY_READ)
        conn_read(self);
    if (is_finished(self))
        mark_output(self);
}

/* Closes connections whose peer has taken no bytes for too long. */
static void sweep(struct peer_conn_net *self)
{
    uint64_t now_ms = io_loop_now_ms(self->loop);
    LIST_FOREACH (node, &self->conns) {
        struct peer_conn *conn = LIST_ENTRY(node, struct peer_conn, node);
        if (conn->state != PEER_CONN_OPEN || conn->writable || !wants_write(conn))
            conn->stalled_ms = 0;
        else if (conn->stalled_ms == 0)
            conn->stalled_ms = now_ms;
        else if (now_ms - conn->stalled_ms > self->write_timeout_ms + conn->stall_grace_ms)
            conn_fail(conn, ERR_TIMED_OUT);
    }
}

bool peer_conn_net_input(struct peer_conn_net *self)
{
    uint64_t begin_ns = clock_mono_ns();
    if (self->tick_due) {
        self->tick_due = false;
        rpc_pool_tick(self->pool, io_loop_now_ms(self->loop));
    }
    if (self->sweep_due) {
        self->sweep_due = false;
        sweep(self);
        if (self->swept)
            self->swept(self->ctx);
    }
    struct io_socket *socket;
    while ((socket = io_socket_take_ready(&self->ready))) {
        unsigned ready = socket->ready;
        socket->ready = 0;
        conn_ready(socket->owner, ready);
        if (clock_mono_ns() - begin_ns > PEER_CONN_SLICE_NS)
            break;
    }
    return !list_empty(&self->ready);
}

/* ---- Life ------------------------------------------------------------------------------- */

void peer_conn_close(struct peer_conn *self)
{
    if (!self)
        return;
    self->owner = NULL;
    conn_fail(self, ERR_CLOSED);
}

bool peer_conn_is_certified(const struct peer_conn *self)
{
    struct bytes name;
    return self->socket.fd >= 0 && tls_socket_common_name(&self->socket, &name);
}

bool peer_conn_is_rejected(const struct peer_conn *self)
{
    return self->is_rejected;
}

const struct peer_url *peer_conn_url(const struct peer_conn *self)
{
    return &self->url;
}

bool peer_conn_usable(const struct peer_conn *self)
{
    return self->state == PEER_CONN_OPEN && self->client && rpc_client_usable(self->client);
}

bool peer_conn_is_looking_up(const struct peer_conn *self)
{
    return self->dial.is_looking_up;
}

err peer_conn_fetch(struct peer_conn *self, const struct http_fetch_start *start)
{
    if (!peer_conn_usable(self))
        return ERR_CLOSED;
    rpc_pool_set_now(self->net->pool, io_loop_now_ms(self->net->loop));
    struct http_fetch_start bounded = *start;
    if (!self->owner->body && !start->collect_bytes_max)
        bounded.collect_bytes_max = ANSWER_BYTES_MAX;
    TRY(http_fetch_start(self->client, &bounded, &fetch_handler, self, &self->fetch));
    mark_output(self);
    return OK;
}

void peer_conn_send(struct peer_conn *self, struct bytes piece)
{
    if (!self->fetch)
        return;
    http_fetch_send(self->fetch, piece);
    mark_output(self);
}

void peer_conn_send_end(struct peer_conn *self)
{
    if (!self->fetch)
        return;
    http_fetch_send_end(self->fetch);
    mark_output(self);
}

bool peer_conn_has_space(const struct peer_conn *self)
{
    return self->fetch && http_fetch_unsent_bytes(self->fetch) <
                              rpc_pool_limits(self->net->pool)->call_unsent_bytes_max;
}

struct bytes peer_conn_header(const struct peer_conn *self, const char *name)
{
    return self->fetch ? http_fetch_header(self->fetch, name) : BYTES_NONE;
}

struct bytes peer_conn_body(const struct peer_conn *self)
{
    return self->body;
}

unsigned peer_conn_status(const struct peer_conn *self)
{
    return self->fetch ? http_fetch_status(self->fetch) : 0;
}

struct peer_conn_net *peer_conn_net(const struct peer_conn *self)
{
    return self->net;
}

static void tick_fired(void *ctx)
{
    struct peer_conn_net *self = ctx;
    self->tick_due = true;
}

static void sweep_fired(void *ctx)
{
    struct peer_conn_net *self = ctx;
    self->sweep_due = true;
    io_loop_timer_lazy(self->loop, &self->sweep_timer, SWEEP_MS);
}

void peer_conn_net_init(struct peer_conn_net *self, struct io_loop *loop,
                        struct io_workers *workers, const struct rpc_limits *limits)
{
    memset(self, 0, sizeof(*self));
    self->loop = loop;
    io_dialer_init(&self->io_dialer, loop, workers);
    self->pool = rpc_pool_new(limits, io_loop_now_ms(loop));
    self->accepted_max = ACCEPTED_MAX;
    list_init(&self->conns);
    list_init(&self->output);
    list_init(&self->ready);
    io_timer_init(&self->tick_timer, tick_fired, self);
    io_timer_init(&self->sweep_timer, sweep_fired, self);
    io_loop_timer_lazy(loop, &self->sweep_timer, SWEEP_MS);
}

static bool run_input(void *net)
{
    return peer_conn_net_input(net);
}

static bool run_output(void *net)
{
    return peer_conn_net_output(net);
}

void peer_conn_net_add_stages(struct peer_conn_net *self, int input_order, int output_order)
{
    self->input_stage = (struct io_stage){.order = input_order, .run = run_input, .ctx = self};
    self->output_stage = (struct io_stage){.order = output_order, .run = run_output, .ctx = self};
    io_loop_stage_add(self->loop, &self->input_stage);
    io_loop_stage_add(self->loop, &self->output_stage);
}

void peer_conn_net_done(struct peer_conn_net *self)
{
    if (self->input_stage.run) {
        io_loop_stage_remove(self->loop, &self->input_stage);
        io_loop_stage_remove(self->loop, &self->output_stage);
    }
    /* No connection has an owner any more, so freeing one cannot affect another. */
    LIST_FOREACH_SAFE (node, after, &self->conns)
        conn_bury(LIST_ENTRY(node, struct peer_conn, node));
    io_dialer_done(&self->io_dialer);
    io_loop_timer_stop(self->loop, &self->tick_timer);
    io_loop_timer_stop(self->loop, &self->sweep_timer);
    rpc_pool_free(self->pool);
}
