#include "server/process_exit.h"

#include "base/array.h"
#include "base/check.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/time.h>
#include <unistd.h>

static volatile sig_atomic_t result_at_limit;
static char **first_arguments, **first_environment;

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
    if (result_at_limit == MEMBER_RESTARTS)
        process_restart();
    if (result_at_limit <= 0)
        _exit(result_at_limit ? 1 : 0);
    ending_by_signal(result_at_limit);
}

void ending_after(unsigned limit_ms, int result)
{
    const struct itimerval limit = {
        .it_value = {.tv_sec = limit_ms / 1000, .tv_usec = (long)(limit_ms % 1000) * 1000}};
    result_at_limit = result;
    /* A signal that is blocked in its handler would stay blocked after a restart. */
    const struct sigaction action = {.sa_handler = limit_reached,
                                     .sa_flags = SA_NODEFER | SA_RESTART};
    (void)sigaction(SIGALRM, &action, NULL);
    (void)setitimer(ITIMER_REAL, &limit, NULL);
}

void process_ignore_signals(void)
{
    static const int numbers[] = {SIGPIPE, SIGUSR1, SIGUSR2, SIGALRM, SIGVTALRM,
                                  SIGPROF, SIGIO,   SIGPWR,  SIGXCPU, SIGXFSZ};
    for (size_t i = 0; i < COUNT(numbers); i++)
        (void)signal(numbers[i], SIG_IGN);
    for (int number = SIGRTMIN; number <= SIGRTMAX; number++)
        (void)signal(number, SIG_IGN);
}

void process_remember(char **argv)
{
    size_t count = 0;
    while (environ[count])
        count++;
    first_arguments = argv;
    first_environment = calloc(count + 1, sizeof(*first_environment));
    CHECK(first_environment);
    memcpy(first_environment, environ, count * sizeof(*first_environment));
}

/* Not /proc/self/exe, which would rename the process to "exe". */
void process_restart(void)
{
    (void)setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL); /* it would outlast the exec */
    const char *path = (const char *)getauxval(AT_EXECFN); /* NOLINT(performance-no-int-to-ptr) */
    if (path && first_arguments)
        (void)execve(path, first_arguments, first_environment);
    _exit(1);
}
