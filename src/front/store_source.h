/* Data sources that read from the store. A client may take any time over such a message, but it
 * must not keep the member from replacing its store. So the front knows them all. When the store
 * goes, the rest of a message is copied if it is small; otherwise the source fails, which resets
 * its call. Thread: the front's. */
#pragma once

#include "rpc/data_source.h"

struct front;

/* Takes `source` over, and returns the source to give to rpc. */
struct rpc_data_source store_source_wrap(struct front *front, const struct rpc_data_source *source);
/* Releases all wrapped sources of the front. */
void store_sources_leave(struct front *front);
