/* A member that has been idle for long answers the first peer that connects. The deadline for the
 * request's head must count from the accept, not from the last time that anything happened. */
#include "peer/peer_conn.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define HOUR_NS UINT64_C(3600000000000)
#define PASSES  4 /* enough for a deadline to be armed, to fire and to close the connection */

static uint64_t now_ns = HOUR_NS;

/* The linker puts this in the place of the real clock. */
uint64_t __wrap_clock_mono_ns(void);
uint64_t __wrap_clock_mono_ns(void)
{
    return now_ns;
}

static void run_passes(struct peer_conn_net *net)
{
    for (int i = 0; i < PASSES; i++) {
        io_loop_run_once(net->loop, 0);
        (void)peer_conn_net_input(net);
        (void)peer_conn_net_output(net);
    }
}

static void answer(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    http_response(exchange, 200, "text/plain", BYTES_NONE);
}

static void the_first_request_after_an_hour_is_answered(void **state)
{
    static const struct rpc_handler handler = {.conn_active = peer_conn_active,
                                               .http_request = answer};
    static const char request[] = "GET /members HTTP/1.1\r\nHost: peer\r\n\r\n";
    static struct peer_conn_net net;
    struct rpc_limits limits = rpc_limits_default();
    struct io_loop *loop;
    limits.preface_timeout_ms = limits.header_timeout_ms = 10000;
    assert_true(err_ok(io_loop_new(&loop)));
    peer_conn_net_init(&net, loop, NULL, &limits);
    net.handler = &handler;

    now_ns += HOUR_NS;
    run_passes(&net);
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    assert_non_null(peer_conn_accept(&net, fds[0], NULL));
    run_passes(&net);
    assert_int_equal(send(fds[1], request, strlen(request), MSG_NOSIGNAL), strlen(request));
    run_passes(&net);
    char status[13] = "";
    assert_int_equal(recv(fds[1], status, 12, MSG_DONTWAIT), 12);
    assert_string_equal(status, "HTTP/1.1 200");

    close(fds[1]);
    peer_conn_net_done(&net);
    io_loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_request_after_an_hour_is_answered)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
