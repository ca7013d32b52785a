/* The two ways to start a child process, and the way to wait for one. Thread: any; but the child of
 * a program with several threads may make only system calls. */
#pragma once

#include <stddef.h>
#include <sys/types.h>

#define CHILD_NO_TIMEOUT (-1)

struct child_program {
    char *const *argv; /* argv[0] is looked up in PATH */
    char *const *environment;
    int output, errors; /* its stdout and stderr; 0: ours. Its stdin is /dev/null. */
    /* It leads a process group, and inherits no other descriptor and no setting of a signal. */
    bool is_isolated;
};

/* Runs a program. Returns an errno. */
int child_spawn(const struct child_program *program, pid_t *ret_child);
/* Calls `run` in a copy of this process, which exits with the result. Returns -1 and sets errno if
 * there is no child. */
pid_t child_fork(int (*run)(void *ctx), void *ctx);
/* Zeroed memory in which a forked child can leave its results. munmap frees it. */
void *child_share(size_t bytes);
/* False if the child still runs after that time. *ret_status is that of waitpid, or 0 if SIGCHLD is
 * ignored. It may be NULL. */
bool child_wait(pid_t child, int timeout_ms, int *ret_status);
