#include "server/memory_limit.h"

#include "base/clock.h"
#include "io/resources.h"

#include <stdatomic.h>

constexpr uint64_t LOOK_MS = 2000;

static _Atomic uint64_t start_bytes, now_bytes, next_look_ms;

uint64_t memory_limit_at_start(void)
{
    if (!start_bytes)
        start_bytes = now_bytes = io_resources_read().memory_bytes;
    return start_bytes;
}

uint64_t memory_limit_now(void)
{
    uint64_t now_ms = clock_mono_ms();
    if (now_ms >= next_look_ms) {
        now_bytes = io_resources_read().memory_bytes;
        next_look_ms = now_ms + LOOK_MS;
    }
    return now_bytes;
}
