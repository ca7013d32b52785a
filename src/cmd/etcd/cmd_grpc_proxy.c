/* etcd grpc-proxy start */
#include "base/duration.h"
#include "base/log.h"
#include "etcd/proxy_command.h"
#include "observe/runtime_metrics.h"
#include "proxy/grpc_proxy.h"

#include <inttypes.h>

#define RECEIVE_BYTES_MIN ((size_t)4 << 20)
#define SEND_BYTES_MAX    (128 << 20) /* the most that a member can be set to take */

struct options {
    struct proxy_options common;
    const char *metrics_addr, *advertise_client_url, *resolver_prefix, *namespace, *data_dir;
    int64_t resolver_ttl_s, sync_interval_ns;
    int64_t send_bytes_max, receive_bytes_max, streams_max;
    int64_t dial_keepalive_ns, dial_keepalive_timeout_ns;
    int64_t ping_min_ns, ping_interval_ns, ping_timeout_ns;
    struct tls_settings dial_tls, listen_tls;
    struct strings cipher_suites;
    int64_t self_signed_years;
    const char *leasing_prefix;
    bool auto_tls, permit_without_stream, ordered_reads, log_calls, debug, pprof;
};

#define O struct options
static const struct flag flags[] = {
    STRING_FLAG(O, metrics_addr, "metrics-addr", "",
                "additional URL that serves only health and metrics"),
    STRING_FLAG(O, advertise_client_url, "advertise-client-url", "127.0.0.1:23790",
                "address that MemberList returns; if empty, it returns the cluster's members"),
    STRING_FLAG(O, resolver_prefix, "resolver-prefix", "", "key prefix where proxies register"),
    INT_FLAG(O, resolver_ttl_s, "resolver-ttl", "0",
             "seconds until the registration of a dead proxy expires"),
    STRING_FLAG(O, namespace, "namespace", "", "prefix of all keys that clients see"),
    STRING_FLAG(O, data_dir, "data-dir", "default.proxy", "where --auto-tls keeps its certificate"),
    DURATION_FLAG(O, sync_interval_ns, "endpoints-auto-sync-interval", "0s",
                  "how often to update the endpoints from the member list; 0 means never"),
    INT_FLAG(O, send_bytes_max, "max-send-bytes", "1572864",
             "largest request to a member, in bytes"),
    INT_FLAG(O, receive_bytes_max, "max-recv-bytes", "2147483647",
             "largest response from a member, in bytes"),
    INT_FLAG(O, streams_max, "max-concurrent-streams", "4294967295",
             "maximum number of open calls on one client connection"),
    DURATION_FLAG(O, dial_keepalive_ns, "dial-keepalive-time", "10s",
                  "idle time after which a member is pinged; 0 means never"),
    DURATION_FLAG(O, dial_keepalive_timeout_ns, "dial-keepalive-timeout", "20s",
                  "timeout for a member's answer to a ping"),
    BOOL_FLAG(O, permit_without_stream, "permit-without-stream",
              "has no effect; members are pinged only while calls are open"),
    DURATION_FLAG(O, ping_min_ns, "grpc-keepalive-min-time", "5s",
                  "shortest time between a client's pings"),
    DURATION_FLAG(O, ping_interval_ns, "grpc-keepalive-interval", "2h0m0s",
                  "idle time after which a client is pinged; 0 means never"),
    DURATION_FLAG(O, ping_timeout_ns, "grpc-keepalive-timeout", "20s",
                  "timeout for a client's answer to a ping"),
    STRING_FLAG(O, dial_tls.cert_file, "cert", "",
                "certificate shown to members; it must have no common name"),
    STRING_FLAG(O, dial_tls.key_file, "key", "", "key of --cert"),
    STRING_FLAG(O, dial_tls.ca_file, "cacert", "", "CA file to verify the members' certificates"),
    BOOL_FLAG(O, dial_tls.skip_server_verify, "insecure-skip-tls-verify",
              "accept any certificate of a member"),
    STRING_FLAG(O, listen_tls.cert_file, "cert-file", "", "certificate shown to clients"),
    STRING_FLAG(O, listen_tls.key_file, "key-file", "", "key of --cert-file"),
    STRING_FLAG(O, listen_tls.ca_file, "trusted-ca-file", "",
                "CA file; clients must present a certificate that it verifies (mTLS)"),
    STRING_FLAG(O, listen_tls.crl_file, "client-crl-file", "",
                "revocation list (CRL) for client certificates"),
    STRING_FLAG(O, listen_tls.min_version, "tls-min-version", "TLS1.2", "TLS1.2 or TLS1.3"),
    STRING_FLAG(O, listen_tls.max_version, "tls-max-version", "", "TLS1.2 or TLS1.3"),
    {"listen-cipher-suites", 0, FLAG_STRINGS, "", offsetof(O, cipher_suites),
     "cipher suites of TLS 1.2 for clients"},
    BOOL_FLAG(O, auto_tls, "auto-tls", "show clients a self-signed certificate"),
    INT_FLAG(O, self_signed_years, "self-signed-cert-validity", "1",
             "years of validity of the self-signed certificate"),
    BOOL_FLAG(O, ordered_reads, "experimental-serializable-ordering",
              "serializable reads never go back in revisions"),
    STRING_FLAG(O, leasing_prefix, "experimental-leasing-prefix", "", "not supported"),
    BOOL_FLAG(O, log_calls, "experimental-enable-grpc-logging", "log requests and responses"),
    BOOL_FLAG(O, pprof, "enable-pprof", "serve profiles at /debug/pprof/"),
    BOOL_FLAG(O, debug, "debug", "log at level debug"),
    {0},
};
#undef O

struct running {
    struct tls_context *dial_tls;
    struct tls_monitor *listen_tls;
    struct grpc_proxy *proxy;
};

static err check_options(struct proxy_process *process, const struct options *o)
{
    if (o->resolver_prefix[0] && (o->resolver_ttl_s < 1 || o->resolver_ttl_s > INT32_MAX))
        return PROXY_REFUSE(process, "invalid resolver-ttl %" PRId64, o->resolver_ttl_s);
    if (!o->resolver_prefix[0] && o->resolver_ttl_s > 0)
        return PROXY_REFUSE(process, "invalid resolver-prefix \"\"");
    if (o->resolver_prefix[0] && !o->advertise_client_url[0])
        return PROXY_REFUSE(process, "invalid advertise-client-url \"\"");
    if (o->auto_tls && o->self_signed_years < 1)
        return PROXY_REFUSE(process, "--self-signed-cert-validity must be greater than 0");
    if (o->listen_tls.crl_file[0] && !o->listen_tls.ca_file[0])
        TRY(proxy_process_idle_guard(
            process,
            "--client-crl-file would keep nobody out, because nobody is asked for "
            "a certificate; give --trusted-ca-file, or remove the setting"));
    if (o->leasing_prefix[0])
        return PROXY_REFUSE(process, "--experimental-leasing-prefix is not supported");
    return OK;
}

/* ---- TLS -------------------------------------------------------------------------------- */

static bool names_files(const struct tls_settings *settings)
{
    return settings->cert_file[0] || settings->key_file[0] || settings->ca_file[0];
}

static err open_dial_tls(struct running *self, struct proxy_process *process,
                         const struct options *o, const struct srv_record *first)
{
    struct tls_settings settings = o->dial_tls;
    struct tls_refusal refusal;
    if (!first->tls && !names_files(&settings) && !settings.skip_server_verify)
        return OK;
    /* A member would take that name as the user of every client that has no token. */
    settings.refuse_common_name = true;
    if (!o->common.insecure_discovery)
        settings.server_name = o->common.discovery_srv;
    if (!err_ok(tls_context_new(&settings, &self->dial_tls, &refusal)))
        return PROXY_REFUSE(process, "%s", refusal.reason.text);
    return OK;
}

static err open_listen_tls(struct running *self, struct proxy_process *process,
                           const struct options *o)
{
    static const char *const hosts[] = {"localhost", NULL};
    struct tls_monitor_config config = {.side = TLS_SIDE_CLIENT, .settings = o->listen_tls};
    struct tls_refusal refusal;
    config.settings.cipher_suites = o->cipher_suites.count ? o->cipher_suites.items : NULL;
    if (!names_files(&o->listen_tls)) {
        if (!o->auto_tls)
            return OK;
        config.self_signed_dir = arena_printf(&process->arena, "%s/fixtures/proxy", o->data_dir);
        config.self_signed_hosts = hosts;
        config.self_signed_years = (uint64_t)o->self_signed_years;
    } else if (!o->listen_tls.cert_file[0] || !o->listen_tls.key_file[0]) {
        return PROXY_REFUSE(process, "TLS for clients needs both --cert-file and --key-file");
    }
    if (!err_ok(tls_monitor_new(&config, &self->listen_tls, &refusal)))
        return PROXY_REFUSE(process, "%s", refusal.reason.text);
    return OK;
}

/* ---- starting --------------------------------------------------------------------------- */

/* A value that is not positive stands for the largest. */
static size_t at_most(int64_t value, int64_t max)
{
    return (size_t)(value > 0 && value < max ? value : max);
}

static struct grpc_proxy_config config_of(const struct options *o)
{
    size_t send_bytes_max = at_most(o->send_bytes_max, SEND_BYTES_MAX);
    struct rpc_limits limits = rpc_limits_default();
    limits.receive_bytes_max =
        send_bytes_max > RECEIVE_BYTES_MIN ? send_bytes_max : RECEIVE_BYTES_MIN;
    limits.streams_announced = (uint32_t)at_most(o->streams_max, UINT32_MAX);
    limits.ping_min_ms = duration_ms(o->ping_min_ns);
    limits.ping_timeout_ms = duration_ms(o->ping_timeout_ns);
    limits.ping_interval_ms = limits.ping_timeout_ms ? duration_ms(o->ping_interval_ns) : 0;
    return (struct grpc_proxy_config){
        .members = {.keepalive_time_ms = duration_ms(o->dial_keepalive_ns),
                    .keepalive_timeout_ms = duration_ms(o->dial_keepalive_timeout_ns),
                    .send_bytes_max = send_bytes_max,
                    .receive_bytes_max = at_most(o->receive_bytes_max, INT32_MAX)},
        .limits = limits,
        .namespace = bytes_str(o->namespace),
        .sync_interval_ms = duration_ms(o->sync_interval_ns),
        .advertise_url = o->advertise_client_url,
        .resolver_prefix = o->resolver_prefix,
        .resolver_ttl_s = o->resolver_ttl_s,
        .ordered_reads = o->ordered_reads,
        .log_calls = o->log_calls,
        .pprof = o->pprof};
}

static void on_client(void *proxy, int fd, struct tls_session *session)
{
    grpc_proxy_accept(proxy, fd, session, false);
}

static void on_metrics_client(void *proxy, int fd, struct tls_session *session)
{
    grpc_proxy_accept(proxy, fd, session, true);
}

static err listen_for_metrics(struct running *self, struct proxy_process *process, const char *text)
{
    struct url url;
    struct io_address address;
    TRY(url_parse(&process->arena, bytes_str(text), &url, &process->reason));
    if (url.scheme == URL_HTTPS && !self->listen_tls)
        return PROXY_REFUSE(process, "an https --metrics-addr needs --cert-file and --key-file");
    TRY(proxy_process_resolve(process, url.host_port, &address));
    return proxy_process_listen(process, &address, url.scheme == URL_HTTPS, on_metrics_client,
                                self->proxy);
}

static err start(struct running *self, struct proxy_process *process, const struct options *o)
{
    struct grpc_proxy_config config = config_of(o);
    struct io_address address;
    struct srv_records members;
    TRY(check_options(process, o));
    TRY(proxy_process_resolve(process, o->common.listen_addr, &address));
    TRY(proxy_process_members(process, &address, &members));
    TRY(open_dial_tls(self, process, o, &members.items[0]));
    TRY(open_listen_tls(self, process, o));

    const char **urls = ARENA_ARRAY(&process->arena, const char *, members.count);
    for (unsigned i = 0; i < members.count; i++)
        urls[i] = members.items[i].url;
    config.members.endpoints = urls;
    config.members.endpoint_count = members.count;
    config.members.tls = self->dial_tls;
    TRY(grpc_proxy_new(process->loop, &config, &self->proxy));
    TRY(proxy_process_listen(process, &address, self->listen_tls != NULL, on_client, self->proxy));
    if (o->metrics_addr[0])
        TRY(listen_for_metrics(self, process, o->metrics_addr));
    return proxy_process_start(process, self->listen_tls);
}

static err run(struct proxy_process *process, const void *values)
{
    const struct options *options = values;
    struct running self = {0};
    log_set_level(options->debug ? LOG_DEBUG : LOG_INFO);
    runtime_metrics_register();
    err e = start(&self, process, options);
    if (err_ok(e)) {
        LOGI("listening for gRPC proxy client requests",
             LOG_STR("address", options->common.listen_addr));
        LOGI("started gRPC proxy", LOG_STR("address", options->common.listen_addr));
        proxy_process_serve(process);
    }
    proxy_process_close(process);
    if (err_ok(e))
        grpc_proxy_drain(self.proxy);
    grpc_proxy_free(self.proxy);
    tls_monitor_free(self.listen_tls);
    tls_context_free(self.dial_tls);
    return e;
}

const struct proxy_command grpc_proxy_command = {
    .name = "grpc-proxy",
    .brief = "Serves etcd's gRPC API in front of a cluster, with a cache and shared watches.",
    .flags = flags,
    .options_bytes = sizeof(struct options),
    .run = run,
};
