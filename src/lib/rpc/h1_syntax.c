#include "rpc/h1_syntax.h"

#include <ctype.h>

#define SIZE_DIGITS_MAX 16
/* As in Go, each chunk may have 16 bytes around it, and two more for each byte of its data. */
#define OVERHEAD_FREE_BYTES 16
#define OVERHEAD_BYTES_MAX  (16 << 10)

static enum h1_place chunk_begins(struct h1_syntax *self)
{
    uint64_t paid =
        self->left < OVERHEAD_BYTES_MAX ? OVERHEAD_FREE_BYTES + 2 * self->left : UINT64_MAX;
    self->overhead -= paid < self->overhead ? paid : self->overhead;
    return self->left ? H1_CHUNK_DATA : H1_FIELD;
}

static enum h1_place after_line(struct h1_syntax *self)
{
    bool is_empty = self->line_len == 0;
    self->line_len = 0;
    self->after_cr = false;
    if (self->place == H1_START_LINE)
        return is_empty ? H1_START_LINE : H1_FIELD;
    if (self->place == H1_FIELD && is_empty)
        return self->in_chunks ? H1_MESSAGE_END : H1_HEAD_END;
    if (self->place == H1_FIELD)
        return H1_FIELD;
    return self->place == H1_CHUNK_END ? H1_CHUNK_SIZE : chunk_begins(self);
}

static enum h1_place after_byte(struct h1_syntax *self, uint8_t c)
{
    if (self->in_chunks && ++self->overhead > OVERHEAD_BYTES_MAX)
        return H1_BROKEN;
    if (self->after_cr)
        return c == '\n' ? after_line(self) : H1_BROKEN;
    if (c == '\r') {
        self->after_cr = true;
        bool is_mixed = self->has_bare_lf && self->place == H1_FIELD && self->line_len > 0;
        return is_mixed ? H1_BROKEN : self->place;
    }
    self->line_len++;
    if (self->place != H1_CHUNK_SIZE)
        return self->place;
    if (!isxdigit(c))
        return H1_CHUNK_EXTENSION;
    self->left = self->left << 4 | (uint64_t)(c <= '9' ? c - '0' : (c | 0x20) - 'a' + 10);
    return self->line_len > SIZE_DIGITS_MAX ? H1_BROKEN : H1_CHUNK_SIZE;
}

static bool is_harmless_lf(const struct h1_syntax *self, uint8_t c)
{
    return c == '\n' && !self->after_cr && self->place <= H1_FIELD && !self->in_chunks &&
           (self->place == H1_START_LINE || self->has_bare_lf || self->line_len == 0);
}

/* Returns how many bytes are good. Stops behind the head and behind the message. */
static size_t scan(struct h1_syntax *self, struct bytes in)
{
    size_t at = 0;
    while (at < in.len && self->place != H1_HEAD_END && self->place < H1_MESSAGE_END &&
           !is_harmless_lf(self, in.data[at])) {
        if (self->place != H1_SIZED_BODY && self->place != H1_CHUNK_DATA) {
            self->place = after_byte(self, in.data[at]);
            at += self->place != H1_BROKEN;
            continue;
        }
        size_t len = self->left < in.len - at ? (size_t)self->left : in.len - at;
        at += len;
        self->left -= len;
        if (self->left == 0)
            self->place = self->in_chunks ? H1_CHUNK_END : H1_MESSAGE_END;
    }
    return at;
}

/* A response without a length ends with its connection. */
static void body_begins(struct h1_syntax *self, const llhttp_t *parser)
{
    self->in_chunks = parser->flags & F_CHUNKED;
    self->place = self->in_chunks ? H1_CHUNK_SIZE : H1_SIZED_BODY;
    if (!self->in_chunks)
        self->left = parser->flags & F_CONTENT_LENGTH ? parser->content_length : UINT64_MAX;
}

enum llhttp_errno h1_syntax_execute(struct h1_syntax *self, llhttp_t *parser, struct bytes in,
                                    size_t *ret_used)
{
    enum llhttp_errno e = HPE_OK;
    size_t used = 0;
    while (used < in.len && e == HPE_OK) {
        struct bytes good = bytes_skip(in, used);
        if (is_harmless_lf(self, good.data[0])) { /* supply the CR, which llhttp demands */
            self->has_bare_lf = self->line_len > 0;
            self->after_cr = true;
            e = llhttp_execute(parser, "\r", 1);
            continue;
        }
        good.len = scan(self, good);
        if (good.len == 0)
            return HPE_STRICT;
        e = llhttp_execute(parser, (const char *)good.data, good.len);
        used += e == HPE_PAUSED ? (size_t)(llhttp_get_error_pos(parser) - (const char *)good.data)
                                : good.len;
        if (self->place == H1_HEAD_END)
            body_begins(self, parser);
    }
    *ret_used = used;
    return e;
}
