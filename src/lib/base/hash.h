/* A hash for tables in memory. With a seed from base/seed.h, a client cannot choose keys that
 * collide. Never store it. Thread: any. */
#pragma once

#include "base/bytes.h"

static inline uint64_t hash_mix(uint64_t a, uint64_t b)
{
    unsigned __int128 product = (unsigned __int128)a * b;
    return (uint64_t)product ^ (uint64_t)(product >> 64);
}

/* Multiply and fold, eight bytes a step. */
static inline uint64_t hash_bytes(uint64_t seed, struct bytes what)
{
    const uint64_t odd = 0x9e3779b97f4a7c15ULL;
    uint64_t hash = seed ^ hash_mix(what.len + odd, seed | 1);
    size_t at = 0;
    for (; at + 8 <= what.len; at += 8)
        hash = hash_mix(hash ^ bytes_get_le64(what.data + at), odd);
    uint64_t rest = 0;
    if (at < what.len)
        memcpy(&rest, what.data + at, what.len - at);
    return hash_mix(hash ^ rest, seed ^ odd);
}
