/* Watching from within the front: a request that waits until something happens to keys, as the
 * services for locks and elections do.
 *
 *     watch_local_start ──> told(event)… ── returns true ─> told of the next one
 *                                 └─ returns false ─> the local watch is over, its memory free
 *
 * Events come in order, each once, from `revision` on, also when that lies in the past. None is
 * said from inside watch_local_start. One local watch a request at a time; it ends with the request
 * by itself. Thread: the front's.  Owns: a copy of the range. */
#pragma once

#include "front/service.h"
#include "mvcc/watch.h"

struct watch_local;

struct watch_local_spec {
    struct bytes key, range_end; /* as in a request */
    int64_t revision;            /* the first that counts; 0: what comes next */
    unsigned flags;              /* WATCH_NO_PUT, WATCH_NO_DELETE, WATCH_PREV_KV */
};

/* event: valid during the call. NULL: the local watch is over with `why` (ERR_COMPACTED: what was
 * to be told has been compacted away; ERR_CORRUPT); what is returned then does not count. The
 * request may be answered or failed in it, and then false must be returned. */
typedef bool watch_local_fn(struct request *request, const struct watch_event *event, err why);

/* Fails: as watch_create. */
MUST err watch_local_start(struct request *request, const struct watch_local_spec *spec,
                           watch_local_fn *told);
