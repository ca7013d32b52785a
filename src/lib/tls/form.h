/* Which certificates Go can use at all. OpenSSL knows more curves, digests and extensions, and
 * parses more loosely. A member that took such a certificate would let in whom etcd keeps out.
 *
 * Each check returns NULL, or the fault in words that begin as Go's do.
 * Thread: any.  Owns: nothing. */
#pragma once

#include <openssl/x509v3.h>

/* What Go's parser refuses. One such certificate fails a handshake, even if no path needs it. */
const char *tls_form_check_syntax(const X509 *cert);
/* The same, and a key that is too costly to take from a stranger. A trusted one may be larger. */
const char *tls_form_check_shown(const X509 *cert);
/* The syntax, and what keeps a certificate out of every path: its key, or a critical extension. */
const char *tls_form_check_usable(const X509 *cert);
/* The algorithm with which its issuer has signed it. */
const char *tls_form_check_signature(const X509 *cert);
