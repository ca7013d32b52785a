/* Whether etcd's v2 store can come along. etcd bounds it by nothing, and no file holds its present
 * state. So it is built in memory from the .snap file and the log, as a takeover builds it on disk.
 * Thread: the main one.  Owns: nothing. */
#pragma once

#include "datadir/import.h"
#include "doctor/host.h"

/* Adds to host->facts. Returns the bytes that a takeover would write for the v2 store. */
uint64_t v2_store_check(struct host *host, const struct import *import);
