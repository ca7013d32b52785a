/* Runs a program to its end, and takes what it prints.
 * Thread: one that may wait.  Owns: the child, which it kills before it returns. */
#pragma once

#include "base/arena.h"

#define IO_CHILD_OUTPUT_BYTES_MAX ((size_t)64 << 10)

/* The beginning of its stdout and stderr, up to the first silence of that length. argv[0] is looked
 * up in PATH. NULL if it cannot be run. *ret_has_ended may be NULL. */
const char *io_child_output(char *const *argv, char *const *environment, int silence_ms,
                            struct arena *arena, bool *ret_has_ended);
