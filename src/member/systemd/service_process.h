/* The etcd that runs as etcd.service now, as /proc shows it. Only the process can tell what a
 * script gave it, and which mounts and credentials systemd made for it.
 *
 * Thread: any, except for service_process_enter.  Owns: nothing; all lies in the arena. */
#pragma once

#include "systemd/service_unit.h"

struct service_process {
    const char *folder;  /* /proc/PID */
    const char *program; /* where it was started from; another file may lie there by now */
    const char *home;    /* the working directory */
    struct service_words flags, variables;
};

/* NULL if none runs, if it runs in a container, or if the caller may not look at it. */
const struct service_process *service_process_find(struct arena *arena);
/* Gives the caller that process's mounts, network, working directory, user and groups, and its
 * right to bind low ports. The caller must have only one thread.
 * Fails: errors of system calls; the caller may then have changed in part, and should exit. */
err service_process_enter(const struct service_process *self, struct arena *arena);
