/* An open-addressing hash map from a u64 to a pointer. Its order is not deterministic, so code that
 * must replay exactly never iterates over one. Thread: one at a time.
 * Owns: its table, not the values. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct map_slot {
    uint64_t key;
    void *value; /* NULL: empty */
};

struct map {
    struct map_slot *slots;
    size_t cap; /* power of two, or 0 */
    size_t count;
};

void map_init(struct map *self);
void map_done(struct map *self);
/* NULL where absent. */
void *map_get(const struct map *self, uint64_t key);
/* Makes a later call with this key cheaper, in a map that exceeds the processor's cache. */
void map_prefetch(const struct map *self, uint64_t key);
/* value != NULL; returns what it replaced or NULL. */
void *map_put(struct map *self, uint64_t key, void *value);
/* Returns what was there or NULL. */
void *map_remove(struct map *self, uint64_t key);

#define MAP_FOREACH(slot, map)                                                                 \
    for (struct map_slot *slot = (map)->slots,                                                 \
                         *slot##_end_ = (map)->cap ? (map)->slots + (map)->cap : (map)->slots; \
         slot != slot##_end_; slot++)                                                          \
        if (slot->value)
