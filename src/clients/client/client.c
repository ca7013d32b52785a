#include "base/check.h"
#include "base/seed.h"
#include "client/client_internal.h"
#include "etcdserverpb.pb-c.h"

#include <stdlib.h>
#include <string.h>

#define LOGIN_TIMEOUT_MS     60000
#define LOGIN_RETRY_MS       500
#define DIAL_STAGGER_MS      250
#define DIAL_TIMEOUT_MS      2000
#define KEEPALIVE_TIMEOUT_MS 6000
/* Servers end connections that ping more often than they like, by default every 5 s. Go's library
 * keeps to this, too, whatever it is told. */
#define KEEPALIVE_MS_MIN  10000
#define SEND_BYTES_MAX    (2U << 20)
#define RECEIVE_BYTES_MAX INT32_MAX

/* ---- logging in ------------------------------------------------------------------------- */

static struct client_request login_request(const struct login *login,
                                           Etcdserverpb__AuthenticateRequest *message)
{
    etcdserverpb__authenticate_request__init(message);
    message->name = login->user;
    message->password = login->password;
    return (struct client_request){.method = &client_auth_authenticate,
                                   .message = &message->base,
                                   .endpoint = CLIENT_ANY_ENDPOINT};
}

static void on_login(void *ctx, const struct client_result *result);

/* Does nothing unless a call or a waiter waits for the login. */
static void login_start(struct client *self, uint64_t delay_ms)
{
    bool awaited = !list_empty(&self->login.waiters);
    LIST_FOREACH (node, &self->waiting)
        awaited |= login_holds_back(&self->login, LIST_ENTRY(node, struct client_call, node));
    if (!awaited)
        return;
    Etcdserverpb__AuthenticateRequest message;
    struct client_request request = login_request(&self->login, &message);
    request.timeout_ms = LOGIN_TIMEOUT_MS;
    request.delay_ms = delay_ms;
    request.arena = &self->login.arena;
    request.done = on_login;
    request.ctx = self;
    arena_reset(request.arena);
    self->login.call = client_call_start(self, &request);
}

static void notify_waiters(struct client *self, const struct client_result *failure)
{
    for (struct list *node; (node = list_pop(&self->login.waiters));) {
        struct login_waiter *waiter = LIST_ENTRY(node, struct login_waiter, node);
        waiter->done(waiter, failure);
    }
}

static void on_login(void *ctx, const struct client_result *result)
{
    struct client *self = ctx;
    self->login.call = NULL;
    hub_touch(&self->hub);
    if (self->closing)
        return;
    if (login_take_result(&self->login, result)) {
        notify_waiters(self, NULL);
        return;
    }
    /* A busy or unreachable cluster must not end watches. Each call has its own deadline. */
    if (result->status == GRPC_DEADLINE_EXCEEDED || client_error_is_crowded(result->text)) {
        login_start(self, LOGIN_RETRY_MS);
        return;
    }
    LIST_FOREACH_SAFE (node, after, &self->waiting) {
        struct client_call *call = LIST_ENTRY(node, struct client_call, node);
        if (login_holds_back(&self->login, call))
            call_end(call, result->status, result->local, result->text);
    }
    notify_waiters(self, result);
}

struct client_result client_login_wait(struct client *self, uint64_t timeout_ms,
                                       struct arena *arena)
{
    const struct client_result success = {.status = GRPC_OK};
    if (!self->login.needed)
        return success;
    Etcdserverpb__AuthenticateRequest message;
    struct client_request request = login_request(&self->login, &message);
    request.timeout_ms = timeout_ms;
    request.arena = arena;
    struct client_result result = client_call_wait(self, &request);
    return login_take_result(&self->login, &result) ? success : result;
}

void client_token_refused(struct client *self, struct bytes text)
{
    (void)login_note_refusal(&self->login, self->login.number, text);
}

const char *client_token(const struct client *self)
{
    return self->login.token;
}

/* ---- which endpoint --------------------------------------------------------------------- */

static struct endpoint_conn *conn_alloc(void)
{
    struct endpoint_conn *conn = malloc(sizeof(*conn));
    CHECK(conn);
    return conn;
}

static void conn_free(struct endpoint_conn *conn)
{
    endpoint_conn_done(conn);
    free(conn);
}

/* Connects an idle endpoint that need not be left alone. False: it is not one. */
static bool dial(struct client *self, struct endpoint_conn *conn, uint64_t now_ms)
{
    if (conn->state != ENDPOINT_CONN_IDLE || conn->bad)
        return false;
    if (now_ms < conn->not_before_ms) {
        hub_wake_at(&self->hub, conn->not_before_ms);
        return false;
    }
    endpoint_conn_connect(conn);
    return true;
}

/* For calls that take any endpoint: one more attempt each DIAL_STAGGER_MS, or at once where none
 * is under way. */
static void dial_any(struct client *self, uint64_t now_ms)
{
    unsigned dialing = 0;
    for (unsigned i = 0; i < self->conn_count; i++)
        dialing += endpoint_conn_dialing(self->conns[i]);
    if (dialing > 0 && now_ms < self->last_dial_ms + DIAL_STAGGER_MS) {
        hub_wake_at(&self->hub, self->last_dial_ms + DIAL_STAGGER_MS);
        return;
    }
    for (unsigned i = 0; i < self->conn_count; i++) {
        unsigned at = (self->next_dial + i) % self->conn_count;
        if (!dial(self, self->conns[at], now_ms))
            continue;
        self->next_dial = (at + 1) % self->conn_count;
        self->last_dial_ms = now_ms;
        hub_wake_at(&self->hub, now_ms + DIAL_STAGGER_MS);
        return;
    }
}

static void replace_used_up(struct client *self, uint64_t now_ms)
{
    LIST_FOREACH_SAFE (node, after, &self->hub.conns) {
        struct endpoint_conn *conn = LIST_ENTRY(node, struct endpoint_conn, hub_node);
        struct endpoint_conn **newest = &self->conns[conn->number];
        if (conn->state != ENDPOINT_CONN_USED_UP) {
            if (conn == *newest)
                continue;
            conn_free(conn);
            /* A server refuses connections while it drains, but its outage begins only now. */
            if ((*newest)->backoff_ms)
                (*newest)->not_before_ms = (*newest)->backoff_ms = 0;
        } else if (conn == *newest) {
            *newest = conn_alloc();
            endpoint_conn_init_successor(*newest, conn);
        } else {
            (void)dial(self, *newest, now_ms); /* its probes speak for the open calls */
        }
    }
}

static void service(void *ctx)
{
    struct client *self = ctx;
    uint64_t now_ms = io_loop_now_ms(self->hub.loop);
    bool any = false;
    replace_used_up(self, now_ms);
    for (unsigned i = 0; i < self->conn_count; i++)
        endpoint_conn_try_next_address(self->conns[i], now_ms);
    if (self->login.needed && !self->login.call)
        login_start(self, 0);
    LIST_FOREACH_SAFE (node, after, &self->waiting) {
        struct client_call *call = LIST_ENTRY(node, struct client_call, node);
        if (call_serve(call, now_ms))
            continue;
        if (call->request.endpoint == CLIENT_ANY_ENDPOINT)
            any = true;
        else
            (void)dial(self, self->conns[call->request.endpoint], now_ms);
    }
    if (any)
        dial_any(self, now_ms);
    if (self->conn_count > 1 && health_check_all(&self->hub, now_ms)) {
        self->eager = true;
        LIST_FOREACH (node, &self->sent)
            call_move_if_better(LIST_ENTRY(node, struct client_call, node));
    }
    for (unsigned i = 0; i < self->conn_count; i++) {
        if (self->eager)
            (void)dial(self, self->conns[i], now_ms);
        endpoint_conn_check_deadline(self->conns[i], now_ms);
    }
    for (struct list *node; (node = list_pop(&self->ended));)
        call_done(LIST_ENTRY(node, struct client_call, node));
}

/* ---- birth and death -------------------------------------------------------------------- */

struct endpoint_conn_config client_conn_config_of(const struct client_config *config)
{
    return (struct endpoint_conn_config){
        .protocol = RPC_CLIENT_HTTP2,
        .tls = config->tls,
        .tunnels = config->tunnels,
        .dial_timeout_ms = config->dial_timeout_ms ? config->dial_timeout_ms : DIAL_TIMEOUT_MS,
        .ping_interval_ms =
            config->keepalive_time_ms && config->keepalive_time_ms < KEEPALIVE_MS_MIN
                ? KEEPALIVE_MS_MIN
                : config->keepalive_time_ms,
        .ping_timeout_ms =
            config->keepalive_timeout_ms ? config->keepalive_timeout_ms : KEEPALIVE_TIMEOUT_MS,
    };
}

struct rpc_limits client_limits_of(const struct client_config *config)
{
    struct rpc_limits limits = rpc_limits_default();
    limits.receive_bytes_max =
        config->receive_bytes_max ? config->receive_bytes_max : RECEIVE_BYTES_MAX;
    limits.send_bytes_max = config->send_bytes_max ? config->send_bytes_max : SEND_BYTES_MAX;
    return limits;
}

static void links_init(struct client *self, struct endpoint *endpoints, const bool *bad)
{
    for (unsigned i = 0; i < self->conn_count; i++) {
        self->endpoint_texts[i] = strdup(endpoints[i].text);
        CHECK(self->endpoint_texts[i]);
        self->conns[i] = conn_alloc();
        endpoint_conn_init(self->conns[i], &self->hub, &self->conn_config, &endpoints[i], bad[i]);
    }
}

static err endpoints_parse(const struct client_config *config, struct endpoint *endpoints,
                           bool *bad)
{
    unsigned good = 0;
    for (unsigned i = 0; i < config->endpoint_count; i++) {
        bad[i] = !err_ok(endpoint_parse(bytes_str(config->endpoints[i]), &endpoints[i]));
        endpoints[i].tls = endpoint_uses_tls(&endpoints[i], &endpoints[0], config->tls != NULL);
        good += !bad[i];
    }
    return good ? OK : ERR_SYNTAX;
}

static void client_begin(struct client *self, struct io_loop *loop,
                         const struct client_config *config)
{
    const struct rpc_limits limits = client_limits_of(config);
    io_loop_refresh(loop);
    hub_init(&self->hub, loop, &limits, service, self);
    login_init(&self->login, config);
    list_init(&self->waiting);
    list_init(&self->sent);
    list_init(&self->ended);
    prng_init(&self->prng, seed_new());
    self->next_dial = (unsigned)prng_below(&self->prng, self->conn_count);
    self->send_bytes_max = limits.send_bytes_max;
    self->eager = config->eager;
    self->fail_if_refused = config->fail_if_refused;
    self->user_agent = config->user_agent ? strdup(config->user_agent) : NULL;
    self->conn_config = client_conn_config_of(config);
    if (self->user_agent)
        self->conn_config.user_agent = bytes_str(self->user_agent);
}

err client_new(struct io_loop *loop, const struct client_config *config, struct client **ret_client)
{
    unsigned count = config->endpoint_count;
    if (count == 0)
        return ERR_USAGE;
    struct endpoint *endpoints = calloc(count, sizeof(*endpoints));
    bool *bad = calloc(count, sizeof(*bad));
    struct client *self = calloc(1, sizeof(*self));
    CHECK(endpoints && bad && self);
    err e = endpoints_parse(config, endpoints, bad);
    if (err_ok(e)) {
        self->conns = calloc(count, sizeof(struct endpoint_conn *));
        self->endpoint_texts = calloc(count, sizeof(char *));
        CHECK(self->conns && self->endpoint_texts);
        self->conn_count = count;
        client_begin(self, loop, config);
        links_init(self, endpoints, bad);
        for (unsigned i = 0; config->bars && i < count; i++)
            if (config->bars[i])
                endpoint_conn_bar(self->conns[i], config->bars[i]);
        hub_touch(&self->hub);
        *ret_client = TAKE(self);
    }
    for (unsigned i = 0; i < count; i++)
        endpoint_done(&endpoints[i]);
    free(endpoints);
    free(bad);
    free(self);
    return e;
}

void client_free(struct client *self)
{
    if (!self)
        return;
    self->closing = true;
    for (struct list *node; !list_empty(&self->waiting);) {
        node = self->waiting.next;
        call_end(LIST_ENTRY(node, struct client_call, node), GRPC_CANCELLED, true,
                 BYTES_LIT("context canceled"));
    }
    LIST_FOREACH (node, &self->hub.conns)
        endpoint_conn_disconnect(LIST_ENTRY(node, struct endpoint_conn, hub_node));
    CHECK(list_empty(&self->sent));
    for (struct list *node; (node = list_pop(&self->ended));)
        call_done(LIST_ENTRY(node, struct client_call, node));
    LIST_FOREACH_SAFE (node, after, &self->hub.conns)
        conn_free(LIST_ENTRY(node, struct endpoint_conn, hub_node));
    hub_done(&self->hub);
    login_done(&self->login);
    for (unsigned i = 0; i < self->conn_count; i++)
        free(self->endpoint_texts[i]);
    free(self->endpoint_texts);
    free(self->conns);
    free(self->user_agent);
    free(self);
}

unsigned client_endpoint_count(const struct client *self)
{
    return self->conn_count;
}

const char *client_endpoint(const struct client *self, unsigned index)
{
    CHECK(index < self->conn_count);
    return self->endpoint_texts[index];
}

const char *client_endpoint_failure(const struct client *self, unsigned index)
{
    CHECK(index < self->conn_count);
    return self->conns[index]->failure;
}
