/* A client's Watch call: its requests, and its responses from the feeds (proxy/feed.h).
 *
 * Requests are read one at a time, and the next only when a creation has been answered, because
 * clients match those answers to their requests by order.
 *
 * A progress request is answered when every watcher's feed has reported. The feeds may stand at
 * different revisions. If one revision is true for all watchers and takes none of them back, the
 * stream gets one answer, as from a member. Otherwise each watcher gets its own.
 *
 * Thread: the loop's.  Owns: the feeds. */
#pragma once

#include "proxy/proxy_context.h"

extern const struct proxy_call_kind watch_stream_kind;

struct watch_streams *watch_streams_new(struct proxy_context *proxy);
/* After all calls have closed. */
void watch_streams_free(struct watch_streams *self);
/* Works for one slice. Returns true if there is more to do. */
bool watch_streams_run(struct watch_streams *self);
