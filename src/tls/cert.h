/* What a certificate says, read as Go's crypto/x509 reads it.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/buf.h"
#include "tls/context.h"

#include <openssl/x509v3.h>

#define TLS_DAY_S 86400
/* From so long before a certificate's end, people are warned. */
#define TLS_EXPIRY_WARNING_S ((int64_t)30 * TLS_DAY_S)

/* A short printable text, returned by value so that it can be an argument of printf. */
struct tls_text {
    char text[256];
};

/* Unix time; 0 if the field is malformed. */
int64_t tls_time_s(const ASN1_TIME *time);
/* "2031-04-05T10:00:00Z" */
struct tls_text tls_time_text(int64_t unix_s);
/* "CN=m1,O=example" */
struct tls_text tls_name_text(const X509_NAME *name);
/* Of 4 or 16 bytes. */
struct tls_text tls_ip_text(struct bytes ip);
/* In lower-case hexadecimal digits. */
struct tls_text tls_cert_serial_text(const X509 *cert);

/* Appends the subject's common name as UTF-8. Of several, the last one counts. */
void tls_cert_common_name(const X509 *cert, struct buf *out);
/* Appends its DNS names and IP addresses, separated by ", ". Returns how many there are. */
unsigned tls_cert_list_hosts(const X509 *cert, struct tls_reason *out);
/* host is a name or an IP address. Only subject alternative names count, never the common name. */
bool tls_cert_has_host(X509 *cert, const char *host);
/* Fails: ERR_USAGE if it has expired or is not valid yet. */
MUST err tls_cert_check_dates(const X509 *cert, struct tls_reason *ret_reason);
/* The certificate that expires first; certs must not be empty. */
X509 *tls_certs_first_to_expire(const STACK_OF(X509) * certs);
