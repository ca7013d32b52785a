/* Lets a request wait for changes of keys, as locks and elections do.
 *
 *     watch_local_start ──> on_change(event) ─┬─ returns true ──> on_change(next event) …
 *                                        └─ returns false ─> the watch is freed
 *
 * Events come in order and once each, from `revision` on, even if that lies in the past. None comes
 * from inside watch_local_start. A request has at most one such watch, which ends with the request.
 * Thread: the front's.  Owns: a copy of the range. */
#pragma once

#include "front/service.h"
#include "watch/watch.h"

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
err watch_local_start(struct request *request, const struct watch_local_spec *spec,
                      watch_local_fn *reported);

/* The same watch for an owner that is not one request, so that many requests can share it. */
struct watch_follower;

/* Each of these functions may free the follower. */
struct watch_follower_ops {
    /* Returns false if it has freed the follower. It must do so if event is NULL, as for
     * watch_local_fn. */
    bool (*reported)(void *ctx, const struct watch_event *event, err why);
    /* Follows the last event of one or more whole revisions. May be NULL. */
    void (*delivered)(void *ctx);
};

/* `request` names the follower in reports, and must last until it is freed or renamed.
 * Fails: as watch_create. */
err watch_follower_new(const struct request *request, const struct watch_local_spec *spec,
                       const struct watch_follower_ops *ops, void *ctx,
                       struct watch_follower **ret_follower);
void watch_follower_free(struct watch_follower *self);
void watch_follower_rename(struct watch_follower *self, const struct request *request);
/* Whether it has still to read the history. */
bool watch_follower_is_behind(const struct watch_follower *self);
