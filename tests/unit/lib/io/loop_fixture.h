/* A loop for each case, which must end without having used a closed descriptor. For one file of a
 * program. */
#pragma once

#include "base/clock.h"
#include "io/loop.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/epoll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#define assert_ok(e)          assert_string_equal(err_ok(e) ? "OK" : err_name(e), "OK")
#define assert_err(e, wanted) assert_string_equal(err_name(e), err_name(wanted))
#define DEADLINE_MS           10000u

static struct io_loop *loop;
static unsigned closed_fd_uses;

/* Takes the C library's place for libuv. In a member, the number of a closed descriptor may
 * already belong to another thread's file. */
__attribute__((visibility("default"))) int epoll_ctl(int epfd, int op, int fd,
                                                     struct epoll_event *event)
{
    int result = (int)syscall(SYS_epoll_ctl, epfd, op, fd, event);
    if (result && errno == EBADF)
        closed_fd_uses++;
    return result;
}

static int setup(void **state)
{
    closed_fd_uses = 0;
    assert_ok(io_loop_new(&loop));
    return 0;
}

static int teardown(void **state)
{
    io_loop_free(loop);
    assert_int_equal(closed_fd_uses, 0);
    return 0;
}

/* Runs passes until cond holds; fails after ten seconds. */
#define RUN_UNTIL(cond)                                     \
    do {                                                    \
        uint64_t until_ms_ = clock_mono_ms() + DEADLINE_MS; \
        while (!(cond)) {                                   \
            assert_true(clock_mono_ms() < until_ms_);       \
            io_loop_run_once(loop, 1000);                   \
        }                                                   \
    } while (0)
