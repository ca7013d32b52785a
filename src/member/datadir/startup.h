/* What a process does to its data directory once, before it first opens log and store for use. It
 * observes (observation.h), decides (start_table.h) and acts, until the member can run. A received
 * snapshot repeats none of it (boot_reopen). Thread: the starting one. */
#pragma once

#include "datadir/observation.h"

/* Fails: any; *ret_reason (the boot's arena) is for people, in etcd's words where etcd has some.
 * After ERR_AGAIN, pause and try with a new boot. boot_done is to be called whatever the outcome.
 */
err startup_open(struct boot *self, const struct startup_config *config, const char **ret_reason);
/* Whether a member or a tool uses the write-ahead log in this directory. */
bool startup_log_is_locked(const struct io_fs *fs, const char *log_dir);
