/* Chosen fields of a message as JSON of a bounded size, for people to read.
 * Thread: any. Owns: nothing. */
#pragma once

#include "wire/json_writer.h"

#define JSON_EXCERPT_FIELD_BYTES 512

/* Puts the fields whose names are in `names` (NULL-terminated), within the nested messages that
 * hold them. Bytes that are UTF-8 are written as text, other bytes as {"base64":…}. Numbers are
 * written as text, because JSON readers round 64 bits. Enums are written even if they are zero.
 *
 * A field is cut after JSON_EXCERPT_FIELD_BYTES, and no field begins once the writer's buffer holds
 * `bytes_max`. Returns true if neither happened. */
bool json_put_excerpt(struct json_writer *json, const char *name, const ProtobufCMessage *message,
                      const char *const *names, size_t bytes_max);
