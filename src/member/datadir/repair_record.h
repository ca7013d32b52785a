/* When this member last repaired itself, and where the damaged files are kept.
 *
 * A member repairs itself at most once an hour, or a dying disk would make it fetch the cluster's
 * data without end. The record is the file DATA/member/last-repair, with one line:
 * SECONDS-SINCE-1970 PATH-OF-THE-EVIDENCE. Earlier releases kept it in DATA, where it makes etcd's
 * restore refuse the directory. It counts there too, until a start has moved it.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "io/file.h"

#define REPAIR_RECORD_NAME "last-repair"
#define REPAIR_PAUSE_S     3600

/* Seconds until the next repair may begin; 0: now. now_s is the wall clock's. A record that is
 * missing, damaged or more than the pause ahead of the clock delays nothing. */
uint64_t repair_record_wait_s(const struct io_fs *fs, const char *data_dir, uint64_t now_s);
/* The recorded repair cannot be finished, and is not to delay one of another kind. If the record
 * stays, that repair only waits. */
void repair_record_withdraw(const struct io_fs *fs, const char *data_dir);
/* Moves the record of an earlier release, if there is one. */
void repair_record_migrate(const struct io_fs *fs, const char *data_dir);
/* Durably replaces the record. Call it before the step that moves the damaged files to `evidence`.
 * Fails: errors of files. */
err repair_record_write(const struct io_fs *fs, const char *data_dir, uint64_t now_s,
                        const char *evidence);
