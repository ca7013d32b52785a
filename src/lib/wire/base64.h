/* Base64 (RFC 4648) as Go's protojson reads and writes it.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

/* Appends the standard alphabet with padding. Fails: ERR_LIMIT. */
err base64_write(struct bytes what, struct buf *out);
/* The same as a string. */
char *base64_text(struct bytes what, struct arena *arena);

/* Reads the standard or the URL-safe alphabet, padded or not; line ends count for nothing. `to`
 * has space for base64_capacity(text.len). Fails: ERR_SYNTAX. */
err base64_read(struct bytes text, uint8_t *to, size_t *ret_len);

static inline size_t base64_capacity(size_t text_len)
{
    return text_len / 4 * 3 + 3;
}
