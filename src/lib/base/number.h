/* Whole numbers as Go's strconv reads them, and so as etcd's flags take them. Thread: any. */
#pragma once

#include "base/err.h"

#include <stdint.h>

/* Base 0 takes the prefixes 0x, 0o, 0b and 0, and an underscore between digits.
 * Fails: ERR_SYNTAX; ERR_LIMIT if the number is out of range. */
MUST err number_read_signed(const char *text, int base, int64_t *ret_number);
/* The same, without a sign. */
MUST err number_read_unsigned(const char *text, int base, uint64_t *ret_number);
