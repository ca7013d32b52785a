/* Checks that the target of an SRV record belongs to its domain, because DNS answers can be forged.
 * For programs that do not speak TLS with the target later.
 * Thread: any; blocks for a name lookup and at most 5 s more.  Owns: nothing. */
#pragma once

#include "discovery/srv.h"
#include "tls/context.h"

/* Makes one TLS handshake; the context's server_name is the domain. Returns why it failed (arena),
 * or NULL. */
const char *srv_record_verify(const struct srv_record *record, struct tls_context *tls,
                              struct arena *arena);
