/* Percent-encoding (RFC 3986, section 2.1). Thread: any. Owns: nothing. */
#pragma once

#include "base/arena.h"

/* The byte that the %XX at the start of the text stands for; -1 if there is no such escape. */
int percent_escape(struct bytes text);
/* Decodes into `out`, which has space for the text and may be the text itself. A % that begins no
 * escape stays. Returns the decoded length. */
size_t percent_decode(struct bytes text, uint8_t *out);

/* All visible ASCII characters except letters, digits and %. */
#define PERCENT_PUNCTUATION "!\"#$&'()*+,-./:;<=>?@[\\]^_`{|}~"
/* Escapes all bytes except letters, digits, -._~ and those in `kept`. Returns the length, which is
 * at most three times the text's. If `out` is NULL, it only counts. */
size_t percent_encode(struct bytes text, const char *kept, uint8_t *out);
/* The same as a string. */
char *percent_encoded(struct bytes text, const char *kept, struct arena *arena);
