#include "tls/expiry.h"

#include "base/metrics.h"

#include <sys/param.h>

#define SHORT_LIFE_S_MAX ((int64_t)100 * TLS_DAY_S)
#define BRIEF_LIFE_S_MAX ((int64_t)35 * TLS_DAY_S)

static int64_t start_of(const X509 *cert)
{
    return tls_time_s(X509_get0_notBefore(cert));
}

struct tls_expiry tls_expiry_of(const X509 *cert)
{
    int64_t at_s = tls_time_s(X509_get0_notAfter(cert)), life_s = at_s - start_of(cert);
    if (life_s > SHORT_LIFE_S_MAX)
        return (struct tls_expiry){at_s, TLS_NOTICE_S};
    if (life_s > BRIEF_LIFE_S_MAX)
        return (struct tls_expiry){at_s, life_s / 6};
    return (struct tls_expiry){at_s, MAX(life_s / 20, 1)};
}

/* A renewed authority has the same name and key. A short-lived one is replaced by another such,
 * and stays in the bundle until after its end. Only the briefest change their name. */
static bool has_successor(const X509 *authority, const STACK_OF(X509) * certs)
{
    const struct tls_expiry expiry = tls_expiry_of(authority);
    bool is_brief = expiry.at_s - start_of(authority) <= BRIEF_LIFE_S_MAX;
    for (int i = 0; i < sk_X509_num(certs); i++) {
        const X509 *other = sk_X509_value(certs, i);
        bool has_name = X509_subject_name_cmp(other, authority) == 0;
        bool renews = has_name && ASN1_STRING_cmp(X509_get0_pubkey_bitstr(other),
                                                  X509_get0_pubkey_bitstr(authority)) == 0;
        const struct tls_expiry next = tls_expiry_of(other);
        bool follows = tls_expiry_is_short_lived(expiry) && tls_expiry_is_short_lived(next) &&
                       start_of(other) > start_of(authority) && (has_name || is_brief);
        if ((renews || follows) && next.at_s > expiry.at_s)
            return true;
    }
    return false;
}

static bool is_more_urgent(struct tls_expiry a, struct tls_expiry b, int64_t now_s)
{
    bool is_near = tls_expiry_is_near(a, now_s);
    return is_near == tls_expiry_is_near(b, now_s) ? a.at_s < b.at_s : is_near;
}

X509 *tls_expiry_most_urgent(const STACK_OF(X509) * certs, bool are_authorities, int64_t now_s)
{
    X509 *found = NULL;
    for (int i = 0; i < sk_X509_num(certs); i++) {
        X509 *cert = sk_X509_value(certs, i);
        if ((!found || is_more_urgent(tls_expiry_of(cert), tls_expiry_of(found), now_s)) &&
            !(are_authorities && has_successor(cert, certs)))
            found = cert;
    }
    return found;
}

/* The chain ends with the trusted certificate, which is checked in its own file. A client may also
 * send roots and expired certificates, which the verification has not used. */
struct tls_expiry tls_expiry_of_chain(const STACK_OF(X509) * chain, int64_t now_s)
{
    struct tls_expiry first = tls_expiry_of(sk_X509_value(chain, 0));
    for (int i = 1; i < sk_X509_num(chain) - 1; i++) {
        const X509 *cert = sk_X509_value(chain, i);
        const struct tls_expiry expiry = tls_expiry_of(cert);
        bool is_root = X509_NAME_cmp(X509_get_subject_name(cert), X509_get_issuer_name(cert)) == 0;
        if (!is_root && expiry.at_s > now_s && expiry.at_s < first.at_s)
            first = expiry;
    }
    return first;
}

/* ---- The gauges of the files in use ------------------------------------------------------ */

#define LABELS(side, kind) "certificate=\"" kind "\",side=\"" side "\""
#define GAUGES(side, kind)                                                                   \
    {                                                                                        \
        {"coracle_tls_certificate_expiry_seconds", "Seconds until the certificate expires.", \
         METRIC_GAUGE, LABELS(side, kind)},                                                  \
        {                                                                                    \
            "coracle_tls_certificate_expiring", "1 if the certificate is due for renewal.",  \
                METRIC_GAUGE, LABELS(side, kind)                                             \
        }                                                                                    \
    }
#define KINDS(side) \
    GAUGES(side, "own"), GAUGES(side, "dial"), GAUGES(side, "ca"), GAUGES(side, "remote")

static struct published {
    struct metric seconds_left, is_near;
    _Atomic int64_t at_s, notice_s;
} published[TLS_SIDES][TLS_EXPIRY_KINDS] = {{KINDS("client")}, {KINDS("peer")}};

void tls_expiry_publish(enum tls_side side, enum tls_expiry_kind kind, struct tls_expiry expiry,
                        int64_t now_s)
{
    struct published *self = &published[side][kind];
    self->at_s = expiry.at_s;
    self->notice_s = expiry.notice_s;
    metric_set(&self->seconds_left, expiry.at_s - now_s);
    metric_set(&self->is_near, tls_expiry_is_near(expiry, now_s));
    /* An open connection keeps the certificate that its member has since replaced. */
    if (kind != TLS_EXPIRY_REMOTE)
        metric_register(&self->is_near);
    metric_register(&self->seconds_left);
}

bool tls_expiry_get(enum tls_side side, enum tls_expiry_kind kind, struct tls_expiry *ret_expiry)
{
    struct published *self = &published[side][kind];
    if (!self->notice_s)
        return false;
    *ret_expiry = (struct tls_expiry){self->at_s, self->notice_s};
    return true;
}
