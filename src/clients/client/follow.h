/* Which URLs from a list of members may get a client's password or token.
 *
 * A member may advertise a plain URL beside its secure one, and whoever can change the list chooses
 * the URLs. So the endpoints that the operator has named decide whether TLS is required.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "client/client.h"

/* Whether the client would speak TLS with one of these endpoints. */
bool client_uses_tls(const struct client_config *named);
/* True if the URL is secure, if no named endpoint uses TLS, or if the URL is one of them. Only the
 * endpoints and `tls` of `named` count. */
bool client_may_follow(const struct client_config *named, const char *url);
