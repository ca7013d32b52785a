#include "base/clock.h"
#include "etcdctl/concurrency.h"
#include "etcdctl/descendants.h"
#include "etcdctl/session.h"
#include "tool/exec.h"

#include <inttypes.h>
#include <signal.h>
#include <sys/wait.h>

const struct flag lock_flags[] = {
    INT_FLAG(struct lock_options, ttl, "ttl", "10",
             "seconds until the lock is released if its holder dies or is cut off"),
    {0},
};

struct running {
    struct ctl *ctl;
    pid_t pid; /* 0: it has exited */
    int status;
};

/* Also waits for the orphans that this process has adopted. */
static void on_child(void *ctx, int number)
{
    struct running *self = ctx;
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (pid != self->pid)
            continue;
        self->pid = 0;
        self->status = status;
        io_loop_stop(self->ctl->loop);
    }
}

static int fail_as_lost(const struct session *session, const char *consequence)
{
    return ctl_fail(CTL_ERROR, "session expired: %s, so %s",
                    clock_mono_ms() >= session->safe_until_ms
                        ? "the lock's lease was not renewed within its --ttl"
                        : "the lock's key or lease is gone",
                    consequence);
}

/* While it runs the lease is kept alive; a signal is left to the command. */
static int command_run(struct session *session, const struct session_turn *turn,
                       struct strings words)
{
    struct ctl *ctl = session->ctl;
    /* Not on the stack: the loop keeps its handler, and runs again to release the lock. */
    struct running *running = ARENA_NEW(&ctl->arena, struct running);
    *running = (struct running){.ctl = ctl};
    const char *why = NULL;
    const char *const extra[] = {
        arena_printf(&ctl->arena, "ETCD_LOCK_KEY=%s", turn->key),
        arena_printf(&ctl->arena, "ETCD_LOCK_REV=%" PRId64, turn->revision),
    };
    (void)fflush(stdout);
    if (!err_ok(io_loop_signal_add(ctl->loop, SIGCHLD, on_child, running)))
        return ctl_fail(CTL_ERROR, "signals cannot be caught");
    struct descendants descendants;
    descendants_init(&descendants, extra[0]);
    if (session_is_lost(session))
        return fail_as_lost(session, "the command was not run");
    err e =
        exec_start(words, (struct strings){extra, COUNT(extra)}, &ctl->arena, &running->pid, &why);
    if (!err_ok(e))
        return ctl_fail(CTL_ERROR, "%s", why);
    while (running->pid && !session_is_lost(session))
        io_loop_run(ctl->loop);
    if (session_is_lost(session)) {
        /* First, because writing to stderr may block, or end this process. */
        descendants_terminate(&descendants, running->pid);
        int code = fail_as_lost(session, "the command and its children were sent SIGTERM");
        while (running->pid)
            io_loop_run(ctl->loop);
        return code;
    }
    why = exec_status_text(running->status, &ctl->arena);
    if (!why)
        return CTL_OK;
    return ctl_fail(WIFEXITED(running->status) ? WEXITSTATUS(running->status) : UINT8_MAX, "%s",
                    why);
}

static int use_turn(struct session *session, const struct session_turn *turn,
                    struct strings command)
{
    int code = command.count > 0 ? command_run(session, turn, command)
                                 : session_hold(session, turn, "session expired");
    if (session->lost)
        return code;
    if (session_give_up(session, turn))
        return code ?: CTL_ERROR;
    return session->lost && command.count > 0 && !code
               ? fail_as_lost(session, "another client may have held the lock during the command")
               : code;
}

int command_run_lock(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct lock_options *options = opaque;
    struct session session;
    struct session_turn turn;
    if (args.count == 0)
        return ctl_fail(CTL_BAD_ARGS,
                        "lock takes a lock name argument and an optional command to execute");
    const struct strings command = {args.items + 1, args.count - 1};
    if (!command.count && ctl->format == FORMAT_TABLE) /* a command ignores -w */
        return ctl_format_unsupported(ctl);
    int code = session_begin(&session, ctl, options->ttl > 0 ? options->ttl : 1);
    if (!code)
        code = session_take_turn(&session, args.items[0], "", &turn);
    if (!code)
        code = use_turn(&session, &turn, command);
    session_end(&session);
    return code;
}
