/* The client for programs that make calls on behalf of others. Unlike client/client.h it passes
 * messages and metadata on as they are, and its endpoints may change while it runs.
 *
 * It keeps a connection to each endpoint, and calls take the connections in turn. A call waits
 * while there is none. A connection is replaced, and closed after its last call, if it takes no new
 * calls (GOAWAY, no stream ids left) or if many of its calls are paused: a server stops serving new
 * calls on a connection whose answers are not read. It is also replaced if lasting calls take more
 * than half of the server's streams, because the other calls would end up waiting for ever.
 *
 * A sick member (client/health.h) gets calls only if no other is better, and repeatable calls that
 * wait there move on. A call that a member declines goes to the others. It ends with the text of
 * ERR_DECLINED only if every member that got it has left it alone, because clients then repeat it.
 *
 * Thread: that of its loop.  Owns: its connections and calls. */
#pragma once

#include "client/client.h"
#include "rpc/http.h"

/* What a server may send on one call ahead of the reader. */
#define RELAY_WINDOW_BYTES (64U << 10)

struct relay;
struct relay_call;

/* An endpoint has become reachable (failure is NULL), or is unreachable for a new reason. */
typedef void relay_report_fn(const char *endpoint, const char *failure);

/* Uses the endpoints, TLS, timeouts and receive_bytes_max of config. */
struct relay *relay_new(struct io_loop *loop, const struct client_config *config,
                        relay_report_fn *report);
/* All calls must be done or abandoned. Call io_loop_run_tasks afterwards. */
void relay_free(struct relay *self);
/* Calls on endpoints that are no longer named go on. Texts that are no endpoints are ignored, and
 * so is a list without any endpoint. Returns true if the set has changed. */
bool relay_set_endpoints(struct relay *self, const char *const *endpoints, unsigned count);
/* The first endpoint that is connected, or NULL. Valid until the loop goes on. */
const char *relay_connected_endpoint(const struct relay *self);

/* No event comes from inside a function of this header. Bytes are valid during their event. */
struct relay_handler {
    /* A message longer than the window begins to arrive; the call may be abandoned. May be NULL. */
    void (*large)(void *ctx, size_t bytes);
    void (*message)(void *ctx, struct bytes message);
    /* The last event; the call dies with it. */
    void (*done)(void *ctx, enum grpc_status status, struct bytes text);
};

/* All that it points to is borrowed until the call is done or abandoned. */
struct relay_request {
    struct bytes path;
    const struct http_header *metadata;
    size_t metadata_count;
    struct bytes message;
    uint64_t deadline_ms; /* on the loop's clock; UINT64_MAX: none */
    uint64_t delay_ms;    /* before it is sent */
    bool keep_open;       /* more messages may follow, by relay_call_send */
    bool lasting;         /* it may stay open for any time, as a watch does */
    bool resumable;       /* it ends Unavailable at a sick member, for its holder to begin anew */
    /* It changes nothing, so other endpoints are tried if it ends Unavailable before any message.
     * Other calls are sent again only if they have surely had no effect. */
    bool repeatable;
    bool needs_leader; /* ends with "etcdserver: no leader" after 3 s without a connection */
    const struct relay_handler *handler;
    void *ctx;
};

struct relay_call *relay_call_start(struct relay *self, const struct relay_request *request);
/* False while the call waits: the server that answers it has not seen it yet. */
bool relay_call_is_sent(const struct relay_call *self);
/* Drops the message if the call is not sent, or if earlier messages still wait for the server. */
void relay_call_send(struct relay_call *self, struct bytes message);
/* Inside `message`, once: hands over its memory, which the caller frees. *ret_message lies in it.
 */
void *relay_call_take(struct relay_call *self, struct bytes *ret_message);
/* No message is delivered while the call is paused. Its window fills, and the server waits. */
void relay_call_set_paused(struct relay_call *self, bool paused);
/* Cancels the call. No further event comes. NULL is legal. */
void relay_call_abandon(struct relay_call *self);
