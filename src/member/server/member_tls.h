/* A member's TLS as its settings describe it: the refusals and warnings for their combinations, the
 * contexts of both sides, and the way in which other members are dialled. A side that has no use
 * for TLS reads no file and starts neither OpenSSL nor a thread.
 * Thread: the core's.  Owns: the monitors. */
#pragma once

#include "config/config.h"
#include "peer/dialer.h"
#include "server/tls_monitor.h"

#define MEMBER_TLS_QUIET_SLOTS 64

/* It begins zeroed. */
struct member_tls {
    bool is_open;
    struct tls_monitor *sides[TLS_SIDES]; /* NULL: the side has no TLS */
    bool demands_certificate[TLS_SIDES];  /* the side has an https port, and that does */
    struct peer_dialer dialer;            /* without workers */
    /* By a hash of a member's address: until when its failures are not logged again. */
    uint64_t quiet_until_ms[MEMBER_TLS_QUIET_SLOTS];
    char dial_failure[400];
    uint64_t dial_failed_ms;
    struct idle_guards idle_guards; /* of both sides, and those of the config */
    struct arena arena;
};

/* Fails: ERR_USAGE, ERR_LIMIT; *ret_reason lives in self. */
err member_tls_open(struct member_tls *self, const struct config *config, const char **ret_reason);
/* Logs each idle guard as an error, and sets their metric. */
void member_tls_report_idle_guards(const struct member_tls *self);
/* "ADDRESS: REASON" if a handshake with a peer has just failed; otherwise NULL. */
const char *member_tls_dial_failure(const struct member_tls *self);
/* Whatever the result was, once all connections are closed. */
void member_tls_done(struct member_tls *self);
