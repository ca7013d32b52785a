/* etcdctl undelete: chooses deleted keys for the walk of revert.h, and reports in its own words. */
#pragma once

#include "tool/command.h"

struct undelete_options {
    bool prefix, from_key, apply;
    int64_t revision;
    const char *since, *until;
    const char *snapshot;
};
extern const struct flag undelete_flags[];
int command_run_undelete(struct ctl *ctl, const void *options, struct strings args);
