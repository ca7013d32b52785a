/* How readily malloc returns memory while a snapshot is received and installed.
 *
 * glibc keeps the free end of each thread's heap, up to twice the largest block that the process
 * has freed, and malloc_trim does not reach it. A snapshot is staged and opened by threads that end
 * afterwards, so each snapshot would strand their buffers.
 * Thread: the core's. */
#pragma once

/* From now on, freed memory goes back to the system at once. */
void heap_policy_frugal(void);
/* Large values may reuse memory again. Does nothing unless the policy is frugal. */
void heap_policy_usual(void);
