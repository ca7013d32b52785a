/* What a unit lets the member do with a path, by the rules of systemd.exec(5). The permissions of
 * the files count besides.
 *
 * It does not ask systemd to run a probe, because the unit may not be installed yet, and because
 * systemd 219 cannot return a probe's result.
 *
 * Thread: any; follows links on the disk.  Owns: nothing. */
#pragma once

#include "systemd/service_unit.h"

enum service_access {
    SERVICE_WRITABLE,
    SERVICE_PROVIDED, /* writable, in a folder that systemd will make for the member's user */
    SERVICE_READ_ONLY,
    SERVICE_PRIVATE, /* the member sees an empty folder of its own there, until it stops */
    SERVICE_HIDDEN,
};

struct service_reach {
    enum service_access access;
    const char *key; /* of the unit, which says so; NULL: none applies */
};

/* The path may be relative to the working directory, and need not exist. */
struct service_reach service_sandbox_reach(const struct service_unit *unit, const char *path,
                                           struct arena *arena);
