/* How other members are dialled. A zeroed dialer reaches http URLs only.
 * Thread: the loop's.  Owns: nothing. */
#pragma once

#include "tls/socket.h"

struct peer_dialer {
    struct tls_context *tls;
    struct io_workers *handshakes; /* as tls_dial.workers */
    struct io_address from;        /* len 0: the system chooses */
    /* For the log, at each failure; may be NULL. address is host:port. */
    void (*tls_failed)(void *ctx, const char *address, const char *reason);
    void *ctx;
};
