/* Durations as the other tools take them, or as a whole number of days, such as 7d. */
#pragma once

#include "base/err.h"

#include <stdint.h>

/* Fails: ERR_SYNTAX, ERR_LIMIT. */
err days_parse(const char *text, int64_t *ret_ns);
/* Returns an exit code, and has said its error. */
int days_or_duration(const char *flag, const char *text, uint64_t min_ms, uint64_t *ret_ms);
