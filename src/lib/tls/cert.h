/* What a certificate says, read as Go's crypto/x509 reads it.
 * Thread: any.  Owns: nothing. */
#pragma once

#include "base/buf.h"
#include "tls/context.h"

#include <openssl/x509v3.h>

#define TLS_DAY_S 86400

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

static inline struct bytes tls_string_bytes(const ASN1_STRING *string)
{
    return bytes_of(ASN1_STRING_get0_data(string), (size_t)ASN1_STRING_length(string));
}

/* A new certificate that threads may share; NULL unless the bytes are exactly one certificate. */
X509 *tls_cert_decode(struct bytes der);
/* In TLS 1.2, OpenSSL neither shows nor accepts a server's EC certificate whose keyUsage lacks
 * digitalSignature. Go ignores a leaf's keyUsage. This sets the bit in what OpenSSL has parsed; the
 * bytes that are signed and sent stay. Call it before OpenSSL first checks the certificate. */
void tls_cert_ignore_key_usage(X509 *leaf);

/* Appends the subject's common name as UTF-8. Of several, the last one counts. */
void tls_cert_common_name(const X509 *cert, struct buf *out);
/* Appends its DNS names and IP addresses, separated by ", ". Returns how many there are. */
unsigned tls_cert_list_hosts(const X509 *cert, struct tls_reason *out);
/* ip has 4 or 16 bytes. An IPv4 address equals its IPv6 form. */
bool tls_cert_has_ip(const X509 *cert, struct bytes ip);
/* host is a name or an IP address. Only subject alternative names count, never the common name. */
bool tls_cert_has_host(const X509 *cert, const char *host);
/* OpenSSL compares names with an authority's exclusions as text, but tls_cert_has_host reads more
 * into a name. True if the leaf could name an excluded host that way: by a wildcard, by a final
 * dot, or by the IPv6 form of an IPv4 address. Also true if a critical constraint has a common
 * name: OpenSSL compares only the beginning of a subject, and the user is its last common name.
 * As in Go, an excluded domain of mail addresses or URIs covers its subdomains too. */
bool tls_cert_evades_exclusion(X509 *leaf, const X509 *authority);
/* Fails: ERR_USAGE if it has expired or is not valid yet. */
err tls_cert_check_dates(const X509 *cert, struct tls_reason *ret_reason);
