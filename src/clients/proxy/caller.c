#include "proxy/caller.h"

#include "base/check.h"

#include <search.h>
#include <stdlib.h>

static const struct {
    enum rpc_metadata which;
    const char *name;
} passed_on[CALLER_METADATA_MAX] = {
    {RPC_METADATA_TOKEN, "token"},
    {RPC_METADATA_AUTHORIZATION, "authorization"},
    {RPC_METADATA_HASLEADER, "hasleader"},
    {RPC_METADATA_CLIENT_API_VERSION, "client-api-version"},
};

static int compare_callers(const struct caller *a, const struct caller *b)
{
    int order = (a->count > b->count) - (a->count < b->count);
    for (size_t i = 0; a != b && order == 0 && i < a->count; i++) {
        order = bytes_compare(a->metadata[i].value, b->metadata[i].value);
        if (order == 0)
            order = bytes_compare(a->metadata[i].name, b->metadata[i].name);
    }
    return order;
}

struct caller *caller_of(const struct rpc_call *call, struct caller *previous)
{
    struct caller seen = {.refs = 1,
                          .needs_leader = bytes_equal(
                              rpc_call_metadata(call, RPC_METADATA_HASLEADER), BYTES_LIT("true"))};
    size_t bytes = 0;
    for (size_t i = 0; i < CALLER_METADATA_MAX; i++) {
        struct bytes value = rpc_call_metadata(call, passed_on[i].which);
        if (value.data)
            seen.metadata[seen.count++] = (struct http_header){bytes_str(passed_on[i].name), value};
        bytes += value.len;
    }
    if (bytes > CALLER_BYTES_MAX)
        return NULL;
    if (previous && compare_callers(previous, &seen) == 0)
        return caller_ref(previous);

    struct caller *self = malloc(sizeof(*self) + bytes);
    CHECK(self);
    *self = seen;
    uint8_t *at = self->values;
    for (size_t i = 0; i < seen.count; i++) {
        self->metadata[i].value.data = at;
        at = mempcpy(at, seen.metadata[i].value.data, seen.metadata[i].value.len);
    }
    return self;
}

struct caller *caller_ref(struct caller *self)
{
    self->refs++;
    return self;
}

void caller_unref(struct caller *self)
{
    if (self && --self->refs == 0)
        free(self);
}

struct relay_request caller_request(const struct caller *self, struct bytes path,
                                    struct bytes message)
{
    return (struct relay_request){.path = path,
                                  .metadata = self->metadata,
                                  .metadata_count = self->count,
                                  .message = message,
                                  .deadline_ms = UINT64_MAX,
                                  .needs_leader = self->needs_leader};
}

static int compare_entries(const void *left, const void *right)
{
    const struct caller_entry *a = left, *b = right;
    int order = bytes_compare(a->key, b->key);
    return order ? order : compare_callers(a->caller, b->caller);
}

void *caller_map_find(const struct caller_map *self, struct caller *caller, struct bytes key)
{
    void **found = tfind(&(struct caller_entry){caller, key}, &self->root, compare_entries);
    return found ? *found : NULL;
}

void *caller_map_add(struct caller_map *self, struct caller *caller, struct bytes key,
                     size_t entry_bytes)
{
    struct caller_entry *entry = calloc(1, entry_bytes + key.len);
    CHECK(entry && entry_bytes >= sizeof(*entry));
    uint8_t *copy = (uint8_t *)entry + entry_bytes;
    if (key.len)
        memcpy(copy, key.data, key.len);
    *entry = (struct caller_entry){caller_ref(caller), bytes_of(copy, key.len)};
    void **added = tsearch(entry, &self->root, compare_entries);
    CHECK(added && *added == entry);
    return entry;
}

void caller_map_remove(struct caller_map *self, struct caller_entry *entry)
{
    CHECK(tdelete(entry, &self->root, compare_entries));
    caller_unref(entry->caller);
    free(entry);
}
