/* TLS as the transport of an io_socket. The socket's owner reads, writes and closes as usual.
 *
 *     dialled    io_socket_connect, tls_socket_dial ─> IO_READY_CONNECTED or IO_READY_FAILED
 *     accepted   tls/acceptor.h ─> descriptor and session ─> tls_socket_adopt
 *
 * ERR_MISMATCH, as the socket's `error` or from a read, means that one end has refused the other,
 * so trying again will not help. In TLS 1.3 a client learns only by its first read that the server
 * has refused its certificate.
 * Thread: the socket's loop.  Owns: a session belongs to its socket and is freed with it. */
#pragma once

#include "base/bytes.h"
#include "io/socket.h"
#include "io/worker.h"
#include "tls/context.h"

struct tls_session;

struct tls_dial {
    struct tls_context *context;
    /* They compute the handshake; NULL: the loop does. At the end, free the workers and then call
     * io_loop_run_tasks, because a step that is under way returns to the loop as a task. */
    struct io_workers *workers;
    const char *host;     /* the server's certificate must be valid for it; copied */
    bool unix_socket;     /* host is a path; as in etcd, its last part up to a colon is the name */
    bool http2;           /* offer "h2" by ALPN */
    uint64_t deadline_ms; /* for connecting and the handshake together; 0: none */
};

/* Call it right after io_socket_connect has returned OK. */
void tls_socket_dial(struct io_socket *socket, const struct tls_dial *dial);
/* io_socket_adopt for a connection from an acceptor; session NULL: a plain connection.
 * Takes descriptor and session, even if it fails. Fails: ERR_IO. */
err tls_socket_adopt(struct io_socket *socket, struct io_loop *loop, int fd,
                     struct tls_session *session, struct list *ready);

/* These accept plain sockets, too. What they return lives until the socket is closed. */

bool tls_socket_is_secure(const struct io_socket *socket);
/* ALPN has chosen "h2". */
bool tls_socket_is_http2(const struct io_socket *socket);
/* True if the other end has shown a certificate that was verified. *ret_name is then its common
 * name in UTF-8, which may be empty and may hold NUL. */
bool tls_socket_common_name(const struct io_socket *socket, struct bytes *ret_name);
/* Why TLS has failed on the socket, in words; NULL if it has not. */
const char *tls_socket_failure(const struct io_socket *socket);
/* True if the other end's certificate is out of date, or for another host. Any other failure may
 * come from our own settings. */
bool tls_socket_is_remote_at_fault(const struct io_socket *socket);
