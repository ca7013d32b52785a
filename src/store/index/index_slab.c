/* The key index has its own allocator. malloc returns memory only by a trim, which stops the
 * loop. */
#include "index/index_slab.h"

#include "base/check.h"
#include "base/err.h"
#include "base/list.h"
#include "base/sanitizer.h"
#include "index/index_region.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define CHUNK_BYTES (INDEX_REGION_BYTES / 32)
/* Sizes go up in steps of 8 bytes to SMALL_BYTES, and from there in steps of SMALL_BYTES. */
#define SMALL_BYTES      64
#define OBJECT_BYTES_MAX 8192
#define CLASSES          (SMALL_BYTES / 8 + OBJECT_BYTES_MAX / SMALL_BYTES)
/* Empty chunks that are kept, because each batch takes copies of nodes and soon frees as many. */
#define SPARES_MAX 16
/* Below this size the unused rest of a huge page would be a large share of the slab. */
#define HUGE_FROM_BYTES (8 * INDEX_REGION_BYTES)

struct region {
    struct list node; /* in slab.regions while it has unused chunks */
    uint8_t *base;
    uint32_t used; /* one bit a chunk */
    bool is_huge;
};

/* Stands at the start of its chunk. */
struct chunk {
    struct list node; /* in its class while it has space */
    struct region *region;
    void *freed;           /* each freed object holds the address of the next */
    uint32_t fresh_offset; /* nothing from here on was ever taken */
    uint32_t taken;
};
static_assert(sizeof(struct chunk) <= SMALL_BYTES, "objects begin at the second cache line");

struct slab {
    struct list classes[CLASSES];
    struct list regions;
    struct chunk *spares[SPARES_MAX];
    unsigned spare_count;
    bool is_loading;
    struct index_region_supply *supply; /* while a large slab is loading */
    uint64_t used_bytes;
};

/* ── Regions and chunks ─────────────────────────────────────────────────────────────────────── */

static void region_add(struct slab *self)
{
    struct region *region = calloc(1, sizeof(*region));
    CHECK(region);
    region->is_huge = self->is_loading && self->used_bytes >= HUGE_FROM_BYTES;
    if (region->is_huge && !self->supply)
        self->supply = index_region_supply_new();
    region->base = region->is_huge && self->supply ? index_region_supply_take(self->supply)
                                                   : index_region_map(region->is_huge);
    list_push(&self->regions, &region->node);
}

static struct chunk *chunk_new(struct slab *self)
{
    if (list_empty(&self->regions))
        region_add(self);
    struct region *region = LIST_ENTRY(self->regions.next, struct region, node);
    unsigned number = (unsigned)__builtin_ctz(~region->used);
    region->used |= UINT32_C(1) << number;
    if (region->used == UINT32_MAX)
        list_remove(&region->node);
    struct chunk *chunk = (void *)(region->base + number * CHUNK_BYTES);
    chunk->region = region;
    return chunk;
}

static void chunk_free(struct slab *self, struct chunk *chunk)
{
    struct region *region = chunk->region;
    if (region->used == UINT32_MAX)
        list_push(&self->regions, &region->node);
    region->used &= ~(UINT32_C(1) << (uintptr_t)chunk % INDEX_REGION_BYTES / CHUNK_BYTES);
    if (region->used == 0) {
        (void)munmap(region->base, INDEX_REGION_BYTES);
        list_remove(&region->node);
        free(region);
        return;
    }
    if (region->is_huge) /* else the kernel would fill the hole again */
        (void)madvise(region->base, INDEX_REGION_BYTES, MADV_NOHUGEPAGE);
    region->is_huge = false;
    (void)madvise(chunk, CHUNK_BYTES, MADV_DONTNEED);
}

static bool chunk_is_full(const struct chunk *chunk, size_t bytes)
{
    return !chunk->freed && chunk->fresh_offset + bytes > CHUNK_BYTES;
}

/* ── Objects ────────────────────────────────────────────────────────────────────────────────── */

struct slab *slab_new(void)
{
    struct slab *self = calloc(1, sizeof(*self));
    CHECK(self);
    for (unsigned i = 0; i < CLASSES; i++)
        list_init(&self->classes[i]);
    list_init(&self->regions);
    return self;
}

void slab_free(struct slab *self)
{
    CHECK(self->used_bytes == 0);
    index_region_supply_free(self->supply);
    while (self->spare_count)
        chunk_free(self, self->spares[--self->spare_count]);
    free(self);
}

size_t slab_round(size_t bytes)
{
    size_t step = bytes <= SMALL_BYTES ? 8 : bytes <= 2048 ? SMALL_BYTES : 256;
    return (bytes + step - 1) & ~(step - 1);
}

static struct list *class_of(struct slab *self, size_t bytes)
{
    return &self->classes[(bytes <= SMALL_BYTES ? bytes / 8
                                                : SMALL_BYTES / 8 + bytes / SMALL_BYTES) -
                          1];
}

void *slab_take(struct slab *self, size_t bytes)
{
    bytes = slab_round(bytes);
    self->used_bytes += bytes;
    if (ADDRESS_SANITIZED || bytes > OBJECT_BYTES_MAX) {
        void *object = malloc(bytes);
        CHECK(object);
        return object;
    }
    struct list *chunks = class_of(self, bytes);
    if (list_empty(chunks)) {
        struct chunk *empty =
            self->spare_count ? self->spares[--self->spare_count] : chunk_new(self);
        *empty = (struct chunk){.region = empty->region, .fresh_offset = SMALL_BYTES};
        list_push(chunks, &empty->node);
    }
    struct chunk *chunk = LIST_ENTRY(chunks->next, struct chunk, node);
    void *object = chunk->freed;
    if (object) {
        memcpy(&chunk->freed, object, sizeof(void *));
    } else {
        object = (uint8_t *)chunk + chunk->fresh_offset;
        chunk->fresh_offset += (uint32_t)bytes;
    }
    chunk->taken++;
    if (chunk_is_full(chunk, bytes))
        list_remove(&chunk->node);
    return object;
}

void slab_give(struct slab *self, void *object, size_t bytes)
{
    bytes = slab_round(bytes);
    self->used_bytes -= bytes;
    if (ADDRESS_SANITIZED || bytes > OBJECT_BYTES_MAX) {
        free(object);
        return;
    }
    struct chunk *chunk = (void *)((uint8_t *)object - (uintptr_t)object % CHUNK_BYTES);
    if (chunk_is_full(chunk, bytes))
        list_push_front(class_of(self, bytes), &chunk->node);
    memcpy(object, &chunk->freed, sizeof(void *));
    chunk->freed = object;
    if (--chunk->taken > 0)
        return;
    list_remove(&chunk->node);
    if (self->spare_count < SPARES_MAX)
        self->spares[self->spare_count++] = chunk;
    else
        chunk_free(self, chunk);
}

uint64_t slab_used_bytes(const struct slab *self)
{
    return self->used_bytes;
}

void slab_set_loading(struct slab *self, bool on)
{
    self->is_loading = on;
    if (!on)
        index_region_supply_free(TAKE(self->supply));
}
