#include "base/crash.h"

#include "base/array.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

/* The kernel ignores a limit of 0 if it hands core files to a program, such as systemd-coredump or
 * apport. A limit of 1 stops that too. */
#define NO_CORE_LIMIT 1
#define LINE_BYTES    200

static const struct {
    int number;
    const char *name;
} dumping_signals[] = {
    {SIGQUIT, "SIGQUIT"}, {SIGILL, "SIGILL"}, {SIGTRAP, "SIGTRAP"}, {SIGABRT, "SIGABRT"},
    {SIGBUS, "SIGBUS"},   {SIGFPE, "SIGFPE"}, {SIGSEGV, "SIGSEGV"}, {SIGSYS, "SIGSYS"},
};
#define SIGNAL_COUNT COUNT(dumping_signals)

static bool withholds_core;
static struct rlimit first_limit;

/* printf is not safe in a signal handler. */
static char *put_text(char *at, const char *text)
{
    return mempcpy(at, text, strlen(text));
}

static char *put_address(char *at, uintptr_t address)
{
    at = put_text(at, " at address 0x");
    for (int shift = 8 * sizeof(address) - 4; shift >= 0; shift -= 4)
        *at++ = "0123456789abcdef"[address >> shift & 15];
    return at;
}

static void report(int number, const siginfo_t *info)
{
    char line[LINE_BYTES], *at = put_text(line, "fatal signal ");
    for (size_t i = 0; i < SIGNAL_COUNT; i++)
        if (dumping_signals[i].number == number)
            at = put_text(at, dumping_signals[i].name);
    if (info->si_code > 0 && number != SIGQUIT) /* a fault, and not sent by a process */
        at = put_address(at, (uintptr_t)info->si_addr);
    if (withholds_core)
        at = put_text(at, "; CORACLE_CORE_FILES=on allows a core file, which holds secrets");
    *at++ = '\n';
    (void)!write(STDERR_FILENO, line, (size_t)(at - line));
}

void crash_by_signal(int number, const siginfo_t *info)
{
    sigset_t only;
    /* The limit does not stop a collector that listens on a socket, nor any if its maximum is 0. */
    if (withholds_core)
        (void)prctl(PR_SET_DUMPABLE, 0L);
    report(number, info);
    (void)signal(number, SIG_DFL);
    (void)sigemptyset(&only);
    (void)sigaddset(&only, number);
    (void)pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    (void)raise(number);
    _exit(128 + number); /* the kernel drops the signal for process 1 */
}

static void on_signal(int number, siginfo_t *info, void *context)
{
    crash_by_signal(number, info);
}

void crash_lend_limit(bool is_lent)
{
    struct rlimit limit = first_limit;
    if (!withholds_core)
        return;
    if (!is_lent)
        limit.rlim_cur = limit.rlim_max ? NO_CORE_LIMIT : 0;
    (void)setrlimit(RLIMIT_CORE, &limit);
}

void crash_prepare(void)
{
    const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO};
    const char *wish = getenv("CORACLE_CORE_FILES");
    withholds_core = !wish || strcmp(wish, "on") != 0;
    (void)getrlimit(RLIMIT_CORE, &first_limit);
    crash_lend_limit(false);
    for (size_t i = 0; i < SIGNAL_COUNT; i++) {
        struct sigaction before;
        if (sigaction(dumping_signals[i].number, NULL, &before) == 0 &&
            before.sa_handler == SIG_DFL)
            (void)sigaction(dumping_signals[i].number, &action, NULL);
    }
}
