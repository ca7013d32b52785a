#include "server/member_tls.h"

#include "base/clock.h"
#include "base/crc.h"
#include "base/log.h"
#include "base/metrics.h"
#include "tls/issue.h"
#include "tls/protocol.h"

#include <unistd.h>

#define URL_LISTS_MAX 3
#define RECENT_MS     5000
#define QUIET_MS      5000

/* The words in which the messages of the two sides differ. */
struct side_words {
    const char *name, *url_key, *auto_flag, *auth_flag, *allowed_flags, *listen_flag;
    const char *file_flags[TLS_GROUPS + 1];
    const char *files_ignored, *auth_ignored, *auto_ignored;
};

static const struct side_words words[TLS_SIDES] = {
    [TLS_SIDE_CLIENT] =
        {.name = "client",
         .url_key = "client-url",
         .auto_flag = "--auto-tls",
         .auth_flag = "--client-cert-auth",
         .listen_flag = "--listen-client-urls",
         .allowed_flags = "--client-cert-allowed-cn, --client-cert-allowed-hostname",
         .file_flags = {"--cert-file, --key-file", "--client-cert-file, --client-key-file",
                        "--trusted-ca-file", "--client-crl-file", "client TLS"},
         .files_ignored = "scheme is http or unix while key and cert files are present; ignoring "
                          "key and cert files",
         .auth_ignored = "scheme is http or unix while --client-cert-auth is enabled; ignoring "
                         "client cert auth for this URL",
         .auto_ignored = "ignoring client auto TLS since certs given"},
    [TLS_SIDE_PEER] = {
        .name = "peer",
        .url_key = "peer-url",
        .auto_flag = "--peer-auto-tls",
        .auth_flag = "--peer-client-cert-auth",
        .listen_flag = "--listen-peer-urls",
        .allowed_flags = "--peer-cert-allowed-cn, --peer-cert-allowed-hostname",
        .file_flags = {"--peer-cert-file, --peer-key-file",
                       "--peer-client-cert-file, --peer-client-key-file", "--peer-trusted-ca-file",
                       "--peer-crl-file", "peer TLS"},
        .files_ignored =
            "scheme is HTTP while key and cert files are present; ignoring key and cert files",
        .auth_ignored = "scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client "
                        "cert auth for this URL",
        .auto_ignored = "ignoring peer auto TLS since certs given"}};

struct side {
    enum tls_side which;
    struct tls_settings settings;
    const struct config_tls_info *info;
    bool automatic;
    const struct url_list *urls[URL_LISTS_MAX + 1]; /* that it listens on; ends with NULL */
};

/* ---- From the settings ------------------------------------------------------------------- */

static const char *const *list_or_null(struct str_list list)
{
    return list.count ? list.items : NULL;
}

static struct side client_side(const struct config *config)
{
    return (struct side){
        .which = TLS_SIDE_CLIENT,
        .settings = {.cert_file = config->cert_file,
                     .key_file = config->key_file,
                     .dial_cert_file = config->client_cert_file,
                     .dial_key_file = config->client_key_file,
                     .ca_file = config->trusted_ca_file,
                     .crl_file = config->client_crl_file,
                     .require_client_cert = config->client_cert_auth,
                     .allowed_names = list_or_null(config->client_allowed_cn),
                     .allowed_hosts = list_or_null(config->client_allowed_hostname)},
        .info = &config->client_tls_info,
        .automatic = config->auto_tls,
        .urls = {&config->listen_client_urls, &config->listen_client_http_urls,
                 &config->listen_metrics_urls}};
}

static struct side peer_side(const struct config *config)
{
    /* DNS records are not authenticated. Without a private authority, any host that they name
     * could show a valid certificate for its own name. */
    const char *domain = config->peer_trusted_ca_file[0] ? NULL : config->discovery_srv;
    return (struct side){.which = TLS_SIDE_PEER,
                         .settings = {.cert_file = config->peer_cert_file,
                                      .key_file = config->peer_key_file,
                                      .dial_cert_file = config->peer_client_cert_file,
                                      .dial_key_file = config->peer_client_key_file,
                                      .ca_file = config->peer_trusted_ca_file,
                                      .crl_file = config->peer_crl_file,
                                      .require_client_cert = config->peer_client_cert_auth,
                                      .server_name = config->peer_tls_info.server_name ?: domain,
                                      .skip_server_verify = config->peer_tls_info.skip_verify,
                                      .allowed_names = list_or_null(config->peer_allowed_cn),
                                      .allowed_hosts = list_or_null(config->peer_allowed_hostname)},
                         .info = &config->peer_tls_info,
                         .automatic = config->peer_auto_tls,
                         .urls = {&config->listen_peer_urls}};
}

static bool has_files(const struct side *self)
{
    return self->settings.cert_file[0] || self->settings.key_file[0];
}

static const struct url *first_secure(const struct url_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (url_is_secure(&list->items[i]))
            return &list->items[i];
    return NULL;
}

static bool listens_with_tls(const struct side *self)
{
    for (const struct url_list *const *list = self->urls; *list; list++)
        if (first_secure(*list))
            return true;
    return false;
}

/* A member that listens in plain text may have to dial members that do not. */
static bool is_needed(const struct side *self, const struct config *config)
{
    if (listens_with_tls(self))
        return true;
    /* Releases since etcd 3.4 start although ETCD_PEER_CA_FILE names a file that is gone. */
    bool is_leftover = config->other_name[CONFIG_peer_trusted_ca_file] &&
                       access(self->settings.ca_file, R_OK) != 0;
    return self->which == TLS_SIDE_PEER &&
           (has_files(self) || self->automatic || (self->settings.ca_file[0] && !is_leftover) ||
            first_secure(&config->advertise_peer_urls) || first_secure(&config->join) ||
            strstr(config->initial_cluster, "https://"));
}

/* The hosts of the URLs that it listens on, and those under which it is reached. */
static const char *const *hosts_of(const struct side *self, const struct config *config,
                                   struct arena *arena)
{
    const struct url_list *lists[] = {self->which == TLS_SIDE_PEER ? &config->advertise_peer_urls
                                                                   : &config->advertise_client_urls,
                                      self->urls[0], self->urls[1], self->urls[2], NULL};
    size_t most = 0, count = 0;
    for (const struct url_list **list = lists; *list; list++)
        most += (*list)->count;
    const char **hosts = ARENA_ARRAY(arena, const char *, most + 1);
    for (const struct url_list **list = lists; *list; list++) {
        for (size_t i = 0; i < (*list)->count; i++) {
            const char *host = (*list)->items[i].host;
            size_t at = 0;
            while (at < count && strcmp(hosts[at], host) != 0)
                at++;
            if (at == count && tls_host_is_valid(host))
                hosts[count++] = host;
        }
    }
    return hosts;
}

/* ---- Warnings and refusals --------------------------------------------------------------- */

static void warn_of_plain_urls(const struct side *self, const struct config *config)
{
    const struct side_words *said = &words[self->which];
    for (const struct url_list *const *list = self->urls; *list; list++) {
        for (size_t i = 0; *list != &config->listen_metrics_urls && i < (*list)->count; i++) {
            const struct url *url = &(*list)->items[i];
            if (!url_is_secure(url) && (has_files(self) || self->automatic))
                LOGW(said->files_ignored, LOG_STR(said->url_key, url->text),
                     LOG_PROBLEM("tls-off"));
            if (!url_is_secure(url) && self->settings.require_client_cert)
                LOGW(said->auth_ignored, LOG_STR(said->url_key, url->text), LOG_PROBLEM("tls-off"));
        }
    }
    if (self->settings.ca_file[0] && !listens_with_tls(self))
        LOGW("client certificate authentication is off: no https listener",
             LOG_STR("flag", said->file_flags[TLS_GROUP_CA]), LOG_STR("urls", said->listen_flag),
             LOG_PROBLEM("tls-off"));
}

/* The flag of a check of the other end's certificate that is set; NULL if there is none. Without
 * TLS a CA file is a leftover like the certificate beside it: it only says whom TLS would trust. */
static const char *check_flag(const struct side *self)
{
    const struct tls_settings *settings = &self->settings;
    const struct side_words *said = &words[self->which];
    if (settings->allowed_names || settings->allowed_hosts)
        return said->allowed_flags;
    if (settings->crl_file[0])
        return said->file_flags[TLS_GROUP_CRL];
    if (settings->require_client_cert)
        return said->auth_flag;
    return settings->ca_file[0] && listens_with_tls(self) ? said->file_flags[TLS_GROUP_CA] : NULL;
}

/* etcd starts with such a check and never makes it, and people believe that their port is
 * protected. NULL: each check that is set is made. */
static const char *idle_check(const struct side *self, const struct config *config,
                              struct arena *arena)
{
    const struct tls_settings *settings = &self->settings;
    const struct side_words *said = &words[self->which];
    const char *flag = check_flag(self);
    if (!flag)
        return NULL;
    /* The peer side also checks the members that it dials. */
    bool dials = first_secure(&config->advertise_peer_urls) || first_secure(&config->join) ||
                 strstr(config->initial_cluster, "https://") || config->discovery_srv[0] ||
                 has_files(self);
    bool checks_dialled = self->which == TLS_SIDE_PEER && dials && !settings->require_client_cert;
    if (!listens_with_tls(self) && !checks_dialled)
        return arena_printf(arena,
                            "%s would keep nobody out, because %s has no https URL; use https, or "
                            "remove the setting",
                            flag, said->listen_flag);
    if (self->automatic)
        return arena_printf(arena,
                            "%s would keep nobody out, because %s verifies nobody; give %s, or "
                            "remove the setting",
                            flag, said->auto_flag, said->file_flags[TLS_GROUP_CERT]);
    if (listens_with_tls(self) && !settings->require_client_cert && !settings->ca_file[0])
        return arena_printf(arena,
                            "%s would keep nobody out, because nobody is asked for a certificate; "
                            "give %s, or remove the setting",
                            flag, said->file_flags[TLS_GROUP_CA]);
    if (listens_with_tls(self) && !settings->ca_file[0])
        return arena_printf(arena,
                            "%s would admit the certificates of every CA that the system trusts; "
                            "give %s, or remove the setting",
                            said->auth_flag, said->file_flags[TLS_GROUP_CA]);
    return NULL;
}

static const char *quoted(struct arena *arena, const char *const *list)
{
    const char *text = "";
    for (; *list; list++)
        text = arena_printf(arena, "%s%s\"%s\"", text, text[0] ? " " : "", *list);
    return text;
}

/* NULL: the settings fit together. */
static const char *conflict_of(const struct side *self, const struct config *config,
                               struct arena *arena)
{
    const struct tls_settings *settings = &self->settings;
    if (self->info->cipher_suites.count && config->cipher_suites.count)
        return "TLSInfo.CipherSuites is already specified, and so is cipher-suites; keep one of "
               "them";
    for (const struct url_list *const *list = self->urls; *list; list++) {
        const struct url *url = first_secure(*list);
        if (!url || has_files(self) || self->automatic)
            continue;
        if (self->which == TLS_SIDE_PEER)
            return arena_printf(arena,
                                "cannot listen on TLS for %s: KeyFile and CertFile are not "
                                "presented (--peer-cert-file, --peer-key-file)",
                                url->host_port);
        if (*list == &config->listen_metrics_urls)
            return "client TLS key/cert (--cert-file, --key-file) must be provided for metrics "
                   "secure url";
        return arena_printf(arena,
                            "TLS key/cert (--cert-file, --key-file) must be provided for client "
                            "url %s with HTTPS scheme",
                            url->text);
    }
    if (!self->automatic && settings->allowed_names && settings->allowed_hosts)
        return arena_printf(
            arena,
            "%s: AllowedCNs and AllowedHostnames are mutually exclusive (cns=[%s], hostnames=[%s])",
            words[self->which].allowed_flags, quoted(arena, settings->allowed_names),
            quoted(arena, settings->allowed_hosts));
    if (self->which == TLS_SIDE_CLIENT && !tls_protocol_allows_http2(settings))
        return "--cipher-suites: http2: TLSConfig.CipherSuites is missing an HTTP/2-required "
               "AES_128_GCM_SHA256 cipher (need at least one of "
               "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 or TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)";
    return NULL;
}

static err open_side(struct member_tls *self, const struct config *config, struct side side,
                     const char **ret_reason)
{
    const struct side_words *said = &words[side.which];
    side.settings.cipher_suites = list_or_null(
        side.info->cipher_suites.count ? side.info->cipher_suites : config->cipher_suites);
    side.settings.refuse_common_name = side.info->empty_common_name;
    side.settings.min_version = side.info->only_tls13 ? "TLS1.3" : config->tls_min_version;
    side.settings.max_version = config->tls_max_version;
    if (side.automatic && has_files(&side)) {
        LOGW(said->auto_ignored, LOG_PROBLEM("notice"));
        side.automatic = false;
    }
    warn_of_plain_urls(&side, config);
    const char *conflict =
        is_needed(&side, config) ? conflict_of(&side, config, &self->arena) : NULL;
    const char *idle = idle_check(&side, config, &self->arena);
    if (conflict || (idle && config->strict_guards)) {
        *ret_reason = conflict ?: idle;
        return ERR_USAGE;
    }
    if (idle)
        idle_guards_add(&self->idle_guards, idle);
    if (!is_needed(&side, config))
        return OK;
    self->demands_certificate[side.which] =
        listens_with_tls(&side) && !side.automatic &&
        (side.settings.require_client_cert || side.settings.ca_file[0]);

    struct tls_monitor_config monitor = {.side = side.which, .settings = side.settings};
    if (side.automatic) {
        uint64_t years = config->self_signed_validity_years;
        monitor.self_signed_dir =
            arena_printf(&self->arena, "%s/fixtures/%s", config->data_dir, said->name);
        monitor.self_signed_hosts = hosts_of(&side, config, &self->arena);
        monitor.self_signed_years = years == 0 && config->from_file ? 1 : years;
    }
    struct tls_refusal refusal;
    err e = tls_monitor_new(&monitor, &self->sides[side.which], &refusal);
    if (!err_ok(e) && side.automatic)
        *ret_reason =
            arena_printf(&self->arena,
                         "failed to get %s self-signed certs (%s, --self-signed-cert-validity): %s",
                         said->name, said->auto_flag, refusal.reason.text);
    else if (!err_ok(e))
        *ret_reason = arena_printf(&self->arena, "%s: %s", said->file_flags[refusal.group],
                                   refusal.reason.text);
    return e;
}

/* ---- Dialling ---------------------------------------------------------------------------- */

/* A member is dialled many times a second for as long as the failure lasts. */
static void log_dial_failure(void *ctx, const char *address, const char *reason)
{
    struct member_tls *self = ctx;
    uint64_t now_ms = clock_mono_ms();
    uint64_t *until_ms =
        &self->quiet_until_ms[crc32c(0, bytes_str(address)) % MEMBER_TLS_QUIET_SLOTS];
    (void)snprintf(self->dial_failure, sizeof(self->dial_failure), "%s: %s", address, reason);
    self->dial_failed_ms = now_ms;
    if (now_ms < *until_ms)
        return;
    *until_ms = now_ms + QUIET_MS;
    LOGW("failed to reach the peer URL", LOG_STR("address", address), LOG_STR("error", reason),
         LOG_PROBLEM("tls"));
}

const char *member_tls_dial_failure(const struct member_tls *self)
{
    bool is_recent = self->dial_failed_ms && clock_mono_ms() - self->dial_failed_ms < RECENT_MS;
    return is_recent ? self->dial_failure : NULL;
}

/* A host with several addresses must dial from the one that its certificate names. */
static void choose_local_address(const struct url_list *advertised, struct io_address *ret_address)
{
    for (size_t i = 0; i < advertised->count; i++) {
        struct io_address address;
        if (!err_ok(io_address_parse(advertised->items[i].host, 0, &address)))
            continue;
        struct bytes ip = io_address_ip(&address);
        if (ip.data[0] == 0 || (ip.len == 4 && ip.data[0] == 127)) /* unspecified or loopback */
            continue;
        LOGI("setting member local address", LOG_STR("LocalAddr", advertised->items[i].host));
        *ret_address = address;
        return;
    }
    LOGW("unable to set a member local address due to lack of suitable local addresses",
         LOG_PROBLEM("notice"));
}

err member_tls_open(struct member_tls *self, const struct config *config, const char **ret_reason)
{
    self->is_open = true;
    self->idle_guards = config->idle_guards;
    arena_init(&self->arena, 512);
    err e = open_side(self, config, peer_side(config), ret_reason);
    if (!err_ok(e)) {
        LOGE("creating peer listener failed", LOG_STR("error", *ret_reason), LOG_PROBLEM("start"));
        return e;
    }
    self->dialer = (struct peer_dialer){.tls = tls_monitor_context(self->sides[TLS_SIDE_PEER]),
                                        .tls_failed = log_dial_failure,
                                        .ctx = self};
    if (config->peer_tls_info.local_address)
        TRY(io_address_parse(config->peer_tls_info.local_address, 0, &self->dialer.from));
    if (config->feature_gates.on[GATE_SetMemberLocalAddr])
        choose_local_address(&config->advertise_peer_urls, &self->dialer.from);
    return open_side(self, config, client_side(config), ret_reason);
}

void member_tls_report_idle_guards(const struct member_tls *self)
{
    static struct metric count = {.name = "coracle_idle_guards",
                                  .help = "Security settings that have no effect.",
                                  .kind = METRIC_GAUGE};
    metric_register(&count);
    metric_set(&count, self->idle_guards.count);
    for (unsigned i = 0; i < self->idle_guards.count; i++)
        LOGE(IDLE_GUARD_MESSAGE, LOG_STR("error", self->idle_guards.reasons[i]),
             LOG_PROBLEM("security-setting"));
}

void member_tls_done(struct member_tls *self)
{
    for (unsigned i = 0; i < TLS_SIDES; i++)
        tls_monitor_free(self->sides[i]);
    if (self->is_open)
        arena_done(&self->arena);
}
