/* Building protobuf-c's structs in an arena, within bounds: what decoder and JSON parser share.
 * Thread: one at a time.  Owns: nothing. */
#pragma once

#include "wire/decode.h"

struct builder {
    struct arena *arena;
    size_t space_bytes; /* what the arena may still give */
    unsigned depth_max;
    bool from_log;
};

/* opts may be NULL. */
struct builder builder_of(struct arena *arena, const struct wire_decode_opts *opts,
                          size_t input_bytes);

/* Zeroed. All of these fail with ERR_LIMIT, past the bound. */
err builder_alloc(struct builder *self, size_t n, void **ret_memory);
err builder_new_message(struct builder *self, const ProtobufCMessageDescriptor *descriptor,
                        ProtobufCMessage **ret_msg);
/* NUL-terminated; a NUL inside becomes C0 80. */
err builder_copy_string(struct builder *self, struct bytes text, char **ret_copy);

/* Appends `more` zeroed elements to a repeated field and raises its count. The capacity is always
 * the count rounded up to a power of two, so it need not be stored. A field whose elements are
 * scattered over the input costs at most twice its array. */
err builder_array_grow(struct builder *self, ProtobufCMessage *msg,
                       const ProtobufCFieldDescriptor *field, size_t more, void **ret_first);

/* Marks a singular field as set and returns where its value goes. If another member of its oneof
 * was set, clears the memory that would otherwise be read as a pointer. */
void *builder_singular(ProtobufCMessage *msg, const ProtobufCFieldDescriptor *field);
