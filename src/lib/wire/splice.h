/* Protobuf by hand: for what is stored encoded and goes out as it is.
 *
 * A nested message on the wire is tag, length, bytes; so a response is a few header bytes
 * around stored blobs. Here are the sizes and writers for such bytes, a walk over the fields of
 * a message without its schema, and mvccpb.KeyValue, the blob that everything stores.
 *
 *     field   := tag value            tag := varint(number << 3 | type)
 *     value   := varint | 8 bytes | varint(n) n bytes | 4 bytes
 *
 * Writers take the place to write at and return the place behind; the caller has summed the
 * sizes first. A writer of a scalar leaves zero out, as proto3 does, and its size is then 0.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"
#include "base/varint.h"

enum wire_type {
    WIRE_VARINT = 0,
    WIRE_FIXED64 = 1,
    WIRE_BYTES = 2,
    WIRE_GROUP = 3, /* begin; its end is 4 */
    WIRE_GROUP_END = 4,
    WIRE_FIXED32 = 5,
};

enum {
    WIRE_FIELD_NUMBER_MAX = (1 << 29) - 1,
    WIRE_GROUP_DEPTH_MAX = 100,
};

/* ---- sizes and writers ---- */

static inline size_t wire_tag_size(uint32_t number)
{
    return varint_size((uint64_t)number << 3);
}

static inline uint8_t *wire_put_tag(uint8_t *at, uint32_t number, enum wire_type type)
{
    return varint_put(at, (uint64_t)number << 3 | type);
}

/* A scalar of proto3; int64, int32 and enums are passed sign-extended, bool as 0 or 1. */
static inline size_t wire_varint_field_size(uint32_t number, uint64_t v)
{
    return v ? wire_tag_size(number) + varint_size(v) : 0;
}

static inline uint8_t *wire_put_varint_field(uint8_t *at, uint32_t number, uint64_t v)
{
    return v ? varint_put(wire_put_tag(at, number, WIRE_VARINT), v) : at;
}

/* Tag and length of a nested message, string or bytes of len; what follows is the caller's. */
static inline size_t wire_prefix_size(uint32_t number, size_t len)
{
    return wire_tag_size(number) + varint_size(len);
}

static inline uint8_t *wire_put_prefix(uint8_t *at, uint32_t number, size_t len)
{
    return varint_put(wire_put_tag(at, number, WIRE_BYTES), len);
}

/* A whole nested message or repeated element: written even if empty. */
static inline size_t wire_message_field_size(uint32_t number, size_t len)
{
    return wire_prefix_size(number, len) + len;
}

static inline uint8_t *wire_put_message_field(uint8_t *at, uint32_t number, struct bytes what)
{
    at = wire_put_prefix(at, number, what.len);
    if (what.len)
        memcpy(at, what.data, what.len);
    return at + what.len;
}

/* A bytes or string field of proto3: left out if empty. */
static inline size_t wire_bytes_field_size(uint32_t number, size_t len)
{
    return len ? wire_message_field_size(number, len) : 0;
}

static inline uint8_t *wire_put_bytes_field(uint8_t *at, uint32_t number, struct bytes what)
{
    return what.len ? wire_put_message_field(at, number, what) : at;
}

/* ---- etcdserverpb.ResponseHeader, field 1 of nearly every response ---- */

struct wire_header {
    uint64_t cluster_id;
    uint64_t member_id;
    int64_t revision;
    uint64_t raft_term;
};

enum { WIRE_HEADER_FIELD_BYTES_MAX = 2 + 4 * (1 + VARINT_BYTES_MAX) };

/* With the field's own tag and length. */
size_t wire_header_field_size(const struct wire_header *header);
uint8_t *wire_put_header_field(uint8_t *at, const struct wire_header *header);

/* ---- reading without a schema ---- */

struct wire_field {
    uint32_t number;
    enum wire_type type;
    uint64_t value;     /* WIRE_VARINT, WIRE_FIXED64, WIRE_FIXED32 */
    struct bytes bytes; /* WIRE_BYTES; of a WIRE_GROUP what lies between begin and end */
};

enum wire_varints {
    WIRE_VARINTS_EXACT,    /* bits beyond the 64th are refused */
    WIRE_VARINTS_WRAPPING, /* they are dropped, as by the library of etcd up to 3.6 */
};

__attribute__((always_inline)) static inline bool
wire_varint_take(struct bytes *from, enum wire_varints form, uint64_t *ret_value)
{
    if (from->len && from->data[0] < 0x80) { /* as every tag that we know */
        *ret_value = from->data[0];
        *from = bytes_skip(*from, 1);
        return true;
    }
    return form == WIRE_VARINTS_EXACT ? varint_take(from, ret_value)
                                      : varint_take_wrapping(from, ret_value);
}

/* Takes the first field off a message that only members write, so that it has no groups. A value
 * of fixed size is given as bytes. Inline, because raft's messages and stored keys pass here.
 * Fails: ERR_SYNTAX. */
__attribute__((always_inline)) static inline err
wire_field_take(struct bytes *from, enum wire_varints form, struct wire_field *ret_field)
{
    uint64_t tag, value;
    if (!wire_varint_take(from, form, &tag) || tag < 8 ||
        (tag > UINT32_MAX && form == WIRE_VARINTS_EXACT))
        return ERR_SYNTAX;
    const uint32_t number = tag > UINT32_MAX ? WIRE_FIELD_NUMBER_MAX : (uint32_t)(tag >> 3);
    const enum wire_type type = (enum wire_type)(tag & 7);
    if (type == WIRE_VARINT || type == WIRE_BYTES) {
        if (!wire_varint_take(from, form, &value))
            return ERR_SYNTAX;
    } else if (type == WIRE_FIXED64 || type == WIRE_FIXED32) {
        value = type == WIRE_FIXED64 ? 8 : 4;
    } else {
        return ERR_SYNTAX;
    }
    if (type == WIRE_VARINT) {
        *ret_field = (struct wire_field){number, type, .value = value};
        return OK;
    }
    if (value > from->len)
        return ERR_SYNTAX;
    *ret_field = (struct wire_field){number, type, .bytes = bytes_of(from->data, value)};
    *from = bytes_skip(*from, value);
    return OK;
}

/* A walk over any message, also a client's. */
struct wire_field_iter {
    const uint8_t *at;
    const uint8_t *end;
    err failed;
};

static inline struct wire_field_iter wire_field_iter_of(struct bytes message)
{
    return (struct wire_field_iter){message.data, bytes_end(message), OK};
}

/* The next field, in the order of the bytes. False at the end and where the bytes are no
 * message; wire_field_iter_end says which. */
bool wire_field_iter_next(struct wire_field_iter *self, struct wire_field *ret_field);
/* After false. Fails: ERR_SYNTAX, ERR_LIMIT (groups nested deeper than WIRE_GROUP_DEPTH_MAX). */
static inline err wire_field_iter_end(const struct wire_field_iter *self)
{
    return self->failed;
}

/* The first such field, or all zeros if the message has none. */
struct wire_field wire_field_find(struct bytes message, uint32_t number, enum wire_type type);

/* ---- mvccpb.KeyValue ---- */

struct wire_kv {
    struct bytes key;
    int64_t create, mod; /* revisions */
    int64_t version;
    struct bytes value;
    int64_t lease;
};

size_t wire_kv_size(const struct wire_kv *kv);
/* Writes wire_kv_size bytes. */
uint8_t *wire_put_kv(uint8_t *at, const struct wire_kv *kv);
/* Takes a stored blob apart; key and value point into it. Strict: exactly the bytes that
 * wire_put_kv writes, else ERR_SYNTAX. */
err wire_kv_read(struct bytes blob, struct wire_kv *ret_kv);
