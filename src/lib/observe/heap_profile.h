/* Which stacks have allocated the memory that is in use, estimated from a sample of allocations.
 * The program reports its allocations and frees while heap_profile_is_on (cmd/etcd/allocator.c).
 * Thread: any. Owns: its tables, for the life of the process. */
#pragma once

#include "observe/profile.h"

#include <stdatomic.h>

/* On average one sample is taken in so many bytes. */
#define HEAP_PROFILE_PERIOD_BYTES (512 * 1024)

enum { HEAP_ALLOC_OBJECTS, HEAP_ALLOC_BYTES, HEAP_INUSE_OBJECTS, HEAP_INUSE_BYTES };

extern atomic_bool heap_profile_on;

static inline bool heap_profile_is_on(void)
{
    return __builtin_expect(atomic_load_explicit(&heap_profile_on, memory_order_relaxed), 0);
}

void heap_profile_start(void);
/* caller: the return address of the allocating call. Returns memory, which may be NULL. */
void *heap_profile_allocated(void *memory, size_t bytes, const void *caller);
/* Before the memory is freed: afterwards another thread may be given the same address. */
void heap_profile_freeing(void *memory);
/* Copies the present figures into an empty profile. */
void heap_profile_read(struct profile *profile);
