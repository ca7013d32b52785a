/* Protobuf's varints: seven bits a byte, the lowest first. Thread: any. */
#pragma once

#include "base/bytes.h"

#define VARINT_BYTES_MAX 10

static inline size_t varint_size(uint64_t v)
{
    return ((64U - (unsigned)__builtin_clzll(v | 1)) * 9 + 64) / 64; /* bits / 7, rounded up */
}

/* Returns the address after the last byte written. */
static inline uint8_t *varint_put(uint8_t *p, uint64_t v)
{
    while (v >= 0x80) {
        *p++ = (uint8_t)(v | 0x80);
        v >>= 7;
    }
    *p++ = (uint8_t)v;
    return p;
}

/* Moves *at past the varint. False if it is cut off or longer than 64 bits. */
static inline bool varint_get(const uint8_t **at, const uint8_t *end, uint64_t *ret_value)
{
    uint64_t v = 0;
    const uint8_t *p = *at;
    for (unsigned shift = 0; shift < 70; shift += 7) {
        if (p == end)
            return false;
        uint8_t b = *p++;
        if (shift == 63 && b > 1)
            return false;
        v |= (uint64_t)(b & 0x7f) << shift;
        if (!(b & 0x80)) {
            *at = p;
            *ret_value = v;
            return true;
        }
    }
    return false;
}

/* The same, and only in its shortest form. */
static inline bool varint_get_minimal(const uint8_t **at, const uint8_t *end, uint64_t *ret_value)
{
    const uint8_t *from = *at;
    uint64_t v;
    if (!varint_get(at, end, &v) || (size_t)(*at - from) != varint_size(v))
        return false;
    *ret_value = v;
    return true;
}

/* Like varint_get, from the start of *from. */
static inline bool varint_take(struct bytes *from, uint64_t *ret_value)
{
    const uint8_t *at = from->data;
    if (!varint_get(&at, bytes_end(*from), ret_value))
        return false;
    *from = bytes_skip(*from, (size_t)(at - from->data));
    return true;
}

/* The same, but bits beyond the 64th are dropped instead of refused. */
static inline bool varint_take_wrapping(struct bytes *from, uint64_t *ret_value)
{
    uint64_t v = 0;
    for (unsigned i = 0; i < from->len && i < VARINT_BYTES_MAX; i++) {
        v |= (uint64_t)(from->data[i] & 0x7f) << (7 * i);
        if (from->data[i] < 0x80) {
            *from = bytes_skip(*from, i + 1);
            *ret_value = v;
            return true;
        }
    }
    return false;
}
