/* Durations as the other tools take them, or as a whole number of days, such as 7d. */
#pragma once

#include <stdint.h>

/* Returns an exit code, and has said its error. */
int days_or_duration(const char *flag, const char *text, uint64_t min_ms, uint64_t *ret_ms);
