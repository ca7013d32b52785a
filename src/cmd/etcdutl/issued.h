/* The record of the certificates that a directory's authorities have signed. With it a certificate
 * can be revoked after its file was lost or replaced. It is text, and only grows:
 *
 *     AUTHORITY SERIAL NAME       such as "peer-ca 43A1...0000 etcd1-peer"
 *
 * All that can fail does so with ERR_USAGE and a reason. The caller locks the directory. */
#pragma once

#include "base/arena.h"
#include "tls/cert.h"

struct issued_entry {
    const char *authority, *name; /* of their files, without ".crt" */
    ASN1_INTEGER *serial;
};

/* It begins zeroed; call issued_done whatever the results. */
struct issued {
    const char *path;
    struct issued_entry *entries;
    size_t count, cap, saved_count;
};

/* A missing file is an empty record. */
err issued_load(struct issued *self, const char *path, struct arena *arena,
                struct tls_reason *ret_reason);
/* Does nothing if the entry exists. Borrows both names. */
void issued_add(struct issued *self, const char *authority, const char *name, const X509 *cert);
bool issued_has(const struct issued *self, const char *name);
/* Replaces the file if entries were added. */
err issued_save(struct issued *self, struct tls_reason *ret_reason);
void issued_done(struct issued *self);
