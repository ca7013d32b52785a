/* Calls with one request: passed on to a member, or answered from the cache.
 *
 * Memory is bounded without making a member wait, because all clients share its connection.
 * - A client's connection has at most 1024 calls at the members. More wait here, as do all while
 *   32 MiB of answers are unread. Requests above the connection's share of 256 MiB are refused.
 * - A large answer tells its length first. If there is no space for it, a read is cancelled and
 * sent again when there is.
 *
 * Thread: the loop's.  Owns: the cache. */
#pragma once

#include "proxy/proxy_context.h"

extern const struct proxy_call_kind forward_kind;

struct forwarder *forwarder_new(void);
/* After all calls have closed. */
void forwarder_free(struct forwarder *self);
/* Passes on the waiting calls for which there is space. To be called after output was written. */
void forwarder_run(struct forwarder *self);
/* No call is under way, except those that may wait without end. */
bool forwarder_is_idle(const struct forwarder *self);

void forward_queue_init(struct forward_queue *self);
/* After its calls have closed. */
void forward_queue_done(struct forward_queue *self);
