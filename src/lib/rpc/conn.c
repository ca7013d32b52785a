#include "rpc/conn_internal.h"

#include "base/check.h"

static const uint8_t preface[H2_PREFACE_BYTES + 1] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/* A closing connection is cut after this time if the peer does not read our last bytes. */

static void timer_fire(struct pool_timer *timer);

struct rpc_conn *rpc_conn_new(struct rpc_pool *pool, enum rpc_transport transport,
                              const struct rpc_handler *handler, void *ctx)
{
    struct rpc_conn *self = POOL_NEW(pool, struct rpc_conn);
    self->pool = pool;
    self->handler = handler;
    self->ctx = ctx;
    self->transport = transport;
    self->born_ms = self->last_read_ms = pool_now_ms(pool);
    out_init(&self->out, pool);
    pool_timer_init(&self->timer, timer_fire);
    conn_timer_by(self, self->born_ms + pool->limits.preface_timeout_ms);
    pool->connection_count++;
    return self;
}

void rpc_conn_free(struct rpc_conn *self)
{
    if (!self)
        return;
    CHECK(!self->busy);
    self->closing = self->failed = true;
    self->active = true; /* suppresses further conn_active events */
    if (self->h2)
        h2_server_free(self->h2);
    if (self->h1)
        h1_server_free(self->h1);
    CHECK(self->open_count == 0);
    pool_timer_clear(self->pool, &self->timer);
    out_done(&self->out);
    self->pool->connection_count--;
    pool_release(self->pool, self);
}

bool rpc_conn_has_small_windows(const struct rpc_conn *self)
{
    return self->h2 && self->h2->link.window.is_small;
}

bool rpc_conn_may_exceed_windows(const struct rpc_conn *self)
{
    return self->h2 && h2_window_is_ahead(&self->h2->link);
}

void *rpc_conn_ctx(const struct rpc_conn *self)
{
    return self->ctx;
}

/* ---- time ------------------------------------------------------------------------------- */

static uint64_t due_ms(const struct rpc_conn *self)
{
    if (self->closing)
        return conn_closing_due_ms(self);
    switch (self->protocol) {
    case CONN_HTTP2:
        return h2_server_due_ms(self->h2);
    case CONN_HTTP1:
        return h1_server_due_ms(self->h1);
    case CONN_SNIFFING:
    default:
        return self->born_ms + self->pool->limits.preface_timeout_ms;
    }
}

/* An owner that waits for a full socket has had its event already. It gets another one, or it would
 * keep the connection until the client reads. */
static void touch_again(struct rpc_conn *self)
{
    self->active = false;
    conn_touch(self);
}

static void timer_fire(struct pool_timer *timer)
{
    struct rpc_conn *self = LIST_ENTRY(timer, struct rpc_conn, timer);
    uint64_t now_ms = pool_now_ms(self->pool);
    if (self->failed)
        return;
    if (self->closing || self->protocol == CONN_SNIFFING) {
        if (now_ms >= due_ms(self)) {
            self->failed = true;
            touch_again(self);
            return;
        }
    } else if (self->protocol == CONN_HTTP2) {
        h2_server_tick(self->h2, now_ms);
    } else {
        h1_server_tick(self->h1, now_ms);
    }
    if (!self->failed)
        conn_timer_by(self, due_ms(self));
    if (rpc_conn_wants_write(self) || rpc_conn_finished(self))
        touch_again(self);
}

/* ---- input ------------------------------------------------------------------------------ */

/* Looks for the HTTP/2 preface. Returns true once the protocol is known and has the bytes so
 * far. */
static bool sniff(struct rpc_conn *self, struct bytes *in)
{
    size_t n = H2_PREFACE_BYTES - self->sniffed;
    if (n > in->len)
        n = in->len;
    bool http2 =
        memcmp(in->data, preface + self->sniffed, n) == 0 || self->transport == RPC_TLS_HTTP2;
    if (http2 && self->sniffed + n < H2_PREFACE_BYTES && self->transport != RPC_TLS_HTTP2) {
        self->sniffed += (unsigned)n;
        return false;
    }
    struct bytes kept = bytes_of(preface, self->sniffed);
    if (http2) {
        self->protocol = CONN_HTTP2;
        h2_server_new(self);
        if (kept.len)
            h2_server_read(self->h2, kept);
    } else {
        self->protocol = CONN_HTTP1;
        h1_server_new(self);
        if (kept.len)
            h1_server_read(self->h1, kept);
    }
    return true;
}

void rpc_conn_read(struct rpc_conn *self, struct bytes in, uint64_t now_ms)
{
    pool_set_now(self->pool, now_ms);
    self->last_read_ms = pool_now_ms(self->pool);
    if (self->closing || self->failed || in.len == 0)
        return;
    CHECK(!self->busy);
    self->busy = true;
    if (self->protocol != CONN_SNIFFING || sniff(self, &in)) {
        if (self->protocol == CONN_HTTP2) {
            h2_server_read(self->h2, in);
            if (!self->failed) {
                h2_server_deliver(self->h2);
                h2_window_check(&self->h2->link);
            }
        } else {
            h1_server_read(self->h1, in);
        }
        conn_timer_by(self, due_ms(self));
    }
    self->busy = false;
    if (rpc_conn_wants_write(self) || rpc_conn_finished(self))
        conn_touch(self);
}

void rpc_conn_read_end(struct rpc_conn *self, uint64_t now_ms)
{
    pool_set_now(self->pool, now_ms);
    self->read_end = true;
    if (self->protocol == CONN_HTTP1 && !self->failed) {
        self->busy = true;
        h1_server_read_end(self->h1);
        self->busy = false;
    } else {
        self->failed = true;
    }
    conn_touch(self);
}

bool rpc_conn_wants_read(const struct rpc_conn *self)
{
    if (self->closing || self->failed || self->read_end)
        return false;
    switch (self->protocol) {
    case CONN_HTTP2:
        return h2_server_wants_read(self->h2);
    case CONN_HTTP1:
        return h1_server_wants_read(self->h1);
    case CONN_SNIFFING:
    default:
        return true;
    }
}

/* ---- output ----------------------------------------------------------------------------- */

size_t rpc_conn_output(struct rpc_conn *self, struct iovec *iov, unsigned iov_max,
                       unsigned *ret_iov_count)
{
    *ret_iov_count = 0;
    if (self->failed)
        return 0;
    CHECK(!self->busy);
    self->busy = true;
    if (self->protocol == CONN_HTTP2) {
        h2_server_release(self->h2);
        h2_server_deliver(self->h2);
        h2_link_pump(&self->h2->link);
        if (h2_pings_release(self->h2))
            h2_link_pump(&self->h2->link);
        self->failed |= self->h2->link.failed;
        /* Streams whose last frame is now in the queue are closed. */
        h2_server_deliver(self->h2);
    } else if (self->protocol == CONN_HTTP1) {
        h1_server_deliver(self->h1);
    }
    size_t n = out_show(&self->out, iov, iov_max, ret_iov_count);
    if (self->out.broken) {
        self->failed = true;
        *ret_iov_count = 0;
        n = 0;
    }
    self->busy = false;
    if (n == 0) {
        /* Handlers may have queued more output, so mark the connection active again. Bytes
         * that are in the queue already wait for their data source. */
        self->active = false;
        if (self->out.bytes == 0 && rpc_conn_wants_write(self))
            conn_touch(self);
    }
    return n;
}

void rpc_conn_wrote(struct rpc_conn *self, size_t n)
{
    CHECK(!self->busy);
    self->busy = true;
    out_wrote(&self->out, n);
    if (n > 0)
        self->closing_since_ms = pool_now_ms(self->pool);
    if (self->protocol == CONN_HTTP1)
        h1_server_deliver(self->h1);
    self->busy = false;
    if (!rpc_conn_wants_write(self) && !rpc_conn_finished(self))
        self->active = false;
}

void rpc_conn_postpone(struct rpc_conn *self)
{
    self->active = false;
}

bool rpc_conn_wants_write(const struct rpc_conn *self)
{
    if (self->failed)
        return false;
    if (self->out.bytes > 0)
        return true;
    return self->protocol == CONN_HTTP2 &&
           (!list_empty(&self->h2->link.work) || h2_server_releases(self->h2) ||
            h2_link_wants_write(&self->h2->link));
}

bool rpc_conn_finished(const struct rpc_conn *self)
{
    if (self->failed)
        return true;
    if (rpc_conn_wants_write(self))
        return false;
    return self->closing || (self->protocol == CONN_HTTP2 && h2_server_finished(self->h2));
}

void rpc_conn_shutdown(struct rpc_conn *self)
{
    if (self->shutdown || self->failed)
        return;
    self->shutdown = true;
    if (self->protocol == CONN_HTTP2)
        h2_server_shutdown(self->h2);
    else if (self->protocol == CONN_HTTP1)
        h1_server_shutdown(self->h1);
    else
        conn_close_soon(self);
    conn_touch(self);
}

bool rpc_conn_takes_calls(const struct rpc_conn *self)
{
    return !self->shutdown || (self->protocol == CONN_HTTP2 && !self->h2->goaway_final);
}

unsigned rpc_conn_open_count(const struct rpc_conn *self)
{
    return self->open_count;
}

size_t rpc_conn_unsent_bytes(const struct rpc_conn *self)
{
    return self->out.bytes + (self->h2 ? self->h2->link.unsent_bytes : 0);
}
