/* Samples the stacks of this process's threads with SIGPROF.
 * Thread: any that may sleep; one caller of each function at a time, others get ERR_LOCKED.
 * Owns: the handler of SIGPROF from the first call on, and ITIMER_PROF during a CPU profile. */
#pragma once

#include "observe/profile.h"

#include <stdatomic.h>

#define STACK_SAMPLER_PERIOD_NS 10000000

/* One sample for each period of CPU time, for duration_ms or until *cancelled.
 * Values: samples, nanoseconds. */
err stack_sampler_cpu(uint64_t duration_ms, const atomic_bool *cancelled, struct profile *profile);
/* One sample of each thread. A thread that does not answer within a second, for example because
 * it waits for a disk, is counted under the name "unresponsive". Value: threads.
 * Fails also: ERR_NOT_FOUND, ERR_LIMIT if /proc cannot be read. */
err stack_sampler_threads(struct profile *profile);
