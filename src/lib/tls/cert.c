#include "tls/cert.h"

#include "base/check.h"
#include "io/address.h"
#include "tls/causes.h"
#include "tls/reason.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/err.h>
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
    struct bytes serial = tls_string_bytes(X509_get0_serialNumber(cert));
    for (size_t i = 0; i < serial.len && 2 * i + 2 < sizeof(out.text); i++)
        (void)snprintf(out.text + 2 * i, 3, "%02x", serial.data[i]);
    return out;
}

/* False unless it is a DNS name or an IP address. */
static bool host_bytes(const GENERAL_NAME *name, struct bytes *ret_bytes)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    if (type != GEN_DNS && type != GEN_IPADD)
        return false;
    *ret_bytes = tls_string_bytes(value);
    return true;
}

static bool hosts_equal(struct bytes a, struct bytes b)
{
    for (size_t i = 0; a.len == b.len && i < a.len; i++)
        if (tolower(a.data[i]) != tolower(b.data[i]))
            return false;
    return a.len == b.len;
}

X509 *tls_cert_decode(struct bytes der)
{
    const uint8_t *at = der.data;
    X509 *cert = d2i_X509(NULL, &at, (long)der.len);
    if (cert && at == bytes_end(der))
        (void)X509_check_purpose(cert, -1, 0); /* fills its caches before threads share it */
    else
        X509_free(TAKE(cert));
    ERR_clear_error();
    return cert;
}

void tls_cert_ignore_key_usage(X509 *leaf)
{
    ASN1_BIT_STRING *usage = X509_get_ext_d2i(leaf, NID_key_usage, NULL, NULL);
    if (usage && !ASN1_BIT_STRING_get_bit(usage, 0)) {
        /* OpenSSL 4 returns it as const, but a setter would drop the bytes that were signed. */
        ASN1_OCTET_STRING *parsed = (ASN1_OCTET_STRING *)X509_EXTENSION_get_data(
            X509_get_ext(leaf, X509_get_ext_by_NID(leaf, NID_key_usage, -1)));
        uint8_t *der = NULL;
        CHECK(ASN1_BIT_STRING_set_bit(usage, 0, 1));
        int len = i2d_ASN1_BIT_STRING(usage, &der);
        CHECK(len > 0 && ASN1_OCTET_STRING_set(parsed, der, len));
        OPENSSL_free(der);
    }
    ASN1_BIT_STRING_free(usage);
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
            tls_reason_add(out, "%s%.*s", count++ ? ", " : "", ASN1_STRING_length(name),
                           ASN1_STRING_get0_data(name));
        else if (type == GEN_IPADD)
            tls_reason_add(out, "%s%s", count++ ? ", " : "",
                           tls_ip_text(tls_string_bytes(name)).text);
    }
    GENERAL_NAMES_free(names);
    return count;
}

/* Labels of letters, digits, '_' and '-', which does not begin one. */
static bool is_host_name(struct bytes name)
{
    bool begins_label = true;
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        if (!isalnum(c) && c != '_' && (begins_label || (c != '-' && c != '.')))
            return false;
        begins_label = c == '.';
    }
    return !begins_label;
}

/* Not X509_check_host: it refuses "*.etcd", the usual name of the pods of a Kubernetes service.
 * Odd names, such as those of Unix sockets, match only themselves. */
static bool name_matches(struct bytes pattern, struct bytes host)
{
    if (host.len == 0 || bytes_equal(host, BYTES_LIT(".")))
        return false;
    if (hosts_equal(pattern, host))
        return true;
    if (host.data[host.len - 1] == '.')
        host.len--;
    if (!is_host_name(host))
        return false;
    const uint8_t *dot = memchr(host.data, '.', host.len);
    if (dot && bytes_has_prefix(pattern, BYTES_LIT("*.")))
        return hosts_equal(bytes_skip(pattern, 1), bytes_skip(host, (size_t)(dot - host.data)));
    return hosts_equal(pattern, host);
}

static struct bytes unmapped(struct bytes ip)
{
    const struct bytes prefix = BYTES_LIT("\0\0\0\0\0\0\0\0\0\0\xff\xff");
    return ip.len == 16 && bytes_has_prefix(ip, prefix) ? bytes_skip(ip, prefix.len) : ip;
}

static bool has_name(const X509 *cert, int type, struct bytes wanted)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    bool found = false;
    for (int i = 0; !found && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        struct bytes text;
        if (name->type == type && host_bytes(name, &text))
            found = type == GEN_DNS ? name_matches(text, wanted)
                                    : bytes_equal(unmapped(text), unmapped(wanted));
    }
    GENERAL_NAMES_free(names);
    return found;
}

/* ".b.c" of "a.b.c"; empty if there is no dot. */
static struct bytes parent_of(struct bytes name)
{
    const uint8_t *dot = name.len ? memchr(name.data, '.', name.len) : NULL;
    return bytes_skip(name, dot ? (size_t)(dot - name.data) : name.len);
}

static bool ends_with_dot(struct bytes name)
{
    return name.len && name.data[name.len - 1] == '.';
}

static bool evades(const GENERAL_NAME *name, const GENERAL_NAME *excluded)
{
    struct bytes host, base;
    if (name->type != excluded->type || !host_bytes(name, &host) || !host_bytes(excluded, &base))
        return false;
    if (name->type == GEN_IPADD)
        return unmapped(host).len != host.len;
    return ends_with_dot(host) || ends_with_dot(base) ||
           (bytes_has_prefix(host, BYTES_LIT("*")) && parent_of(base).len &&
            hosts_equal(parent_of(base), parent_of(host)));
}

static bool names_a_user(const STACK_OF(GENERAL_SUBTREE) * subtrees)
{
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees); i++) {
        const GENERAL_NAME *base = sk_GENERAL_SUBTREE_value(subtrees, i)->base;
        if (base->type == GEN_DIRNAME &&
            X509_NAME_get_index_by_NID(base->d.directoryName, NID_commonName, -1) >= 0)
            return true;
    }
    return false;
}

/* Turns an excluded domain of mail addresses or URIs into its subdomains. False for other names. */
static bool exclude_subdomains(GENERAL_NAME *excluded)
{
    int type;
    ASN1_STRING *text = GENERAL_NAME_get0_value(excluded, &type);
    if (type != GEN_EMAIL && type != GEN_URI)
        return false;
    struct bytes domain = tls_string_bytes(text);
    if (!domain.len || domain.data[0] == '.' || memchr(domain.data, '@', domain.len))
        return false;
    struct buf AUTO(buf_done) dotted = {0};
    CHECK(err_ok(buf_append(&dotted, BYTES_LIT("."))) && err_ok(buf_append(&dotted, domain)));
    CHECK(ASN1_STRING_set(text, dotted.data, (int)dotted.len));
    return true;
}

static bool names_excluded_subdomain(X509 *leaf, NAME_CONSTRAINTS *constraints)
{
    bool has_domain = false;
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(constraints->excludedSubtrees); i++)
        has_domain |=
            exclude_subdomains(sk_GENERAL_SUBTREE_value(constraints->excludedSubtrees, i)->base);
    return has_domain && NAME_CONSTRAINTS_check(leaf, constraints) != X509_V_OK;
}

bool tls_cert_evades_exclusion(X509 *leaf, const X509 *authority)
{
    int is_critical;
    NAME_CONSTRAINTS *constraints =
        X509_get_ext_d2i(authority, NID_name_constraints, &is_critical, NULL);
    if (!constraints)
        return false;
    GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    bool found = is_critical && (names_a_user(constraints->permittedSubtrees) ||
                                 names_a_user(constraints->excludedSubtrees));
    for (int i = 0; !found && i < sk_GENERAL_SUBTREE_num(constraints->excludedSubtrees); i++)
        for (int k = 0; !found && k < sk_GENERAL_NAME_num(names); k++)
            found = evades(sk_GENERAL_NAME_value(names, k),
                           sk_GENERAL_SUBTREE_value(constraints->excludedSubtrees, i)->base);
    found = found || names_excluded_subdomain(leaf, constraints);
    GENERAL_NAMES_free(names);
    NAME_CONSTRAINTS_free(constraints);
    return found;
}

bool tls_cert_has_ip(const X509 *cert, struct bytes ip)
{
    return has_name(cert, GEN_IPADD, ip);
}

bool tls_cert_has_host(const X509 *cert, const char *host)
{
    char bare[IO_ADDRESS_TEXT_BYTES_MAX];
    size_t len = strlen(host);
    bool has_brackets = len > 2 && len < sizeof(bare) && host[0] == '[' && host[len - 1] == ']';
    if (has_brackets)
        (void)snprintf(bare, sizeof(bare), "%.*s", (int)len - 2, host + 1);
    struct io_address address;
    if (err_ok(io_address_parse(has_brackets ? bare : host, 0, &address)))
        return tls_cert_has_ip(cert, io_address_ip(&address));
    return has_name(cert, GEN_DNS, bytes_str(host));
}

err tls_cert_check_dates(const X509 *cert, struct tls_reason *ret_reason)
{
    int64_t now_s = time(NULL), from_s = tls_time_s(X509_get0_notBefore(cert)),
            until_s = tls_time_s(X509_get0_notAfter(cert));
    if (now_s >= from_s && now_s < until_s)
        return OK;
    return TLS_REFUSE(ret_reason,
                      "x509: " TLS_CAUSE_EXPIRED
                      " or is not yet valid: current time %s is %s %s "
                      "(certificate \"%s\")",
                      tls_time_text(now_s).text, now_s < from_s ? "before" : "after",
                      tls_time_text(now_s < from_s ? from_s : until_s).text,
                      tls_name_text(X509_get_subject_name(cert)).text);
}
