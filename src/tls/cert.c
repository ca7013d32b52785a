#include "tls/cert.h"

#include "base/check.h"
#include "io/address.h"
#include "tls/reason.h"

#include <arpa/inet.h>
#include <time.h>

int64_t tls_time_s(const ASN1_TIME *time)
{
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) ? timegm(&parts) : 0;
}

struct tls_text tls_time_text(int64_t unix_s)
{
    struct tls_text out = {"?"};
    struct tm parts;
    const time_t at = unix_s;
    if (gmtime_r(&at, &parts))
        (void)strftime(out.text, sizeof(out.text), "%Y-%m-%dT%H:%M:%SZ", &parts);
    return out;
}

struct tls_text tls_name_text(const X509_NAME *name)
{
    struct tls_text out = {""};
    BIO *text = BIO_new(BIO_s_mem());
    CHECK(text);
    if (X509_NAME_print_ex(text, name, 0, XN_FLAG_RFC2253) > 0)
        (void)BIO_read(text, out.text, sizeof(out.text) - 1);
    BIO_free(text);
    return out;
}

struct tls_text tls_ip_text(struct bytes ip)
{
    struct tls_text out = {"?"};
    if (ip.len == 4 || ip.len == 16)
        (void)inet_ntop(ip.len == 4 ? AF_INET : AF_INET6, ip.data, out.text, sizeof(out.text));
    return out;
}

struct tls_text tls_cert_serial_text(const X509 *cert)
{
    struct tls_text out = {""};
    const ASN1_INTEGER *serial = X509_get0_serialNumber(cert);
    for (size_t i = 0; i < (size_t)serial->length && 2 * i + 2 < sizeof(out.text); i++)
        (void)snprintf(out.text + 2 * i, 3, "%02x", serial->data[i]);
    return out;
}

void tls_cert_common_name(const X509 *cert, struct buf *out)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    int last = -1;
    for (int next; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, last)) >= 0;)
        last = next;
    if (last < 0)
        return;
    unsigned char *name = NULL;
    int len =
        ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    if (len > 0)
        CHECK(err_ok(buf_append(out, bytes_of(name, (size_t)len))));
    OPENSSL_free(name);
}

unsigned tls_cert_list_hosts(const X509 *cert, struct tls_reason *out)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    unsigned count = 0;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const ASN1_STRING *name = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        if (type == GEN_DNS)
            tls_reason_add(out, "%s%.*s", count++ ? ", " : "", name->length, name->data);
        else if (type == GEN_IPADD)
            tls_reason_add(out, "%s%s", count++ ? ", " : "",
                           tls_ip_text(bytes_of(name->data, (size_t)name->length)).text);
    }
    GENERAL_NAMES_free(names);
    return count;
}

/* Not X509_check_host: it refuses "*.etcd", the usual name of the pods of a Kubernetes service. */
static bool name_matches(struct bytes pattern, struct bytes host)
{
    if (bytes_has_prefix(pattern, BYTES_LIT("*."))) {
        const uint8_t *dot = memchr(host.data, '.', host.len);
        if (!dot || dot == host.data)
            return false;
        pattern = bytes_skip(pattern, 1);
        host = bytes_skip(host, (size_t)(dot - host.data));
    }
    return pattern.len == host.len &&
           OPENSSL_strncasecmp((const char *)pattern.data, (const char *)host.data, host.len) == 0;
}

bool tls_cert_has_host(X509 *cert, const char *host)
{
    struct io_address address;
    if (err_ok(io_address_parse(host, 0, &address))) {
        struct bytes ip = io_address_ip(&address);
        return X509_check_ip(cert, ip.data, ip.len, 0) == 1;
    }
    struct bytes wanted = bytes_str(host);
    if (wanted.len > 0 && host[wanted.len - 1] == '.')
        wanted.len--;
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; wanted.len > 0 && !found && i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const ASN1_STRING *name = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        found = type == GEN_DNS && name_matches(bytes_of(name->data, (size_t)name->length), wanted);
    }
    GENERAL_NAMES_free(names);
    return found;
}

err tls_cert_check_dates(const X509 *cert, struct tls_reason *ret_reason)
{
    int64_t now_s = time(NULL), from_s = tls_time_s(X509_get0_notBefore(cert)),
            until_s = tls_time_s(X509_get0_notAfter(cert));
    if (now_s >= from_s && now_s < until_s)
        return OK;
    return TLS_REFUSE(ret_reason,
                      "x509: certificate has expired or is not yet valid: current time %s is %s %s "
                      "(certificate \"%s\")",
                      tls_time_text(now_s).text, now_s < from_s ? "before" : "after",
                      tls_time_text(now_s < from_s ? from_s : until_s).text,
                      tls_name_text(X509_get_subject_name(cert)).text);
}

X509 *tls_certs_first_to_expire(const STACK_OF(X509) * certs)
{
    X509 *first = sk_X509_value(certs, 0);
    for (int i = 1; i < sk_X509_num(certs); i++) {
        X509 *cert = sk_X509_value(certs, i);
        if (ASN1_TIME_compare(X509_get0_notAfter(cert), X509_get0_notAfter(first)) < 0)
            first = cert;
    }
    return first;
}
