/* Takes accepted connections through the TLS handshake, and hands over those that pass.
 *
 *     silent ─first byte─> queued ─a free place─> handshake ─> address check ─> accepted
 *        │                                           └─> stalled ──┘               │
 *        └─ not TLS, on a port that serves both ───────────────────────────────────┘
 *
 * Connections wait before the work, where they hold no TLS state. A handshake begins when one of
 * 512 places is free and the acceptor's threads have caught up. It then has 20 s: if it were cut
 * short, its client would come again, and a storm of reconnects would never end. A client that
 * stalls for a second gives its place to a queued one, but may still finish. The address check has
 * the resolver's timeouts, as in etcd.
 * Thread: the loop's.  Owns: its threads, and the connections that it has not handed over. */
#pragma once

#include "tls/socket.h"

/* The rules of one listener. It must outlive the acceptor. */
struct tls_port {
    bool http2;         /* choose "h2" if the client offers it by ALPN */
    bool plain_too;     /* connections that do not begin with TLS are handed over as they are */
    bool check_address; /* a client's certificate must name the address that it comes from */
    /* Takes both, for tls_socket_adopt on any loop. session is NULL for a plain connection. */
    void (*accepted)(void *ctx, int fd, struct tls_session *session);
    /* `why` is ERR_CLOSED if the client just left, as port checks do. server_name is the name that
     * the client asked for, or "". */
    void (*rejected)(void *ctx, const struct io_address *from, const char *server_name, err why,
                     const char *reason);
    void *ctx;
};

struct tls_acceptor_config {
    struct io_loop *loop;
    struct tls_context *context;
    int stage_order;
    unsigned threads;
    unsigned connections_max; /* above it, the connection that was silent longest is closed */
    unsigned stalled_max;     /* handshakes that go on without a place */
    /* Up to so many stalled and queued connections, the queue rather waits than closing a handshake
     * beyond stalled_max, unless stalled clients have proved not to finish, or new ones keep
     * coming. */
    unsigned storm_max;
};

struct tls_acceptor;

/* Fails: ERR_LIMIT if the system gives no thread. */
err tls_acceptor_new(const struct tls_acceptor_config *config, struct tls_acceptor **ret_acceptor);
/* Takes the descriptor. */
void tls_acceptor_add(struct tls_acceptor *self, const struct tls_port *port, int fd,
                      const struct io_address *from);
/* Closes the connections that it has not handed over; does not wait. NULL is legal. */
void tls_acceptor_clear(struct tls_acceptor *self);
/* Closes its connections and joins its threads. The threads' last results are tasks of the loop:
 * call io_loop_run_tasks before the loop and the context are freed. NULL is legal. */
void tls_acceptor_free(struct tls_acceptor *self);
