/* Completes arguments by asking the cluster: keys, members, leases, users and roles. The shells'
 * scripts call `etcdctl __complete WORD... PARTIAL` with the command line so far. */
#pragma once

#include "tool/command.h"

/* Prints the values for the command's argument at `position` that begin with `partial`, one a
 * line, some followed by a tab and a description. The placeholders in the command's usage line say
 * what each argument is. It only reads, and never asks for a password. Returns an exit code. */
int complete_values(struct ctl *ctl, const struct command *command, unsigned position,
                    const char *partial);
