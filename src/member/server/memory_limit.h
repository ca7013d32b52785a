/* The memory limit of the member's control groups; UINT64_MAX if they have none.
 *
 * A member sizes its threads, bounds and caches once. Kubernetes and `docker update` can change the
 * limit later, but watchers and windows that were granted cannot be taken back. So the member only
 * reports such a change (problems.h).
 * Thread: any, after the main thread has called memory_limit_at_start. */
#pragma once

#include <stdint.h>

uint64_t memory_limit_at_start(void);
/* The figure may be a few seconds old. */
uint64_t memory_limit_now(void);
