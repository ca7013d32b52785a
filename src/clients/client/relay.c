#include "client/relay.h"

#include "base/check.h"
#include "base/list_append.h"
#include "client/client_internal.h"

#include <stdlib.h>

#define REDIAL_MS_MAX    1000
#define RETRY_MS         25
#define ATTEMPTS_MAX     100
#define LEADERLESS_MS    3000
#define PAUSED_CALLS_MAX 64
#define STARTS_PER_ROUND 64

struct route {
    struct endpoint_conn conn;
    struct list node;           /* in relay.routes or relay.retired */
    struct list reads, streams; /* calls that may leave it: unanswered ones, resumable ones */
    unsigned paused_calls, lasting_calls;
    err reported; /* OK: reachable; ERR_USAGE: nothing is known yet */
};

struct relay {
    struct hub hub;
    struct endpoint_conn_config conn_config;
    struct list routes;  /* one for each endpoint; the first has the next turn */
    struct list retired; /* they take no new calls */
    unsigned route_count;
    relay_report_fn *report;
    struct list waiting; /* calls that need a connection */
};

struct relay_call {
    struct relay *relay;
    struct relay_request request; /* handler NULL: abandoned */
    struct list node;             /* in relay.waiting, route.reads or route.streams */
    struct io_timer timer;        /* ends a delay, or the wait for a connection */
    struct route *route;          /* these two are set while it is sent */
    struct rpc_client_call *rpc;
    unsigned attempts;
    bool answered;
    bool paused;
    bool moving; /* its attempt was cancelled to leave a sick member */
};

/* ---- calls ------------------------------------------------------------------------------ */

static void release(struct relay_call *self)
{
    io_loop_timer_stop(self->relay->hub.loop, &self->timer);
    list_remove(&self->node);
    free(self);
}

static void finish(struct relay_call *self, enum grpc_status status, struct bytes text)
{
    if (self->request.handler)
        self->request.handler->done(self->request.ctx, status, text);
    release(self);
}

static void wait_for_route(struct relay_call *self)
{
    struct hub *hub = &self->relay->hub;
    uint64_t until_ms = self->request.deadline_ms;
    if (self->request.needs_leader && io_loop_now_ms(hub->loop) + LEADERLESS_MS < until_ms)
        until_ms = io_loop_now_ms(hub->loop) + LEADERLESS_MS;
    if (until_ms != UINT64_MAX)
        io_loop_timer_at(hub->loop, &self->timer, until_ms);
    list_push(&self->relay->waiting, &self->node);
    hub_touch(hub);
}

static void on_timer(void *ctx)
{
    struct relay_call *self = ctx;
    if (io_loop_now_ms(self->relay->hub.loop) >= self->request.deadline_ms)
        finish(self, GRPC_DEADLINE_EXCEEDED, BYTES_LIT("context deadline exceeded"));
    else if (list_empty(&self->node))
        wait_for_route(self);
    else
        finish(self, GRPC_UNAVAILABLE, bytes_str(err_text(ERR_NO_LEADER)));
}

static void on_large(void *ctx, struct rpc_client_call *rpc, size_t bytes)
{
    struct relay_call *self = ctx;
    if (self->request.handler->large)
        self->request.handler->large(self->request.ctx, bytes);
}

static void on_message(void *ctx, struct rpc_client_call *rpc, struct bytes message)
{
    struct relay_call *self = ctx;
    self->answered = true;
    if (!self->request.resumable)
        list_remove(&self->node);
    self->request.handler->message(self->request.ctx, message);
}

static bool may_repeat(const struct relay_call *self, enum grpc_status status, bool declined)
{
    if (!self->request.handler || self->answered || status != GRPC_UNAVAILABLE)
        return false;
    if (rpc_client_call_unprocessed(self->rpc))
        return self->attempts < ATTEMPTS_MAX;
    return (self->request.repeatable || declined) && self->attempts <= self->relay->route_count;
}

static void on_closed(void *ctx, struct rpc_client_call *rpc, enum grpc_status status,
                      struct bytes text)
{
    struct relay_call *self = ctx;
    bool declined = health_declined(status, text);
    if ((self->moving && status == GRPC_CANCELLED) || (declined && self->answered)) {
        status = GRPC_UNAVAILABLE;
        text = BYTES_LIT("grpc-proxy: the member does not serve");
    }
    /* A lasting call that reaches its deadline says nothing about its member. */
    if (!rpc_client_call_unprocessed(rpc) && (status == GRPC_UNAVAILABLE || !self->request.lasting))
        health_note_end(&self->route->conn, status);
    self->route->conn.declined |= declined;
    bool repeat = may_repeat(self, status, declined);
    list_remove(&self->node);
    self->moving = false;
    self->route->paused_calls -= self->paused;
    self->route->lasting_calls -= self->request.lasting;
    self->route = NULL;
    self->rpc = NULL;
    if (repeat)
        io_loop_timer_after(self->relay->hub.loop, &self->timer, RETRY_MS);
    else
        finish(self, status, text);
}

static const struct rpc_client_call_handler call_handler = {
    .large = on_large, .message = on_message, .closed = on_closed};

static err send_on(struct relay_call *self, struct route *route, uint64_t now_ms)
{
    const struct relay_request *request = &self->request;
    const struct rpc_client_start start = {.path = request->path,
                                           .metadata = request->metadata,
                                           .metadata_count = request->metadata_count,
                                           .timeout_ms = request->deadline_ms == UINT64_MAX
                                                             ? UINT64_MAX
                                                             : request->deadline_ms - now_ms};
    TRY(rpc_client_call_start(route->conn.rpc, &start, &call_handler, self, &self->rpc));
    rpc_client_call_send(self->rpc, &request->message, 1, !request->keep_open);
    if (self->paused)
        rpc_client_call_pause(self->rpc);
    route->paused_calls += self->paused;
    route->lasting_calls += request->lasting;
    self->route = route;
    self->attempts++;
    health_note_call(&route->conn);
    list_remove(&self->node);
    if (request->repeatable)
        list_push(request->resumable ? &route->streams : &route->reads, &self->node);
    io_loop_timer_stop(self->relay->hub.loop, &self->timer);
    return OK;
}

struct relay_call *relay_call_start(struct relay *self, const struct relay_request *request)
{
    struct relay_call *call = malloc(sizeof(*call));
    CHECK(call && request->handler);
    *call = (struct relay_call){.relay = self, .request = *request};
    list_init(&call->node);
    io_timer_init(&call->timer, on_timer, call);
    if (request->delay_ms)
        io_loop_timer_after(self->hub.loop, &call->timer, request->delay_ms);
    else
        wait_for_route(call);
    return call;
}

bool relay_call_is_sent(const struct relay_call *self)
{
    return self->rpc != NULL;
}

void relay_call_send(struct relay_call *self, struct bytes message)
{
    CHECK(self->request.keep_open);
    if (self->rpc && rpc_client_call_unsent_bytes(self->rpc) == 0)
        rpc_client_call_send(self->rpc, &message, 1, false);
}

void *relay_call_take(struct relay_call *self, struct bytes *ret_message)
{
    return rpc_client_call_take(self->rpc, ret_message);
}

void relay_call_set_paused(struct relay_call *self, bool paused)
{
    if (self->paused == paused)
        return;
    self->paused = paused;
    if (!self->rpc)
        return;
    if (paused) {
        self->route->paused_calls++;
        rpc_client_call_pause(self->rpc);
    } else {
        self->route->paused_calls--;
        rpc_client_call_resume(self->rpc);
    }
    hub_touch(&self->relay->hub);
}

void relay_call_abandon(struct relay_call *self)
{
    if (!self)
        return;
    self->request.handler = NULL;
    if (self->rpc)
        rpc_client_call_cancel(self->rpc);
    else
        release(self);
}

/* ---- routes ----------------------------------------------------------------------------- */

static struct route *route_at(struct list *node)
{
    return LIST_ENTRY(node, struct route, node);
}

static struct route *route_find(struct list *routes, const char *text)
{
    LIST_FOREACH (node, routes)
        if (strcmp(route_at(node)->conn.endpoint.text, text) == 0)
            return route_at(node);
    return NULL;
}

static struct route *route_alloc(void)
{
    struct route *route = calloc(1, sizeof(*route));
    CHECK(route);
    list_init(&route->node);
    list_init(&route->reads);
    list_init(&route->streams);
    route->reported = ERR_USAGE;
    return route;
}

/* NULL if the text is no endpoint. */
static struct route *route_new(struct relay *self, const char *text)
{
    AUTO(endpoint_done) struct endpoint endpoint;
    if (!err_ok(endpoint_parse(bytes_str(text), &endpoint)))
        return NULL;
    struct route *route = route_alloc();
    endpoint.tls |= self->conn_config.tls && !endpoint.plain;
    endpoint_conn_init(&route->conn, &self->hub, &self->conn_config, &endpoint, false);
    hub_touch(&self->hub);
    return route;
}

static void route_free(struct route *route)
{
    list_remove(&route->node);
    endpoint_conn_done(&route->conn);
    free(route);
}

static void route_move(struct route *route, struct list *to)
{
    list_remove(&route->node);
    list_push(to, &route->node);
}

static bool takes_calls(const struct route *route)
{
    return endpoint_conn_usable(&route->conn) && route->paused_calls < PAUSED_CALLS_MAX &&
           route->lasting_calls <= rpc_client_open_max(route->conn.rpc) / 2;
}

static void report_change(struct relay *self, struct route *route)
{
    const struct endpoint_conn *conn = &route->conn;
    bool up = conn->state >= ENDPOINT_CONN_UP;
    err now = up ? OK : conn->failed;
    if ((!up && !conn->failure[0]) || err_is(now, route->reported))
        return;
    route->reported = now;
    self->report(conn->endpoint.text, up ? NULL : conn->failure);
}

static void keep_connected(struct relay *self, struct route *route, uint64_t now_ms)
{
    struct endpoint_conn *conn = &route->conn;
    report_change(self, route);
    if (conn->state >= ENDPOINT_CONN_UP && !takes_calls(route)) {
        struct route *successor = route_alloc();
        endpoint_conn_init_successor(&successor->conn, conn);
        list_push_front(&self->routes, &successor->node);
        route_move(route, &self->retired);
        return;
    }
    endpoint_conn_try_next_address(conn, now_ms);
    if (conn->state == ENDPOINT_CONN_IDLE) {
        if (conn->not_before_ms > now_ms + REDIAL_MS_MAX)
            conn->not_before_ms = now_ms + REDIAL_MS_MAX;
        if (now_ms >= conn->not_before_ms)
            endpoint_conn_connect(conn);
        else
            hub_wake_at(&self->hub, conn->not_before_ms);
    }
    endpoint_conn_check_deadline(conn, now_ms);
}

static bool send_on_next_route(struct relay *self, struct relay_call *call, uint64_t now_ms)
{
    for (enum health_state state = HEALTH_WELL; state <= HEALTH_SILENT; state++)
        LIST_FOREACH (node, &self->routes) {
            struct route *route = route_at(node);
            if (route->conn.health.state == state && takes_calls(route) &&
                err_ok(send_on(call, route, now_ms))) {
                route_move(route, &self->routes);
                return true;
            }
        }
    return false;
}

static void send_waiting(struct relay *self, uint64_t now_ms)
{
    for (unsigned i = 0; i < STARTS_PER_ROUND && !list_empty(&self->waiting); i++) {
        struct relay_call *call = LIST_ENTRY(self->waiting.next, struct relay_call, node);
        if (now_ms >= call->request.deadline_ms)
            list_remove(&call->node); /* its timer is due */
        else if (!send_on_next_route(self, call, now_ms))
            return;
    }
    if (!list_empty(&self->waiting))
        hub_touch(&self->hub);
}

static bool has_better_route(struct relay *self, const struct route *route, bool stream)
{
    LIST_FOREACH (node, &self->routes)
        if (takes_calls(route_at(node)) &&
            health_prefers(&route_at(node)->conn, &route->conn, stream))
            return true;
    return false;
}

static void move_calls(struct list *calls)
{
    for (struct list *node; (node = list_pop(calls));) {
        struct relay_call *call = LIST_ENTRY(node, struct relay_call, node);
        call->moving = true;
        rpc_client_call_cancel(call->rpc);
    }
}

static void leave_sick_members(struct relay *self, struct list *routes)
{
    LIST_FOREACH (node, routes) {
        struct route *route = route_at(node);
        const struct route *probed = route->conn.state == ENDPOINT_CONN_USED_UP
                                         ? route_find(&self->routes, route->conn.endpoint.text)
                                         : route;
        if (probed && has_better_route(self, probed, false))
            move_calls(&route->reads);
        if (probed && has_better_route(self, probed, true))
            move_calls(&route->streams);
    }
}

static void service(void *ctx)
{
    struct relay *self = ctx;
    uint64_t now_ms = io_loop_now_ms(self->hub.loop);
    LIST_FOREACH_SAFE (node, after, &self->routes)
        keep_connected(self, route_at(node), now_ms);
    LIST_FOREACH_SAFE (node, after, &self->retired) {
        struct route *route = route_at(node);
        if (!route->conn.rpc || rpc_client_open_count(route->conn.rpc) == 0)
            route_free(route);
    }
    send_waiting(self, now_ms);
    if (self->route_count > 1 && health_check_all(&self->hub, now_ms)) {
        leave_sick_members(self, &self->routes);
        leave_sick_members(self, &self->retired);
    }
}

bool relay_set_endpoints(struct relay *self, const char *const *endpoints, unsigned count)
{
    struct list named;
    unsigned named_count = 0;
    bool added = false;
    list_init(&named);
    for (unsigned i = 0; i < count; i++) {
        struct route *known = route_find(&self->routes, endpoints[i]);
        struct route *route = known ? known : route_new(self, endpoints[i]);
        if (!route)
            continue;
        route_move(route, &named);
        named_count++;
        added |= !known;
    }
    if (named_count == 0)
        return false;
    bool removed = !list_empty(&self->routes);
    list_append_all(&self->retired, &self->routes);
    list_append_all(&self->routes, &named);
    self->route_count = named_count;
    hub_touch(&self->hub);
    return added || removed;
}

const char *relay_connected_endpoint(const struct relay *self)
{
    /* The hub keeps its connections in the order in which they were made. */
    LIST_FOREACH (node, &self->hub.conns) {
        const struct endpoint_conn *conn = LIST_ENTRY(node, struct endpoint_conn, hub_node);
        if (endpoint_conn_usable(conn))
            return conn->endpoint.text;
    }
    return NULL;
}

struct relay *relay_new(struct io_loop *loop, const struct client_config *config,
                        relay_report_fn *report)
{
    struct relay *self = calloc(1, sizeof(*self));
    CHECK(self);
    struct rpc_limits limits = client_limits_of(config);
    limits.arriving_bytes_max = SIZE_MAX; /* the holder bounds its calls */
    hub_init(&self->hub, loop, &limits, service, self);
    self->conn_config = client_conn_config_of(config);
    self->conn_config.window_bytes = RELAY_WINDOW_BYTES;
    self->report = report;
    list_init(&self->routes);
    list_init(&self->retired);
    list_init(&self->waiting);
    (void)relay_set_endpoints(self, config->endpoints, config->endpoint_count);
    return self;
}

void relay_free(struct relay *self)
{
    CHECK(list_empty(&self->waiting));
    list_append_all(&self->retired, &self->routes);
    LIST_FOREACH_SAFE (node, after, &self->retired)
        route_free(route_at(node));
    hub_done(&self->hub);
    free(self);
}
