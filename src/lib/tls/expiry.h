/* The gauges coracle_tls_certificate_expiry_seconds: how long the certificates in use will last.
 * Of a file with several certificates, the one that expires first counts.
 * Thread: any.  Owns: static metrics. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum tls_side { TLS_SIDE_CLIENT, TLS_SIDE_PEER, TLS_SIDES };

enum tls_expiry_kind {
    TLS_EXPIRY_OWN,
    TLS_EXPIRY_DIAL, /* the separate certificate for dialling */
    TLS_EXPIRY_CA,
    TLS_EXPIRY_REMOTE, /* the certificates that the other members show */
    TLS_EXPIRY_KINDS
};

/* Negative: it has expired. A gauge is listed from its first value on. */
void tls_expiry_set(enum tls_side side, enum tls_expiry_kind kind, int64_t seconds_left);
/* False if there is no such certificate. */
bool tls_expiry_get(enum tls_side side, enum tls_expiry_kind kind, int64_t *ret_seconds_left);
