/* Chosen fields of a message as JSON of a bounded size, for people to read.
 * Thread: any. Owns: nothing. */
#pragma once

#include "base/buf.h"

#include <protobuf-c/protobuf-c.h>

#define WIRE_EXCERPT_FIELD_BYTES 512

/* Appends the fields whose names are in `names` (NULL-terminated), within the nested messages that
 * hold them. Bytes that are UTF-8 are written as text, other bytes as {"base64":…}. Numbers are
 * written as text, because JSON readers round 64 bits. Enums are written even if they are zero.
 *
 * A field is cut after WIRE_EXCERPT_FIELD_BYTES, and no field begins once `out` holds `bytes_max`.
 * *ret_whole says that neither happened. Fails: ERR_LIMIT of `out`. */
err wire_json_write_excerpt(const ProtobufCMessage *message, const char *const *names,
                            size_t bytes_max, struct buf *out, bool *ret_whole);
