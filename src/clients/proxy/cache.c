#include "proxy/cache.h"

#include "base/check.h"
#include "base/crc.h"
#include "proxy/proxy_bounds.h"
#include "proxy/proxy_metrics.h"

#include <stdlib.h>

#define LIFE_MS     1000
#define ENTRIES_MAX 2048

enum { BUCKETS = 8192, MARK_ANY_KEY = BUCKETS, MARK_ALL_KEYS, MARKS };

struct mark {
    uint64_t writes; /* the number of the last write */
    int64_t revision;
};

struct entry {
    struct caller_entry request;
    struct list node;
    struct cache_ticket ticket;
    struct payload *answer;
};

struct cache {
    struct caller_map entries;
    struct list by_use; /* the least recent first */
    size_t count, bytes;
    uint64_t writes;
    struct mark marks[MARKS];
};

static void evict(struct cache *self, struct entry *entry)
{
    self->count--;
    self->bytes -= entry->request.key.len + entry->answer->len;
    metric_add(&proxy_metrics.cache_keys, -1);
    list_remove(&entry->node);
    payload_unref(entry->answer);
    caller_map_remove(&self->entries, &entry->request);
}

static void evict_least_used(struct cache *self)
{
    evict(self, LIST_ENTRY(self->by_use.next, struct entry, node));
}

struct cache *cache_new(void)
{
    struct cache *self = calloc(1, sizeof(*self));
    CHECK(self);
    list_init(&self->by_use);
    return self;
}

void cache_free(struct cache *self)
{
    while (self->count > 0)
        evict_least_used(self);
    free(self);
}

static unsigned bucket_of(struct bytes key)
{
    return crc32c(0, key) % BUCKETS;
}

static bool written_since(const struct cache *self, const struct cache_ticket *ticket)
{
    return self->marks[ticket->mark].writes > ticket->writes ||
           self->marks[MARK_ALL_KEYS].writes > ticket->writes;
}

struct payload *cache_find(struct cache *self, struct caller *caller, struct bytes request,
                           uint64_t now_ms)
{
    struct entry *entry = caller_map_find(&self->entries, caller, request);
    if (entry && (now_ms >= entry->ticket.expires_ms || written_since(self, &entry->ticket)))
        evict(self, TAKE(entry));
    metric_add(entry ? &proxy_metrics.cache_hits : &proxy_metrics.cache_misses, 1);
    if (!entry)
        return NULL;
    list_remove(&entry->node);
    list_push(&self->by_use, &entry->node);
    return entry->answer;
}

struct cache_ticket cache_ticket(const struct cache *self, struct bytes key, struct bytes range_end,
                                 uint64_t now_ms)
{
    return (struct cache_ticket){.writes = self->writes,
                                 .expires_ms = now_ms + LIFE_MS,
                                 .mark = range_end.len ? MARK_ANY_KEY : bucket_of(key)};
}

void cache_store(struct cache *self, const struct cache_ticket *ticket, struct caller *caller,
                 struct bytes request, struct payload *answer, int64_t revision)
{
    size_t bytes = request.len + answer->len;
    if (bytes > proxy_bounds.cache_bytes / 8 || written_since(self, ticket) ||
        revision < self->marks[ticket->mark].revision ||
        revision < self->marks[MARK_ALL_KEYS].revision)
        return;
    struct entry *entry = caller_map_find(&self->entries, caller, request);
    if (entry)
        evict(self, entry);
    while (self->count == ENTRIES_MAX || self->bytes + bytes > proxy_bounds.cache_bytes)
        evict_least_used(self);
    entry = caller_map_add(&self->entries, caller, request, sizeof(*entry));
    entry->ticket = *ticket;
    entry->answer = payload_ref(answer);
    list_push(&self->by_use, &entry->node);
    self->count++;
    self->bytes += bytes;
    metric_add(&proxy_metrics.cache_keys, 1);
}

static void set_mark(struct cache *self, unsigned index, int64_t revision)
{
    struct mark *mark = &self->marks[index];
    mark->writes = ++self->writes;
    if (revision > mark->revision)
        mark->revision = revision;
}

void cache_key_changed(struct cache *self, struct bytes key, int64_t revision)
{
    set_mark(self, bucket_of(key), revision);
    set_mark(self, MARK_ANY_KEY, revision);
}

void cache_all_changed(struct cache *self, int64_t revision)
{
    set_mark(self, MARK_ALL_KEYS, revision);
}
