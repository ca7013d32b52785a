#include "job/child_process.h"

#include "base/array.h"
#include "base/child.h"
#include "base/clock.h"
#include "job/job.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define GRACE_S 10

/* Returns the first of the signals that arrives, SIGCHLD only once the child has ended, or 0. */
static int wait_for_child(pid_t child, const sigset_t *signals, int64_t limit_s)
{
    int64_t until_ms = (int64_t)clock_mono_ms() + limit_s * MS_PER_S;
    while (waitpid(child, NULL, WNOHANG) == 0) {
        int64_t left_ms = until_ms - (int64_t)clock_mono_ms();
        if (left_ms <= 0)
            return 0;
        const struct timespec left = {left_ms / MS_PER_S, left_ms % MS_PER_S * NS_PER_MS};
        int number = sigtimedwait(signals, NULL, &left);
        if (number > 0 && number != SIGCHLD)
            return number;
    }
    return SIGCHLD;
}

/* A child that hangs in the kernel survives SIGKILL, and is left behind. */
static void supervise(pid_t child, const sigset_t *signals, int64_t limit_s)
{
    int number = wait_for_child(child, signals, limit_s);
    if (number == SIGCHLD)
        return;
    if (!number)
        job_say(0, "gave up after %" PRId64 " seconds", limit_s);
    kill(child, SIGTERM);
    if (wait_for_child(child, signals, GRACE_S) != SIGCHLD)
        kill(child, SIGKILL);
}

static int64_t *child_result;

void child_process_abandon(int64_t result)
{
    *child_result = result;
    _exit(0);
}

struct step {
    const void *ctx;
    int64_t (*run)(const void *ctx);
    int64_t limit_s;
    const sigset_t *blocked;
    int64_t *result;
};

/* The alarm ends the child if somebody has killed its parent. */
static int run_child(void *ctx)
{
    const struct step *step = ctx;
    sigprocmask(SIG_UNBLOCK, step->blocked, NULL);
    child_result = step->result;
    alarm(step->limit_s < INT_MAX ? (unsigned)step->limit_s + 2 * GRACE_S : 0);
    if (freopen("/dev/null", "r", stdin))
        *step->result = step->run(step->ctx);
    fflush(stdout);
    return 0;
}

int64_t child_process_run(const void *ctx, int64_t (*step)(const void *ctx), int64_t limit_s)
{
    int64_t *shared = child_share(sizeof *shared);
    *shared = -1;
    signal(SIGCHLD, SIG_DFL);
    static const int awaited[] = {SIGCHLD, SIGHUP, SIGINT, SIGTERM};
    sigset_t signals, before;
    sigemptyset(&signals);
    for (unsigned i = 0; i < COUNT(awaited); i++) {
        struct sigaction action;
        if (sigaction(awaited[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN) /* nohup */
            sigaddset(&signals, awaited[i]);
    }
    sigprocmask(SIG_BLOCK, &signals, &before);
    pid_t child = child_fork(run_child, &(struct step){ctx, step, limit_s, &signals, shared});
    if (child > 0)
        supervise(child, &signals, limit_s);
    else
        job_say(0, "cannot start a process: %s", strerror(errno));
    sigprocmask(SIG_SETMASK, &before, NULL);
    int64_t result = *shared;
    munmap(shared, sizeof *shared);
    return result;
}
