/* Rows that every program has in its table of commands. */
#pragma once

#include "tool/command.h"

#define COMMON_COMMAND(name_, arguments, brief_)                                                \
    {                                                                                           \
        .name = #name_, .use = #name_ " " arguments, .brief = (brief_), .group = GROUP_UTILITY, \
        .run = command_run_##name_, .offline = true                                             \
    }

#define COMMAND_COMPLETION                                           \
    COMMON_COMMAND(completion, "[bash|zsh|fish|powershell] [flags]", \
                   "Prints a shell completion script")
#define COMMAND_HELP COMMON_COMMAND(help, "[command] [flags]", "Prints the help of a command")
#define COMMAND_OPTIONS \
    COMMON_COMMAND(options, "[flags]", "Prints the flags that every command takes")
