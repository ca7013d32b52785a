/* Rows that every program has in its table of commands. */
#pragma once

#include "tool/command.h"

#define COMMON_COMMAND(name_, arguments, takes_arguments_, brief_) \
    {.name = #name_,                                               \
     .use = #name_ " " arguments,                                  \
     .brief = (brief_),                                            \
     .group = GROUP_UTILITY,                                       \
     .run = command_run_##name_,                                   \
     .takes_arguments = (takes_arguments_),                        \
     .offline = true}

#define COMMAND_COMPLETION                                                 \
    COMMON_COMMAND(completion, "[bash|zsh|fish|powershell] [flags]", true, \
                   "Prints a shell completion script")
#define COMMAND_HELP COMMON_COMMAND(help, "[command] [flags]", true, "Prints the help of a command")
#define COMMAND_OPTIONS \
    COMMON_COMMAND(options, "[flags]", false, "Prints the flags that every command takes")
