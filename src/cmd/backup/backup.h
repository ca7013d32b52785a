/* The commands of etcd-backup. Each returns an exit code, and has said its error. */
#pragma once

#include "tool/command.h"

extern const struct command backup_root;

int backup_run_version(struct ctl *ctl, const void *options, struct strings args);
