/* Addresses and sockets, on loopback. */
#include "base/clock.h"
#include "io/socket.h"
#include "loop_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

/* ---- addresses
 * ------------------------------------------------------------------------------------ */

static void addresses_have_texts(void **state)
{
    struct io_address address, again;
    char text[IO_ADDRESS_TEXT_BYTES_MAX];
    assert_ok(io_address_parse("127.0.0.1", 80, &address));
    io_address_text(&address, text);
    assert_string_equal(text, "127.0.0.1:80");
    assert_ok(io_address_parse("127.0.0.1", 80, &again));
    assert_true(io_address_equal(&address, &again));
    assert_ok(io_address_parse("::1", 80, &address));
    assert_false(io_address_equal(&address, &again));
    io_address_text(&address, text);
    assert_string_equal(text, "[::1]:80");
    assert_ok(io_address_unix("/tmp/x.sock", &address));
    io_address_text(&address, text);
    assert_string_equal(text, "/tmp/x.sock");
    assert_err(io_address_parse("localhost", 80, &address), ERR_SYNTAX);
    assert_err(io_address_parse("1.2.3", 80, &address), ERR_SYNTAX);
    assert_err(io_address_parse("", 80, &address), ERR_SYNTAX);
    char path[200];
    memset(path, 'p', sizeof(path));
    path[199] = 0;
    assert_err(io_address_unix(path, &address), ERR_LIMIT);
}

/* ---- sockets
 * --------------------------------------------------------------------------------------- */

struct ends {
    struct io_listener *listener;
    struct list ready;
    struct io_socket client, server;
    bool accepted;
    unsigned accepted_count;
};

static void on_accepted(void *ctx, int fd, const struct io_address *peer)
{
    struct ends *self = ctx;
    self->accepted_count++;
    if (self->accepted) {
        (void)close(fd);
        return;
    }
    assert_ok(io_socket_adopt(&self->server, loop, fd, &self->ready));
    self->accepted = true;
}

static int fds_below; /* of the next listener */

static void ends_listen(struct ends *self, const struct io_address *address)
{
    *self = (struct ends){.client.fd = -1, .server.fd = -1};
    list_init(&self->ready);
    struct io_listener_config config = {.address = *address,
                                        .accepted = on_accepted,
                                        .ctx = self,
                                        .stage_order = 1,
                                        .fds_below = fds_below};
    assert_ok(io_listener_new(loop, &config, &self->listener));
}

static void ends_close(struct ends *self)
{
    io_socket_close(&self->client);
    io_socket_close(&self->server);
    io_listener_free(self->listener);
}

/* Takes what is ready; true where `which` has all of `bits`. */
static bool ready_has(struct ends *self, struct io_socket *which, unsigned bits)
{
    while (io_socket_take_ready(&self->ready)) {
    }
    return (which->ready & bits) == bits;
}

static void ends_connect(struct ends *self, const struct io_address *address)
{
    ends_listen(self, address);
    assert_ok(io_socket_connect(&self->client, loop, io_listener_address(self->listener),
                                clock_mono_ms() + DEADLINE_MS, &self->ready));
    RUN_UNTIL(self->accepted && ready_has(self, &self->client, IO_READY_CONNECTED));
}

static struct io_address loopback(void)
{
    struct io_address address;
    assert_ok(io_address_parse("127.0.0.1", 0, &address));
    return address;
}

static int option_of(int fd, int level, int name)
{
    int value;
    assert_int_equal(getsockopt(fd, level, name, &value, &(socklen_t){sizeof(value)}), 0);
    return value;
}

static void both_ends_have_tcp_options(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    ends_connect(&ends, &address);
    const int fds[] = {ends.client.fd, ends.server.fd};
    for (unsigned i = 0; i < 2; i++) {
        assert_true(option_of(fds[i], IPPROTO_TCP, TCP_NODELAY));
        assert_true(option_of(fds[i], SOL_SOCKET, SO_KEEPALIVE));
        assert_int_equal(option_of(fds[i], IPPROTO_TCP, TCP_KEEPIDLE), 30);
    }
    ends_close(&ends);
}

/* As under gVisor. */
static void a_connection_that_inherits_no_options_gets_them(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    int listener = dup(0), off = 0;
    close(listener); /* the next descriptor */
    ends_listen(&ends, &address);
    assert_int_equal(setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &off, sizeof(off)), 0);
    assert_int_equal(setsockopt(listener, SOL_SOCKET, SO_KEEPALIVE, &off, sizeof(off)), 0);
    assert_ok(io_socket_connect(&ends.client, loop, io_listener_address(ends.listener),
                                clock_mono_ms() + DEADLINE_MS, &ends.ready));
    RUN_UNTIL(ends.accepted);
    assert_true(option_of(ends.server.fd, IPPROTO_TCP, TCP_NODELAY));
    assert_true(option_of(ends.server.fd, SOL_SOCKET, SO_KEEPALIVE));
    ends_close(&ends);
}

/* More bytes than the kernel holds go through, in order, and then the end. */
static void bytes_flow_against_back_pressure(struct ends *ends)
{
    enum { TOTAL = 8 << 20 };
    static uint8_t out[65536], in[IO_READ_BYTES_MAX];
    for (unsigned i = 0; i < sizeof(out); i++)
        out[i] = (uint8_t)(i * 13 >> 3);
    size_t sent = 0, got = 0;
    bool blocked = false, ended = false;
    ends->client.ready |= IO_READY_WRITE;
    uint64_t until_ms = clock_mono_ms() + DEADLINE_MS;
    while (!ended) {
        assert_true(clock_mono_ms() < until_ms);
        while (sent < TOTAL && (ends->client.ready & IO_READY_WRITE)) {
            size_t at = sent % sizeof(out), n = 0;
            struct iovec iov = {out + at, sizeof(out) - at};
            err e = io_socket_write(&ends->client, &iov, 1, &n);
            if (err_is(e, ERR_AGAIN)) {
                blocked = true;
                break;
            }
            assert_ok(e);
            sent += n;
        }
        if (sent >= TOTAL)
            io_socket_shutdown(&ends->client);
        io_loop_run_once(loop, ends->server.ready & IO_READY_READ ? 0 : 100);
        (void)ready_has(ends, &ends->server, 0);
        if (!(ends->server.ready & IO_READY_READ))
            continue;
        size_t n = 0;
        err e = io_socket_read(&ends->server, in, sizeof(in), &n);
        ended = err_is(e, ERR_CLOSED);
        if (ended || err_is(e, ERR_AGAIN))
            continue;
        assert_ok(e);
        for (size_t i = 0; i < n; i++)
            if (in[i] != out[(got + i) % sizeof(out)])
                fail_msg("byte %zu is wrong", got + i);
        got += n;
    }
    assert_true(blocked);
    assert_int_equal(got, sent);
}

static void bytes_flow_over_tcp(void **state)
{
    struct ends ends;
    struct io_address address = loopback(), local, peer;
    ends_connect(&ends, &address);
    assert_ok(io_socket_local(&ends.client, &local));
    assert_ok(io_socket_peer(&ends.server, &peer));
    assert_true(io_address_equal(&local, &peer));
    bytes_flow_against_back_pressure(&ends);
    ends_close(&ends);
}

static void bytes_flow_over_a_unix_socket(void **state)
{
    struct ends ends;
    struct io_address address;
    char path[64];
    (void)snprintf(path, sizeof(path), "/tmp/coracle-loop-%d.sock", (int)getpid());
    assert_ok(io_address_unix(path, &address));
    ends_connect(&ends, &address);
    bytes_flow_against_back_pressure(&ends);
    struct io_listener *second;
    struct io_listener_config config = {.address = address, .accepted = on_accepted, .ctx = &ends};
    assert_err(io_listener_new(loop, &config, &second), ERR_EXISTS); /* somebody is there */
    ends_close(&ends);
    assert_int_equal(access(path, F_OK), -1);
}

static void a_dead_unix_path_is_replaced(void **state)
{
    struct ends ends;
    struct io_address address;
    char path[64];
    (void)snprintf(path, sizeof(path), "/tmp/coracle-dead-%d.sock", (int)getpid());
    assert_ok(io_address_unix(path, &address));
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address.storage, address.len), 0);
    close(fd);
    ends_connect(&ends, &address);
    ends_close(&ends);
}

static void a_taken_port_is_said(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    ends_listen(&ends, &address);
    struct io_listener *second;
    struct io_listener_config config = {
        .address = *io_listener_address(ends.listener), .accepted = on_accepted, .ctx = &ends};
    assert_err(io_listener_new(loop, &config, &second), ERR_EXISTS);
    ends_close(&ends);
}

static void a_refused_connect_fails_by_name(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    ends_listen(&ends, &address);
    address = *io_listener_address(ends.listener);
    io_listener_free(ends.listener);
    ends.listener = NULL;
    assert_ok(io_socket_connect(&ends.client, loop, &address, 0, &ends.ready));
    RUN_UNTIL(ready_has(&ends, &ends.client, IO_READY_FAILED));
    assert_err(ends.client.error, ERR_REFUSED);
    ends_close(&ends);
}

/* An address that is only taken refuses, until it listens. */
static void a_listener_that_waits_refuses(void **state)
{
    struct ends ends = {.client.fd = -1, .server.fd = -1};
    list_init(&ends.ready);
    io_loop_refresh(loop);
    struct io_listener_config config = {
        .address = loopback(), .flags = IO_LISTEN_LATER, .accepted = on_accepted, .ctx = &ends};
    assert_ok(io_listener_new(loop, &config, &ends.listener));
    struct io_address address = *io_listener_address(ends.listener);
    assert_ok(io_socket_connect(&ends.client, loop, &address, 0, &ends.ready));
    RUN_UNTIL(ready_has(&ends, &ends.client, IO_READY_FAILED));
    assert_err(ends.client.error, ERR_REFUSED);
    io_socket_close(&ends.client);
    assert_ok(io_listener_start(ends.listener));
    assert_ok(io_socket_connect(&ends.client, loop, &address, 0, &ends.ready));
    RUN_UNTIL(ends.server.fd >= 0);
    ends_close(&ends);
}

/* A listener whose queue is full lets connects hang. */
static void a_connect_that_hangs_ends_at_its_deadline(void **state)
{
    struct io_address address = loopback();
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address.storage, address.len), 0);
    assert_int_equal(listen(listener, 0), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address.storage, &address.len), 0);
    int fillers[8];
    for (unsigned i = 0; i < 8; i++) {
        fillers[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        (void)connect(fillers[i], (struct sockaddr *)&address.storage, address.len);
    }
    struct ends ends = {.client.fd = -1, .server.fd = -1};
    list_init(&ends.ready);
    io_loop_refresh(loop);
    assert_ok(
        io_socket_connect(&ends.client, loop, &address, io_loop_now_ms(loop) + 50, &ends.ready));
    RUN_UNTIL(ready_has(&ends, &ends.client, IO_READY_FAILED));
    assert_err(ends.client.error, ERR_TIMED_OUT);
    ends_close(&ends);
    for (unsigned i = 0; i < 8; i++)
        close(fillers[i]);
    close(listener);
}

static void a_reset_is_a_closed_socket(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    ends_connect(&ends, &address);
    const struct linger reset = {.l_onoff = 1};
    assert_int_equal(setsockopt(ends.client.fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)), 0);
    io_socket_close(&ends.client);
    RUN_UNTIL(ready_has(&ends, &ends.server, IO_READY_READ));
    uint8_t byte;
    size_t n;
    assert_err(io_socket_read(&ends.server, &byte, 1, &n), ERR_CLOSED);
    ends_close(&ends);
}

/* Says "no" to a peer in the middle of its upload, which then goes on. */
static void a_last_answer_reaches_a_peer_that_still_sends(void **state)
{
    static uint8_t upload[1 << 20];
    struct ends ends;
    struct io_address address = loopback();
    ends_connect(&ends, &address);
    size_t sent = 0, n = 0;
    struct iovec iov = {upload, sizeof(upload)};
    assert_ok(io_socket_write(&ends.client, &iov, 1, &n));
    sent += n;
    iov = (struct iovec){"no", 2};
    assert_ok(io_socket_write(&ends.server, &iov, 1, &n));
    io_socket_part(&ends.server);
    assert_int_equal(ends.server.fd, -1);
    while (sent < 8 * sizeof(upload)) {
        iov = (struct iovec){upload, sizeof(upload)};
        n = 0;
        err e = io_socket_write(&ends.client, &iov, 1, &n);
        if (!err_is(e, ERR_AGAIN))
            assert_ok(e);
        sent += n;
        io_loop_run_once(loop, 100);
    }
    char answer[3] = {0};
    assert_ok(io_socket_read(&ends.client, answer, sizeof(answer), &n));
    assert_string_equal(answer, "no");
    assert_err(io_socket_read(&ends.client, answer, sizeof(answer), &n), ERR_CLOSED);
    ends_close(&ends);
}

static void an_owner_that_does_not_want_to_read_is_left_alone(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    ends_connect(&ends, &address);
    io_socket_want(&ends.server, 0);
    struct iovec iov = {"x", 1};
    size_t n;
    assert_ok(io_socket_write(&ends.client, &iov, 1, &n));
    for (unsigned i = 0; i < 20; i++) {
        io_loop_run_once(loop, 1);
        assert_false(ready_has(&ends, &ends.server, IO_READY_READ));
    }
    io_socket_want(&ends.server, IO_READY_READ);
    RUN_UNTIL(ready_has(&ends, &ends.server, IO_READY_READ));
    ends_close(&ends);
}

/* Out of descriptors a client sees an end, not a silence, and the listener lives on. */
static void without_descriptors_clients_are_refused_and_later_served(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    ends_listen(&ends, &address);
    address = *io_listener_address(ends.listener);
    int client = socket(AF_INET, SOCK_STREAM, 0);
    int later = socket(AF_INET, SOCK_STREAM, 0);
    struct rlimit before, tight;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    int highest = dup(0);
    close(highest);
    tight = before;
    tight.rlim_cur = (rlim_t)highest;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &tight), 0);
    assert_int_equal(connect(client, (struct sockaddr *)&address.storage, address.len), 0);
    RUN_UNTIL(io_listener_refused(ends.listener) == 1);
    char byte;
    ssize_t got = recv(client, &byte, 1, 0);
    assert_true(got == 0 || (got < 0 && errno == ECONNRESET));
    unsigned passes = 0;
    for (uint64_t end_ms = clock_mono_ms() + 200; clock_mono_ms() < end_ms; passes++)
        io_loop_run_once(loop, 50);
    assert_in_range(passes, 1, 50); /* it does not spin */
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(connect(later, (struct sockaddr *)&address.storage, address.len), 0);
    RUN_UNTIL(ends.accepted);
    close(client);
    close(later);
    ends_close(&ends);
}

/* Descriptors from fds_below on are for others: a client that would get one waits, and is served
 * once another has gone. */
static void clients_wait_where_descriptors_are_kept(void **state)
{
    struct ends ends;
    struct io_address address = loopback();
    int client = socket(AF_INET, SOCK_STREAM, 0), taken[16], count = 0;
    fds_below = client + 8;
    ends_listen(&ends, &address);
    address = *io_listener_address(ends.listener);
    do
        taken[count] = dup(0);
    while (taken[count++] < fds_below);
    close(taken[--count]); /* all below the bound are in use, all others free */
    fds_below = 0;
    assert_int_equal(connect(client, (struct sockaddr *)&address.storage, address.len), 0);
    for (unsigned i = 0; i < 20; i++)
        io_loop_run_once(loop, 1);
    assert_false(ends.accepted);
    int file = open("/dev/null", O_RDONLY);
    assert_true(file >= 0);
    close(taken[0]);
    RUN_UNTIL(ends.accepted);
    assert_int_equal(io_listener_refused(ends.listener), 0);
    for (int i = 1; i < count; i++) /* the server's end took the first */
        close(taken[i]);
    close(file);
    close(client);
    ends_close(&ends);
}

/* A socket that waits for its turn among thousands is not polled meanwhile. */
static void a_crowd_is_reported_again_after_its_turn(void **state)
{
    enum { COUNT = 1500 };
    static struct io_socket sockets[COUNT];
    int far_ends[COUNT];
    struct rlimit files;
    struct list ready;
    list_init(&ready);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){files.rlim_max, files.rlim_max}), 0);
    for (unsigned i = 0; i < COUNT; i++) {
        int ends[2];
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
        assert_ok(io_socket_adopt(&sockets[i], loop, ends[0], &ready));
        assert_int_equal(write(far_ends[i] = ends[1], "x", 1), 1);
    }
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned pass = 0; pass < 3; pass++)
            io_loop_run_once(loop, 0);
        unsigned count = 0;
        for (struct io_socket *socket; (socket = io_socket_take_ready(&ready)); count++) {
            assert_int_equal(socket->ready, IO_READY_READ);
            socket->ready = 0;
        }
        assert_int_equal(count, COUNT);
    }
    for (unsigned i = 0; i < COUNT; i++) {
        io_socket_close(&sockets[i]);
        (void)close(far_ends[i]);
    }
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
}

int main(void)
{
    (void)signal(SIGPIPE, SIG_DFL); /* a write to a closed peer must not kill us */
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        T(addresses_have_texts),
        T(bytes_flow_over_tcp),
        T(both_ends_have_tcp_options),
        T(a_connection_that_inherits_no_options_gets_them),
        T(bytes_flow_over_a_unix_socket),
        T(a_dead_unix_path_is_replaced),
        T(a_taken_port_is_said),
        T(a_refused_connect_fails_by_name),
        T(clients_wait_where_descriptors_are_kept),
        T(a_listener_that_waits_refuses),
        T(a_connect_that_hangs_ends_at_its_deadline),
        T(a_reset_is_a_closed_socket),
        T(a_last_answer_reaches_a_peer_that_still_sends),
        T(an_owner_that_does_not_want_to_read_is_left_alone),
        T(without_descriptors_clients_are_refused_and_later_served),
        T(a_crowd_is_reported_again_after_its_turn),
#undef T
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
