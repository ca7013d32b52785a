/* The versions, cipher suites and features of TLS that are spoken.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "tls/context.h"

#include <openssl/types.h>

/* Checks the versions and cipher suites of the settings, without starting OpenSSL.
 * Fails: ERR_USAGE, with a reason in etcd's words. */
err tls_protocol_check(const struct tls_settings *settings, struct tls_reason *ret_reason);
/* The name of the cipher suite with IANA's number; NULL if it is not known. */
const char *tls_protocol_suite_name(unsigned long number);
/* Whether the settings allow the suite that HTTP/2 requires (RFC 9113, section 9.2.2). */
bool tls_protocol_allows_http2(const struct tls_settings *settings);
/* Sets them, whatever the system's openssl.cnf says. Fails: as tls_protocol_check. */
err tls_protocol_apply(const struct tls_settings *settings, SSL_CTX *ctx,
                       struct tls_reason *ret_reason);
