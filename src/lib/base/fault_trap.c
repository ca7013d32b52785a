#include "base/fault_trap.h"

#include "base/check.h"

#include <pthread.h>
#include <setjmp.h>
#include <signal.h>

static thread_local sigjmp_buf *volatile way_out;
static struct sigaction segv_before, bus_before;

void fault_trap_escape(void)
{
    if (way_out)
        siglongjmp(*way_out, 1);
}

static void on_fault(int number, siginfo_t *info, void *context)
{
    const struct sigaction *before = number == SIGSEGV ? &segv_before : &bus_before;
    fault_trap_escape();
    if (before->sa_flags & SA_SIGINFO) {
        before->sa_sigaction(number, info, context);
        return;
    }
    /* A real fault happens again on return. A signal that a process has sent does not. */
    (void)sigaction(number, before, NULL);
    if (info->si_code <= 0)
        (void)raise(number);
}

static void install(void)
{
    struct sigaction action = {.sa_sigaction = on_fault, .sa_flags = SA_SIGINFO | SA_RESTART};
    CHECK(sigemptyset(&action.sa_mask) == 0);
    CHECK(sigaction(SIGSEGV, &action, &segv_before) == 0);
    CHECK(sigaction(SIGBUS, &action, &bus_before) == 0);
}

void fault_trap_install(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    CHECK(pthread_once(&once, install) == 0);
}

void fault_trap_run(void (*fn)(void *ctx), void *ctx)
{
    sigjmp_buf here;
    if (sigsetjmp(here, 1) == 0) {
        way_out = &here;
        fn(ctx);
    }
    way_out = NULL;
}
