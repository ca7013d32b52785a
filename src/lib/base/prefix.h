/* Thread: any. Owns: nothing. */
#pragma once

#include "base/bytes.h"

/* The least key above all keys that begin with the prefix. It lies in `scratch`, which is as long
 * as the prefix. Empty if there is no such key, because the prefix has no byte other than 0xff. */
static inline struct bytes prefix_end(struct bytes prefix, uint8_t *scratch)
{
    while (prefix.len && prefix.data[prefix.len - 1] == 0xff)
        prefix.len--;
    if (prefix.len == 0)
        return BYTES_NONE;
    memcpy(scratch, prefix.data, prefix.len);
    scratch[prefix.len - 1]++;
    return bytes_of(scratch, prefix.len);
}
