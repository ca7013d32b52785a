/* The shape of a message, found without decoding it. A message of tiny parts is many times as large
 * when it is decoded, so a server looks at the shape first.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "wire/decode.h"

/* Only lists of messages count as lists. A singular field that is given several times counts each
 * time, although the decoder merges them. */
struct wire_shape {
    /* The longest list of the message, plus the greatest breadth of a message in it. For a
     * transaction, this is the number that --max-txn-ops limits. */
    size_t breadth;
    size_t item_count;   /* of all lists */
    size_t struct_bytes; /* of the decoded messages, without their texts */
};

/* Malformed input is measured as far as it can be read, and is left for the decoder to refuse.
 * Fails: ERR_LIMIT if the input passes a bound of opts, which may be NULL. */
err wire_measure(const ProtobufCMessageDescriptor *descriptor, struct bytes in,
                 const struct wire_decode_opts *opts, struct wire_shape *ret_shape);
/* The same for the first object of a text. */
err wire_json_measure(const ProtobufCMessageDescriptor *descriptor, struct bytes text,
                      const struct wire_decode_opts *opts, struct wire_shape *ret_shape);
