/* Free-form JSON, read into a tree: for texts that no protobuf message describes.
 *
 * The reader takes what Go's encoding/json takes, because etcd has written these texts into logs
 * and snapshots. The last of two members with one name counts. A byte that is not UTF-8, or half a
 * surrogate pair, becomes U+FFFD. Strings and names may hold NULs. Unlike Go, it also takes a
 * control character that is not escaped.
 *
 * The tree takes 48 bytes a value, so the caller bounds the size of the text.
 * Thread: any.  Owns: nothing; the tree lies in the arena and points into the text. */
#pragma once

#include "base/arena.h"
#include "base/err.h"

enum json_kind {
    JSON_ABSENT, /* what json_get finds if there is no such member */
    JSON_NULL,
    JSON_FALSE,
    JSON_TRUE,
    JSON_INTEGER, /* a number without fraction and exponent */
    JSON_REAL,
    JSON_STRING,
    JSON_ARRAY,
    JSON_OBJECT,
};

struct json {
    struct bytes name;        /* if this is a member of an object */
    struct bytes text;        /* a string without quotes and escapes; other values as written */
    const struct json *items; /* of an array or an object, in the order of the text */
    uint32_t count;
    enum json_kind kind;
};

/* Reads one value, with at most depth_max arrays and objects inside each other. Only white space
 * may follow. Fails: ERR_SYNTAX; ERR_LIMIT if it is too deep or above 4 GiB. */
err json_read(struct bytes text, unsigned depth_max, struct arena *arena,
              const struct json **ret_value);
/* The same, but anything may follow the value, as for Go's Decoder. Fails: also ERR_TORN, if the
 * text ends before the value. */
err json_read_first(struct bytes text, unsigned depth_max, struct arena *arena,
                    const struct json **ret_value);

/* A member, found in linear time. Never NULL, also if `self` is no object: calls can be nested. */
const struct json *json_get(const struct json *self, const char *name);
/* False if the value is absent or null. Go leaves such a field as it is. */
bool json_is_set(const struct json *self);

/* These give nothing, or zero, for a value of another kind. */
struct bytes json_text(const struct json *self);
size_t json_array_count(const struct json *self);
size_t json_object_count(const struct json *self);
/* A number out of range becomes the nearest one in range. */
int64_t json_int64(const struct json *self);
uint64_t json_uint64(const struct json *self);
