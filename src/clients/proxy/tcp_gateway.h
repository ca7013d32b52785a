/* `etcd gateway`: passes each TCP connection on to one member, and changes none of its bytes.
 *
 * An endpoint that cannot be dialled becomes inactive, and the connection goes to the next one.
 * The kernel accepts connections for a member that hangs. So a member that leaves the greeting of
 * TLS or HTTP/2 unanswered becomes inactive too, and that connection is closed for its client to
 * try again. Bytes are never sent twice, because they may hold a write.
 * Inactive endpoints are dialled again after each retry delay. They are also the last resort of
 * a new connection, so a cluster that comes back is reachable at once.
 *
 * A side is read only while the other side takes the bytes: a connection holds at most one read
 * (64 KiB) in each direction.
 *
 * Thread: the loop's.  Owns: its connections. */
#pragma once

#include "io/loop.h"

struct tcp_endpoint {
    const char *address; /* HOST:PORT, for the log */
    const char *host;
    uint16_t port, priority, weight;
};

struct tcp_gateway_config {
    const struct tcp_endpoint *endpoints; /* borrowed; at least one */
    unsigned endpoint_count;
    uint64_t retry_delay_ms;
};

struct tcp_gateway;

/* Fails: as io_workers_new. */
err tcp_gateway_new(struct io_loop *loop, const struct tcp_gateway_config *config,
                    struct tcp_gateway **ret_gateway);
/* Closes all connections. NULL is legal. */
void tcp_gateway_free(struct tcp_gateway *self);
/* Takes the descriptor of a client's connection. */
void tcp_gateway_accept(struct tcp_gateway *self, int fd);
