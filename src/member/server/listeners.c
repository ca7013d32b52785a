#include "server/listeners.h"

#include "base/check.h"
#include "base/log.h"
#include "io/resources.h"
#include "server/memory_limit.h"

#include <limits.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

/* Descriptors that clients may not use, as in etcd. Under a low limit, half are kept instead. */
#define FDS_KEPT 150
/* Connections whose TLS handshake is not finished. */
#define CLIENT_ARRIVALS_MAX   16384
#define PEER_ARRIVALS_MAX     2048
#define HANDSHAKE_THREADS_MAX 8

void listeners_raise_limit(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur == limit.rlim_max)
        return;
    limit.rlim_cur = limit.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &limit); /* on failure, clients share the lower limit */
}

static int fds_below(int kept_divisor)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur > INT_MAX)
        return 0;
    int fds = (int)limit.rlim_cur;
    return fds - (fds / 2 < FDS_KEPT ? fds / 2 : FDS_KEPT) / kept_divisor;
}

int listeners_client_fds(void)
{
    return fds_below(1);
}

int listeners_peer_fds(void)
{
    return fds_below(2);
}

/* Whether the list gives the port to one IPv6 address, which a socket for both families would take
 * away. */
static bool has_ipv6_beside(const struct url_list *urls, uint16_t port)
{
    for (size_t i = 0; i < urls->count; i++) {
        struct io_address address;
        if (urls->items[i].port == port &&
            err_ok(io_address_parse(urls->items[i].host, port, &address)) &&
            address.storage.ss_family == AF_INET6 && !io_address_is_wildcard(&address))
            return true;
    }
    return false;
}

/* As in Go, 0.0.0.0 and :: both mean every address of both families. */
static err address_of(const struct url *url, const struct url_list *urls,
                      struct io_address *ret_address)
{
    if (url->scheme == URL_UNIX || url->scheme == URL_UNIXS)
        return io_address_unix(url->host, ret_address);
    const char *host = url->host[0] == '\0'                  ? "0.0.0.0"
                       : strcmp(url->host, "localhost") == 0 ? "127.0.0.1"
                                                             : url->host;
    TRY(io_address_parse(host, url->port, ret_address));
    io_address_unmap(ret_address);
    if (!io_address_is_wildcard(ret_address))
        return OK;
    bool both = io_address_has_ipv6() && !has_ipv6_beside(urls, url->port);
    return io_address_parse(both ? "::" : "0.0.0.0", url->port, ret_address);
}

static struct listener *find(struct listeners *self, const struct io_address *address)
{
    for (unsigned i = 0; i < self->count; i++)
        if (io_address_equal(&self->items[i].address, address))
            return &self->items[i];
    return NULL;
}

static const char *reason_text(err e)
{
    return err_is(e, ERR_EXISTS)      ? "address already in use"
           : err_is(e, ERR_NOT_FOUND) ? "cannot assign requested address (this host has no such "
                                        "address)"
           : err_is(e, ERR_ACCESS)    ? "permission denied"
                                      : err_text(e);
}

static void on_connection(void *ctx, int fd, const struct io_address *from)
{
    struct listener *self = ctx;
    if (self->secure)
        tls_acceptor_add(self->acceptor, &self->port, fd, from);
    else
        self->how.accepted(self->how.ctx, fd, NULL);
}

static void on_accepted(void *ctx, int fd, struct tls_session *session)
{
    struct listener *self = ctx;
    self->how.accepted(self->how.ctx, fd, session);
}

static void on_rejected(void *ctx, const struct io_address *from, const char *server_name, err why,
                        const char *reason)
{
    struct listener *self = ctx;
    tls_monitor_rejected(self->monitor, from, server_name, why, reason);
}

static bool covers(const struct io_address *wide, const struct io_address *other)
{
    return wide->storage.ss_family != AF_UNIX && other->storage.ss_family != AF_UNIX &&
           io_address_is_wildcard(wide) && io_address_port(wide) == io_address_port(other) &&
           (wide->storage.ss_family == AF_INET6 || other->storage.ss_family == AF_INET);
}

/* The kernel would say so only at listen(2), when the data directory has been written. */
static bool overlaps_another(const struct listeners *self, const struct listener *one)
{
    for (const struct listener *other = self->items; other < self->items + self->count; other++)
        if (other != one && !one->how.reuse_port &&
            (covers(&one->address, &other->address) || covers(&other->address, &one->address)))
            return true;
    return false;
}

static err find_or_bind(struct listeners *self, const struct io_address *address,
                        const struct listen_how *how, struct listener **ret_listener)
{
    struct listener *listener = find(self, address);
    if (!listener) {
        if (self->count == LISTENERS_MAX)
            return ERR_LIMIT;
        listener = &self->items[self->count];
        const struct io_listener_config config = {
            .address = *address,
            .flags = IO_LISTEN_LATER |
                     (how->reuse_port && !self->is_trial ? (unsigned)IO_LISTEN_REUSE_PORT : 0U),
            .stage_order = how->stage_order,
            .fds_below = how->fds_below,
            .accepted = on_connection,
            .ctx = listener};
        *listener = (struct listener){.how = *how, .address = *address};
        if (!self->is_trial || address->storage.ss_family != AF_UNIX)
            TRY(io_listener_new(how->loop, &config, &listener->socket));
        if (listener->socket)
            listener->address = *io_listener_address(listener->socket);
        self->count++;
    }
    *ret_listener = listener;
    return OK;
}

/* A URL that does not name IPv6 does without it if another program, such as a relay, has the port
 * there. */
static err listener_of(struct listeners *self, const struct url *url, const struct url_list *urls,
                       const struct listen_how *how, struct listener **ret_listener)
{
    struct io_address address;
    TRY(address_of(url, urls, &address));
    err e = find_or_bind(self, &address, how, ret_listener);
    if (!err_is(e, ERR_EXISTS) || address.storage.ss_family != AF_INET6 || strchr(url->host, ':'))
        return e;
    TRY(io_address_parse("0.0.0.0", url->port, &address));
    TRY(find_or_bind(self, &address, how, ret_listener));
    LOGW("listening on IPv4 alone, because the port is in use on IPv6", LOG_STR("url", url->text),
         LOG_PROBLEM("port-in-use"));
    return OK;
}

static const char *refusal(const struct url *url, const struct listen_how *how, err e)
{
    return arena_printf(how->arena, "listen tcp %s: bind: %s", url->host_port, reason_text(e));
}

static err add_url(struct listeners *self, const struct url *url, const struct url_list *urls,
                   const struct listen_how *how)
{
    struct listener *listener = NULL;
    err e = listener_of(self, url, urls, how, &listener);
    if (self->is_trial && err_is(e, ERR_EXISTS)) {
        self->busy = self->busy ?: refusal(url, how, e);
        listener = &self->items[self->count++]; /* as find_or_bind has left it */
    } else {
        TRY(e);
    }
    if (overlaps_another(self, listener))
        return ERR_EXISTS;
    bool *serves = url_is_secure(url) ? &listener->secure : &listener->plain;
    /* An http URL for metrics must not open the clients' https port to plain text. */
    bool is_shared = listener->how.kind != how->kind || listener->how.accepted != how->accepted;
    if (is_shared && !*serves)
        return ERR_EXISTS;
    *serves = true;
    return OK;
}

err listeners_add(struct listeners *self, const struct url_list *urls, const struct listen_how *how,
                  const char **ret_reason)
{
    for (size_t i = 0; i < urls->count; i++) {
        err e = add_url(self, &urls->items[i], urls, how);
        if (e.code) {
            *ret_reason = refusal(&urls->items[i], how, e);
            return e;
        }
    }
    return OK;
}

err listeners_add_member(struct listeners *self, const struct config *config, enum member_port kind,
                         struct listen_how how, const char **ret_reason)
{
    const struct url_list *const urls[PORT_KINDS] = {
        &config->listen_peer_urls, &config->listen_client_urls, &config->listen_client_http_urls,
        &config->listen_metrics_urls};
    static const char *const names[PORT_KINDS] = {"peer", "client", "client-http", "metrics"};
    bool is_peers = kind == PORT_PEERS;
    how.reuse_port = config->socket_reuse_port;
    how.side = is_peers ? TLS_SIDE_PEER : TLS_SIDE_CLIENT;
    how.fds_below = is_peers ? listeners_peer_fds() : listeners_client_fds();
    how.kind = kind;
    if (!is_peers)
        how.traffic = kind != PORT_CLIENTS ? "http" : urls[PORT_HTTP]->count ? "grpc" : "grpc+http";
    how.check_address =
        is_peers ? !config->peer_skip_san : kind == PORT_METRICS && !config->metrics_skip_san;
    err e = listeners_add(self, urls[kind], &how, ret_reason);
    if (e.code)
        *ret_reason = arena_printf(
            how.arena, "%s; %scheck --listen-%s-urls=%s", *ret_reason,
            err_is(e, ERR_EXISTS) ? "stop the process that has the port (ss -tlnp), or " : "",
            names[kind], url_list_join(how.arena, urls[kind]));
    return e;
}

/* Half of the cores at most, so that a flood of handshakes leaves space for requests. */
static unsigned client_handshake_threads(void)
{
    unsigned half = io_resources_read().cpus / 2;
    return half < 1 ? 1 : half > HANDSHAKE_THREADS_MAX ? HANDSHAKE_THREADS_MAX : half;
}

/* A stalled handshake holds about 50 KiB, so they all get a tenth of a memory limit. */
static unsigned stalled_handshakes_max(unsigned storm_max)
{
    uint64_t fitting = memory_limit_at_start() / (512 << 10);
    return fitting < storm_max ? (unsigned)fitting : storm_max;
}

static err start_tls(struct listeners *self, struct listener *listener,
                     const struct tls_monitor *monitor)
{
    const struct listen_how *how = &listener->how;
    bool clients = how->side == TLS_SIDE_CLIENT;
    unsigned arrivals_max = clients ? CLIENT_ARRIVALS_MAX : PEER_ARRIVALS_MAX;
    unsigned storm_max = arrivals_max / 4; /* most arrivals remain for new connections */
    const struct tls_acceptor_config config = {.loop = how->loop,
                                               .context = tls_monitor_context(monitor),
                                               .stage_order = how->stage_order,
                                               .threads = clients ? client_handshake_threads() : 1,
                                               .connections_max = arrivals_max,
                                               .stalled_max = stalled_handshakes_max(storm_max),
                                               .storm_max = storm_max};
    CHECK(monitor);
    if (!self->acceptors[how->side])
        TRY(tls_acceptor_new(&config, &self->acceptors[how->side]));
    listener->acceptor = self->acceptors[how->side];
    listener->monitor = monitor;
    listener->port = (struct tls_port){.http2 = clients,
                                       .plain_too = listener->plain,
                                       .check_address = how->check_address,
                                       .accepted = on_accepted,
                                       .rejected = on_rejected,
                                       .ctx = listener};
    return OK;
}

static err start_one(struct listeners *self, struct listener *listener,
                     struct tls_monitor *const monitors[TLS_SIDES], const char **ret_reason)
{
    if (listener->listens || !listener->socket)
        return OK;
    listener->listens = true;
    err e = listener->secure ? start_tls(self, listener, monitors[listener->how.side]) : OK;
    if (err_ok(e))
        e = io_listener_start(listener->socket);
    char address[IO_ADDRESS_TEXT_BYTES_MAX];
    io_address_text(io_listener_address(listener->socket), address);
    if (e.code)
        *ret_reason = reason_text(e);
    else if (listener->how.side == TLS_SIDE_PEER)
        LOGI("serving peer traffic", LOG_STR("address", address));
    return e;
}

err listeners_start_side(struct listeners *self, enum tls_side side,
                         struct tls_monitor *const monitors[TLS_SIDES], const char **ret_reason)
{
    for (unsigned i = 0; i < self->count; i++)
        if (self->items[i].how.side == side)
            TRY(start_one(self, &self->items[i], monitors, ret_reason));
    return OK;
}

err listeners_start_metrics(struct listeners *self, struct tls_monitor *const monitors[TLS_SIDES],
                            const char **ret_reason)
{
    for (unsigned i = 0; i < self->count; i++)
        if (self->items[i].how.kind == PORT_METRICS)
            TRY(start_one(self, &self->items[i], monitors, ret_reason));
    return OK;
}

err listeners_start(struct listeners *self, struct tls_monitor *const monitors[TLS_SIDES],
                    const char **ret_reason)
{
    TRY(listeners_start_side(self, TLS_SIDE_PEER, monitors, ret_reason));
    return listeners_start_side(self, TLS_SIDE_CLIENT, monitors, ret_reason);
}

/* The field `text` has the words of etcd 3.3 and 3.4. */
static void log_client_port(const struct listener *self, const char *address, bool secure)
{
    char text[IO_ADDRESS_TEXT_BYTES_MAX + 80];
    (void)snprintf(text, sizeof(text), "serving %sclient requests on %s%s",
                   secure ? "" : "insecure ", address,
                   secure ? "" : ", this is strongly discouraged!");
    LOGI(secure ? "serving client traffic securely"
                : "serving client traffic insecurely; this is strongly discouraged!",
         LOG_STR("traffic", self->how.traffic), LOG_STR("address", address), LOG_STR("text", text));
}

void listeners_log_ready(const struct listeners *self)
{
    for (const struct listener *item = self->items; item < self->items + self->count; item++) {
        if (item->how.side == TLS_SIDE_PEER || item->how.kind == PORT_METRICS)
            continue;
        char address[IO_ADDRESS_TEXT_BYTES_MAX];
        io_address_text(io_listener_address(item->socket), address);
        LOGI("ready to serve client requests");
        LOGI("grpc service status changed", LOG_STR("service", ""), LOG_STR("status", "SERVING"));
        if (item->plain)
            log_client_port(item, address, false);
        if (item->secure)
            log_client_port(item, address, true);
    }
}

void listeners_drop_handshakes(struct listeners *self, enum tls_side side)
{
    tls_acceptor_clear(self->acceptors[side]);
}

void listeners_close(struct listeners *self)
{
    for (unsigned i = 0; i < self->count; i++)
        io_listener_free(self->items[i].socket);
    self->count = 0;
    for (unsigned side = 0; side < TLS_SIDES; side++)
        tls_acceptor_clear(self->acceptors[side]);
}

void listeners_done(struct listeners *self)
{
    listeners_close(self);
    for (unsigned side = 0; side < TLS_SIDES; side++)
        tls_acceptor_free(TAKE(self->acceptors[side]));
}
