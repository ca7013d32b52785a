/* The memory of the key index. Unlike malloc it adds no header to an object, and it returns memory
 * to the system piece by piece as the index shrinks, without a pause for trimming the heap.
 *
 *     region (2 MiB, mapped) ──> 32 chunks (64 KiB) ──> objects of one size
 *
 * Objects never move, so a chunk is returned only when all its objects are freed. Large objects
 * come from malloc, and with the address sanitizer all do. Thread: one at a time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct slab;

struct slab *slab_new(void);
/* All objects must have been given back. */
void slab_free(struct slab *self);

/* The space that an object of this size takes. The caller may ask for all of it. */
size_t slab_round(size_t bytes);
/* Aligned to 8 bytes. Never fails. */
void *slab_take(struct slab *self, size_t bytes);
/* bytes: as it was taken. */
void slab_give(struct slab *self, void *object, size_t bytes);
/* Of the objects that are taken. */
uint64_t slab_used_bytes(const struct slab *self);
/* While this is on, a large slab takes huge pages that a second thread prepares. They are faster to
 * fill and to read, but the kernel may need milliseconds to find one. */
void slab_set_loading(struct slab *self, bool on);
