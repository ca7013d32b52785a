#include "server/heap_policy.h"

#include <malloc.h>
#include <stdbool.h>

#define FRUGAL_BYTES (128 << 10)
/* Setting a threshold ends glibc's adaptation for good. This one is above the usual requests. */
#define USUAL_BYTES (8 << 20)

static bool is_frugal;

static void set_thresholds(int mapped_from_bytes)
{
    (void)mallopt(M_MMAP_THRESHOLD, mapped_from_bytes);
    (void)mallopt(M_TRIM_THRESHOLD, 2 * mapped_from_bytes);
}

void heap_policy_frugal(void)
{
    set_thresholds(FRUGAL_BYTES);
    is_frugal = true;
}

void heap_policy_usual(void)
{
    if (is_frugal)
        set_thresholds(USUAL_BYTES);
    is_frugal = false;
}
