/* Threads whose work nobody is waiting for right now. */
#pragma once

/* From now on the calling thread lets other threads go first. It does not interrupt them when it
 * wakes up, and from Linux 6.12 on they interrupt it at once. Unlike with SCHED_IDLE it keeps a
 * share of a busy processor, so it may hold locks and guards. nice_by is added to its nice value.
 * Errors are ignored. */
void io_background_enter(int nice_by);
