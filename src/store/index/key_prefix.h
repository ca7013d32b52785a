/* Prefixes of keys: what neighbours have in common, and the folders of a path. Thread: any. */
#pragma once

#include "base/bytes.h"

/* The length of the longest prefix of both. */
static inline size_t key_shared_bytes(struct bytes a, struct bytes b)
{
    size_t len = a.len < b.len ? a.len : b.len, at = 0;
    for (; at + 8 <= len; at += 8) {
        uint64_t differ = bytes_get_le64(a.data + at) ^ bytes_get_le64(b.data + at);
        if (differ)
            return at + (size_t)__builtin_ctzll(differ) / 8;
    }
    while (at < len && a.data[at] == b.data[at])
        at++;
    return at;
}

/* Whether b is above a, given key_shared_bytes of the two. */
static inline bool key_ascends(struct bytes a, struct bytes b, size_t shared)
{
    return shared < b.len && (shared == a.len || a.data[shared] < b.data[shared]);
}

/* Where the first part of a key begins, if the key is read as a path: behind a leading slash. */
static inline size_t key_first_part(struct bytes key)
{
    return key.len > 0 && key.data[0] == '/';
}

/* The length of the key up to and including its first slash from `at` on; 0 if there is none. */
static inline size_t key_folder_end(struct bytes key, size_t at)
{
    const uint8_t *slash = at < key.len ? memchr(key.data + at, '/', key.len - at) : NULL;
    return slash ? (size_t)(slash - key.data) + 1 : 0;
}
