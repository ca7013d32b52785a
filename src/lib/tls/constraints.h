/* Name constraints (RFC 5280, section 4.2.1.10) as Go applies them. Where OpenSSL differs:
 *
 *  1. Only subject alternative names count, never the subject. They count in every certificate
 *     below the authority, even in one that has the authority's own subject.
 *  2. A domain also covers its subdomains in mail addresses and URIs.
 *  3. A wildcard name is excluded if any name that it stands for is excluded.
 *  4. A name that is malformed, or a URI without a domain, passes no constraints at all.
 *  5. Constraints on other kinds of names are ignored (tls/form.h refuses them if critical).
 *
 * Thread: any.  Owns: nothing. */
#pragma once

#include "tls/cert.h"

/* What a certificate constrains. Of several kinds, the later one in this list counts. */
enum tls_constraints_kinds {
    TLS_CONSTRAINTS_NONE,
    TLS_CONSTRAINTS_HOSTS, /* DNS names and IP addresses */
    TLS_CONSTRAINTS_MAIL_OR_URI,
    TLS_CONSTRAINTS_OTHER,
    TLS_CONSTRAINTS_MALFORMED,
};

enum tls_constraints_kinds tls_constraints_kinds(const X509 *cert);
/* Whether the authority's constraints allow all names of `cert`. Fails: ERR_USAGE. */
err tls_constraints_check(const X509 *authority, const X509 *cert, struct tls_reason *ret_reason);

/* Go's parser judges host and port as one domain: "a.b.:80" is valid, and "a.b." is not. */
bool tls_uri_is_valid(struct bytes uri);
