/* What the parts of the gRPC proxy share.  Thread: the loop's. */
#pragma once

#include "conns/client_conns.h"
#include "proxy/caller.h"
#include "proxy/grpc_proxy.h"

struct proxy_context {
    struct grpc_proxy_config config;
    struct io_loop *loop;
    struct relay *relay;
    struct arena scratch;    /* may be reset by the next event */
    int64_t newest_revision; /* of all answers that were passed on */

    struct forwarder *forwarder;
    struct watch_streams *watches;
    struct caller_map renewals;
};

/* A connection's calls in forward.c. */
struct forward_queue {
    struct list node;          /* among the queues in which calls wait */
    struct list waiting;       /* calls that have not been passed on */
    struct list waiting_large; /* reads whose large answer found no space */
    unsigned in_flight;
    size_t request_bytes; /* held by its calls */
    size_t answer_bytes;  /* of large answers that are on their way from members */
};

struct proxy_conn {
    struct client_conn base;
    struct proxy_context *proxy;
    struct caller *last_caller;
    struct forward_queue queue;
    bool pages_only;
};

/* The first member of each kind's record of a client's call. */
struct proxy_call {
    const struct proxy_call_kind *kind;
    const struct proxy_method *method;
    struct proxy_context *proxy;
    struct proxy_conn *conn;
    struct rpc_call *rpc;
    struct caller *caller;
    struct large_message large;
};

struct proxy_call_kind {
    size_t bytes; /* of the record, which begins zeroed and is freed after `closed` */
    void (*begin)(struct proxy_call *call);
    void (*message)(struct proxy_call *call, struct bytes message);
    void (*half_closed)(struct proxy_call *call); /* may be NULL */
    void (*writable)(struct proxy_call *call);
    void (*closed)(struct proxy_call *call);
};

void proxy_call_fail(struct proxy_call *self, err e);
/* Decodes a request of the call's method into the scratch arena. Ends the call and returns NULL if
 * it is malformed. */
void *proxy_call_decode(struct proxy_call *self, struct bytes message);
/* Ends the call and returns false if a request is longer than --max-send-bytes. */
bool proxy_call_may_send(struct proxy_call *self, size_t bytes);
/* For --experimental-enable-grpc-logging. Passwords and tokens are never shown. */
void proxy_call_log(const struct proxy_call *self, bool is_request, struct bytes message);
