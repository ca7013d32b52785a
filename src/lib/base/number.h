/* Whole numbers and booleans as Go's strconv reads them, and so as etcd does. Thread: any. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#include <stdint.h>

/* Base 0 takes the prefixes 0x, 0o, 0b and 0, and an underscore between digits.
 * Fails: ERR_SYNTAX; ERR_LIMIT if the number is out of range. */
err number_read_signed(const char *text, int base, int64_t *ret_number);
/* The same, without a sign. */
err number_read_unsigned(const char *text, int base, uint64_t *ret_number);

/* Reads a text of digits alone. False if it is empty, holds anything else, or is above max. */
bool number_from_bytes(struct bytes text, unsigned base, uint64_t max, uint64_t *ret_number);
/* The same for the digits with which *text begins. Moves *text behind them. */
bool number_take(struct bytes *text, unsigned base, uint64_t max, uint64_t *ret_number);
/* The first `digits` characters, which must be lower-case hex digits, as in our files' names. */
bool number_from_name(const char *name, size_t digits, uint64_t *ret_number);
#define NUMBER_DECIMALS_MAX 20
/* Writes the decimal digits without a NUL, and returns their end. It is far cheaper than printf. */
char *number_put(char *at, uint64_t number);
/* Likewise; the sign needs one byte more. */
char *number_put_signed(char *at, int64_t number);
/* 1, t, T, true, True, TRUE, and their opposites. False for any other text. */
bool bool_from_bytes(struct bytes text, bool *ret_value);
