#include "drill/process.h"

#include "base/child.h"
#include "io/background.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define EXIT_PATIENCE_MS 2000

struct server {
    struct drill *drill;
    const int *ends; /* the parent's, and its own */
};

/* The end of what the drill prints becomes the result's text, because the log is in JSON. */
static void run_captured(struct drill *drill, struct follow_drill_result *result)
{
    const off_t bytes_max = sizeof(result->text) - 1;
    int output = memfd_create("drill", MFD_CLOEXEC);
    if (output < 0) {
        result->outcome = drill_run(drill);
        return;
    }
    (void)dup2(output, STDOUT_FILENO);
    (void)dup2(output, STDERR_FILENO);
    result->outcome = drill_run(drill);
    off_t end = lseek(output, 0, SEEK_END);
    ssize_t len = pread(output, result->text, bytes_max, end > bytes_max ? end - bytes_max : 0);
    if (len > 0 && result->text[len - 1] == '\n')
        result->text[len - 1] = '\0';
    (void)close(output);
}

/* Signals stay blocked until child_process_run takes them, so the scratch folder is always removed.
 */
static int serve(void *ctx)
{
    const struct server *self = ctx;
    struct drill *drill = self->drill;
    const int socket = self->ends[1];
    (void)close(self->ends[0]);
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    io_background_enter(FOLLOW_YIELDING_NICE);
    for (struct follow_drill_order order; read(socket, &order, sizeof(order)) == sizeof(order);) {
        struct follow_drill_result result = {0};
        drill->timeline = order.timeline;
        drill->scope = order.is_of_past ? DRILL_PAST : DRILL_PRESENT;
        run_captured(drill, &result);
        if (write(socket, &result, sizeof(result)) < 0)
            break;
    }
    return 0;
}

int drill_process_start(struct drill_process *self, struct drill *drill)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return ctl_fail(CTL_ERROR, "cannot start the process for drills: %s", strerror(errno));
    (void)fflush(stdout);
    pid_t pid = child_fork(serve, &(struct server){drill, ends});
    int failure = errno;
    (void)close(ends[1]);
    if (pid < 0) {
        (void)close(ends[0]);
        return ctl_fail(CTL_ERROR, "cannot start the process for drills: %s", strerror(failure));
    }
    *self = (struct drill_process){pid, ends[0]};
    return CTL_OK;
}

struct follow_drill_result drill_process_ask(void *process, struct follow_drill_order order,
                                             const atomic_bool *stop)
{
    const struct drill_process *self = process;
    struct pollfd answer = {.fd = self->socket, .events = POLLIN};
    struct follow_drill_result result;
    bool is_asked = write(self->socket, &order, sizeof(order)) > 0;
    while (is_asked && !atomic_load(stop) && poll(&answer, 1, FOLLOW_WAIT_MS) <= 0) {
    }
    if (answer.revents && read(self->socket, &result, sizeof(result)) == sizeof(result))
        return result;
    return (struct follow_drill_result){FOLLOW_DRILL_FAILED,
                                        "the process for drills has exited: restart the archiver"};
}

void drill_process_done(struct drill_process *self)
{
    if (!self->pid)
        return;
    (void)kill(self->pid, SIGTERM);
    (void)close(self->socket);
    (void)child_wait(self->pid, EXIT_PATIENCE_MS, NULL);
}
