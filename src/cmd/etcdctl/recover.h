/* recover: names the next step of a recovery (recover/plan.h). */
#pragma once

#include "doctor/reports.h"
#include "tool/command.h"

struct recover_options {
    struct strings gone;
    const char *keep, *time, *file, *keys, *settings, *seen;
    int64_t revision, timeline;
    bool before_restore;
};
extern const struct flag recover_flags[];
int command_run_recover(struct ctl *ctl, const void *options, struct strings args);

/* Asks the endpoints, and the members that they list, as `etcdctl doctor` does. One of the reports
 * is the client's own, with its links. Returns an exit code. */
int doctor_examine(struct ctl *ctl, struct reports *ret_reports);
