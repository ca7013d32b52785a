#include "library/library_internal.h"

#include "base/check.h"

#include <stdlib.h>

struct coracle_result *library_result_new(size_t capacity, int64_t revision)
{
    struct coracle_result *self = calloc(1, sizeof(*self) + capacity * sizeof(self->entries[0]));
    CHECK(self);
    arena_init(&self->arena, LIBRARY_ARENA_BYTES);
    self->revision = revision;
    return self;
}

static struct coracle_bytes keep(struct coracle_result *self, ProtobufCBinaryData field)
{
    return (struct coracle_bytes){arena_copy_str(&self->arena, bytes_of(field.data, field.len)),
                                  field.len};
}

void library_result_add(struct coracle_result *self, const Mvccpb__KeyValue *kv)
{
    self->entries[self->count++] = (struct coracle_entry){
        .key = keep(self, kv->key),
        .value = keep(self, kv->value),
        .create_revision = kv->create_revision,
        .mod_revision = kv->mod_revision,
        .version = kv->version,
        .lease_id = kv->lease,
    };
}

size_t coracle_result_count(const struct coracle_result *result)
{
    return result->count;
}

const struct coracle_entry *coracle_result_entry(const struct coracle_result *result, size_t index)
{
    return index < result->count ? &result->entries[index] : NULL;
}

int64_t coracle_result_revision(const struct coracle_result *result)
{
    return result->revision;
}

void coracle_result_free(struct coracle_result *result)
{
    if (!result)
        return;
    arena_done(&result->arena);
    free(result);
}
