/* A TLS socket must behave for its owner as a plain one does. The owners here act only when their
 * socket is marked, so a byte that is stuck in a buffer makes a test run into its deadline. */
#include "base/arena.h"
#include "base/clock.h"
#include "base/prng.h"
#include "tls/acceptor.h"
#include "tls/issue.h"
#include "tls/socket_internal.h"

#include <openssl/err.h>
#include <setjmp.h>
#include <unistd.h>

#include <cmocka.h>

#define assert_ok(e) assert_int_equal((e).code, 0)
#define RUN_UNTIL(condition)                                         \
    for (uint64_t end_ms = clock_mono_ms() + 60000; !(condition);) { \
        assert_true(clock_mono_ms() < end_ms);                       \
        io_loop_run_once(f.loop, 1);                                 \
    }
#define TEXT_BYTES (4U << 20)

static struct {
    char dir[32];
    struct arena arena;
    struct tls_settings settings;
    struct tls_context *context;
    struct io_loop *loop;
    struct io_workers *workers;
    struct tls_acceptor *acceptor;
    struct io_socket client, server;
    struct list ready;
    struct prng prng;
} f;
static uint8_t text[TEXT_BYTES], received[TEXT_BYTES + 1];

static void on_accepted(void *ctx, int fd, struct tls_session *session)
{
    assert_ok(tls_socket_adopt(&f.server, f.loop, fd, session, &f.ready));
}

static void on_rejected(void *ctx, const struct io_address *from, const char *name, err why,
                        const char *reason)
{
    assert_true(err_is(why, ERR_CLOSED));
}

/* The kernel's buffer is smaller than a record, so that most writes are short. */
static void dial(void)
{
    static const struct tls_port port = {.accepted = on_accepted, .rejected = on_rejected};
    int fds[2], small = 4096;
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    assert_int_equal(setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof(small)), 0);
    assert_ok(io_socket_adopt(&f.client, f.loop, fds[0], &f.ready));
    tls_socket_dial(&f.client,
                    &(struct tls_dial){.context = f.context, .workers = f.workers, .host = "a"});
    tls_acceptor_add(f.acceptor, &port, fds[1], &(struct io_address){0});
}

static int set_up(void **state)
{
    struct tls_refusal refusal;
    f = (typeof(f)){.dir = "/tmp/coracle-tls-XXXXXX", .server.fd = -1};
    assert_non_null(mkdtemp(f.dir));
    arena_init(&f.arena, 256);
    f.settings.cert_file = f.settings.ca_file = arena_printf(&f.arena, "%s/cert", f.dir);
    f.settings.key_file = arena_printf(&f.arena, "%s/key", f.dir);
    const struct tls_order order = {TLS_ROLE_SERVER, "name", (const char *[]){"a", NULL}, 1};
    assert_ok(tls_issue(&order, f.settings.cert_file, f.settings.key_file, &refusal.reason));
    assert_ok(tls_context_new(&f.settings, &f.context, &refusal));
    assert_ok(io_loop_new(&f.loop));
    assert_ok(io_workers_new(1, &f.workers));
    const struct tls_acceptor_config config = {
        .loop = f.loop, .context = f.context, .threads = 2, .connections_max = 1000};
    assert_ok(tls_acceptor_new(&config, &f.acceptor));
    list_init(&f.ready);
    prng_init(&f.prng, 1);
    for (size_t i = 0; i < TEXT_BYTES; i++)
        text[i] = (uint8_t)(i % 251);
    dial();
    RUN_UNTIL(f.server.fd >= 0 && (f.client.ready & IO_READY_CONNECTED));
    return 0;
}

static int tear_down(void **state)
{
    io_socket_close(&f.client);
    io_socket_close(&f.server);
    tls_acceptor_free(f.acceptor);
    io_workers_free(f.workers);
    io_loop_run_tasks(f.loop);
    io_loop_free(f.loop);
    tls_context_free(f.context);
    int failed = unlink(f.settings.cert_file) | unlink(f.settings.key_file) | rmdir(f.dir);
    arena_done(&f.arena);
    return failed;
}

static bool take_mark(struct io_socket *socket, unsigned mark)
{
    bool marked = socket->ready & mark;
    socket->ready &= ~mark;
    return marked;
}

static size_t any_size(size_t max)
{
    size_t size = prng_below(&f.prng, 2U << prng_below(&f.prng, 17));
    return size < max ? size : max;
}

/* Writes until the socket is full, and closes it as soon as the last byte counts as sent. */
static void write_some(size_t *sent)
{
    for (size_t offered = *sent; offered == *sent && *sent < TEXT_BYTES;) {
        struct iovec iov[3];
        size_t len = 0;
        for (size_t i = 0; i < 3; offered += iov[i++].iov_len)
            iov[i] = (struct iovec){text + offered, any_size(TEXT_BYTES - offered)};
        err e = io_socket_write(&f.client, iov, 3, &len);
        assert_true(err_ok(e) || err_is(e, ERR_AGAIN));
        *sent += len;
    }
    if (*sent == TEXT_BYTES)
        io_socket_close(&f.client);
}

/* True at the end of the stream. */
static bool exchange(size_t *sent, size_t *got)
{
    size_t len = 0;
    if (take_mark(&f.client, IO_READY_WRITE))
        write_some(sent);
    if (!take_mark(&f.server, IO_READY_READ))
        return false;
    ERR_raise(ERR_LIB_USER, 1); /* left behind by other code on this thread */
    err e = io_socket_read(&f.server, received + *got, 1 + any_size(TEXT_BYTES - *got), &len);
    assert_true(err_ok(e) || err_is(e, ERR_AGAIN) || err_is(e, ERR_CLOSED));
    *got += len;
    return err_is(e, ERR_CLOSED);
}

static void every_byte_arrives_whatever_the_sizes(void **state)
{
    size_t sent = 0, got = 0;
    RUN_UNTIL(exchange(&sent, &got));
    assert_int_equal(got, TEXT_BYTES);
    assert_memory_equal(received, text, TEXT_BYTES);
}

static err read_when_marked(size_t cap, size_t *ret_len)
{
    err e = ERR_AGAIN;
    while (err_is(e, ERR_AGAIN)) {
        RUN_UNTIL(take_mark(&f.server, IO_READY_READ));
        e = io_socket_read(&f.server, received, cap, ret_len);
    }
    return e;
}

static void buffered_input_waits_until_it_is_wanted(void **state)
{
    size_t len;
    assert_ok(io_socket_write(&f.client, &(struct iovec){text, 100}, 1, &len));
    assert_ok(read_when_marked(60, &len));
    io_socket_want(&f.server, 0);
    io_loop_run_once(f.loop, 0);
    assert_false(f.server.ready & IO_READY_READ);
    io_socket_want(&f.server, IO_READY_READ);
    assert_ok(read_when_marked(60, &len));
    assert_int_equal(len, 40);
}

static err read_after_key_updates(unsigned count)
{
    SSL *ssl = tls_socket_engine(&f.client)->ssl;
    size_t len;
    for (unsigned i = 0; i < count; i++)
        assert_true(SSL_key_update(ssl, SSL_KEY_UPDATE_REQUESTED) && SSL_do_handshake(ssl) == 1);
    assert_ok(io_socket_write(&f.client, &(struct iovec){text, 1}, 1, &len));
    return read_when_marked(IO_READ_BYTES_MAX, &len);
}

static void keys_may_change_but_not_in_a_flood(void **state)
{
    for (unsigned i = 0; i < 40; i++)
        assert_ok(read_after_key_updates(1));
    assert_true(err_is(read_after_key_updates(40), ERR_IO));
    assert_string_equal(tls_socket_failure(&f.server), "tls: too many non-advancing records");
}

static void sockets_may_be_closed_while_a_worker_computes(void **state)
{
    struct bytes name;
    io_socket_close(&f.server);
    for (unsigned i = 0; i < 100; i++) {
        io_socket_close(&f.client);
        tls_acceptor_clear(f.acceptor);
        dial();
        for (unsigned pass = 0; pass < i % 3; pass++)
            io_loop_run_once(f.loop, 1);
    }
    RUN_UNTIL(tls_socket_common_name(&f.server, &name));
    assert_true(bytes_equal(name, BYTES_LIT("name")));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(every_byte_arrives_whatever_the_sizes),
        TEST(buffered_input_waits_until_it_is_wanted),
        TEST(keys_may_change_but_not_in_a_flood),
        TEST(sockets_may_be_closed_while_a_worker_computes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
