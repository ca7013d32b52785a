/* What sessions need of their context. Thread: any. */
#pragma once

#include "base/list.h"
#include "tls/expiry.h"
#include "tls/files.h"

#include <openssl/ssl.h>
#include <stdatomic.h>

/* The other end of one connection. It begins zeroed, except for `host`. */
struct tls_remote {
    char *host;               /* that was dialled; NULL: the other end is a client */
    STACK_OF(X509) * chain;   /* once it is verified */
    struct tls_expiry expiry; /* of that chain */
    uint32_t authorities;     /* the fingerprint of those that it was verified by */
    char *subject;            /* of a client's leaf; malloc */
    char *failure;            /* why TLS has failed; malloc */
    /* While the context tracks it: */
    struct list node;
    int fd;
    atomic_bool revoked;
    STACK_OF(X509) * later_chain; /* to its new authority; the owner reads `chain` without a lock */
};

/* OpenSSL's state for one connection, made from the files as they are now; this may wait for the
 * disk. The handshake writes the result of the verification to *remote. http2: offer or accept
 * "h2" by ALPN. Returns NULL if OpenSSL refuses, with the error in its queue. */
SSL *tls_context_new_ssl(struct tls_context *self, struct tls_remote *remote, bool http2);
/* From now on a revocation list that holds remote's chain, or the removal of its authority, sets
 * `revoked` and shuts fd down, which wakes the socket's owner on whichever loop it runs. */
void tls_context_track(struct tls_context *self, struct tls_remote *remote, int fd);
/* Must come before fd is closed. Harmless if remote is not tracked. */
void tls_context_untrack(struct tls_context *self, struct tls_remote *remote);
