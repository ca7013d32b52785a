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
/* True if the voters that have rejected this member since then leave it no quorum. Voters that are
 * merely down do not count. `counts_hang_ups`: see peer_status.hung_up_ms. */
bool isolation_is_rejected(const struct replica *replica, const struct peers *peers,
                           uint64_t since_ms, bool counts_hang_ups);
