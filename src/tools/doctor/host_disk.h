/* Looks at a member's folders without changing them.
 * Thread: any; waits for the disk.  Owns: nothing; texts lie in the arena. */
#pragma once

#include "config/config.h"
#include "peer/report.h"

struct host_folders {
    bool has_data;
    bool is_locked;           /* a process has the log open */
    const char *blocked_path; /* the first that this user cannot write; NULL: none */
};

struct host_folders host_disk_look(const struct config *config, struct arena *arena);
/* Times syncs of a small file without a name, on the disk of the log. It takes two seconds at most,
 * and one sync more. Do not call it beside a running member, whose syncs it would delay.
 * Fails: errors of files; ERR_UNSUPPORTED if the file system has no such files. */
err host_disk_try(const struct config *config, struct arena *arena, Doctorpb__Syncs **ret_syncs);
