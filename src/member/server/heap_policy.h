/* How readily malloc returns memory.
 *
 * glibc keeps the free end of each thread's heap, up to twice the largest block that the process
 * has freed, and malloc_trim does not reach it. So each idle front would keep megabytes. And a
 * snapshot is staged and opened by threads that end afterwards, which would strand their buffers.
 * Thread: any. */
#pragma once

#include <stdint.h>

/* Before the fronts start. Each may use most of a bound in turn, and its own heap would stay that
 * large. So many fronts in little memory share one heap, and large blocks bypass it, at twice the
 * CPU. */
void heap_policy_fit(uint64_t memory_bytes, unsigned front_count);
/* For a proxy, at its start. By itself, glibc would return the memory of each large message, and
 * the next one would fault it in again, at three times the CPU. */
void heap_policy_reuse(void);
/* From now on, freed memory goes back to the system at once. */
void heap_policy_frugal(void);
/* Large values may reuse memory again. Does nothing unless the policy is frugal. */
void heap_policy_usual(void);
/* Returns the free end of the calling thread's heap. */
void heap_policy_trim_own(void);
