/* JSON's tokens (RFC 8259), one call a token, out of a text that may end too early.
 * All skip the white space before; all fail with ERR_TORN if the text ends before the token
 * does, with ERR_SYNTAX if it is another, and with ERR_LIMIT past the builder's bounds.
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "wire/build.h"

/* What the parser knows of a failure beyond the place where the scan stopped. */
struct json_fault {
    enum { JSON_FAULT_TOKEN, JSON_FAULT_VALUE, JSON_FAULT_DUPLICATE, JSON_FAULT_ONEOF } kind;
    const uint8_t *at; /* the value or the name; NULL for JSON_FAULT_TOKEN */
    const ProtobufCFieldDescriptor *field;
};

struct json_scan {
    const uint8_t *at;
    const uint8_t *end;
    struct builder *builder;
    struct json_fault fault;
    bool lenient; /* json_string mends a string instead of refusing it, as json_tree.h says */
};

/* Describes the failure e of a scan that started at `begin`. The text lies in the builder's arena.
 */
const char *json_explain(const struct json_scan *self, const uint8_t *begin, err e);

/* Whether a token could go on with this byte: letters that run together are no two tokens. */
static inline bool json_is_word(uint8_t c)
{
    return c == '-' || c == '+' || c == '.' || c == '_' || (c >= '0' && c <= '9') ||
           (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/* The first byte of the next token, without taking it. */
err json_peek(struct json_scan *self, uint8_t *ret_byte);
/* One of { } [ ] : , */
err json_take(struct json_scan *self, uint8_t byte);
/* true, false or null. */
err json_literal(struct json_scan *self, const char *literal);
/* The text between the quotes, unescaped, proved to be UTF-8: in the input or the arena. */
err json_string(struct json_scan *self, struct bytes *ret_text);
/* The digits as they stand. */
err json_number(struct json_scan *self, struct bytes *ret_text);
/* Any value, nested at most depth_max deep. */
err json_skip(struct json_scan *self, unsigned depth_max);

/* After a value within an object or array that ends with `close`: another one follows (after a
 * comma, taken), or not (close, taken). */
err json_more(struct json_scan *self, uint8_t close, bool *ret_more);

/* Right after an opening bracket: takes `close` if the pair is empty. */
err json_first(struct json_scan *self, uint8_t close, bool *ret_more);

/* Takes an object. For each member it calls `read_value`, which must take the member's value. */
typedef err json_member_fn(struct json_scan *scan, struct bytes name, void *ctx);
err json_members(struct json_scan *self, json_member_fn *read_value, void *ctx);

/* A number that json_number would give, as an integer: sign and magnitude. 1e3 and 2.0 are
 * whole. Fails: ERR_SYNTAX if it is no such text, not whole, or above 64 bits. */
err json_integer(struct bytes text, bool *ret_negative, uint64_t *ret_magnitude);
