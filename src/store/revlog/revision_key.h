/* A revision as etcd's database has it: the key of a change, and the value of a compact revision.
 *
 *     main (8 bytes, big-endian)   '_'   sub (8 bytes, big-endian)   't', only for a tombstone
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/bytes.h"

enum { REVISION_KEY_BYTES = 17, REVISION_KEY_BYTES_MAX };

struct revision_key {
    int64_t main;
    uint64_t sub;
    bool tombstone;
};

static inline struct bytes revision_key_put(struct revision_key key,
                                            uint8_t scratch[REVISION_KEY_BYTES_MAX])
{
    bytes_put_be64(scratch, (uint64_t)key.main);
    scratch[8] = '_';
    bytes_put_be64(scratch + 9, key.sub);
    scratch[REVISION_KEY_BYTES] = 't';
    return bytes_of(scratch, REVISION_KEY_BYTES + (size_t)key.tombstone);
}

/* False if the length is wrong or the revision is negative. The '_' is not checked. */
static inline bool revision_key_read(struct bytes text, struct revision_key *ret_key)
{
    bool tombstone = text.len == REVISION_KEY_BYTES_MAX && text.data[REVISION_KEY_BYTES] == 't';
    if ((text.len != REVISION_KEY_BYTES && !tombstone) || bytes_get_be64(text.data) > INT64_MAX)
        return false;
    *ret_key = (struct revision_key){(int64_t)bytes_get_be64(text.data),
                                     bytes_get_be64(text.data + 9), tombstone};
    return true;
}
