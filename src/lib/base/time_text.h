/* Moments as Go writes them in JSON: RFC 3339, with a fraction that does not end in zeros.
 * Thread: any. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#define TIME_TEXT_BYTES 48

/* Writes nanoseconds since 1970 in UTC and returns the length. */
size_t time_text_format(uint64_t wall_ns, char ret_text[TIME_TEXT_BYTES]);
/* Takes any time zone. Fails: ERR_SYNTAX, also for years outside 1970 to 2261. */
err time_text_parse(struct bytes text, int64_t *ret_wall_ns);
