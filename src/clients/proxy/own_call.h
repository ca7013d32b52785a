/* A call that the proxy makes for itself, without a token, to a member that has a leader. Zeroed,
 * it is not under way. Thread: the loop's.  Owns: request and answer. */
#pragma once

#include "proxy/proxy_context.h"

struct own_call;

/* response is NULL if the call failed. Both live during the event, which may start the call anew.
 */
typedef void own_call_done_fn(struct own_call *self, const void *response, struct bytes error);

struct own_call {
    struct relay_call *relayed; /* NULL: not under way */
    const struct client_method *method;
    struct buf request, answer;
    own_call_done_fn *done;
};

/* Sends the request after the delay, and then waits 3 s at most. */
void own_call_start(struct own_call *self, struct proxy_context *proxy,
                    const struct client_method *method, const ProtobufCMessage *request,
                    uint64_t delay_ms, own_call_done_fn *done);
/* `done` is not called. */
void own_call_stop(struct own_call *self);
