/* The way to an endpoint through an HTTP proxy (CONNECT; RFC 9110, section 9.3.6), as Go's gRPC
 * takes it. HTTPS_PROXY names the proxy for TCP endpoints (enum tunnel_use), except those on
 * loopback and those that NO_PROXY lists. The proxy looks the endpoint's name up.
 * Thread: the loop's.  Owns: its texts. It must outlive the socket that it dials with. */
#pragma once

#include "base/buf.h"
#include "client/endpoint.h"
#include "tls/socket.h"

#define TUNNEL_STATUS_BYTES_MAX 96

struct tunnel {
    char host[ENDPOINT_HOST_BYTES_MAX]; /* of the proxy */
    uint16_t port;
    struct buf request;
    /* While it is dialled: */
    struct tls_dial then; /* without a context: no TLS follows */
    size_t sent, received;
    unsigned line_ends;                   /* in a row; two end the answer */
    char status[TUNNEL_STATUS_BYTES_MAX]; /* the start of the answer */
};

/* Reads the environment. NULL: the endpoint is dialled directly. */
struct tunnel *tunnel_new(const struct endpoint *to);
/* NULL is legal. */
void tunnel_free(struct tunnel *self);

/* Call it right after io_socket_connect to the proxy has returned OK. IO_READY_CONNECTED follows
 * once the tunnel stands, and the TLS handshake in it is over unless `then` is NULL. If the proxy
 * refuses, the socket's error is ERR_ACCESS. */
void tunnel_dial(struct tunnel *self, struct io_socket *socket, const struct tls_dial *then);
/* The printable start of the proxy's answer if it has refused this socket, else NULL. */
const char *tunnel_refusal(const struct io_socket *socket);
