/* etcd gateway start */
#include "base/duration.h"
#include "base/log.h"
#include "discovery/verify.h"
#include "etcd/proxy_command.h"
#include "io/lookup.h"
#include "proxy/tcp_gateway.h"

#define RETRY_DELAY_UNSET_MS (UINT64_C(5) * 60 * 1000)

struct options {
    struct proxy_options common;
    const char *trusted_ca_file;
    int64_t retry_delay_ns;
};

static const struct flag flags[] = {
    STRING_FLAG(struct options, trusted_ca_file, "trusted-ca-file", "",
                "CA file to verify the targets of SRV records"),
    DURATION_FLAG(struct options, retry_delay_ns, "retry-delay", "1m0s",
                  "how often an endpoint that has failed is tried again"),
    {0},
};

static void on_accepted(void *gateway, int fd, struct tls_session *session)
{
    tcp_gateway_accept(gateway, fd);
}

static err keep_verified(struct proxy_process *process, const struct options *options,
                         struct srv_records *members)
{
    const char *domain = options->common.discovery_srv;
    const struct tls_settings settings = {.ca_file = options->trusted_ca_file,
                                          .server_name = domain};
    struct tls_context *tls;
    struct tls_refusal refusal;
    unsigned kept = 0;
    if (!err_ok(tls_context_new(&settings, &tls, &refusal)))
        return PROXY_REFUSE(process, "%s", refusal.reason.text);
    for (unsigned i = 0; i < members->count; i++) {
        const char *why = srv_record_verify(&members->items[i], tls, &process->arena);
        if (why)
            LOGW("failed to validate discovered endpoint",
                 LOG_STR("endpoint", members->items[i].url), LOG_STR("error", why),
                 LOG_PROBLEM("discovery"));
        else
            members->items[kept++] = members->items[i];
    }
    tls_context_free(tls);
    members->count = kept;
    return kept ? OK : PROXY_REFUSE(process, "no endpoint has shown a certificate for %s", domain);
}

static err take_endpoints(struct proxy_process *process, struct srv_records members,
                          struct tcp_gateway_config *config)
{
    struct tcp_endpoint *endpoints =
        ARENA_ARRAY(&process->arena, struct tcp_endpoint, members.count);
    for (unsigned i = 0; i < members.count; i++) {
        const struct srv_record *member = &members.items[i];
        const char *scheme_end = strstr(member->url, "://");
        struct io_address address;
        if (member->port == 0)
            return PROXY_REFUSE(process, "error parsing endpoint \"%s\"", member->url);
        if (!err_ok(io_lookup_first(member->host, member->port, &address)))
            return PROXY_REFUSE(process, "failed to resolve endpoint host: %s", member->host);
        endpoints[i] = (struct tcp_endpoint){.address = scheme_end ? scheme_end + 3 : member->url,
                                             .host = member->host,
                                             .port = member->port,
                                             .priority = member->priority,
                                             .weight = member->weight};
    }
    config->endpoints = endpoints;
    config->endpoint_count = members.count;
    return OK;
}

static void log_ready(const struct tcp_gateway_config *config, struct arena *arena)
{
    const char **addresses = ARENA_ARRAY(arena, const char *, config->endpoint_count + 1);
    for (unsigned i = 0; i < config->endpoint_count; i++)
        addresses[i] = config->endpoints[i].address;
    LOGI("ready to proxy client requests", LOG_STRS("endpoints", addresses));
}

static err run(struct proxy_process *process, const void *values)
{
    const struct options *options = values;
    uint64_t retry_ms = duration_ms(options->retry_delay_ns);
    struct tcp_gateway_config config = {.retry_delay_ms =
                                            retry_ms ? retry_ms : RETRY_DELAY_UNSET_MS};
    struct io_address address;
    struct srv_records members;
    struct tcp_gateway *gateway = NULL;
    if (options->trusted_ca_file[0] && !options->common.discovery_srv[0])
        TRY(proxy_process_idle_guard(
            process,
            "--trusted-ca-file would keep nobody out, because it only verifies the "
            "targets of --discovery-srv; remove the setting"));
    TRY(proxy_process_resolve(process, options->common.listen_addr, &address));
    TRY(proxy_process_members(process, &address, &members));
    if (options->common.discovery_srv[0] && !options->common.insecure_discovery)
        TRY(keep_verified(process, options, &members));
    TRY(take_endpoints(process, members, &config));

    err e = tcp_gateway_new(process->loop, &config, &gateway);
    if (err_ok(e))
        e = proxy_process_listen(process, &address, false, on_accepted, gateway);
    if (err_ok(e))
        e = proxy_process_start(process, NULL);
    if (err_ok(e)) {
        log_ready(&config, &process->arena);
        proxy_process_serve(process);
    }
    proxy_process_close(process);
    tcp_gateway_free(gateway);
    return e;
}

const struct proxy_command gateway_command = {
    .name = "gateway",
    .brief = "Passes TCP connections on to the members of a cluster.",
    .flags = flags,
    .options_bytes = sizeof(struct options),
    .run = run,
};
