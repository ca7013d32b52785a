#include "tls/verify.h"

#include "base/check.h"
#include "tls/causes.h"
#include "tls/path.h"
#include "tls/reason.h"

#include <openssl/err.h>

/* ---- What the chain says ----------------------------------------------------------------- */

static err check_usage(const STACK_OF(X509) * chain, bool server, struct tls_reason *ret_reason)
{
    uint32_t wanted = XKU_ANYEKU | (server ? XKU_SSL_SERVER : XKU_SSL_CLIENT);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        if (!(X509_get_extended_key_usage(cert) & wanted)) /* all bits if there is none */
            return TLS_REFUSE(
                ret_reason,
                TLS_UNVERIFIED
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
                          TLS_UNVERIFIED
                          "x509: certificate is " TLS_CAUSE_NO_NAMES
                          ", but wanted to match %s "
                          "(only subject alternative names count, not the common name)",
                          host);
    return TLS_REFUSE(ret_reason, TLS_UNVERIFIED "x509: " TLS_CAUSE_OTHER_NAMES " %.400s, not %s",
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

static bool is_root(X509 *cert)
{
    bool signs_itself = X509_self_signed(cert, 1) == 1;
    ERR_clear_error();
    return signs_itself;
}

err tls_verify_not_revoked(const struct tls_contents *revoked, const STACK_OF(X509) * chain,
                           struct tls_reason *ret_reason)
{
    for (int i = 0; revoked && i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        /* Two authorities often count from the same number. Revoking the first client of an
         * intermediate authority must not revoke the authority, and so all of its clients. */
        const X509_NAME *own_lists = i > 0 ? X509_get_subject_name(cert) : NULL;
        if (own_lists && X509_NAME_cmp(own_lists, X509_get_issuer_name(cert)) == 0)
            own_lists = NULL; /* they cannot be told from its issuer's */
        /* A root chooses its own serial number, often the 1 that its first client has, too. */
        if (tls_contents_revoke(revoked, cert, own_lists) && (i == 0 || !is_root(cert)))
            return TLS_REFUSE(ret_reason, "transport: certificate serial %s revoked (\"%s\")",
                              tls_cert_serial_text(cert).text,
                              tls_name_text(X509_get_subject_name(cert)).text);
    }
    return OK;
}

struct verification {
    const struct tls_rules *rules;
    STACK_OF(X509) * shown;
    STACK_OF(X509) * accepted;
};

static int accept_path(void *ctx, const STACK_OF(X509) * path, struct tls_reason *ret_reason)
{
    struct verification *self = ctx;
    if (!err_ok(check_identity(self->rules, path, ret_reason))) {
        const char *host = self->rules->host;
        bool is_for_other_host = host && !tls_cert_has_host(sk_X509_value(path, 0), host);
        return is_for_other_host ? X509_V_ERR_HOSTNAME_MISMATCH : X509_V_ERR_CERT_REJECTED;
    }
    STACK_OF(X509) *chain = X509_chain_up_ref(self->shown);
    CHECK(chain && X509_add_cert(chain, sk_X509_value(path, sk_X509_num(path) - 1),
                                 X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP));
    if (err_ok(tls_verify_not_revoked(self->rules->revoked, chain, ret_reason))) {
        self->accepted = chain;
        return X509_V_OK;
    }
    sk_X509_pop_free(chain, X509_free);
    return X509_V_ERR_CERT_REVOKED;
}

int tls_verify(const struct tls_rules *rules, STACK_OF(X509) * shown, STACK_OF(X509) * *ret_chain,
               struct tls_reason *ret_reason)
{
    struct verification verification = {.rules = rules, .shown = shown};
    const struct tls_path_query query = {
        .trusted = rules->trusted, .shown = shown, .accept = accept_path, .ctx = &verification};
    int code = tls_path_find(&query, ret_reason);
    if (code == X509_V_OK)
        *ret_chain = verification.accepted;
    return code;
}

/* ---- The client's address ---------------------------------------------------------------- */

/* Empty if the entry is no DNS name, or hides something behind a NUL. */
static struct bytes dns_name(const GENERAL_NAMES *names, int index)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, index), &type);
    struct bytes name = type == GEN_DNS ? tls_string_bytes(value) : BYTES_LIT("");
    return name.len && memchr(name.data, 0, name.len) ? BYTES_LIT("") : name;
}

err tls_verify_address(X509 *leaf, const struct io_address *from, struct buf *dns_names,
                       struct tls_reason *ret_reason)
{
    struct bytes ip = io_address_ip(from);
    struct tls_reason hosts = {""}, quoted = {""};
    if (ip.len == 0 || tls_cert_has_ip(leaf, ip) || tls_cert_list_hosts(leaf, &hosts) == 0)
        return OK;
    GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        struct bytes name = dns_name(names, i);
        if (name.len && err_ok(buf_printf(dns_names, "%.*s%c", (int)name.len, name.data, '\0')))
            tls_reason_add(&quoted, "%s\"%.*s\"", quoted.text[0] ? " " : "", (int)name.len,
                           name.data);
    }
    GENERAL_NAMES_free(names);
    if (!quoted.text[0])
        return TLS_REFUSE(ret_reason, "x509: " TLS_CAUSE_OTHER_NAMES " %.400s, not %s", hosts.text,
                          tls_ip_text(ip).text);
    tls_reason_set(ret_reason, "tls: \"%s\" does not match any of DNSNames [%s]",
                   tls_ip_text(ip).text, quoted.text);
    return ERR_AGAIN;
}
