/* Percent-decoding (RFC 3986, section 2.1). Thread: any. Owns: nothing. */
#pragma once

#include "base/bytes.h"

/* The byte that the %XX at the start of the text stands for; -1 if there is no such escape. */
int percent_escape(struct bytes text);
/* Decodes into `out`, which has room for the text and may be the text itself. A % that begins no
 * escape stays. Returns the decoded length. */
size_t percent_decode(struct bytes text, uint8_t *out);
