/* How much of the core's time the members' comparison gets. While committed entries wait, a slice
 * of hashing is followed by a pause of three times its duration. Applying then keeps most of the
 * core, and the hash still ends under steady writes. Thread: one at a time. */
#pragma once

#include <stdint.h>
#include <sys/param.h>

#define HASH_PAUSE_FACTOR 3
#define HASH_SLICE_NS_MAX UINT64_C(10000000) /* a longer one was interrupted */

/* Begins zeroed. */
struct hash_pace {
    uint64_t pause_end_ns;
};

static inline bool hash_pace_allows(const struct hash_pace *self, uint64_t now_ns,
                                    bool entries_wait)
{
    return !entries_wait || now_ns >= self->pause_end_ns;
}

static inline void hash_pace_note_slice(struct hash_pace *self, uint64_t begin_ns, uint64_t end_ns)
{
    self->pause_end_ns = end_ns + HASH_PAUSE_FACTOR * MIN(end_ns - begin_ns, HASH_SLICE_NS_MAX);
}
