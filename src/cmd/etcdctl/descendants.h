/* A command and all processes that it has started, for `lock`.
 *
 * The command stays in etcdctl's process group, so that it can use the terminal and gets Ctrl-C.
 * That group may hold the caller's other processes too, so descendants are found through /proc.
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include <sys/types.h>

struct descendants {
    bool has_earlier_children; /* they are not the command's, as that of `> >(tee)` */
    const char *variable;
};

/* Call before the command starts. From then on, orphans become children of this process, which has
 * to wait for them.
 * variable: a NAME=VALUE that only the command gets, and that tells its orphans from others. */
void descendants_init(struct descendants *self, const char *variable);
/* Sends SIGTERM to each, once. Without /proc, only the command gets it.
 * command: 0 if it has been waited for. */
void descendants_terminate(struct descendants *self, pid_t command);
