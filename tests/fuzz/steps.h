/* For targets whose input is a list of steps, each after a newline and a percent sign. Such a
 * target adds the lengths and signatures that a mutation would break. */
#pragma once

#include "base/buf.h"
#include "base/check.h"

#define STEP_SEPARATOR BYTES_LIT("\n%")

/* With empty SETTINGS. */
#define H2_PREFACE BYTES_LIT("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")

enum { DATA = 0, HEADERS = 1, RST_STREAM = 3, END_STREAM = 1, END_HEADERS = 4 };

static inline struct bytes take_until(struct bytes *text, struct bytes separator)
{
    const uint8_t *at =
        text->len ? memmem(text->data, text->len, separator.data, separator.len) : NULL;
    struct bytes taken = bytes_of(text->data, at ? (size_t)(at - text->data) : text->len);
    *text = at ? bytes_skip(*text, taken.len + separator.len) : BYTES_LIT("");
    return taken;
}

static inline struct bytes take_up_to(struct bytes *text, size_t len)
{
    struct bytes taken = bytes_of(text->data, len < text->len ? len : text->len);
    *text = bytes_skip(*text, taken.len);
    return taken;
}

/* 0 at the end of the text. */
static inline uint8_t take_byte(struct bytes *text)
{
    return text->len ? take_up_to(text, 1).data[0] : 0;
}

/* Any byte counts as a number below 16. */
static inline uint8_t take_digit(struct bytes *text)
{
    return take_byte(text) % 16;
}

static inline void append(struct buf *out, struct bytes bytes)
{
    CHECK(err_ok(buf_append(out, bytes)));
}

static inline void append_number(struct buf *out, uint64_t number, size_t len)
{
    uint8_t bytes[8];
    bytes_put_be64(bytes, number);
    append(out, bytes_of(bytes + sizeof(bytes) - len, len));
}

static inline void append_frame(struct buf *out, unsigned type, unsigned flags, uint32_t stream,
                                struct bytes payload)
{
    append_number(out, payload.len, 3);
    append_number(out, type << 8 | flags, 2);
    append_number(out, stream, 4);
    append(out, payload);
}

static inline void append_chunk(struct buf *out, struct bytes data)
{
    CHECK(err_ok(buf_printf(out, "%zx\r\n", data.len)));
    append(out, data);
    append(out, BYTES_LIT("\r\n"));
}
