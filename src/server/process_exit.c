#include "server/process_exit.h"

#include <signal.h>
#include <sys/time.h>
#include <unistd.h>

static volatile sig_atomic_t result_at_limit;

void ending_by_signal(int number)
{
    if (getpid() == 1)
        _exit(0);
    (void)signal(number, SIG_DFL);
    (void)raise(number);
}

void ending_on_signals(void)
{
    void (*handler)(int) = getpid() == 1 ? ending_by_signal : SIG_DFL;
    (void)signal(SIGTERM, handler);
    (void)signal(SIGINT, handler);
}

struct ending_handlers ending_on_signals_for_now(void)
{
    struct ending_handlers handlers;
    (void)sigaction(SIGTERM, NULL, &handlers.terminate);
    (void)sigaction(SIGINT, NULL, &handlers.interrupt);
    ending_on_signals();
    return handlers;
}

void ending_restore(const struct ending_handlers *handlers)
{
    (void)sigaction(SIGTERM, &handlers->terminate, NULL);
    (void)sigaction(SIGINT, &handlers->interrupt, NULL);
}

static void limit_reached(int number)
{
    if (result_at_limit <= 0)
        _exit(result_at_limit ? 1 : 0);
    ending_by_signal(result_at_limit);
}

void ending_after(unsigned limit_ms, int result)
{
    const struct itimerval limit = {
        .it_value = {.tv_sec = limit_ms / 1000, .tv_usec = (long)(limit_ms % 1000) * 1000}};
    result_at_limit = result;
    (void)signal(SIGALRM, limit_reached);
    (void)setitimer(ITIMER_REAL, &limit, NULL);
}
