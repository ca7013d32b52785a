/* Moves bytes between a socket and its engine.
 *
 *  1. While `working` is set, a worker owns the engine. If the socket is closed meanwhile, the
 *     session is freed when the job returns.
 *  2. Bytes cannot be taken back once they are encrypted. If the kernel does not take all of their
 *     ciphertext, a write reports all of them as sent except the last one. So the owner waits for
 *     the socket, offers that byte again, and does not close before everything has left. */
#include "tls/socket_internal.h"

#include "base/check.h"
#include "tls/causes.h"

/* So much is encrypted for one system call. A client that does not read holds no more than this.
 * The ciphertext of 64 KiB would just exceed the largest segment that the kernel builds. */
#define BATCH_BYTES ((size_t)63 << 10)

struct tls_session {
    struct tls_engine engine;
    bool holds_last_byte;
    /* The handshake */
    struct io_socket *socket; /* NULL: closed while a worker had the engine */
    struct io_workers *workers;
    struct io_job job;
    bool working;
    err step; /* the result of the last step */
};

static const struct io_transport transport;

static void session_free(struct tls_session *self)
{
    tls_engine_done(&self->engine);
    free(self);
}

/* Fails: ERR_AGAIN if some output is left; as a plain write. */
static err flush(struct tls_session *self, struct io_socket *socket)
{
    struct buf *output = &self->engine.output;
    size_t sent;
    if (output->len == 0)
        return OK;
    TRY(io_transport_plain.write(socket, &(struct iovec){output->data, output->len}, 1, &sent));
    buf_consume(output, sent);
    if (output->len > 0)
        return ERR_AGAIN;
    buf_done(output);
    return OK;
}

/* An alert is sent if the kernel takes it now. Nothing depends on its arrival. */
static void flush_alert(struct tls_session *self, struct io_socket *socket)
{
    err ignored = flush(self, socket);
    (void)ignored;
}

/* ---- The handshake ----------------------------------------------------------------------- */

static void begin_traffic(struct tls_session *self, struct io_socket *socket)
{
    tls_context_track(self->engine.context, &self->engine.remote, socket->fd);
    io_socket_set_buffered(socket, tls_engine_has_input(&self->engine));
}

/* Sends what the last step has made, then waits or ends the handshake. */
static void after_step(struct tls_session *self)
{
    struct io_socket *socket = self->socket;
    err sent = flush(self, socket);
    if (!err_ok(self->engine.failed)) {
        io_socket_handshake_end(socket, self->engine.failed);
    } else if (err_is(sent, ERR_AGAIN)) {
        io_socket_handshake_wait(socket, IO_READY_WRITE);
    } else if (err_ok(sent) && !err_ok(self->step)) {
        io_socket_handshake_wait(socket, IO_READY_READ);
    } else {
        io_socket_handshake_end(socket, sent);
        if (err_ok(sent) && self->engine.remote.host)
            begin_traffic(self, socket); /* an accepted connection begins when it is adopted */
    }
}

static void step_work(struct io_job *job)
{
    struct tls_session *self = LIST_ENTRY(job, struct tls_session, job);
    self->step = tls_engine_handshake(&self->engine);
}

static void step_done(struct io_job *job)
{
    struct tls_session *self = LIST_ENTRY(job, struct tls_session, job);
    self->working = false;
    if (!self->socket)
        session_free(self);
    else if (self->socket->handshaking) /* else its deadline has passed */
        after_step(self);
}

static err receive(struct tls_session *self)
{
    uint8_t input[IO_READ_BYTES_MAX];
    size_t len;
    if (self->engine.remote.host && !self->engine.ssl)
        return OK; /* the client speaks first */
    TRY(io_transport_plain.read(self->socket, input, sizeof(input), &len));
    tls_engine_feed(&self->engine, bytes_of(input, len));
    return OK;
}

static void on_handshake(struct io_socket *socket)
{
    struct tls_session *self = socket->transport_state;
    CHECK(!self->working);
    err e = self->engine.output.len > 0 ? ERR_AGAIN : receive(self);
    if (err_is(e, ERR_AGAIN)) {
        after_step(self);
    } else if (!err_ok(e)) {
        io_socket_handshake_end(socket, e);
    } else if (self->workers) {
        self->working = true;
        io_socket_handshake_wait(socket, 0);
        io_workers_post(self->workers, &self->job);
    } else {
        step_work(&self->job);
        after_step(self);
    }
}

/* A server is a session without a host. */
static void begin_handshake(struct io_socket *socket, const struct tls_dial *how)
{
    struct tls_session *self = malloc(sizeof(*self));
    CHECK(self);
    *self =
        (struct tls_session){.socket = socket,
                             .workers = how->workers,
                             .job = {.work = step_work, .done = step_done, .loop = socket->loop},
                             .step = ERR_AGAIN};
    tls_engine_init(&self->engine, how->context, how->host, how->http2);
    socket->transport = &transport;
    socket->transport_state = self;
    io_socket_handshake(socket, how->deadline_ms);
}

void tls_socket_dial(struct io_socket *socket, const struct tls_dial *dial)
{
    CHECK(dial->context && dial->host);
    struct tls_dial how = *dial;
    char name[IO_ADDRESS_TEXT_BYTES_MAX];
    if (dial->unix_socket) {
        const char *slash = strrchr(dial->host, '/'), *last = slash ? slash + 1 : dial->host;
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(last, ":"), last);
        how.host = name;
    }
    begin_handshake(socket, &how);
}

void tls_socket_serve(struct io_socket *socket, struct tls_context *context,
                      struct io_workers *workers, bool http2)
{
    begin_handshake(socket,
                    &(struct tls_dial){.context = context, .workers = workers, .http2 = http2});
}

err tls_socket_adopt(struct io_socket *socket, struct io_loop *loop, int fd,
                     struct tls_session *session, struct list *ready)
{
    err e = io_socket_adopt(socket, loop, fd, ready);
    if (!session)
        return e;
    if (!err_ok(e)) {
        session_free(session);
        return e;
    }
    session->socket = socket;
    socket->transport = &transport;
    socket->transport_state = session;
    begin_traffic(session, socket);
    return OK;
}

/* ---- Traffic ----------------------------------------------------------------------------- */

/* A read either drains the engine or asks the kernel, never both. So a socket that marks itself
 * for buffered input cannot keep its owner from the other sockets. */
static err on_read(struct io_socket *socket, void *to, size_t cap, size_t *ret_len)
{
    struct tls_session *self = socket->transport_state;
    uint8_t input[BATCH_BYTES];
    size_t len = 0;
    if (atomic_load_explicit(&self->engine.remote.revoked, memory_order_relaxed)) {
        socket->buffered = false;
        return ERR_ACCESS;
    }
    if (!socket->buffered)
        TRY(io_transport_plain.read(socket, input, cap < BATCH_BYTES ? cap : BATCH_BYTES, &len));
    err e = tls_engine_decrypt(&self->engine, bytes_of(input, len), to, cap, ret_len);
    if (!self->holds_last_byte)
        flush_alert(self, socket);
    /* The end stays readable, as it does on a plain socket, but is announced only once. */
    if (err_ok(e) || err_is(e, ERR_AGAIN))
        io_socket_set_buffered(socket, tls_engine_has_input(&self->engine));
    else
        socket->buffered = true;
    return e;
}

static err on_write(struct io_socket *socket, const struct iovec *iov, size_t count,
                    size_t *ret_len)
{
    struct tls_session *self = socket->transport_state;
    TRY(flush(self, socket));
    size_t total = 0, taken = self->holds_last_byte ? 1 : 0;
    for (size_t i = 0; i < count; i++)
        total += iov[i].iov_len;
    struct tls_cursor cursor = {.iov = iov, .offset = taken};
    self->holds_last_byte = false;
    while (taken < total && !self->holds_last_byte) {
        size_t len = total - taken < BATCH_BYTES ? total - taken : BATCH_BYTES;
        TRY(tls_engine_encrypt(&self->engine, &cursor, len));
        err e = flush(self, socket);
        if (!err_ok(e) && !err_is(e, ERR_AGAIN))
            return e;
        self->holds_last_byte = !err_ok(e);
        taken += self->holds_last_byte ? len - 1 : len;
    }
    if (taken == 0)
        return ERR_AGAIN;
    *ret_len = taken;
    return OK;
}

static void on_finish(struct io_socket *socket)
{
    struct tls_session *self = socket->transport_state;
    if (self->working || self->holds_last_byte)
        return;
    tls_engine_close_notify(&self->engine);
    flush_alert(self, socket);
}

static void on_close(struct io_socket *socket)
{
    struct tls_session *self = TAKE(socket->transport_state);
    self->socket = NULL;
    if (self->working)
        return;
    tls_context_untrack(self->engine.context, &self->engine.remote);
    session_free(self);
}

static const struct io_transport transport = {.read = on_read,
                                              .write = on_write,
                                              .handshake = on_handshake,
                                              .finish = on_finish,
                                              .close = on_close};

/* ---- Questions --------------------------------------------------------------------------- */

bool tls_socket_is_secure(const struct io_socket *socket)
{
    return socket->transport == &transport;
}

const struct tls_engine *tls_socket_engine(const struct io_socket *socket)
{
    const struct tls_session *self = socket->transport_state;
    return tls_socket_is_secure(socket) && !self->working ? &self->engine : NULL;
}

bool tls_socket_is_http2(const struct io_socket *socket)
{
    const struct tls_engine *engine = tls_socket_engine(socket);
    return engine && engine->established && engine->http2;
}

bool tls_socket_common_name(const struct io_socket *socket, struct bytes *ret_name)
{
    const struct tls_engine *engine = tls_socket_engine(socket);
    if (!engine || !engine->established || !engine->remote.chain)
        return false;
    *ret_name = engine->common_name.len ? buf_bytes(&engine->common_name) : BYTES_LIT("");
    return true;
}

const char *tls_socket_failure(const struct io_socket *socket)
{
    const struct tls_engine *engine = tls_socket_engine(socket);
    if (!engine || !engine->ssl)
        return engine ? engine->remote.failure : NULL;
    if (atomic_load(&engine->remote.revoked))
        return "tls: the other side's certificate has been revoked, or its CA removed";
    if (engine->remote.failure)
        return engine->remote.failure;
    if (err_is(socket->error, ERR_TIMED_OUT))
        return "TLS handshake timeout";
    if (err_is(socket->error, ERR_CLOSED) && engine->remote.host)
        return "EOF (the server left during the TLS handshake; does it "
               "expect " TLS_CAUSE_PLAIN_SERVER "?)";
    return NULL;
}

bool tls_socket_is_remote_at_fault(const struct io_socket *socket)
{
    const struct tls_engine *engine = tls_socket_engine(socket);
    long code = engine && engine->ssl ? SSL_get_verify_result(engine->ssl) : X509_V_OK;
    return code == X509_V_ERR_CERT_HAS_EXPIRED || code == X509_V_ERR_HOSTNAME_MISMATCH;
}
