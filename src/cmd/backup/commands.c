/* The commands of etcd-backup, and their help texts. */
#include "backup/backup.h"

static const struct command commands[] = {
    {.name = "completion",
     .use = "completion [bash|zsh|fish|powershell] [flags]",
     .brief = "Prints a shell completion script",
     .group = GROUP_UTILITY,
     .run = command_run_completion,
     .offline = true},
    {.name = "help",
     .use = "help [command] [flags]",
     .brief = "Prints the help of a command",
     .group = GROUP_UTILITY,
     .run = command_run_help,
     .offline = true},
    {.name = "options",
     .use = "options [flags]",
     .brief = "Prints the flags that every command takes",
     .group = GROUP_UTILITY,
     .run = command_run_options,
     .offline = true},
    {.name = "version",
     .use = "version [flags]",
     .brief = "Prints the version of etcd-backup",
     .group = GROUP_UTILITY,
     .run = backup_run_version,
     .offline = true},
};

const struct command backup_root = {
    .name = "etcd-backup",
    .use = "[command]",
    .brief = "Backs up a cluster, and makes snapshots out of its backups.",
    .flags = ctl_flags,
    .children = commands,
    .child_count = COUNT(commands),
};
