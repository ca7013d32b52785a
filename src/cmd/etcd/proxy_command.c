#include "etcd/proxy_command.h"

#include "base/log.h"
#include "client/endpoint.h"
#include "config/config.h"
#include "io/lookup.h"
#include "server/container_health.h"
#include "server/heap_policy.h"
#include "server/process_exit.h"
#include "server/supervisor.h"

#include <signal.h>
#include <unistd.h>

#define O struct proxy_options
static const struct flag common_flags[] = {
    STRING_FLAG(O, listen_addr, "listen-addr", "127.0.0.1:23790",
                "address to listen on for clients"),
    {"endpoints", 0, FLAG_STRINGS, "127.0.0.1:2379", offsetof(O, endpoints),
     "client addresses of the members"},
    STRING_FLAG(O, discovery_srv, "discovery-srv", "",
                "DNS domain whose SRV records name the members"),
    STRING_FLAG(O, discovery_srv_name, "discovery-srv-name", "", "suffix of the SRV service names"),
    BOOL_FLAG(O, insecure_discovery, "insecure-discovery",
              "use SRV records without proof that their targets belong to the domain"),
    {"strict-guards", 0, FLAG_BOOL, "true", offsetof(O, strict_guards),
     "refuse to start if a security setting has no effect"},
    {0},
};
#undef O

/* ---- addresses -------------------------------------------------------------------------- */

err proxy_process_idle_guard(struct proxy_process *self, const char *reason)
{
    if (self->options->strict_guards)
        return PROXY_REFUSE(self, "%s", reason);
    LOGE(IDLE_GUARD_MESSAGE, LOG_STR("error", reason), LOG_PROBLEM("security-setting"));
    return OK;
}

err proxy_process_resolve(struct proxy_process *self, const char *host_port,
                          struct io_address *ret_address)
{
    struct url url;
    const char *why, *text = arena_printf(&self->arena, "http://%s", host_port);
    if (!err_ok(url_parse(&self->arena, bytes_str(text), &url, &why)))
        return PROXY_REFUSE(self, "failed to validate listen address: %s", host_port);
    /* As for a member. The resolver would put ::1 first, and 127.0.0.1 would not be served. */
    const char *host = strcmp(url.host, "localhost") == 0 ? "127.0.0.1" : url.host;
    if (!err_ok(io_lookup_first(host[0] ? host : "0.0.0.0", url.port, ret_address)))
        return PROXY_REFUSE(self, "failed to resolve listen host: %s", url.host);
    return OK;
}

err proxy_process_listen(struct proxy_process *self, const struct io_address *address, bool tls,
                         void (*accepted)(void *ctx, int fd, struct tls_session *session),
                         void *ctx)
{
    const struct listen_how how = {.loop = self->loop,
                                   .fds_below = listeners_client_fds(),
                                   .side = TLS_SIDE_CLIENT,
                                   .accepted = accepted,
                                   .ctx = ctx,
                                   .arena = &self->arena};
    char text[IO_ADDRESS_TEXT_BYTES_MAX];
    struct url_list urls;
    io_address_text(address, text);
    const char *url = arena_printf(&self->arena, "%s://%s", tls ? "https" : "http", text);
    TRY(url_list_parse(&self->arena, bytes_str(url), &urls, &self->reason));
    return listeners_add(&self->listeners, &urls, &how, &self->reason);
}

err proxy_process_start(struct proxy_process *self, struct tls_monitor *tls)
{
    struct tls_monitor *const monitors[TLS_SIDES] = {[TLS_SIDE_CLIENT] = tls};
    return listeners_start(&self->listeners, monitors, &self->reason);
}

void proxy_process_close(struct proxy_process *self)
{
    listeners_done(&self->listeners);
    io_loop_run_tasks(self->loop);
}

static err members_from_dns(struct proxy_process *self, struct srv_records *ret_members)
{
    const struct proxy_options *options = self->options;
    struct srv_records records = srv_lookup(SRV_SERVICE_CLIENTS, options->discovery_srv_name,
                                            options->discovery_srv, &self->arena);
    if (records.count == 0)
        return PROXY_REFUSE(self, "%s", srv_records_failure(&records, &self->arena));
    while (!options->insecure_discovery && records.count && !records.items[records.count - 1].tls) {
        const char *url = records.items[--records.count].url;
        LOGW("ignoring discovered insecure endpoint", LOG_STR("endpoint", url),
             LOG_PROBLEM("discovery"));
    }
    if (records.count == 0)
        return PROXY_REFUSE(self, "%s has no https records; --insecure-discovery allows the others",
                            options->discovery_srv);
    *ret_members = records;
    return OK;
}

static err members_from_flag(struct proxy_process *self, struct srv_records *ret_members)
{
    struct strings texts = self->options->endpoints;
    struct srv_record *items = ARENA_ARRAY(&self->arena, struct srv_record, texts.count);
    if (texts.count == 0)
        return PROXY_REFUSE(self, "no endpoints found");
    for (unsigned i = 0; i < texts.count; i++) {
        AUTO(endpoint_done) struct endpoint endpoint;
        if (!err_ok(endpoint_parse(bytes_str(texts.items[i]), &endpoint)))
            return PROXY_REFUSE(self, "error parsing endpoint \"%s\"", texts.items[i]);
        items[i] =
            (struct srv_record){.url = texts.items[i],
                                .host = arena_copy_str(&self->arena, bytes_str(endpoint.host)),
                                .port = endpoint.port,
                                .tls = endpoint.tls};
    }
    *ret_members = (struct srv_records){.items = items, .count = texts.count};
    return OK;
}

/* An address belongs to this host if it is the source of the route to itself. Connecting a datagram
 * socket only looks the route up. */
static bool is_local(const struct io_address *address)
{
    struct io_address source = {.len = sizeof(source.storage)};
    char a[IO_ADDRESS_TEXT_BYTES_MAX], b[IO_ADDRESS_TEXT_BYTES_MAX];
    int fd = socket(address->storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return false;
    bool routed = connect(fd, (const struct sockaddr *)&address->storage, address->len) == 0 &&
                  getsockname(fd, (struct sockaddr *)&source.storage, &source.len) == 0;
    (void)close(fd);
    if (!routed)
        return false;
    io_address_text(address, a);
    io_address_text(&source, b);
    return strncmp(a, b, (size_t)(strrchr(a, ':') - a) + 1) == 0 ||
           bytes_has_prefix(bytes_str(b), BYTES_LIT("127."));
}

static err refuse_loop(struct proxy_process *self, const struct srv_record *member,
                       const struct io_address *own)
{
    struct io_address address;
    char text[IO_ADDRESS_TEXT_BYTES_MAX];
    if (member->port != io_address_port(own) ||
        !err_ok(io_lookup_first(member->host, member->port, &address)))
        return OK;
    if (!io_address_equal(&address, own) && !(io_address_is_wildcard(own) && is_local(&address)))
        return OK;
    io_address_text(&address, text);
    return PROXY_REFUSE(
        self, "SRV or endpoint (%s:%u->%s) should not resolve to the gateway listen addr (%s)",
        member->host, member->port, text, self->options->listen_addr);
}

err proxy_process_members(struct proxy_process *self, const struct io_address *own,
                          struct srv_records *ret_members)
{
    struct srv_records members = {0};
    TRY(self->options->discovery_srv[0] ? members_from_dns(self, &members)
                                        : members_from_flag(self, &members));
    for (unsigned i = 0; i < members.count; i++)
        TRY(refuse_loop(self, &members.items[i], own));
    *ret_members = members;
    return OK;
}

/* ---- running ---------------------------------------------------------------------------- */

static void on_signal(void *loop, int number)
{
    LOGI("received signal; shutting down", LOG_STR("signal", strsignal(number)));
    io_loop_stop(loop);
}

void proxy_process_serve(struct proxy_process *self)
{
    struct supervisor supervisor;
    struct container_health health;
    supervisor_init(&supervisor, io_loop_now_ms(self->loop));
    supervisor_ready(&supervisor);
    container_health_init(&health, self->loop, CONTAINER_HEALTH_PROXY_PATIENCE_MS, NULL, NULL);
    io_loop_run(self->loop);
    container_health_done(&health);
    supervisor_stopping(&supervisor);
    supervisor_done(&supervisor);
}

static err run(struct proxy_process *self, const struct proxy_command *command)
{
    self->reason = "out of descriptors or threads";
    TRY(io_loop_new(&self->loop));
    TRY(io_loop_signal_add(self->loop, SIGTERM, on_signal, self->loop));
    TRY(io_loop_signal_add(self->loop, SIGINT, on_signal, self->loop));
    return command->run(self, self->options);
}

static int start(const struct proxy_command *command, const void *options)
{
    static const int fds[] = {STDERR_FILENO};
    struct proxy_process process = {.options = options};
    arena_init(&process.arena, 4096);
    process_ignore_signals();
    listeners_raise_limit();
    heap_policy_reuse();
    log_init(&(struct log_config){.level = LOG_INFO, .fds = fds, .fd_count = 1});
    err e = run(&process, command);
    io_loop_free(process.loop);
    log_done();
    if (!err_ok(e))
        (void)fprintf(stderr, "%s\n", process.reason);
    arena_done(&process.arena);
    return err_ok(e) ? 0 : 1;
}

int proxy_command_main(const struct proxy_command *command, struct strings args)
{
    AUTO(arena_done) struct arena arena;
    struct flag_set sets[2];
    struct strings rest = {0};
    unsigned dash;
    bool help = false;
    const char *why = NULL;
    arena_init(&arena, 4096);
    void *options = arena_alloc(&arena, command->options_bytes);
    flag_set_init(&sets[0], common_flags, options, &arena);
    flag_set_init(&sets[1], command->flags, options, &arena);
    if (err_ok(flags_parse(sets, 2, args, &arena, &rest, &dash, &help, &why)) && rest.count > 0 &&
        !help) {
        bool starts = strcmp(rest.items[0], "start") == 0;
        if (starts && rest.count == 1)
            return start(command, options);
        why = starts ? "start takes no arguments; a switch takes its value as --name=false"
                     : arena_printf(&arena, "unknown command \"%s\" for \"etcd %s\"", rest.items[0],
                                    command->name);
    }
    FILE *to = why ? stderr : stdout;
    (void)fprintf(to, "%s%s\n\nUsage:\n  etcd %s start [flags]\n\nFlags:\n", why ? "Error: " : "",
                  why ? why : command->brief, command->name);
    flags_print(to, sets, 2, "start");
    return why ? 1 : 0;
}
