/* Misuse of a block ends the process before two owners can share it. Builds with the address
 * sanitizer have no free list, so this runs in the plain one. */
#include "rpc/pool_internal.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#define BLOCK_BYTES 48

static void assert_aborts(void (*misuse)(struct rpc_pool *pool, void *freed))
{
    const struct rpc_limits limits = rpc_limits_default();
    struct rpc_pool *pool = rpc_pool_new(&limits, 0);
    void *first = pool_alloc(pool, BLOCK_BYTES), *second = pool_alloc(pool, BLOCK_BYTES);
    pool_release(pool, first);
    pool_release(pool, second);
    pid_t pid = fork();
    if (pid == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        signal(SIGABRT, SIG_DFL);
        misuse(pool, first);
        _exit(0);
    }
    int status;
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    rpc_pool_free(pool);
}

static void resize(struct rpc_pool *pool, void *freed)
{
    pool_realloc(pool, freed, 1);
}

static void link_to_a_block_in_use(struct rpc_pool *pool, void *freed)
{
    *(void **)freed = pool_alloc(pool, BLOCK_BYTES);
    pool_alloc(pool, BLOCK_BYTES);
    pool_alloc(pool, BLOCK_BYTES);
}

static void a_double_free_is_noticed(void **state)
{
    assert_aborts(pool_release);
    assert_aborts(resize);
}

static void an_overwritten_link_is_noticed(void **state)
{
    assert_aborts(link_to_a_block_in_use);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_double_free_is_noticed),
        cmocka_unit_test(an_overwritten_link_is_noticed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
