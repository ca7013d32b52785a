/* backup.conf: lines of NAME=VALUE, in the syntax of systemd's EnvironmentFile. Nothing in a value
 * is expanded, so a password may contain $ or `. Thread: any. Texts lie in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

struct setting {
    const char *name, *value;
    unsigned line;
    const struct setting *earlier;
};

/* *ret_last is the last assignment, or NULL.
 * Fails: ERR_SYNTAX, with a reason that follows the file's name and holds none of its text. */
err settings_file_parse(struct bytes text, struct arena *arena, const struct setting **ret_last,
                        const char **ret_reason);
