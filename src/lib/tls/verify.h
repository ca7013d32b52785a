/* Checks the certificates that the other end shows. The rules are those of Go and etcd, which
 * differ from OpenSSL's defaults. In this order:
 *
 *  1. A valid path leads to any trusted certificate, which need not be a root (tls/path.h).
 *  2. Each certificate of the path allows the other end's role, allows any usage, or has no
 *     extended key usage. The key usage bits of the leaf do not matter.
 *  3. A server's certificate is valid for the host that was dialled.
 *  4. If there is a list of allowed names or hosts, one entry matches.
 *  5. No certificate that was shown is revoked, nor is the trusted one.
 *
 * If a path breaks a rule, another path may keep all.
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/buf.h"
#include "io/address.h"
#include "tls/files.h"

struct tls_rules {
    const struct tls_settings *settings;
    STACK_OF(X509) * trusted;
    const struct tls_contents *revoked; /* may be NULL */
    const char *host;                   /* NULL: the other end is a client */
};

/* `shown` begins with the leaf. Returns X509_V_OK and the certificates of rule 5, leaf first,
 * which the caller frees; or a reason, and the code from which OpenSSL chooses the alert. */
int tls_verify(const struct tls_rules *rules, STACK_OF(X509) * shown, STACK_OF(X509) * *ret_chain,
               struct tls_reason *ret_reason);
/* Rule 5 alone. Fails: ERR_USAGE. */
err tls_verify_not_revoked(const struct tls_contents *revoked, const STACK_OF(X509) * chain,
                           struct tls_reason *ret_reason);

/* Whether a client's certificate belongs to the address that the client comes from. It does if it
 * names no host at all, or the IP address. Otherwise its DNS names decide (tls/name_check.h).
 * Fails: ERR_USAGE with a reason; ERR_AGAIN with those names appended to dns_names, each with its
 * NUL, and the reason to give if none belongs to the address. */
err tls_verify_address(X509 *leaf, const struct io_address *from, struct buf *dns_names,
                       struct tls_reason *ret_reason);
