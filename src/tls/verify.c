#include "tls/verify.h"

#include "base/check.h"
#include "io/lookup.h"
#include "tls/reason.h"

#include <netdb.h>
#include <openssl/err.h>

#define UNVERIFIED "tls: failed to verify certificate: "
/* Each certificate of a chain costs a signature check, and a stranger chooses their number. */
#define CHAIN_DEPTH_MAX    10
#define SIGNATURE_BITS_MIN 80 /* of security level 1, which rules out SHA-1 and MD5 */

/* ---- The chain --------------------------------------------------------------------------- */

/* Returns the code that gives the alert which Go would send. */
static int explain(X509_STORE_CTX *attempt, struct tls_reason *ret_reason)
{
    int code = X509_STORE_CTX_get_error(attempt);
    const X509 *cert = X509_STORE_CTX_get_current_cert(attempt);
    struct tls_reason dates;
    if (!cert)
        cert = X509_STORE_CTX_get0_cert(attempt);
    switch (code) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
    case X509_V_ERR_CERT_NOT_YET_VALID:
        if (err_ok(tls_cert_check_dates(cert, &dates)))
            break;
        tls_reason_set(ret_reason, UNVERIFIED "%s", dates.text);
        return X509_V_ERR_CERT_HAS_EXPIRED;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        tls_reason_set(ret_reason,
                       UNVERIFIED
                       "x509: certificate signed by unknown authority (\"%s\" is signed by \"%s\")",
                       tls_name_text(X509_get_subject_name(cert)).text,
                       tls_name_text(X509_get_issuer_name(cert)).text);
        return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT;
    default:
        break;
    }
    tls_reason_set(ret_reason, UNVERIFIED "x509: %s (certificate \"%s\")",
                   X509_verify_cert_error_string(code),
                   tls_name_text(X509_get_subject_name(cert)).text);
    return X509_V_ERR_CERT_REJECTED;
}

/* OpenSSL also takes a root without basicConstraints for an authority if its keyUsage allows
 * signing. Go and RFC 5280, section 4.2.1.9, do not. Certificates of version 1 have no extensions.
 */
static bool is_authority(X509 *cert)
{
    return X509_check_ca(cert) != 0 && ((X509_get_extension_flags(cert) & EXFLAG_CA) ||
                                        X509_get_version(cert) < X509_VERSION_3);
}

static int check_issuers(const STACK_OF(X509) * chain, struct tls_reason *ret_reason)
{
    for (int i = 1; i < sk_X509_num(chain); i++) {
        X509 *issuer = sk_X509_value(chain, i);
        if (is_authority(issuer))
            continue;
        tls_reason_set(ret_reason,
                       UNVERIFIED
                       "x509: certificate signed by unknown authority (\"%s\" lacks "
                       "basicConstraints with CA:TRUE)",
                       tls_name_text(X509_get_subject_name(issuer)).text);
        return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT;
    }
    return X509_V_OK;
}

static int build_chain(STACK_OF(X509) * trusted, STACK_OF(X509) * shown,
                       STACK_OF(X509) * *ret_chain, struct tls_reason *ret_reason)
{
    X509_STORE_CTX *attempt = X509_STORE_CTX_new();
    CHECK(attempt && X509_STORE_CTX_init(attempt, NULL, sk_X509_value(shown, 0), shown));
    X509_STORE_CTX_set0_trusted_stack(attempt, trusted);
    X509_STORE_CTX_set_flags(attempt, X509_V_FLAG_PARTIAL_CHAIN);
    X509_STORE_CTX_set_depth(attempt, CHAIN_DEPTH_MAX);
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(attempt), 1);
    int code = X509_verify_cert(attempt) > 0
                   ? check_issuers(X509_STORE_CTX_get0_chain(attempt), ret_reason)
                   : explain(attempt, ret_reason);
    if (code == X509_V_OK) {
        *ret_chain = X509_STORE_CTX_get1_chain(attempt);
        CHECK(*ret_chain);
    }
    X509_STORE_CTX_free(attempt);
    ERR_clear_error();
    return code;
}

static bool is_named_as_issuer(const X509 *authority, const STACK_OF(X509) * shown)
{
    for (int i = 0; i < sk_X509_num(shown) && i < CHAIN_DEPTH_MAX; i++)
        if (X509_NAME_cmp(X509_get_subject_name(authority),
                          X509_get_issuer_name(sk_X509_value(shown, i))) == 0)
            return true;
    return false;
}

/* `shown` NULL: judges the anchor by itself, for its dates, key size and critical extensions. */
static int build_chain_to(X509 *anchor, STACK_OF(X509) * shown, STACK_OF(X509) * *ret_chain,
                          struct tls_reason *ret_reason)
{
    STACK_OF(X509) *alone = sk_X509_new_null();
    CHECK(alone && sk_X509_push(alone, anchor));
    int code = build_chain(alone, shown ? shown : alone, ret_chain, ret_reason);
    sk_X509_free(alone);
    return code;
}

/* People often give a certificate the subject of its authority. OpenSSL takes such a certificate
 * for self-signed and looks for no issuer, so the one link is checked here. An authority with name
 * constraints is left to OpenSSL's refusal. */
static bool has_signed_namesake(X509 *authority, X509 *leaf)
{
    int bits = 0;
    bool has_signed = (X509_get_extension_flags(leaf) & EXFLAG_SS) && is_authority(authority) &&
                      X509_check_issued(authority, leaf) == X509_V_OK &&
                      X509_get_ext_by_NID(authority, NID_name_constraints, -1) < 0 &&
                      X509_get_signature_info(leaf, NULL, NULL, &bits, NULL) &&
                      bits >= SIGNATURE_BITS_MIN &&
                      X509_verify(leaf, X509_get0_pubkey(authority)) == 1;
    ERR_clear_error();
    return has_signed;
}

static int build_namesake_chain(X509 *authority, X509 *leaf, STACK_OF(X509) * *ret_chain,
                                struct tls_reason *ret_reason)
{
    STACK_OF(X509) *top = NULL;
    int code = build_chain_to(authority, NULL, &top, ret_reason);
    if (code == X509_V_OK)
        code = build_chain_to(leaf, NULL, ret_chain, ret_reason);
    if (code == X509_V_OK)
        CHECK(X509_add_cert(*ret_chain, authority, X509_ADD_FLAG_UP_REF));
    sk_X509_pop_free(top, X509_free);
    return code;
}

/* A failure replaces the earlier one only if that one says no more than "unknown authority". */
static int try_another(X509 *authority, STACK_OF(X509) * shown, int earlier,
                       STACK_OF(X509) * *ret_chain, struct tls_reason *ret_reason)
{
    struct tls_reason unused;
    bool replaces = earlier == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT;
    int code = build_chain_to(authority, shown, ret_chain, replaces ? ret_reason : &unused);
    return replaces || code == X509_V_OK ? code : earlier;
}

/* While an authority is replaced, the old and the new one often have the same name. If a
 * certificate does not name its issuer's key, OpenSSL tries only the first of them. */
static int find_chain(STACK_OF(X509) * trusted, STACK_OF(X509) * shown, STACK_OF(X509) * *ret_chain,
                      struct tls_reason *ret_reason)
{
    X509 *leaf = sk_X509_value(shown, 0);
    int code = build_chain(trusted, shown, ret_chain, ret_reason);
    for (int i = 0; code != X509_V_OK && i < sk_X509_num(trusted); i++) {
        X509 *authority = sk_X509_value(trusted, i);
        if (has_signed_namesake(authority, leaf))
            code = build_namesake_chain(authority, leaf, ret_chain, ret_reason);
        else if (i > 0 && is_named_as_issuer(authority, shown))
            code = try_another(authority, shown, code, ret_chain, ret_reason);
    }
    return code;
}

/* ---- What the chain says ----------------------------------------------------------------- */

static err check_usage(const STACK_OF(X509) * chain, bool server, struct tls_reason *ret_reason)
{
    uint32_t wanted = XKU_ANYEKU | (server ? XKU_SSL_SERVER : XKU_SSL_CLIENT);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        if (!(X509_get_extended_key_usage(cert) & wanted)) /* all bits if there is none */
            return TLS_REFUSE(
                ret_reason,
                UNVERIFIED
                "x509: certificate specifies an incompatible key usage (\"%s\" lacks %s)",
                tls_name_text(X509_get_subject_name(cert)).text,
                server ? "serverAuth" : "clientAuth");
    }
    return OK;
}

static err check_host(X509 *leaf, const char *host, struct tls_reason *ret_reason)
{
    struct tls_reason hosts = {""};
    if (tls_cert_has_host(leaf, host))
        return OK;
    if (tls_cert_list_hosts(leaf, &hosts) == 0)
        return TLS_REFUSE(ret_reason,
                          UNVERIFIED
                          "x509: certificate is not valid for any names, but wanted to match %s "
                          "(only subject alternative names count, not the common name)",
                          host);
    return TLS_REFUSE(ret_reason, UNVERIFIED "x509: certificate is valid for %.400s, not %s",
                      hosts.text, host);
}

static err check_allowed_name(const X509 *leaf, const char *const *allowed,
                              struct tls_reason *ret_reason)
{
    struct buf AUTO(buf_done) name;
    buf_init(&name, 0);
    tls_cert_common_name(leaf, &name);
    for (; *allowed; allowed++)
        if (bytes_equal(buf_bytes(&name), bytes_str(*allowed)))
            return OK;
    return TLS_REFUSE(
        ret_reason,
        "client certificate authentication failed: the common name of \"%s\" is not allowed",
        tls_name_text(X509_get_subject_name(leaf)).text);
}

static err check_allowed_host(X509 *leaf, const char *const *allowed, struct tls_reason *ret_reason)
{
    struct tls_reason hosts = {""};
    for (; *allowed; allowed++)
        if (tls_cert_has_host(leaf, *allowed))
            return OK;
    (void)tls_cert_list_hosts(leaf, &hosts);
    return TLS_REFUSE(
        ret_reason,
        "client certificate authentication failed: none of the hosts of \"%s\" is allowed [%s]",
        tls_name_text(X509_get_subject_name(leaf)).text, hosts.text);
}

static err check_identity(const struct tls_rules *rules, const STACK_OF(X509) * chain,
                          struct tls_reason *ret_reason)
{
    const struct tls_settings *settings = rules->settings;
    X509 *leaf = sk_X509_value(chain, 0);
    TRY(check_usage(chain, rules->host != NULL, ret_reason));
    if (rules->host)
        TRY(check_host(leaf, rules->host, ret_reason));
    if (settings->allowed_names)
        TRY(check_allowed_name(leaf, settings->allowed_names, ret_reason));
    if (settings->allowed_hosts)
        TRY(check_allowed_host(leaf, settings->allowed_hosts, ret_reason));
    return OK;
}

err tls_verify_not_revoked(const struct tls_contents *revoked, const STACK_OF(X509) * chain,
                           struct tls_reason *ret_reason)
{
    for (int i = 0; revoked && i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        /* A root chooses its own serial number, often the 1 that its first client has, too. */
        bool is_root = i > 0 && (X509_get_extension_flags(cert) & EXFLAG_SS);
        /* Two authorities often count from the same number. Revoking the first client of an
         * intermediate authority must not revoke the authority, and so all of its clients. */
        const X509_NAME *own_lists = i > 0 ? X509_get_subject_name(cert) : NULL;
        if (own_lists && X509_NAME_cmp(own_lists, X509_get_issuer_name(cert)) == 0)
            own_lists = NULL; /* they cannot be told from its issuer's */
        if (!is_root && tls_contents_revoke(revoked, cert, own_lists))
            return TLS_REFUSE(ret_reason, "transport: certificate serial %s revoked (\"%s\")",
                              tls_cert_serial_text(cert).text,
                              tls_name_text(X509_get_subject_name(cert)).text);
    }
    return OK;
}

int tls_verify(const struct tls_rules *rules, STACK_OF(X509) * shown, STACK_OF(X509) * *ret_chain,
               struct tls_reason *ret_reason)
{
    STACK_OF(X509) *chain = NULL;
    int code = find_chain(rules->trusted, shown, &chain, ret_reason);
    if (code != X509_V_OK)
        return code;
    if (!err_ok(check_identity(rules, chain, ret_reason)))
        code = X509_V_ERR_CERT_REJECTED;
    else if (!err_ok(tls_verify_not_revoked(rules->revoked, chain, ret_reason)))
        code = X509_V_ERR_CERT_REVOKED;
    else
        *ret_chain = TAKE(chain);
    sk_X509_pop_free(chain, X509_free);
    return code;
}

/* ---- The client's address ---------------------------------------------------------------- */

/* NULL: the entry is no DNS name, or hides something behind a NUL. */
static const char *dns_name(const GENERAL_NAMES *names, int index)
{
    int type;
    const ASN1_STRING *name = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, index), &type);
    if (type != GEN_DNS || name->length == 0 || memchr(name->data, 0, (size_t)name->length))
        return NULL;
    return (const char *)name->data; /* the decoder has put a NUL behind it */
}

static bool resolves_to(const char *name, struct bytes ip)
{
    struct addrinfo *found;
    if (name[0] == '*' || !err_ok(io_lookup_now(name, NULL, &found)))
        return false;
    bool same = false;
    for (const struct addrinfo *at = found; at && !same; at = at->ai_next) {
        struct io_address address = {.len = at->ai_addrlen};
        memcpy(&address.storage, at->ai_addr, at->ai_addrlen);
        same = bytes_equal(io_address_ip(&address), ip);
    }
    freeaddrinfo(found);
    return same;
}

/* Here, as in etcd, "*" stands for any number of labels. */
static bool covers(const char *name, const char *host)
{
    if (strncmp(name, "*.", 2) != 0)
        return OPENSSL_strcasecmp(name, host) == 0;
    size_t suffix_len = strlen(name + 1), len = strlen(host);
    return len > suffix_len && OPENSSL_strcasecmp(host + len - suffix_len, name + 1) == 0;
}

static bool any_name_belongs_to(const GENERAL_NAMES *names, struct bytes ip)
{
    struct io_address address; /* made anew, because a mapped IPv4 address has no name */
    char host[256];
    bool has_name = err_ok(io_address_parse(tls_ip_text(ip).text, 0, &address)) &&
                    err_ok(io_lookup_name_now(&address, host));
    for (int i = 0; has_name && i < sk_GENERAL_NAME_num(names); i++) {
        const char *name = dns_name(names, i);
        if (name && covers(name, host))
            return true;
    }
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const char *name = dns_name(names, i);
        if (name && resolves_to(name, ip))
            return true;
    }
    return false;
}

err tls_verify_address(X509 *leaf, const struct io_address *from, bool may_resolve,
                       struct tls_reason *ret_reason)
{
    struct bytes ip = io_address_ip(from);
    struct tls_reason hosts = {""}, quoted = {""};
    if (ip.len == 0 || X509_check_ip(leaf, ip.data, ip.len, 0) == 1 ||
        tls_cert_list_hosts(leaf, &hosts) == 0)
        return OK;
    GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (dns_name(names, i))
            tls_reason_add(&quoted, "%s\"%s\"", quoted.text[0] ? " " : "", dns_name(names, i));
    err e = OK;
    if (!quoted.text[0])
        e = TLS_REFUSE(ret_reason, "x509: certificate is valid for %.400s, not %s", hosts.text,
                       tls_ip_text(ip).text);
    else if (!may_resolve)
        e = ERR_AGAIN;
    else if (!any_name_belongs_to(names, ip))
        e = TLS_REFUSE(ret_reason, "tls: \"%s\" does not match any of DNSNames [%s]",
                       tls_ip_text(ip).text, quoted.text);
    GENERAL_NAMES_free(names);
    return e;
}
