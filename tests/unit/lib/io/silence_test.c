/* Who is cut off after he was sent something: a peer whose kernel no longer answers, and not one
 * whose process does not read. It takes as long as a dead peer is waited for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include "base/clock.h"
#include "io/socket.h"

#include <cmocka.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#define DEADLINE_MS 90000

/* A connection whose near end is ours, and whose far end never reads. */
static int far_end(struct io_loop *loop, struct io_socket *near, struct list *ready)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t len = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM, 0), far = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&address, len), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    assert_int_equal(connect(far, (struct sockaddr *)&address, len), 0);
    int fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    assert_true(fd >= 0);
    close(listener);
    assert_int_equal(io_socket_adopt(near, loop, fd, ready).code, 0);
    return far;
}

static void only_the_dead_are_cut(void **state)
{
    static uint8_t much[1 << 20];
    struct io_loop *loop;
    struct io_socket slow, gone;
    struct list ready;
    size_t n = 0;
    list_init(&ready);
    assert_int_equal(io_loop_new(&loop).code, 0);
    int slow_far = far_end(loop, &slow, &ready), gone_far = far_end(loop, &gone, &ready);
    /* All that comes for it is dropped, as if its host were gone. */
    struct sock_filter drop = {BPF_RET | BPF_K, 0, 0, 0};
    struct sock_fprog filter = {1, &drop};
    assert_int_equal(setsockopt(gone_far, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)),
                     0);

    struct iovec iov = {much, sizeof(much)};
    err e;
    do
        e = io_socket_write(&slow, &iov, 1, &n);
    while (!e.code);
    assert_true(err_is(e, ERR_AGAIN));
    iov.iov_len = 10;
    assert_int_equal(io_socket_write(&gone, &iov, 1, &n).code, 0);

    uint64_t until_ms = clock_mono_ms() + DEADLINE_MS;
    uint8_t byte;
    do {
        assert_true(clock_mono_ms() < until_ms);
        io_loop_run_once(loop, 1000);
        while (io_socket_take_ready(&ready)) {
        }
        e = io_socket_read(&gone, &byte, 1, &n);
    } while (err_is(e, ERR_AGAIN));
    assert_true(err_is(e, ERR_CLOSED));

    assert_true(err_is(io_socket_read(&slow, &byte, 1, &n), ERR_AGAIN));
    assert_int_equal(read(slow_far, &byte, 1), 1);
    assert_int_equal(write(slow_far, "x", 1), 1);
    do
        io_loop_run_once(loop, 1000);
    while (err_is(e = io_socket_read(&slow, &byte, 1, &n), ERR_AGAIN) &&
           clock_mono_ms() < until_ms);
    assert_int_equal(e.code, 0);
    io_socket_close(&slow);
    io_socket_close(&gone);
    close(slow_far);
    close(gone_far);
    io_loop_free(loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_dead_are_cut)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
