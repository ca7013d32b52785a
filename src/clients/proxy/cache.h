/* Answers to serializable ranges, by caller and request.
 *
 * An answer is served for at most a second after it was asked for. That bounds how long the proxy
 * hides a write that went past it, or a permission that was taken away.
 *
 * A write through the proxy takes effect at once and in constant time. It leaves a mark: on its
 * key's bucket and on "any key", or on "all keys". An answer is good only if it was asked for after
 * the marks that concern it, and if the member that gave it had applied those writes.
 *
 * Thread: the loop's.  Owns: at most 2048 answers and 64 MiB; the least recently used goes first.
 */
#pragma once

#include "proxy/caller.h"
#include "proxy/payload.h"

struct cache;

/* Which keys a read covers, and when it began. */
struct cache_ticket {
    uint64_t writes;
    uint64_t expires_ms;
    unsigned mark;
};

struct cache *cache_new(void);
void cache_free(struct cache *self);

/* The answer, valid until the cache is used again, or NULL. */
struct payload *cache_find(struct cache *self, struct caller *caller, struct bytes request,
                           uint64_t now_ms);
/* Taken before a member is asked. */
struct cache_ticket cache_ticket(const struct cache *self, struct bytes key, struct bytes range_end,
                                 uint64_t now_ms);
/* revision: that of the answer's header. */
void cache_store(struct cache *self, const struct cache_ticket *ticket, struct caller *caller,
                 struct bytes request, struct payload *answer, int64_t revision);

/* A write has ended, well or not. revision: that of its answer's header, or 0. */
void cache_key_changed(struct cache *self, struct bytes key, int64_t revision);
void cache_all_changed(struct cache *self, int64_t revision);
