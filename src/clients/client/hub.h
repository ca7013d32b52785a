/* What all connections of one client share on a loop: the pool of rpc, the stage in which
 * everything happens, the dialer.
 *
 *     a pass:  sockets that are ready → rpc's deadlines → service (the client's own) → output,
 *              again while the service has been given something new
 *
 * rpc says its events in the first, second and last of these; the service is where calls meet
 * connections and where connections are given up, never an event.
 * Thread: the loop's.  Owns: pool and dialer. Internal to src/clients/client. */
#pragma once

#include "base/list.h"
#include "io/dial.h"
#include "rpc/pool.h"
#include "tls/context.h"

struct hub {
    struct io_loop *loop;
    struct rpc_pool *pool;
    struct tls_context *default_tls; /* made at first need */
    struct io_dialer dialer;
    struct list ready; /* sockets */
    struct list conns;
    unsigned next_number; /* of an endpoint */
    struct io_stage stage;
    struct io_timer timer;
    uint64_t wake_ms; /* the service's next wish; UINT64_MAX: none */
    bool changed;     /* something for the service */
    void (*service)(void *ctx);
    void *ctx;
};

void hub_init(struct hub *self, struct io_loop *loop, const struct rpc_limits *limits,
              void (*service)(void *ctx), void *ctx);
/* Every connection is done before. */
void hub_done(struct hub *self);
/* The service runs in this pass or the next. */
void hub_touch(struct hub *self);
/* In the service: run again at at_ms at the latest. */
void hub_wake_at(struct hub *self, uint64_t at_ms);
/* A context that trusts the system's authorities. Fails: ERR_USAGE if OpenSSL cannot start. */
err hub_default_tls(struct hub *self, struct tls_context **ret_context);
