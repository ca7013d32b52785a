/* Has the start observe the data directory and decide (datadir/observation.h), and reports the
 * decision in place of acting on it. Nothing is written or locked, so a member or etcd may be
 * running. It needs the memory and the time of a start.
 * Thread: the main one.  Owns: nothing. */
#pragma once

#include "doctor/host.h"
#include "peer/fetch.h"

/* Completes the host, and adds to its facts. `fetch` has a loop that does not run, workers and a
 * dialer. */
void preview_start(struct host *host, struct peer_fetch_config fetch);
