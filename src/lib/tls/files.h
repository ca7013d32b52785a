/* Reads certificates, keys and revocation lists. PEM blocks of other kinds are skipped, so one file
 * may hold a certificate and its key. Damaged blocks are skipped too, as Go does, except among
 * revocation lists, where that would let in whom the file is meant to keep out.
 * All that can fail does so with ERR_USAGE and a reason that names the file.
 * Thread: any; reading waits for the disk. */
#pragma once

#include "tls/cert.h"

#define TLS_FILE_BYTES_MAX (64U << 20) /* a revocation list of a million certificates fits */

struct tls_file {
    const char *path; /* borrowed */
    uint8_t *data;
    size_t len;
};

/* A pipe is read to its end. Call tls_file_done whatever the result. */
err tls_file_read(struct tls_file *self, const char *path, struct tls_reason *ret_reason);
/* Clears the bytes, which may be a key. */
void tls_file_done(struct tls_file *self);

/* What files hold. It begins zeroed; call tls_contents_done whatever the results. */
struct tls_contents {
    STACK_OF(X509) * certs;
    EVP_PKEY *key;
    STACK_OF(X509_CRL) * crls;
    unsigned damaged_blocks; /* in the file of certificates */
    bool cut_off;            /* that file ends inside a block */
};

/* At least one certificate. */
err tls_contents_parse_certs(struct tls_contents *self, const struct tls_file *file,
                             struct tls_reason *ret_reason);
/* The same for trusted certificates. As in etcd, the label of a block does not matter here. */
err tls_contents_parse_authorities(struct tls_contents *self, const struct tls_file *file,
                                   struct tls_reason *ret_reason);
/* The private key of the first of the certificates, which were parsed before. The first block
 * whose label ends in PRIVATE KEY counts, whichever of PKCS #1, PKCS #8 and SEC 1 it holds. */
err tls_contents_parse_key(struct tls_contents *self, const struct tls_file *file,
                           struct tls_reason *ret_reason);
/* At least one revocation list; all in DER, or all in PEM. */
err tls_contents_parse_crls(struct tls_contents *self, const struct tls_file *file,
                            struct tls_reason *ret_reason);
/* Reads and parses certificates, and their key unless key_path is NULL. */
err tls_contents_load(struct tls_contents *self, const char *cert_path, const char *key_path,
                      struct tls_reason *ret_reason);
/* Whether a list holds the certificate's serial number. As in etcd, the issuer, signature and dates
 * of the list do not matter: the file is trusted like any other setting. Lists from the issuer
 * `except` are skipped; it may be NULL. */
bool tls_contents_revoke(const struct tls_contents *self, const X509 *cert,
                         const X509_NAME *except);
void tls_contents_done(struct tls_contents *self);
