/* Moments as people type them, and as date, journalctl and Go print them. moment.c lists the
 * forms. A time without a zone is local. Nothing is guessed: a text that could mean two moments, or
 * none, is refused. Thread: the program's. */
#pragma once

#include "base/err.h"

#include <stdint.h>

/* Defaults of flags. An empty text is refused, because it comes from a variable that was not set.
 */
#define MOMENT_EARLIEST "earliest"
#define MOMENT_LATEST   "latest"

/* Times are in milliseconds since 1970. Fails: ERR_SYNTAX; *ret_why is static. */
err moment_parse(const char *text, uint64_t now_ms, uint64_t *ret_ms, const char **ret_why);
/* Says on stderr how it has understood a text that is not RFC 3339. Returns an exit code, and has
 * said its error. */
int moment_of_flag(const char *flag, const char *text, uint64_t *ret_ms);
