#include "client/page.h"

#include "base/check.h"
#include "client/endpoint_conn.h"
#include "tls/socket.h"

#include <stdlib.h>

struct client_pages {
    struct hub hub;
    struct list calls;
};

struct client_page_call {
    struct list node;
    struct endpoint_conn_config config;
    struct endpoint_conn conn;
    struct arena *arena;
    const struct client_page_request *request;
    const struct client_page_handler *handler;
    void *ctx;
    uint64_t deadline_ms;
    struct client_page page;
    err result;
    bool looking_up;
    bool started; /* the fetch */
    bool headed;  /* the response has begun */
    bool over;
};

static void end(struct client_page_call *self, err result, const char *failure)
{
    if (self->over)
        return;
    self->over = true;
    self->result = result;
    if (!err_ok(result))
        self->page.failure = arena_copy_str(self->arena, bytes_str(failure));
    hub_touch(self->conn.hub);
}

static void on_response(void *ctx, struct http_fetch *fetch, unsigned status)
{
    struct client_page_call *self = ctx;
    self->headed = true;
    self->page.status = status;
    if (self->request->header)
        self->page.header =
            arena_copy(self->arena, http_fetch_header(fetch, self->request->header));
    if (self->handler->head && !self->over)
        self->handler->head(self->ctx, fetch);
}

static void on_body(void *ctx, struct http_fetch *fetch, struct bytes piece)
{
    struct client_page_call *self = ctx;
    if (!self->handler->piece)
        self->page.body = arena_copy(self->arena, piece);
    else if (!self->over)
        self->handler->piece(self->ctx, piece);
}

static const char *fetch_failure(err e)
{
    switch (e.code) {
    case ERR_CLOSED_:
        return "EOF";
    case ERR_TIMED_OUT_:
        return "context deadline exceeded";
    default:
        return err_text(e);
    }
}

static void on_closed(void *ctx, struct http_fetch *fetch, err result)
{
    struct client_page_call *self = ctx;
    const char *tls_failure = tls_socket_failure(&self->conn.socket);
    end(self, result, tls_failure ? tls_failure : fetch_failure(result));
}

static void start(struct client_page_call *self, uint64_t now_ms)
{
    static const struct http_fetch_handler handler = {
        .response = on_response, .body = on_body, .closed = on_closed};
    const struct client_page_request *request = self->request;
    struct http_header headers[2];
    unsigned count = 0;
    if (request->content_type)
        headers[count++] =
            (struct http_header){BYTES_LIT("content-type"), bytes_str(request->content_type)};
    if (request->authorization)
        headers[count++] =
            (struct http_header){BYTES_LIT("authorization"), bytes_str(request->authorization)};
    const struct http_fetch_start fetch = {
        .method = bytes_str(request->method),
        .target = bytes_str(request->path),
        .headers = headers,
        .header_count = count,
        .body = request->body,
        .collect_bytes_max = self->handler->piece ? 0 : CLIENT_PAGE_BYTES_MAX,
        .timeout_ms = request->waits ? UINT64_MAX : self->deadline_ms - now_ms,
    };
    struct http_fetch *started;
    self->started = self->page.sent = true;
    err e = http_fetch_start(self->conn.rpc, &fetch, &handler, self, &started);
    if (!err_ok(e))
        end(self, e, "EOF");
}

static void advance(struct client_page_call *self, uint64_t now_ms)
{
    /* The time begins after the lookup, which the resolver limits. */
    if (self->looking_up)
        self->deadline_ms = now_ms + self->request->timeout_ms;
    self->looking_up = self->conn.state == ENDPOINT_CONN_LOOKUP;
    endpoint_conn_check_deadline(&self->conn, now_ms);
    if (self->started && !self->headed && now_ms >= self->deadline_ms)
        end(self, ERR_TIMED_OUT, fetch_failure(ERR_TIMED_OUT));
    else if (!self->started && now_ms >= self->deadline_ms)
        end(self, ERR_TIMED_OUT,
            self->conn.failure[0] ? self->conn.failure : fetch_failure(ERR_TIMED_OUT));
    else if (endpoint_conn_usable(&self->conn) && !self->started)
        start(self, now_ms);
    else if (self->conn.state == ENDPOINT_CONN_IDLE && self->conn.failure[0])
        end(self, self->conn.failed, self->conn.failure);
    if (!self->headed)
        hub_wake_at(self->conn.hub, self->deadline_ms);
}

static void finish(struct client_page_call *self)
{
    list_remove(&self->node);
    endpoint_conn_done(&self->conn);
    self->handler->done(self->ctx, self->result, &self->page);
    free(self);
}

static void service(void *ctx)
{
    struct client_pages *self = ctx;
    LIST_FOREACH_SAFE (node, after, &self->calls) {
        struct client_page_call *call = LIST_ENTRY(node, struct client_page_call, node);
        if (call->over)
            finish(call);
        else
            advance(call, io_loop_now_ms(self->hub.loop));
    }
}

struct client_pages *client_pages_new(struct io_loop *loop)
{
    const struct rpc_limits limits = rpc_limits_default();
    struct client_pages *self = malloc(sizeof(*self));
    CHECK(self);
    hub_init(&self->hub, loop, &limits, service, self);
    list_init(&self->calls);
    return self;
}

void client_pages_free(struct client_pages *self)
{
    service(self);
    CHECK(list_empty(&self->calls));
    hub_done(&self->hub);
    free(self);
}

struct client_page_call *client_page_start(struct client_pages *pages,
                                           const struct client_page_request *request,
                                           struct arena *arena,
                                           const struct client_page_handler *handler, void *ctx)
{
    struct client_page_call *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct client_page_call){
        .config = {.protocol = RPC_CLIENT_HTTP1,
                   .tls = request->tls,
                   .tunnels = request->tunnels,
                   .user_agent = request->user_agent ? bytes_str(request->user_agent) : BYTES_NONE,
                   .dial_timeout_ms = request->timeout_ms},
        .arena = arena,
        .request = request,
        .handler = handler,
        .ctx = ctx,
        .deadline_ms = io_loop_now_ms(pages->hub.loop) + request->timeout_ms,
    };
    struct endpoint endpoint;
    err e = endpoint_parse(bytes_str(request->base), &endpoint);
    endpoint.tls |= request->tls && !endpoint.plain;
    endpoint_conn_init(&self->conn, &pages->hub, &self->config, &endpoint, !err_ok(e));
    list_push(&pages->calls, &self->node);
    if (err_ok(e))
        endpoint_conn_connect(&self->conn);
    else
        end(self, e, arena_printf(arena, "parse \"%s\": no address with a port", request->base));
    self->looking_up = self->conn.state == ENDPOINT_CONN_LOOKUP;
    hub_touch(&pages->hub);
    return self;
}

void client_page_cancel(struct client_page_call *self)
{
    end(self, ERR_CLOSED, "context canceled");
}

struct waiter {
    struct io_loop *loop;
    struct client_page *page;
    err result;
};

static void on_done(void *ctx, err result, const struct client_page *page)
{
    struct waiter *waiter = ctx;
    waiter->result = result;
    *waiter->page = *page;
    io_loop_stop(waiter->loop);
}

err client_page_fetch(const struct client_page_request *request, struct arena *arena,
                      struct client_page *ret_page)
{
    static const struct client_page_handler handler = {.done = on_done};
    struct waiter waiter = {.page = ret_page};
    *ret_page = (struct client_page){.failure = "cannot start the event loop"};
    TRY(io_loop_new(&waiter.loop));
    struct client_pages *pages = client_pages_new(waiter.loop);
    (void)client_page_start(pages, request, arena, &handler, &waiter);
    io_loop_run(waiter.loop);
    client_pages_free(pages);
    io_loop_run_once(waiter.loop, 0);
    io_loop_free(waiter.loop);
    return waiter.result;
}
