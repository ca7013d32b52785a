/* Where a server listens, as an endpoint or URL names it:
 *
 *     127.0.0.1:2379   http://host:2379[/…]   [::1]:2379   unix:///run/etcd.sock https://host:2379
 *
 * An empty host, as in :2379, is 127.0.0.1.
 *
 * Thread: any.  Owns: its texts. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#include <stdint.h>

#define ENDPOINT_HOST_BYTES_MAX 256

/* Which endpoints are reached through the proxy in HTTPS_PROXY (client/tunnel.h). */
enum tunnel_use { TUNNEL_NONE, TUNNEL_TLS, TUNNEL_ALL };

struct endpoint {
    char *text;                                  /* as it was given */
    char authority[ENDPOINT_HOST_BYTES_MAX + 8]; /* host:port; "localhost" for unix */
    char host[ENDPOINT_HOST_BYTES_MAX];          /* without brackets; the path of a unix socket */
    uint16_t port;
    bool unix_socket;
    bool tls;   /* https or unixs */
    bool plain; /* http; an endpoint that is neither leaves it to the client's settings */
};

/* Fails: ERR_SYNTAX (no port, another scheme); ERR_LIMIT (too long a name).
 * *ret_endpoint is filled with its text even then. */
err endpoint_parse(struct bytes text, struct endpoint *ret_endpoint);
void endpoint_done(struct endpoint *self);

/* An endpoint without a scheme follows the first of its list, and then the client's TLS settings.
 */
static inline bool endpoint_uses_tls(const struct endpoint *self, const struct endpoint *first,
                                     bool has_tls_settings)
{
    return self->tls || (!self->plain && !first->plain && (has_tls_settings || first->tls));
}
