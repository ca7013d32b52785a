#include "watch/watch_interest.h"

#include "base/check.h"
#include "index/key_prefix.h"

/* FNV-1a, which gives the hashes of all prefixes in one pass. It needs no seed, because a collision
 * costs only a wake-up. */
#define HASH_BASIS UINT32_C(2166136261)
#define HASH_PRIME UINT32_C(16777619)

static uint32_t hash_more(uint32_t hash, uint8_t byte)
{
    return (hash ^ byte) * HASH_PRIME;
}

static unsigned slot_of(uint32_t hash)
{
    return (hash ^ hash >> 16) % WATCH_INTEREST_SLOTS;
}

static size_t shared_bytes(const struct mvcc_span *span)
{
    if (span->kind != MVCC_SPAN_RANGE)
        return span->kind == MVCC_SPAN_KEY ? span->key.len : 0;
    struct bytes key = span->key, end = span->end;
    size_t len = key_shared_bytes(key, end);
    bool ends_at_next_byte =
        len < key.len && len + 1 == end.len && key.data[len] + 1 == end.data[len];
    return len + ends_at_next_byte;
}

static void count(struct watch_interest *self, const struct mvcc_span *span, int change)
{
    size_t len = shared_bytes(span);
    if (len >= WATCH_INTEREST_LENGTHS)
        len = WATCH_INTEREST_LENGTHS - 1;
    uint32_t hash = HASH_BASIS;
    for (size_t i = 0; i < len; i++)
        hash = hash_more(hash, span->key.data[i]);
    uint32_t before = atomic_fetch_add(&self->by_hash[slot_of(hash)], (uint32_t)change);
    CHECK(change > 0 || (before > 0 && self->by_length[len] > 0));
    bool had_length = self->by_length[len] > 0;
    self->by_length[len] += (uint32_t)change;
    if (had_length != (self->by_length[len] > 0))
        atomic_fetch_xor(&self->lengths, UINT64_C(1) << len);
}

void watch_interest_add(struct watch_interest *self, const struct mvcc_span *span)
{
    count(self, span, 1);
}

void watch_interest_remove(struct watch_interest *self, const struct mvcc_span *span)
{
    count(self, span, -1);
}

void watch_interest_clear(struct watch_interest *self)
{
    if (!atomic_exchange(&self->lengths, 0))
        return;
    memset(self->by_length, 0, sizeof(self->by_length));
    for (unsigned i = 0; i < WATCH_INTEREST_SLOTS; i++)
        atomic_store_explicit(&self->by_hash[i], 0, memory_order_relaxed);
}

bool watch_interest_may_hold(const struct watch_interest *self, struct bytes key)
{
    uint64_t lengths = atomic_load(&self->lengths);
    uint32_t hash = HASH_BASIS;
    for (size_t len = 0; lengths; len++, lengths >>= 1) {
        if ((lengths & 1) && atomic_load(&self->by_hash[slot_of(hash)]))
            return true;
        if (len == key.len)
            break;
        hash = hash_more(hash, key.data[len]);
    }
    return false;
}
