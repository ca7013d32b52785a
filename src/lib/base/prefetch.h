/* Asks the processor for memory that is about to be read. */
#pragma once

#include "base/bytes.h"

#include <stddef.h>
#include <stdint.h>

#define CACHE_LINE_BYTES 64
/* The processor detects a longer run by itself. */
#define PREFETCH_START_BYTES 2048

/* gcc takes a function that only prefetches for one without effects, and drops the calls of it. */
static inline void prefetch_line(const void *at)
{
    __builtin_prefetch(at);
    __asm__ volatile("");
}

static inline void prefetch_bytes(const void *from, size_t bytes)
{
    for (size_t i = 0; i < bytes; i += CACHE_LINE_BYTES)
        prefetch_line((const uint8_t *)from + i);
}

/* For bytes of any length that will be read from first to last. */
static inline void prefetch_start(struct bytes run)
{
    prefetch_bytes(run.data, run.len < PREFETCH_START_BYTES ? run.len : PREFETCH_START_BYTES);
}
