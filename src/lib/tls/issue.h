/* Makes keys, certificates and revocation lists. Keys are ECDSA P-256: every client and browser
 * takes them, and their handshakes are the cheapest. Each file appears whole or not at all.
 * All that can fail does so with ERR_USAGE and a reason.
 * Thread: any; waits for the disk.  Owns: nothing. */
#pragma once

#include "tls/files.h"

enum tls_role {
    TLS_ROLE_AUTHORITY,
    TLS_ROLE_SERVER, /* may dial, too */
    TLS_ROLE_CLIENT,
};

struct tls_order {
    enum tls_role role;
    const char *common_name;           /* NULL: the subject is O=etcd */
    const char *const *hosts;          /* names and IP addresses, ended by NULL; may be NULL */
    uint64_t days;                     /* cut at the year 9999 */
    const struct tls_contents *issuer; /* with its key; NULL: the certificate signs itself */
};

/* Whether a certificate can name the host: an IP address, or a DNS name that may begin with "*.".
 */
bool tls_host_is_valid(const char *host);
/* Makes the directory, and those above it, for their owner alone. It may exist. */
err tls_make_directory(const char *path, struct tls_reason *ret_reason);
err tls_replace_file(const char *path, BIO *content, mode_t mode, struct tls_reason *ret_reason);
/* Writes a new key and its certificate. The certificate is CERT_PATH.pending until the key is
 * durable. */
err tls_issue(const struct tls_order *order, const char *cert_path, const char *key_path,
              struct tls_reason *ret_reason);
/* Completes a tls_issue that was killed after it had written the key. Fails for any other key. */
err tls_issue_finish(const char *cert_path, const char *key_path, struct tls_reason *ret_reason);
/* Writes the certificate again with new dates. Its key stays, so only one file changes. The new
 * serial number tells the earlier ones, so that tls_issue_crl revokes the old copies, too. */
err tls_renew(const X509 *cert, const struct tls_contents *issuer, uint64_t days,
              const char *cert_path, struct tls_reason *ret_reason);
/* Writes a revocation list in DER: the entries of issuer->crls, and the serial number `revoked`
 * unless it is NULL. */
err tls_issue_crl(const struct tls_contents *issuer, const ASN1_INTEGER *revoked, const char *path,
                  struct tls_reason *ret_reason);

/* The files of --auto-tls: DIR/cert.pem and DIR/key.pem. It makes them if they are missing or
 * damaged, or if the certificate ends within a day. *ret_made tells whether it did. */
err tls_self_signed(const char *dir, const char *const *hosts, uint64_t years, bool *ret_made,
                    struct tls_reason *ret_reason);
