/* Runs a step of a timer's job in a child process with a deadline. So the job can tidy up and
 * report, also if the step hangs or is killed. Thread: the program's, which must be the only one.
 */
#pragma once

#include <stdint.h>

#define CHILD_LACKS_SPACE (-2) /* a result: on the disk or in memory */

/* Returns the step's result, or -1 if the step did not finish. */
int64_t child_process_run(const void *ctx, int64_t (*step)(const void *ctx), int64_t limit_s);
/* Exits the step with that result, from any of its threads. */
[[noreturn]] void child_process_abandon(int64_t result);
