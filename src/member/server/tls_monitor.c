#include "server/tls_monitor.h"

#include "base/arena.h"
#include "base/check.h"
#include "base/log.h"
#include "base/metrics.h"
#include "tls/issue.h"
#include "tls/reason.h"

#include <inttypes.h>
#include <pthread.h>
#include <semaphore.h>

#define RENEWAL_RETRY_S 600
/* An automatic certificate is replaced on its last day, and is late only if that fails. */
#define AUTOMATIC_NOTICE_S (TLS_DAY_S - 2 * RENEWAL_RETRY_S)
/* Certificate and key are replaced one after the other, and do not fit for a moment. */
#define FAULTY_POLLS_BEFORE_WARNING 2

#define BY_SIDE(...) {__VA_ARGS__, "side=\"client\""}, {__VA_ARGS__, "side=\"peer\""},

static struct metric stale[TLS_SIDES] = {
    BY_SIDE("coracle_tls_files_stale",
            "1 while TLS files on the disk are refused and older ones stay in use.", METRIC_GAUGE)};
static struct metric rejected[TLS_SIDES] = {BY_SIDE("coracle_tls_rejected_connections_total",
                                                    "Connections whose TLS handshake has failed.",
                                                    METRIC_COUNTER)};
static const char *const side_names[TLS_SIDES] = {"client", "peer"};

/* What has been logged of a group of files. */
struct reported {
    uint64_t loads, changes;
    uint64_t faulty_polls; /* in a row, of the same files */
    int64_t next_warning_s;
};

struct tls_monitor {
    struct tls_monitor_config config;
    struct tls_context *context;
    struct reported reported[TLS_GROUPS];
    int64_t next_renewal_s, next_client_warning_s;
    pthread_t thread;
    sem_t stop;
};

static err make_self_signed(const struct tls_monitor_config *config, struct tls_reason *ret_reason)
{
    bool made;
    TRY(tls_self_signed(config->self_signed_dir, config->self_signed_hosts,
                        config->self_signed_years, &made, ret_reason));
    if (made)
        LOGW("automatically generate certificates", LOG_STR("path", config->self_signed_dir),
             LOG_UINT("years", config->self_signed_years), LOG_PROBLEM("self-signed"));
    return OK;
}

static void watch_expiry(struct tls_monitor *self, enum tls_group which,
                         const struct tls_group_status *status)
{
    static const enum tls_expiry_kind kinds[] = {[TLS_GROUP_CERT] = TLS_EXPIRY_OWN,
                                                 [TLS_GROUP_DIAL_CERT] = TLS_EXPIRY_DIAL,
                                                 [TLS_GROUP_CA] = TLS_EXPIRY_CA};
    int64_t now_s = time(NULL), left_s = status->not_after_s - now_s;
    const struct tls_expiry expiry = {
        status->not_after_s, self->config.self_signed_dir ? AUTOMATIC_NOTICE_S : status->notice_s};
    tls_expiry_publish(self->config.side, kinds[which], expiry, now_s);
    if (self->config.self_signed_dir && left_s < TLS_DAY_S && now_s >= self->next_renewal_s) {
        struct tls_reason reason;
        self->next_renewal_s = now_s + RENEWAL_RETRY_S;
        if (!err_ok(make_self_signed(&self->config, &reason)))
            LOGW("cannot renew the automatic certificate", LOG_STR("error", reason.text),
                 LOG_PROBLEM("self-signed"));
    }
    if (!tls_expiry_is_near(expiry, now_s) || now_s < self->reported[which].next_warning_s)
        return;
    self->reported[which].next_warning_s =
        now_s + (left_s > 0 && left_s < TLS_DAY_S ? left_s : TLS_DAY_S);
    LOGW(left_s > 0 ? "certificate expires soon" : "certificate has expired",
         LOG_STR("path", status->file), LOG_STR("subject", status->subject),
         LOG_STR("not-after", tls_time_text(status->not_after_s).text),
         LOG_INT("days-left", left_s / TLS_DAY_S),
         LOG_PROBLEM(left_s > 0 ? "certificate-expiring" : "certificate-expired"));
}

/* Returns whether the group's files on the disk are refused. */
static bool poll_group(struct tls_monitor *self, enum tls_group which)
{
    const char *side = side_names[self->config.side];
    struct reported *reported = &self->reported[which];
    struct tls_group_status status;
    tls_context_poll(self->context, which, &status);
    if (status.loads != reported->loads) {
        if (reported->loads > 0)
            LOGI("reloaded TLS file", LOG_STR("side", side), LOG_STR("path", status.file));
        if (status.key_is_exposed)
            LOGW("all users can read the key file", LOG_STR("path", status.key_file),
                 LOG_PROBLEM("key-permissions"));
        if (status.damaged_blocks > 0)
            LOGW("skipped PEM blocks that are cut off or damaged", LOG_STR("path", status.file),
                 LOG_PROBLEM("tls-files"));
        *reported = (struct reported){.loads = status.loads};
    }
    if (status.changes != reported->changes)
        reported->faulty_polls = 0;
    reported->changes = status.changes;
    reported->faulty_polls = status.fault.text[0] ? reported->faulty_polls + 1 : 0;
    if (reported->faulty_polls == FAULTY_POLLS_BEFORE_WARNING)
        LOGW("cannot use the new TLS file; still using the old one", LOG_STR("side", side),
             LOG_STR("error", status.fault.text), LOG_PROBLEM("tls-files"));
    if (status.file && which != TLS_GROUP_CRL)
        watch_expiry(self, which, &status);
    return reported->faulty_polls > 0;
}

/* ---- The other ends ---------------------------------------------------------------------- */

/* The metric outlives the monitor, so it has a copy of the list. */
static struct {
    pthread_mutex_t lock;
    struct tls_late_list list;
} late = {.lock = PTHREAD_MUTEX_INITIALIZER};

static err put_late_client(const struct metric *metric, const struct tls_late_client *client,
                           struct buf *out)
{
    TRY(buf_printf(out, "%s{subject=\"", metric->name));
    for (const char *at = client->subject.text; *at; at++)
        TRY(buf_printf(out, "%s%c", *at == '"' || *at == '\\' ? "\\" : "", *at));
    return buf_printf(out, "\"} %" PRId64 "\n", client->expiry.at_s - time(NULL));
}

static err put_late_clients(const struct metric *metric, struct buf *out)
{
    pthread_mutex_lock(&late.lock);
    const struct tls_late_list list = late.list;
    pthread_mutex_unlock(&late.lock);
    for (unsigned i = 0; i < list.count; i++)
        TRY(put_late_client(metric, &list.items[i], out));
    return OK;
}

static void watch_clients(struct tls_monitor *self)
{
    static struct metric metric = {
        "coracle_tls_client_certificate_expiry_seconds",
        "Seconds until a client's certificate expires, if it is due for renewal.", METRIC_GAUGE,
        .put_series = put_late_clients};
    struct tls_late_list list;
    tls_context_poll_clients(self->context);
    tls_context_late_clients(self->context, &list);
    pthread_mutex_lock(&late.lock);
    late.list = list;
    pthread_mutex_unlock(&late.lock);
    metric_register(&metric);
    int64_t now_s = time(NULL);
    if (list.count == 0 || now_s < self->next_client_warning_s)
        return;
    self->next_client_warning_s = now_s + TLS_DAY_S;
    for (const struct tls_late_client *at = list.items; at < list.items + list.count; at++)
        LOGW("client certificate is due for renewal", LOG_STR("subject", at->subject.text),
             LOG_STR("remote-ip", at->ip.text),
             LOG_STR("not-after", tls_time_text(at->expiry.at_s).text),
             LOG_PROBLEM("client-certificate"));
}

static void watch_peers(struct tls_monitor *self)
{
    const struct tls_expiry first = {tls_context_remote_not_after_s(self->context), TLS_NOTICE_S};
    if (first.at_s)
        tls_expiry_publish(TLS_SIDE_PEER, TLS_EXPIRY_REMOTE, first, time(NULL));
}

/* ---- The thread -------------------------------------------------------------------------- */

static void poll_all(struct tls_monitor *self)
{
    bool refused = false;
    for (enum tls_group which = 0; which < TLS_GROUPS; which++)
        refused |= poll_group(self, which);
    metric_set(&stale[self->config.side], refused);
    if (self->config.side == TLS_SIDE_PEER)
        watch_peers(self);
    else
        watch_clients(self);
}

static void *monitor_main(void *ctx)
{
    struct tls_monitor *self = ctx;
    for (;;) {
        struct timespec until;
        (void)clock_gettime(CLOCK_MONOTONIC, &until);
        until.tv_sec++;
        if (sem_clockwait(&self->stop, CLOCK_MONOTONIC, &until) == 0)
            return NULL;
        poll_all(self);
    }
}

static const char *or_empty(const char *text)
{
    return text ? text : "";
}

static err open_context(const struct tls_monitor_config *config, struct tls_context **ret_context,
                        struct tls_refusal *ret_refusal)
{
    struct arena AUTO(arena_done) arena;
    arena_init(&arena, 1024);
    struct tls_settings settings = config->settings;
    if (config->self_signed_dir) {
        ret_refusal->group = TLS_GROUPS;
        TRY(make_self_signed(config, &ret_refusal->reason));
        settings = (struct tls_settings){
            .cert_file = arena_printf(&arena, "%s/cert.pem", config->self_signed_dir),
            .key_file = arena_printf(&arena, "%s/key.pem", config->self_signed_dir),
            .skip_server_verify = true,
            .cipher_suites = config->settings.cipher_suites,
            .min_version = config->settings.min_version,
            .max_version = config->settings.max_version};
    }
    TRY(tls_context_new(&settings, ret_context, ret_refusal));
    const char *info =
        arena_printf(&arena,
                     "cert = %s, key = %s, client-cert=%s, client-key=%s, trusted-ca = %s, "
                     "client-cert-auth = %s, crl-file = %s",
                     or_empty(settings.cert_file), or_empty(settings.key_file),
                     or_empty(settings.dial_cert_file), or_empty(settings.dial_key_file),
                     or_empty(settings.ca_file), settings.require_client_cert ? "true" : "false",
                     or_empty(settings.crl_file));
    static const char *const no_suites[] = {NULL};
    LOGI(config->side == TLS_SIDE_PEER ? "starting with peer TLS" : "starting with client TLS",
         LOG_STR("tls-info", info),
         LOG_STRS("cipher-suites", settings.cipher_suites ? settings.cipher_suites : no_suites));
    return OK;
}

static void monitor_delete(struct tls_monitor *self)
{
    tls_context_free(self->context);
    (void)sem_destroy(&self->stop);
    free(self);
}

err tls_monitor_new(const struct tls_monitor_config *config, struct tls_monitor **ret_monitor,
                    struct tls_refusal *ret_refusal)
{
    struct tls_context *context;
    TRY(open_context(config, &context, ret_refusal));
    struct tls_monitor *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct tls_monitor){.config = *config, .context = context};
    CHECK(sem_init(&self->stop, 0, 0) == 0);
    metric_register(&stale[config->side]);
    metric_register(&rejected[config->side]);
    poll_all(self);
    if (pthread_create(&self->thread, NULL, monitor_main, self)) {
        monitor_delete(self);
        *ret_refusal = (struct tls_refusal){TLS_GROUPS, {"out of threads"}};
        return ERR_LIMIT;
    }
    *ret_monitor = self;
    return OK;
}

void tls_monitor_free(struct tls_monitor *self)
{
    if (!self)
        return;
    CHECK(sem_post(&self->stop) == 0 && pthread_join(self->thread, NULL) == 0);
    monitor_delete(self);
}

struct tls_context *tls_monitor_context(const struct tls_monitor *self)
{
    return self ? self->context : NULL;
}

bool tls_monitor_refuses_files(void)
{
    return metric_read(&stale[TLS_SIDE_CLIENT]).value || metric_read(&stale[TLS_SIDE_PEER]).value;
}

void tls_monitor_rejected(const struct tls_monitor *self, const struct io_address *from,
                          const char *server_name, err why, const char *reason)
{
    char address[IO_ADDRESS_TEXT_BYTES_MAX];
    bool just_left = err_is(why, ERR_CLOSED);
    io_address_text(from, address);
    metric_add(&rejected[self->config.side], !just_left);
    LOG_AT(just_left ? LOG_DEBUG : LOG_WARN, NULL,
           self->config.side == TLS_SIDE_PEER ? "rejected connection on peer endpoint"
                                              : "rejected connection on client endpoint",
           LOG_STR("remote-addr", address), LOG_STR("server-name", server_name),
           LOG_STR("error", reason), LOG_PROBLEM("tls"));
}
