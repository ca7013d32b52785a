/* Between `struct bytes` and the `bytes` fields of generated messages. Nothing is copied.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/bytes.h"

#include <protobuf-c/protobuf-c.h>

static inline struct bytes bytes_of_field(ProtobufCBinaryData field)
{
    return bytes_of(field.data, field.len);
}

static inline ProtobufCBinaryData field_of_bytes(struct bytes bytes)
{
    return (ProtobufCBinaryData){.len = bytes.len, .data = (uint8_t *)(uintptr_t)bytes.data};
}
