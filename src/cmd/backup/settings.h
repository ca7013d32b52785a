/* How settings reach the commands. A flag comes first, then a variable, then backup.secrets, then
 * backup.conf.
 *
 * Every command reads the file that --config names. The calls that services make also read the
 * installed file by themselves: the nightly backup, and commands that leave their archive to
 * BACKUP_ARCHIVE. Other calls do not, because they may be meant for another cluster.
 *
 * Thread: the program's, before any other. */
#pragma once

#include "job/job.h"
#include "tool/command.h"

#define BACKUP_EXIT_FAILED        1
#define BACKUP_EXIT_WRONG_SETTING 2

#define BACKUP_USAGE "usage: etcd-backup [--config FILE] [--check]; --help lists the commands"

/* Takes --config off the arguments, puts the file into the environment, and adds the arguments that
 * variables stand for. Returns an exit code, and has said its error. */
int settings_apply(const struct command *root, struct strings *args, struct arena *arena);
/* The file that settings_apply has read; "" if there is none. */
const char *settings_file(void);
