/* Says why a member has no leader, for the service manager's status line.
 * Thread: the core's loop.  Owns: nothing. */
#pragma once

#include "peer/peers.h"
#include "replica/replica.h"

#define ISOLATION_TEXT_MAX 512

/* The cause and remedy, if this notice means that two members refuse each other; otherwise NULL. */
const struct isolation_refusal *isolation_refusal(enum peer_notice_kind kind);
/* The most specific cause that is known; empty if there is none. Both causes may be NULL. */
void isolation_describe(const struct replica *replica, const struct isolation_refusal *refusal,
                        const char *tls_failure, char ret_text[ISOLATION_TEXT_MAX]);
