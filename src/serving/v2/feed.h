/* Tells the waits of the v2 API of the events in the store. The waits of a front share feeds. A
 * feed is one watch of all v2 keys: it reads and decodes a change once, and compares the change's
 * path with those of its waits. So an idle wait adds only that comparison to a write.
 *
 * A wait that begins in the history gets a feed of its own, so that it delays no other. That feed
 * merges with a shared one once it has caught up.
 *
 * Thread: the front's, under a guard.  Owns: a copy of the path. */
#pragma once

#include "v2/v2_internal.h"

struct v2_feed_spec {
    struct bytes path;
    int64_t base;     /* of indices (home.h) */
    int64_t revision; /* the first that counts; above 0 */
};

/* Gets the events at, above and below the path, in order and once each. event is valid during the
 * call. Returns false to leave the feed. If event is NULL, the feed has failed or was compacted,
 * and the result is ignored. */
typedef bool v2_feed_fn(struct request *request, const struct v2_event *event);

/* The request leaves the feed when it ends. No event comes from inside this call.
 * Fails: as watch_create. */
err v2_feed_join(struct request *request, const struct v2_feed_spec *spec, v2_feed_fn *on_change);

/* Whether `above` is `path`, or a directory above it. */
static inline bool v2_path_is_above(struct bytes above, struct bytes path)
{
    return above.len == 1 || (bytes_has_prefix(path, above) &&
                              (path.len == above.len || path.data[above.len] == '/'));
}
