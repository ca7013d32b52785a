/* The length of an array, and arrays that grow by doubling.
 * Ownership: the caller's, freed with free(). Thread: any. */
#pragma once

#include "base/check.h"

#include <stddef.h>
#include <stdlib.h>

#define ARRAY_FIRST_CAP 16

/* A pointer does not compile. */
#define COUNT(array) ((unsigned)_Countof(array))

/* Space for one more behind `count` items; never fails. What is there may move. */
static inline void *array_grow(void *items, size_t count, size_t *cap, size_t item_bytes)
{
    if (count < *cap)
        return items;
    *cap = *cap ? *cap * 2 : ARRAY_FIRST_CAP;
    void *grown = reallocarray(items, *cap, item_bytes);
    CHECK(grown);
    return grown;
}
