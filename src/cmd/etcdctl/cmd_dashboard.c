/* Every local user and every web site can send requests to a port on loopback, so each request must
 * carry a secret. It stands in the path, because a browser would send a cookie to all ports of the
 * host, also to those of other users. */
#include "base/check.h"
#include "client/endpoint.h"
#include "conns/http_server.h"
#include "etcdctl/dashboard.h"
#include "etcdserverpb.pb-c.h"
#include "rpc/http_target.h"
#include "wire/json.h"

#include <ctype.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

#include <openssl/crypto.h>
#include <openssl/rand.h>

const struct flag dashboard_flags[] = {
    INT_FLAG(struct dashboard_options, port, "port", "0", "port on 127.0.0.1; 0 takes a free one"),
    {0},
};

struct dashboard {
    struct ctl *ctl;
    const char *prefix; /* "/SECRET/" */
    struct dashboard_member *members;
    unsigned member_count;
    struct client_pages *pages;
};

/* ---- guards ----------------------------------------------------------------------------- */

static bool take_secret(const struct dashboard *self, struct bytes *target)
{
    size_t len = strlen(self->prefix);
    if (target->len < len || CRYPTO_memcmp(target->data, self->prefix, len) != 0)
        return false;
    *target = bytes_skip(*target, len);
    return true;
}

/* Against DNS rebinding. Any port will do, because an SSH tunnel may begin at another one. */
static bool names_loopback(struct bytes host)
{
    if (bytes_has_prefix(host, BYTES_LIT("[::1]")))
        return true;
    struct bytes name = http_list_take(&host, ':');
    return bytes_equal(name, BYTES_LIT("127.0.0.1")) || bytes_equal(name, BYTES_LIT("localhost"));
}

/* "same-site" is another port of this host. */
static bool is_from_another_site(const struct http_exchange *exchange)
{
    struct bytes site = http_exchange_header(exchange, "sec-fetch-site");
    return bytes_equal(site, BYTES_LIT("cross-site")) || bytes_equal(site, BYTES_LIT("same-site"));
}

/* No GET below /status/ changes anything (status/status_page.h), and a plain name cannot leave that
 * folder. The login carries the visitor's own password. */
static bool is_the_pages_own(struct bytes method, struct bytes target)
{
    struct bytes name = http_target_path(target);
    if (bytes_equal(name, BYTES_LIT("login")))
        return bytes_equal(method, BYTES_LIT("POST"));
    if (bytes_has_prefix(name, BYTES_LIT("web/")))
        name = bytes_skip(name, strlen("web/"));
    for (size_t i = 0; i < name.len; i++)
        if (!islower(name.data[i]) && (i == 0 || name.data[i] != '.'))
            return false;
    return bytes_equal(method, BYTES_LIT("GET"));
}

static struct dashboard_member *take_member(const struct dashboard *self, struct bytes *target)
{
    for (unsigned i = 0; i < self->member_count; i++) {
        struct bytes name = bytes_str(self->members[i].authority);
        if (bytes_has_prefix(*target, name) &&
            bytes_has_prefix(bytes_skip(*target, name.len), BYTES_LIT("/"))) {
            *target = bytes_skip(*target, name.len + 1);
            return &self->members[i];
        }
    }
    return NULL;
}

static void on_request(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    struct dashboard *self = ctx;
    struct bytes target = http_exchange_target(exchange);
    if (!take_secret(self, &target) || !names_loopback(http_exchange_host(exchange))) {
        dashboard_refuse(exchange, 403, "Open the address that the running dashboard has printed");
        return;
    }
    struct dashboard_member *member = take_member(self, &target);
    if (!member)
        dashboard_offer_members(exchange, 404,
                                "This address is not one of the dashboard's endpoints",
                                self->members, false);
    /* The page itself holds no data, and a terminal in a browser may link to it. */
    else if (!is_the_pages_own(http_exchange_method(exchange), target) ||
             (target.len && is_from_another_site(exchange)))
        dashboard_refuse(exchange, 403, "The dashboard passes only the status page's own requests");
    else
        dashboard_relay_start(self->pages, member, exchange, target, body);
}

/* ---- the command ------------------------------------------------------------------------ */

static struct bytes credentials_of(struct ctl *ctl)
{
    const struct ctl_options *options = &ctl->options;
    Etcdserverpb__AuthenticateRequest request = ETCDSERVERPB__AUTHENTICATE_REQUEST__INIT;
    AUTO(buf_done) struct buf json = {0};
    ctl_user_take(ctl, "Password: ");
    if (!options->user[0] || !options->password[0] || options->auth_jwt_token[0])
        return BYTES_NONE;
    request.name = (char *)options->user;
    request.password = (char *)options->password;
    CHECK(err_ok(wire_json_write(&request.base, WIRE_JSON_GATEWAY, &json)));
    return arena_copy(&ctl->arena, buf_bytes(&json));
}

static int take_endpoints(struct dashboard *self)
{
    struct ctl *ctl = self->ctl;
    const struct ctl_options *options = &ctl->options;
    struct bytes credentials = credentials_of(ctl);
    self->members = ARENA_ARRAY(&ctl->arena, struct dashboard_member, options->endpoints.count);
    for (unsigned i = 0; i < options->endpoints.count; i++) {
        const char *text = options->endpoints.items[i];
        AUTO(endpoint_done) struct endpoint endpoint;
        if (endpoint_parse(bytes_str(text), &endpoint).code)
            return ctl_fail(CTL_BAD_ARGS, "--endpoints: \"%s\" is no address with a port", text);
        self->members[self->member_count++] = (struct dashboard_member){
            .authority = endpoint.unix_socket
                             ? arena_printf(&ctl->arena, "unix:%u", i + 1)
                             : arena_copy_str(&ctl->arena, bytes_str(endpoint.authority)),
            .request = {.base = text,
                        .method = "GET",
                        .path = "/status/",
                        .user_agent = "etcdctl-dashboard",
                        .tls = ctl->tls,
                        .tunnels = TUNNEL_ALL,
                        .timeout_ms = ctl_timeout_ms(ctl)},
            .credentials = credentials,
            .token = options->auth_jwt_token[0] ? strdup(options->auth_jwt_token) : NULL,
            .next = &self->members[(i + 1) % options->endpoints.count],
        };
    }
    return CTL_OK;
}

static struct dashboard_member *first_with_page(struct dashboard *self)
{
    for (unsigned i = 0; i < self->member_count; i++) {
        const struct client_page_request *request = &self->members[i].request;
        struct client_page page;
        if (client_page_fetch(request, &self->ctl->arena, &page).code)
            (void)fprintf(stderr, "Warning: no answer from %s: %s\n", request->base, page.failure);
        else if (page.status != 200)
            (void)fprintf(stderr,
                          "Warning: %s answers /status/ with HTTP status %u; etcd, proxies and "
                          "ports for gRPC alone have no status page\n",
                          request->base, page.status);
        else
            return &self->members[i];
    }
    return NULL;
}

static void on_signal(void *loop, int number)
{
    io_loop_stop(loop);
}

static int serve(struct dashboard *self, const struct dashboard_member *first, uint16_t port)
{
    struct ctl *ctl = self->ctl;
    uint64_t secret[2];
    if (RAND_bytes((uint8_t *)secret, sizeof(secret)) != 1)
        return ctl_fail(CTL_ERROR, "OpenSSL gives no random numbers");
    self->prefix =
        arena_printf(&ctl->arena, "/%016" PRIx64 "%016" PRIx64 "/", secret[0], secret[1]);
    if ((!ctl->loop && io_loop_new(&ctl->loop).code) ||
        io_loop_signal_add(ctl->loop, SIGINT, on_signal, ctl->loop).code ||
        io_loop_signal_add(ctl->loop, SIGTERM, on_signal, ctl->loop).code)
        return ctl_fail(CTL_ERROR, "cannot start the event loop");

    struct http_server *server;
    struct http_server_config config = {
        .loop = ctl->loop, .request = on_request, .closed = dashboard_relay_closed, .ctx = self};
    CHECK(err_ok(io_address_parse("127.0.0.1", port, &config.address)));
    err e = http_server_new(&config, &server);
    if (e.code)
        return ctl_fail(CTL_ERROR, "cannot listen at 127.0.0.1:%u: %s; choose another --port", port,
                        err_is(e, ERR_EXISTS) ? "the address is in use" : err_text(e));
    port = http_server_port(server);
    (void)printf("http://127.0.0.1:%u%s%s/\n", port, self->prefix, first->authority);
    (void)fflush(stdout);
    (void)fprintf(stderr,
                  "Open this address in a browser, and keep it secret. Press Ctrl-C to stop.\n"
                  "On another machine, first run: ssh -N -L %u:127.0.0.1:%u THIS_HOST\n",
                  port, port);

    self->pages = client_pages_new(ctl->loop);
    io_loop_run(ctl->loop);
    http_server_free(server);
    client_pages_free(self->pages);
    return CTL_OK;
}

static void dashboard_done(struct dashboard *self)
{
    for (unsigned i = 0; i < self->member_count; i++)
        free(self->members[i].token);
}

int command_run_dashboard(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct dashboard_options *options = opaque;
    AUTO(dashboard_done) struct dashboard self = {.ctl = ctl};
    if (options->port < 0 || options->port > UINT16_MAX)
        return ctl_fail(CTL_BAD_ARGS, "--port must be between 0 and %u", UINT16_MAX);
    if (ctl_tls(ctl) || take_endpoints(&self))
        return CTL_BAD_ARGS;
    struct dashboard_member *first = first_with_page(&self);
    if (!first)
        return ctl_fail(CTL_BAD_CONNECTION, "none of --endpoints serves the status page");
    if (first->credentials.len && !dashboard_member_log_in(first, &ctl->arena))
        return ctl_fail(CTL_BAD_CONNECTION, "%s", err_text(ERR_AUTH_FAILED));
    return serve(&self, first, (uint16_t)options->port);
}
