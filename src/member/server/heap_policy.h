/* How readily malloc returns memory.
 *
 * glibc keeps the free end of each thread's heap, up to twice the largest block that the process
 * has freed, and malloc_trim does not reach it. So each idle front would keep megabytes. And a
 * snapshot is staged and opened by threads that end afterwards, which would strand their buffers.
 * Thread: any. */
#pragma once

/* For many fronts in little memory; before they start. Each may use most of a bound in turn, and
 * its heap would stay that large. Large blocks then bypass the heaps, at twice the CPU. */
void heap_policy_scarce(void);
/* From now on, freed memory goes back to the system at once. */
void heap_policy_frugal(void);
/* Large values may reuse memory again. Does nothing unless the policy is frugal. */
void heap_policy_usual(void);
/* Returns the free end of the calling thread's heap. */
void heap_policy_trim_own(void);
