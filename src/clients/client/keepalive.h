/* Keeps one lease alive until it is lost, over as many members as it takes: a request each third
 * of its time to live, on a stream that is opened anew 100 ms after one has ended.
 *
 * A member that is frozen or cut off ends no stream. So if an answer takes a sixth of the time to
 * live, all other endpoints are asked too, and the first stream that brings an answer is kept.
 *
 * Lost is a lease of which a server says so, and one whose time to live has passed since the last
 * answer without another (before the first: since the start, patience_ms).
 * Thread: the client's loop.  Owns: its streams. Freed before its client. */
#pragma once

#include "client/client.h"
#include "etcdserverpb.pb-c.h"

struct client_keepalive;

struct client_keepalive_request {
    int64_t lease;
    uint64_t patience_ms;
    /* Renewed; NULL: not notified. The answer lives for this event. */
    void (*renewed)(void *ctx, const Etcdserverpb__LeaseKeepAliveResponse *response);
    /* At most once; nothing follows. It is still to be freed, not from inside an event. */
    void (*lost)(void *ctx);
    /* In place of `lost`, if the client has given up by client_config.fail_if_refused; may be
     * NULL. */
    void (*refused)(void *ctx, const struct client_result *result);
    void *ctx;
};

struct client_keepalive *client_keepalive_new(struct client *client,
                                              const struct client_keepalive_request *request);
/* Inside `renewed`: the earliest time of clock_mono_ms at which the lease can now expire. It counts
 * from the request, because the answer may have been on its way for long. */
uint64_t client_keepalive_safe_until_ms(const struct client_keepalive *self);
/* The lease itself is left alone. NULL is legal. */
void client_keepalive_free(struct client_keepalive *self);
