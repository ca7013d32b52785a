/* Settings that keep somebody out. Ignoring one leaves a member open while its operator believes
 * that it is closed, so a guard that is given in the wrong place works or is reported. */
#include "config/config_internal.h"

#include "base/array.h"

#include <ctype.h>
#include <strings.h>

/* The keys of a TLS section, as plain_name writes them. */
static const struct {
    const char *name;
    enum config_setting client, peer;
    bool is_guard;
} tls_keys[] = {
    {"certfile", CONFIG_cert_file, CONFIG_peer_cert_file},
    {"keyfile", CONFIG_key_file, CONFIG_peer_key_file},
    {"clientcertfile", CONFIG_client_cert_file, CONFIG_peer_client_cert_file},
    {"clientkeyfile", CONFIG_client_key_file, CONFIG_peer_client_key_file},
    {"clientcertauth", CONFIG_client_cert_auth, CONFIG_peer_client_cert_auth, true},
    {"trustedcafile", CONFIG_trusted_ca_file, CONFIG_peer_trusted_ca_file, true},
    {"cafile", CONFIG_trusted_ca_file, CONFIG_peer_trusted_ca_file, true}, /* until etcd 3.3 */
    {"crlfile", CONFIG_client_crl_file, CONFIG_peer_crl_file, true},
    {"allowedcn", CONFIG_client_allowed_cn, CONFIG_peer_allowed_cn, true},
    {"allowedcns", CONFIG_client_allowed_cn, CONFIG_peer_allowed_cn, true},
    {"allowedhostname", CONFIG_client_allowed_hostname, CONFIG_peer_allowed_hostname, true},
    {"allowedhostnames", CONFIG_client_allowed_hostname, CONFIG_peer_allowed_hostname, true},
};

/* --cors is none, because it only lets more callers in. */
static const enum config_setting other_guards[] = {
    CONFIG_cipher_suites, CONFIG_tls_min_version,  CONFIG_host_whitelist,
    CONFIG_audit_log,     CONFIG_discovery_cacert,
};

/* A list, and no measure of likeness, because scripts, Kubernetes and clients set many variables of
 * their own, such as ETCD_CACERT, Calico's ETCD_CA_CERT_FILE and ETCD_CLIENT_PORT. */
const struct config_misspelling config_misspellings[] = {
    {"ETCD_CERT_AUTH", CONFIG_client_cert_auth},
    {"ETCD_CLIENT_CLIENT_CERT_AUTH", CONFIG_client_cert_auth},
    {"ETCD_CLIENT_TRUSTED_CA_FILE", CONFIG_trusted_ca_file},
    {"ETCD_TRUST_CA_FILE", CONFIG_trusted_ca_file},
    {"ETCD_CRL_FILE", CONFIG_client_crl_file},
    {"ETCD_CERT_ALLOWED_CN", CONFIG_client_allowed_cn},
    {"ETCD_CLIENT_ALLOWED_CN", CONFIG_client_allowed_cn},
    {"ETCD_CERT_ALLOWED_HOSTNAME", CONFIG_client_allowed_hostname},
    {"ETCD_CLIENT_ALLOWED_HOSTNAME", CONFIG_client_allowed_hostname},
    {"ETCD_PEER_CERT_AUTH", CONFIG_peer_client_cert_auth},
    {"ETCD_PEER_CLIENT_TRUSTED_CA_FILE", CONFIG_peer_trusted_ca_file},
    {"ETCD_PEER_TRUST_CA_FILE", CONFIG_peer_trusted_ca_file},
    {"ETCD_PEER_CLIENT_CRL_FILE", CONFIG_peer_crl_file},
    {"ETCD_PEER_ALLOWED_CN", CONFIG_peer_allowed_cn},
    {"ETCD_PEER_CLIENT_CERT_ALLOWED_CN", CONFIG_peer_allowed_cn},
    {"ETCD_PEER_ALLOWED_HOSTNAME", CONFIG_peer_allowed_hostname},
    {"ETCD_PEER_CLIENT_CERT_ALLOWED_HOSTNAME", CONFIG_peer_allowed_hostname},
    {0},
};

/* The fields of ClientTLSInfo and PeerTLSInfo that are no setting's. etcd overwrites the last four
 * or cannot read them. They guard nothing. */
static const struct {
    const char *name;
    enum config_key_kind kind;
} tls_info_keys[] = {
    {"ciphersuites", KEY_CIPHER_SUITES},
    {"minversion", KEY_MIN_VERSION},
    {"emptycn", KEY_EMPTY_CN},
    {"servername", KEY_SERVER_NAME},
    {"localaddr", KEY_LOCAL_ADDRESS},
    {"insecureskipverify", KEY_SKIP_VERIFY},
    {"skipclientsanverify", KEY_UNKNOWN},
    {"maxversion", KEY_UNKNOWN},
    {"logger", KEY_UNKNOWN},
    {"handshakefailure", KEY_UNKNOWN},
};

/* etcd also takes these as lists of Go's URL structs. The defaults would be plain HTTP. */
static const char *const url_keys[] = {"listenclienturls", "listenclienthttpurls",
                                       "listenpeerurls"};

/* In lower case, and without dashes and underscores. */
static const char *plain_name(struct arena *arena, const char *name)
{
    char *plain = arena_copy_str(arena, bytes_str(name)), *to = plain;
    for (; *name; name++)
        if (*name != '-' && *name != '_')
            *to++ = (char)tolower((unsigned char)*name);
    *to = '\0';
    return plain;
}

static bool is_guard_of(enum config_setting which, bool peer)
{
    for (size_t i = 0; i < COUNT(tls_keys); i++)
        if (tls_keys[i].is_guard && which == (peer ? tls_keys[i].peer : tls_keys[i].client))
            return true;
    for (size_t i = 0; i < COUNT(other_guards); i++)
        if (which == other_guards[i])
            return true;
    return false;
}

bool config_is_guard(enum config_setting which)
{
    return is_guard_of(which, false) || is_guard_of(which, true);
}

bool config_guard_is_on(struct config *self, enum config_setting which)
{
    /* A CA file makes a certificate required too. */
    return !config_is_default(self, which) ||
           (which == CONFIG_client_cert_auth && self->trusted_ca_file[0]) ||
           (which == CONFIG_peer_client_cert_auth && self->peer_trusted_ca_file[0]);
}

/* CONFIG_COUNT: no flag has this name. */
static enum config_setting flag_named(struct arena *arena, const char *name)
{
    enum config_setting which = 0;
    while (which < CONFIG_COUNT && strcmp(name, plain_name(arena, settings[which].flag)) != 0)
        which++;
    return which;
}

static struct config_key key_in_section(struct arena *arena, const char *name, bool peer,
                                        bool is_tls_info)
{
    for (size_t i = 0; i < COUNT(tls_keys); i++)
        if (strcmp(name, tls_keys[i].name) == 0)
            return (struct config_key){KEY_SETTING, peer ? tls_keys[i].peer : tls_keys[i].client};
    for (size_t i = 0; is_tls_info && i < COUNT(tls_info_keys); i++)
        if (strcmp(name, tls_info_keys[i].name) == 0)
            return (struct config_key){tls_info_keys[i].kind, .peer = peer};
    enum config_setting which = flag_named(arena, name);
    if (which < CONFIG_COUNT && !config_is_guard(which)) /* such as peer-auto-tls */
        return (struct config_key){KEY_UNKNOWN};
    return (struct config_key){is_guard_of(which, peer) ? KEY_SETTING : KEY_STRAY_GUARD, which};
}

static bool is_url_key(const char *name)
{
    for (size_t i = 0; i < COUNT(url_keys); i++)
        if (strcasecmp(name, url_keys[i]) == 0)
            return true;
    return false;
}

static bool sounds_like_guard(struct arena *arena, const char *name)
{
    for (size_t i = 0; i < COUNT(tls_keys); i++)
        if (tls_keys[i].is_guard && strcmp(name, tls_keys[i].name) == 0)
            return true;
    return is_url_key(name) || strcmp(name, "peercafile") == 0 ||
           config_is_guard(flag_named(arena, name));
}

struct config_key config_other_key(const char *const *path, unsigned depth)
{
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, 1024);
    const char *top = plain_name(&arena, path[0]), *name = plain_name(&arena, path[depth - 1]);
    bool peer = strncmp(top, "peer", 4) == 0;
    const char *section = peer ? top + 4 : strncmp(top, "client", 6) == 0 ? top + 6 : "";
    bool is_tls_info = strcmp(section, "tlsinfo") == 0;
    if (is_tls_info || strcmp(section, "transportsecurity") == 0)
        return depth == 1 ? (struct config_key){KEY_SECTION}
                          : key_in_section(&arena, name, peer, is_tls_info);
    if (depth == 1 && is_url_key(path[0]))
        return (struct config_key){KEY_URL_STRUCTS};
    if (depth == 1 && config_is_guard(flag_named(&arena, name)))
        return (struct config_key){KEY_SETTING, flag_named(&arena, name)};
    return (struct config_key){sounds_like_guard(&arena, name) ? KEY_STRAY_GUARD : KEY_UNKNOWN};
}
