/* Says why a member has no leader, for the service manager's status line and the image's
 * health check.
 * Thread: the core's loop.  Owns: nothing. */
#pragma once

#include "peer/peers.h"
#include "replica/replica.h"

#define ISOLATION_TEXT_MAX 512

/* The cause and remedy, if this notice means that two members refuse each other; otherwise NULL. */
const char *isolation_refusal(enum peer_notice_kind kind);
/* The most specific cause that is known; empty if there is none. Both texts may be NULL. */
void isolation_describe(const struct replica *replica, const char *refusal, const char *tls_failure,
                        char ret_text[ISOLATION_TEXT_MAX]);
/* True if a peer has rejected this member since then. Peers that are merely down do not count.
 * If the member's name is withheld, good peers hang up on it too. Then only those count that reject
 * it explicitly, and only if they leave it no quorum: one bad peer must not keep the name withheld.
 */
bool isolation_is_rejected(const struct replica *replica, const struct peers *peers,
                           uint64_t since_ms, bool is_name_withheld);
