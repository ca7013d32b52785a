/* Fresh memory for the key index, in aligned regions of one huge page. munmap frees a region.
 * Thread: any; a supply has one taker at a time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define INDEX_REGION_BYTES ((size_t)2 << 20)

/* Never fails. */
uint8_t *index_region_map(bool is_huge);

/* A thread that keeps a few huge regions mapped and touched. Without it, loading a large index
 * spends up to two fifths of its time waiting for the kernel to provide and clear pages. */
struct index_region_supply;

/* NULL if no thread can be started. */
struct index_region_supply *index_region_supply_new(void);
/* Waits for the thread, and frees the regions that were not taken. NULL is fine. */
void index_region_supply_free(struct index_region_supply *self);
/* Waits for the next region. */
uint8_t *index_region_supply_take(struct index_region_supply *self);
