/* Thread: any. Owns: nothing. */
#pragma once

#include "base/bytes.h"

/* The least key above all keys that begin with the prefix. It lies in `room`, which is as long as
 * the prefix. Empty if there is no such key, because the prefix has no byte other than 0xff. */
static inline struct bytes prefix_end(struct bytes prefix, uint8_t *room)
{
    while (prefix.len && prefix.data[prefix.len - 1] == 0xff)
        prefix.len--;
    if (prefix.len == 0)
        return BYTES_NONE;
    memcpy(room, prefix.data, prefix.len);
    room[prefix.len - 1]++;
    return bytes_of(room, prefix.len);
}
