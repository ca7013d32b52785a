/* Lets a request wait for changes of keys, as locks, elections and v2 waits do.
 *
 *     watch_local_start ──> told(event) ─┬─ returns true ──> told(next event) …
 *                                        └─ returns false ─> the watch is freed
 *
 * Events come in order and once each, from `revision` on, even if that lies in the past. None comes
 * from inside watch_local_start. A request has at most one such watch, which ends with the request.
 * Thread: the front's.  Owns: a copy of the range. */
#pragma once

#include "front/service.h"
#include "watch/watch.h"

struct watch_local;

struct watch_local_spec {
    struct bytes key, range_end; /* as in a request */
    int64_t revision;            /* the first that counts; 0: what comes next */
    unsigned flags;              /* WATCH_NO_PUT, WATCH_NO_DELETE, WATCH_PREV_KV */
    bool outlasts_stall;         /* as in struct watch_owner */
};

/* event is valid during the call. If it is NULL, the watch has ended with `why` (ERR_COMPACTED,
 * ERR_CORRUPT or ERR_UNHEALTHY) and the result is ignored. The function may answer or fail the
 * request, and must then return false. */
typedef bool watch_local_fn(struct request *request, const struct watch_event *event, err why);

/* Fails: as watch_create. */
MUST err watch_local_start(struct request *request, const struct watch_local_spec *spec,
                           watch_local_fn *told);
