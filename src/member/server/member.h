/* One member: makes its loops, threads, storage, core, fronts, peers and listeners, runs them until
 * a signal, and takes them down in order.
 *
 *     ≤ 2 cores   loop 0: core + front 0       │ log │ store │ 2 workers
 *     ≥ 3 cores   loop 0: core   loops 1…N: fronts, N = min(cores − 2, 8) │ log │ store │ 2 workers
 *
 * Settings, keys, listeners, fronts and clients' connections last for the process. All that belongs
 * to one store is a life (life.h), which a received snapshot replaces.
 *
 * To stop, it accepts no more, sends GOAWAY and hands leadership over. Calls in flight get half a
 * second. Then streams end with Unavailable, and log and store finish their writes.
 * Thread: main. */
#pragma once

#include "config/config.h"
#include "server/process_exit.h"

/* Runs the member. Returns the number of the signal that ended it, -1 after a failure that was
 * logged, or MEMBER_RESTARTS if process_restart is to follow. */
int member_run(const struct config *config);
