/* Data sources that read from the store. A client may take any time over such a message, but it
 * must not keep the member from replacing its store. So the front knows them all. When the store
 * goes, the rest of a message is copied if it is small; otherwise the source fails, which resets
 * its call. Thread: the front's. */
#pragma once

#include "rpc/data_source.h"

struct front;
struct front_conn;

/* Takes `source` over, and returns the source to give to rpc. Its produce runs inside a guard and a
 * slice (revlog/slice.h). After a miss, the output of this connection waits for the fetch. */
struct rpc_data_source store_source_wrap(struct front_conn *conn,
                                         const struct rpc_data_source *source);
/* Releases all wrapped sources of the front. */
void store_sources_leave(struct front *front);
