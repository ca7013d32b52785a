/* How a member treats the failures of calls on descriptors and sockets:
 *  - setrlimit(RLIMIT_NOFILE): The member raises the soft limit to the hard one if it can. It
 *    reserves 150 descriptors for files and peers, or half if there are fewer than 300. Further
 *    clients wait until a connection ends.
 *  - `accept4`: Without a descriptor, the member uses a spare one to accept and close the
 *    connection. If that fails too, or after ENOMEM or ENOBUFS, it pauses for 100 ms. Other errors
 *    affect only that connection.
 *  - `bind`, `listen`: The start fails before any data is written.
 *  - `sendmsg`, `recv`: Any error except EAGAIN ends the connection.
 *  - `sendto` to systemd: The member repeats READY=1 each second, and its status at the next
 *    change. It never blocks.
 *  - `getaddrinfo`: After EAI_AGAIN or EAI_SYSTEM the member asks again later. Other errors
 *    mean that the name does not exist. */
#include "io/socket.h"

#include "base/check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <uv.h>

/* An idle peer that is gone is noticed after a minute. */
#define KEEPALIVE_S          30
#define KEEPALIVE_INTERVAL_S 10
#define KEEPALIVE_PROBES     3
/* A peer that acknowledges nothing for this long is considered dead. */
#define SILENCE_MS   20000u
#define SILENT_SENDS 3
/* After we close our side, the peer's bytes are discarded until it pauses for PARTING_IDLE_MS, or
 * for PARTING_MS in total. */
#define PARTING_IDLE_MS 5000u
#define PARTING_MS      30000u
#define PARTING_MAX     128u /* per loop, because each holds a descriptor */

struct io_poll {
    uv_poll_t handle;
    struct io_socket *socket; /* NULL: closed, the handle is on its way out, or parting */
    struct parting *parting;  /* NULL, except after io_socket_part */
    bool is_muted;            /* not polled until its owner takes it from the ready list */
};

struct parting {
    struct io_poll *poll;
    struct io_loop *loop;
    struct list node;
    struct io_timer timer;
    uint64_t until_ms;
    int fd;
    bool heard; /* since the timer was set */
};

/* ---- readiness --------------------------------------------------------------------------------
 */

static void mark(struct io_socket *self, unsigned ready)
{
    self->ready |= ready;
    io_socket_requeue(self);
}

static void poll_arm(struct io_socket *self);
static void part_read(struct parting *parting);

/* Only the kernel's events wake the loop, and the owner's turn in this pass may be over. */
static void mark_buffered(struct io_socket *self)
{
    if (!(self->want & IO_READY_READ) && !self->broken) {
        self->ready &= ~(unsigned)IO_READY_READ;
        return;
    }
    mark(self, IO_READY_READ);
    io_loop_wake(self->loop);
}

void io_socket_set_buffered(struct io_socket *self, bool buffered)
{
    self->buffered = buffered;
    if (buffered || self->broken) /* the kernel does not report a broken socket again */
        mark_buffered(self);
}

void io_socket_handshake(struct io_socket *self, uint64_t deadline_ms)
{
    if (!err_ok(self->error))
        return; /* connect has failed at once */
    self->handshaking = true;
    if (deadline_ms)
        io_loop_timer_at(self->loop, &self->timer, deadline_ms);
    if (self->connecting)
        return;
    self->ready = 0;
    list_remove(&self->ready_node);
    self->transport->handshake(self);
}

void io_socket_handshake_wait(struct io_socket *self, unsigned want)
{
    self->want = want;
    poll_arm(self);
}

void io_socket_handshake_end(struct io_socket *self, err result)
{
    self->handshaking = false;
    self->error = result;
    io_loop_timer_stop(self->loop, &self->timer);
    io_socket_handshake_wait(self, err_ok(result) ? IO_READY_READ : 0);
    mark(self, err_ok(result) ? IO_READY_CONNECTED | IO_READY_WRITE : IO_READY_FAILED);
}

static err connect_result(int number)
{
    switch (number) {
    case 0:
        return OK;
    case ECONNREFUSED:
        return ERR_REFUSED;
    case ETIMEDOUT:
        return ERR_TIMED_OUT;
    case EHOSTUNREACH:
    case ENETUNREACH:
    case EHOSTDOWN:
        return ERR_UNREACHABLE;
    default:
        return err_from_errno(number);
    }
}

static void connect_end(struct io_socket *self, int number)
{
    self->connecting = false;
    if (number == 0 && self->handshaking)
        self->transport->handshake(self);
    else
        io_socket_handshake_end(self, connect_result(number));
}

static int socket_error(int fd)
{
    int number = 0;
    socklen_t len = sizeof(number);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &number, &len))
        return errno;
    return number;
}

/* Whether the peer's kernel has stopped answering. A closed window does not count: a live kernel
 * answers probes however slowly its process reads. TCP_USER_TIMEOUT would cut slow readers too. */
static bool peer_silent(int fd, bool *ret_waits)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);
    int queued = 0; /* sent or not, and not acknowledged */
    *ret_waits = false;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) || ioctl(fd, SIOCOUTQ, &queued))
        return false;
    *ret_waits = queued > 0;
    return *ret_waits && info.tcpi_last_ack_recv >= SILENCE_MS &&
           (info.tcpi_retransmits >= SILENT_SENDS || info.tcpi_probes >= SILENT_SENDS);
}

uint64_t io_socket_quiet_ms(const struct io_socket *self)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);
    return getsockopt(self->fd, IPPROTO_TCP, TCP_INFO, &info, &len) ? 0 : info.tcpi_last_data_recv;
}

static void on_timer(void *ctx)
{
    struct io_socket *self = ctx;
    bool waits;
    if (self->connecting || self->handshaking) {
        connect_end(self, ETIMEDOUT);
    } else if (peer_silent(self->fd, &waits)) {
        self->broken = true;
        mark(self, IO_READY_READ | IO_READY_WRITE);
    } else if (waits) {
        io_loop_timer_after(self->loop, &self->timer, SILENCE_MS / 4);
    }
}

/* libuv asks the kernel again, up to 48 times, while it gets a full batch of 1,024 sockets. Sockets
 * that wait for their turn are reported each time, so a crowd would leave a pass no time to read.
 */
static void mute_in_a_crowd(struct io_socket *self)
{
    constexpr unsigned REPEATS_MAX = 1024;
    static thread_local uint64_t pass_ms;
    static thread_local unsigned repeats;
    uint64_t now_ms = io_loop_now_ms(self->loop); /* it stands still while the loop polls */
    repeats = now_ms == pass_ms ? repeats + 1 : 1;
    pass_ms = now_ms;
    if (repeats <= REPEATS_MAX)
        return;
    CHECK(uv_poll_stop(&self->poll->handle) == 0);
    self->poll->is_muted = true;
}

static void on_poll(uv_poll_t *handle, int status, int events)
{
    struct io_poll *poll = handle->data;
    struct io_socket *self = poll->socket;
    if (poll->parting)
        part_read(poll->parting);
    if (!self)
        return;
    if (self->connecting) {
        connect_end(self, socket_error(self->fd));
        return;
    }
    if (self->handshaking) {
        self->transport->handshake(self); /* its next read or write meets an error, if any */
        return;
    }
    if (status < 0) {
        self->broken = true; /* libuv has stopped watching it */
        mark(self, IO_READY_READ | IO_READY_WRITE);
        return;
    }
    unsigned ready = 0;
    if (events & (UV_READABLE | UV_DISCONNECT))
        ready |= IO_READY_READ;
    if (events & UV_WRITABLE)
        ready |= IO_READY_WRITE;
    if (!list_empty(&self->ready_node))
        mute_in_a_crowd(self);
    if (ready)
        mark(self, ready);
}

static void poll_arm(struct io_socket *self)
{
    int events = 0;
    self->poll->is_muted = false;
    if (self->want & IO_READY_READ)
        events |= UV_READABLE;
    if (self->want & IO_READY_WRITE)
        events |= UV_WRITABLE;
    if (events)
        CHECK(uv_poll_start(&self->poll->handle, events, on_poll) == 0);
    else
        CHECK(uv_poll_stop(&self->poll->handle) == 0);
}

void io_socket_want(struct io_socket *self, unsigned want)
{
    CHECK(self->fd >= 0);
    if (self->want == want || self->connecting || self->handshaking || self->broken)
        return;
    self->want = want;
    poll_arm(self);
    if (self->buffered)
        mark_buffered(self);
}

struct io_socket *io_socket_take_ready(struct list *ready)
{
    struct list *node = list_pop(ready);
    struct io_socket *socket = node ? LIST_ENTRY(node, struct io_socket, ready_node) : NULL;
    if (socket && socket->fd >= 0 && socket->poll->is_muted)
        poll_arm(socket);
    return socket;
}

void io_socket_requeue(struct io_socket *self)
{
    if (list_empty(&self->ready_node))
        list_push(self->ready_list, &self->ready_node);
}

/* ---- birth and death
 * ----------------------------------------------------------------------------- */

static void on_closed(uv_handle_t *handle)
{
    free(handle->data);
}

/* Options that only help: a socket without them still works. */
void io_socket_tune(int fd)
{
    int on = 1, keep_s = KEEPALIVE_S, interval_s = KEEPALIVE_INTERVAL_S, probes = KEEPALIVE_PROBES;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &keep_s, sizeof(keep_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval_s, sizeof(interval_s));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof(probes));
}

/* SO_SNDBUF would also bound the bytes in flight, and so slow down long links. */
void io_socket_limit_unsent(struct io_socket *self, size_t bytes)
{
    if (bytes <= INT_MAX)
        (void)setsockopt(self->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){(int)bytes}, sizeof(int));
}

static err socket_init(struct io_socket *self, struct io_loop *loop, int fd, struct list *ready)
{
    *self = (struct io_socket){.loop = loop,
                               .ready_list = ready,
                               .fd = fd,
                               .transport = &io_transport_plain,
                               .owner = self->owner};
    list_init(&self->ready_node);
    io_timer_init(&self->timer, on_timer, self);
    self->poll = calloc(1, sizeof(*self->poll));
    CHECK(self->poll);
    self->poll->socket = self;
    if (uv_poll_init(io_loop_uv(loop), &self->poll->handle, fd)) {
        free(self->poll);
        (void)close(fd);
        self->fd = -1;
        return ERR_IO;
    }
    self->poll->handle.data = self->poll;
    return OK;
}

err io_socket_adopt(struct io_socket *self, struct io_loop *loop, int fd, struct list *ready)
{
    TRY(socket_init(self, loop, fd, ready));
    self->want = IO_READY_READ;
    poll_arm(self);
    return OK;
}

err io_socket_connect(struct io_socket *self, struct io_loop *loop, const struct io_address *to,
                      uint64_t deadline_ms, struct list *ready)
{
    return io_socket_connect_from(self, loop, NULL, to, deadline_ms, ready);
}

err io_socket_connect_from(struct io_socket *self, struct io_loop *loop,
                           const struct io_address *from, const struct io_address *to,
                           uint64_t deadline_ms, struct list *ready)
{
    int fd = socket(to->storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return errno == EMFILE || errno == ENFILE ? ERR_LIMIT : err_from_errno(errno);
    if (from && bind(fd, (const struct sockaddr *)&from->storage, from->len)) {
        err e = err_from_errno(errno);
        (void)close(fd);
        return e;
    }
    TRY(socket_init(self, loop, fd, ready));
    io_socket_tune(fd);
    int r;
    do
        r = connect(fd, (const struct sockaddr *)&to->storage, to->len);
    while (r && errno == EINTR);
    if (r == 0 || errno != EINPROGRESS) {
        connect_end(self, r ? errno : 0);
        return OK;
    }
    self->connecting = true;
    self->want = IO_READY_WRITE;
    poll_arm(self);
    if (deadline_ms)
        io_loop_timer_at(loop, &self->timer, deadline_ms);
    return OK;
}

static void transport_finish(struct io_socket *self)
{
    if (self->transport->finish)
        self->transport->finish(self);
}

/* Detaches the socket from its owner, but keeps the handle and the descriptor. */
static void let_go(struct io_socket *self)
{
    if (self->transport->close)
        self->transport->close(self);
    self->transport = &io_transport_plain;
    io_loop_timer_stop(self->loop, &self->timer);
    list_remove(&self->ready_node);
    self->poll->socket = NULL;
    self->fd = -1;
    self->ready = 0;
}

static void poll_close(struct io_poll *poll)
{
    CHECK(uv_poll_stop(&poll->handle) == 0);
    uv_close((uv_handle_t *)&poll->handle, on_closed);
}

int io_socket_release(struct io_socket *self)
{
    int fd = self->fd;
    self->transport = &io_transport_plain;
    let_go(self);
    poll_close(self->poll);
    return fd;
}

void io_socket_close(struct io_socket *self)
{
    if (self->fd < 0)
        return;
    int fd = self->fd;
    transport_finish(self);
    let_go(self);
    poll_close(self->poll);
    (void)close(fd);
}

void io_socket_shutdown(struct io_socket *self)
{
    if (self->fd < 0)
        return;
    transport_finish(self);
    (void)shutdown(self->fd, SHUT_WR);
}

/* ---- parting ------------------------------------------------------------------------------ */

static void part_end(struct list *node)
{
    struct parting *parting = LIST_ENTRY(node, struct parting, node);
    io_loop_timer_stop(parting->loop, &parting->timer);
    list_remove(&parting->node);
    io_loop_partings(parting->loop)->count--;
    parting->poll->parting = NULL;
    poll_close(parting->poll);
    (void)close(parting->fd);
    free(parting);
}

static void part_read(struct parting *parting)
{
    /* With MSG_TRUNC, TCP drops the bytes without a copy. A Unix socket needs the buffer. */
    uint8_t dropped[IO_READ_BYTES_MAX];
    ssize_t n = recv(parting->fd, dropped, sizeof(dropped), MSG_TRUNC);
    parting->heard |= n > 0;
    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
        part_end(&parting->node);
}

static void on_parting_timer(void *ctx)
{
    struct parting *parting = ctx;
    if (!parting->heard || io_loop_now_ms(parting->loop) >= parting->until_ms) {
        part_end(&parting->node);
        return;
    }
    parting->heard = false;
    io_loop_timer_after(parting->loop, &parting->timer, PARTING_IDLE_MS);
}

void io_socket_part(struct io_socket *self)
{
    if (self->fd < 0)
        return;
    struct io_poll *poll = self->poll;
    struct io_loop *loop = self->loop;
    transport_finish(self);
    if (self->broken || io_loop_partings(loop)->count >= PARTING_MAX ||
        shutdown(self->fd, SHUT_WR) || uv_poll_start(&poll->handle, UV_READABLE, on_poll)) {
        io_socket_close(self);
        return;
    }
    struct parting *parting = poll->parting = malloc(sizeof(*parting));
    CHECK(parting);
    *parting = (struct parting){.poll = poll, .loop = loop, .fd = self->fd};
    let_go(self);
    parting->until_ms = io_loop_now_ms(loop) + PARTING_MS;
    struct io_partings *all = io_loop_partings(loop);
    list_push(&all->list, &parting->node);
    all->count++;
    all->end = part_end;
    io_timer_init(&parting->timer, on_parting_timer, parting);
    io_loop_timer_after(loop, &parting->timer, PARTING_IDLE_MS);
}

static err name_of(int r, struct io_address *address, struct io_address *ret_address)
{
    if (r)
        return err_from_errno(errno);
    io_address_unmap(address);
    *ret_address = *address;
    return OK;
}

err io_socket_peer(const struct io_socket *self, struct io_address *ret_address)
{
    struct io_address address = {.len = sizeof(address.storage)};
    int r = getpeername(self->fd, (struct sockaddr *)&address.storage, &address.len);
    return name_of(r, &address, ret_address);
}

err io_socket_local(const struct io_socket *self, struct io_address *ret_address)
{
    struct io_address address = {.len = sizeof(address.storage)};
    int r = getsockname(self->fd, (struct sockaddr *)&address.storage, &address.len);
    return name_of(r, &address, ret_address);
}

/* ---- bytes
 * ------------------------------------------------------------------------------------------ */

static err transfer_error(int number)
{
    switch (number) {
    case EPIPE:
    case ECONNRESET:
    case ETIMEDOUT:
    case ECONNABORTED:
    case ENOTCONN:
        return ERR_CLOSED;
    case ENOMEM:
    case ENOBUFS:
        return err_from_errno(number);
    default:
        return ERR_IO;
    }
}

static err plain_read(struct io_socket *self, void *to, size_t cap, size_t *ret_len)
{
    ssize_t n;
    do
        n = recv(self->fd, to, cap, 0);
    while (n < 0 && errno == EINTR);
    if (n > 0) {
        if (self->broken)
            mark(self, IO_READY_READ); /* libuv no longer reports on this socket */
        *ret_len = (size_t)n;
        return OK;
    }
    if (n == 0)
        return ERR_CLOSED;
    if (errno != EAGAIN)
        return transfer_error(errno);
    self->ready &= ~(unsigned)IO_READY_READ;
    return self->broken ? ERR_CLOSED : ERR_AGAIN;
}

static err plain_write(struct io_socket *self, const struct iovec *iov, size_t count,
                       size_t *ret_len)
{
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)iov,
                             .msg_iovlen = count < IOV_MAX ? count : IOV_MAX};
    ssize_t n;
    do
        n = sendmsg(self->fd, &message, MSG_NOSIGNAL);
    while (n < 0 && errno == EINTR);
    if (n >= 0) {
        *ret_len = (size_t)n;
        return OK;
    }
    if (errno != EAGAIN)
        return transfer_error(errno);
    self->ready &= ~(unsigned)IO_READY_WRITE;
    return self->broken ? ERR_CLOSED : ERR_AGAIN;
}

const struct io_transport io_transport_plain = {.read = plain_read, .write = plain_write};

err io_socket_write(struct io_socket *self, const struct iovec *iov, size_t count, size_t *ret_len)
{
    size_t wanted = 0, sent = 0;
    for (size_t i = 0; i < count; i++)
        wanted += iov[i].iov_len;
    if (wanted == 0) {
        *ret_len = 0;
        return OK;
    }
    err e = self->transport->write(self, iov, count, &sent);
    if (!err_ok(e) && !err_is(e, ERR_AGAIN))
        return e;
    unsigned want =
        sent < wanted ? self->want | IO_READY_WRITE : self->want & ~(unsigned)IO_READY_WRITE;
    io_socket_want(self, want);
    if (!self->timer.deadline.armed)
        io_loop_timer_after(self->loop, &self->timer, SILENCE_MS);
    TRY(e);
    *ret_len = sent;
    return OK;
}
