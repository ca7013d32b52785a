/* `etcd grpc-proxy`: serves etcd's gRPC services by calling the members of a cluster.
 *
 *     client connections (conns/client_conns.h)
 *         ├─ Watch            watch_stream.c ─ feed.h ─┐
 *         ├─ LeaseKeepAlive   renewals.c ──────────────┤
 *         ├─ other calls      forward.c ─ cache.h ─────┼─ client/relay.h ─ members
 *         └─ HTTP             proxy_pages.c ───────────┘
 *
 * Thread: the loop's. One in a process.  Owns: its connections in both directions. */
#pragma once

#include "client/client.h"
#include "rpc/limits.h"
#include "tls/socket.h"

/* All that it points to must outlive the proxy. */
struct grpc_proxy_config {
    struct client_config members;
    struct rpc_limits limits; /* of the clients' connections */
    struct bytes namespace;
    uint64_t sync_interval_ms;   /* takes the endpoints from the member list; 0: never */
    const char *advertise_url;   /* what MemberList answers; "": the cluster's members */
    const char *resolver_prefix; /* proxies register there, and MemberList names them; or "" */
    int64_t resolver_ttl_s;
    bool ordered_reads; /* no read is answered from a revision before one that has been seen */
    bool log_calls;
    bool pprof;
};

struct grpc_proxy;

/* Fails: as io_workers_new. */
err grpc_proxy_new(struct io_loop *loop, const struct grpc_proxy_config *config,
                   struct grpc_proxy **ret_proxy);
/* Takes the descriptor and the session (NULL: plain). pages_only: gRPC calls are refused. */
void grpc_proxy_accept(struct grpc_proxy *self, int fd, struct tls_session *session,
                       bool pages_only);
/* Tells clients to leave, and runs the loop until the calls in flight are answered, for at most 2
 * s. */
void grpc_proxy_drain(struct grpc_proxy *self);
/* NULL is legal. */
void grpc_proxy_free(struct grpc_proxy *self);
