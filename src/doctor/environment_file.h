/* Reads a file of NAME=VALUE lines as systemd reads a unit's EnvironmentFile, so that the doctor
 * sees what the service will get. That includes its surprises: a comment after a value is part of
 * the value, and a line with `export` is dropped.
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

/* A list like `environ`. Of several assignments to a name, it has the last. */
char **environment_file_parse(struct bytes text, struct arena *arena);
/* Fails: errors of files; ERR_LIMIT if the file is too large. */
MUST err environment_file_read(const char *path, struct arena *arena, char ***ret_variables);
/* `otherwise` if the variable is absent or empty. */
const char *environment_file_value(char *const *variables, const char *name, const char *otherwise);
