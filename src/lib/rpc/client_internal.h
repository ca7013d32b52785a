/* A client connection as this folder's own files see it: client.c has the connection, h2_client.c
 * gRPC calls, h1_client.c fetches. */
#pragma once

#include "rpc/client.h"
#include "rpc/h2_link.h"

struct h1_client;

struct rpc_client {
    struct h2_link link; /* first: nghttp2's user data; HTTP/1.1 uses its pool only */
    struct out out;
    const struct rpc_client_handler *handler;
    void *ctx;
    enum rpc_client_protocol protocol;
    bool tls;
    struct bytes authority, user_agent; /* pool memory */
    uint64_t ping_interval_ms, ping_timeout_ms, read_timeout_ms;
    struct pool_timer timer;
    uint64_t last_read_ms;
    uint64_t ping_sent_ms; /* 0: none */
    struct h1_client *h1;
    unsigned open_count;
    bool awaits_input; /* a call has begun since last_read_ms */
    bool active, busy;
    bool ready, reported_ready;
    bool going_away, reported_going_away;
    bool goaway_came; /* and the queued calls have not been refused yet */
    bool closing;     /* finished when the output is out */
    bool failed;      /* finished at once */
};

/* Calls the handler's `active`, unless the connection is already active. */
static inline void client_touch(struct rpc_client *self)
{
    if (self->active)
        return;
    self->active = true;
    if (self->handler->active)
        self->handler->active(self->ctx, self);
}

static inline void client_timer_by(struct rpc_client *self, uint64_t due_ms)
{
    pool_timer_by(self->link.pool, &self->timer, due_ms);
}

static inline bool client_is_open(const struct rpc_client *self)
{
    return !self->failed && !self->closing && !self->going_away && !self->link.failed;
}

bool h2_client_usable(const struct rpc_client *self);
void h2_client_new(struct rpc_client *self, uint32_t window_bytes);
void h2_client_free(struct rpc_client *self);
void h2_client_read(struct rpc_client *self, struct bytes in);
void h2_client_deliver(struct rpc_client *self);
/* The connection is cut: every call ends. */
void h2_client_cut(struct rpc_client *self);

void h1_client_new(struct rpc_client *self);
void h1_client_free(struct rpc_client *self);
void h1_client_read(struct rpc_client *self, struct bytes in);
void h1_client_read_end(struct rpc_client *self);
void h1_client_deliver(struct rpc_client *self);
/* Ends the fetch and the connection. */
void h1_client_cut(struct rpc_client *self, err why);
bool h1_client_usable(const struct rpc_client *self);
