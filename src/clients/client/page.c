#include "client/page.h"

#include "client/endpoint_conn.h"
#include "tls/socket.h"

#include <string.h>

struct get {
    struct hub hub;
    struct endpoint_conn conn;
    struct arena *arena;
    const struct client_page_request *request;
    uint64_t deadline_ms;
    struct client_page page;
    err result;
    bool looking_up;
    bool started; /* the fetch */
    bool headed;  /* the response has begun */
    bool over;
};

static void get_end(struct get *self, err result, const char *failure)
{
    if (self->over)
        return;
    self->over = true;
    self->result = result;
    if (!err_ok(result))
        self->page.failure = arena_copy_str(self->arena, bytes_str(failure));
    io_loop_stop(self->hub.loop);
}

static void on_response(void *ctx, struct http_fetch *fetch, unsigned status)
{
    struct get *self = ctx;
    self->headed = true;
    self->page.status = status;
    if (self->request->header)
        self->page.header =
            arena_copy(self->arena, http_fetch_header(fetch, self->request->header));
}

static void on_body(void *ctx, struct http_fetch *fetch, struct bytes piece)
{
    struct get *self = ctx;
    self->page.body = arena_copy(self->arena, piece);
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
    struct get *self = ctx;
    const char *tls_failure = tls_socket_failure(&self->conn.socket);
    get_end(self, result, tls_failure ? tls_failure : fetch_failure(result));
}

static void start(struct get *self, uint64_t now_ms)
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
        .collect_bytes_max = CLIENT_PAGE_BYTES_MAX,
        .timeout_ms = request->waits ? UINT64_MAX : self->deadline_ms - now_ms,
    };
    struct http_fetch *started;
    self->started = self->page.sent = true;
    err e = http_fetch_start(self->conn.rpc, &fetch, &handler, self, &started);
    if (!err_ok(e))
        get_end(self, e, "EOF");
}

static void service(void *ctx)
{
    struct get *self = ctx;
    uint64_t now_ms = io_loop_now_ms(self->hub.loop);
    if (self->over)
        return;
    /* The time begins after the lookup, which the resolver limits. */
    if (self->looking_up)
        self->deadline_ms = now_ms + self->request->timeout_ms;
    self->looking_up = self->conn.state == ENDPOINT_CONN_LOOKUP;
    endpoint_conn_check_deadline(&self->conn, now_ms);
    if (self->started && !self->headed && now_ms >= self->deadline_ms)
        get_end(self, ERR_TIMED_OUT, fetch_failure(ERR_TIMED_OUT));
    else if (!self->started && now_ms >= self->deadline_ms)
        get_end(self, ERR_TIMED_OUT,
                self->conn.failure[0] ? self->conn.failure : fetch_failure(ERR_TIMED_OUT));
    else if (endpoint_conn_usable(&self->conn) && !self->started)
        start(self, now_ms);
    else if (self->conn.state == ENDPOINT_CONN_IDLE && self->conn.failure[0])
        get_end(self, self->conn.failed, self->conn.failure);
    if (!self->headed)
        hub_wake_at(&self->hub, self->deadline_ms);
}

static err get_run(struct io_loop *loop, struct endpoint *endpoint, struct get *self)
{
    const struct rpc_limits limits = rpc_limits_default();
    const char *user_agent = self->request->user_agent;
    const struct endpoint_conn_config config = {
        .protocol = RPC_CLIENT_HTTP1,
        .tls = self->request->tls,
        .user_agent = user_agent ? bytes_str(user_agent) : BYTES_NONE,
        .dial_timeout_ms = self->request->timeout_ms,
    };
    self->deadline_ms = io_loop_now_ms(loop) + self->request->timeout_ms;
    hub_init(&self->hub, loop, &limits, service, self);
    endpoint_conn_init(&self->conn, &self->hub, &config, endpoint, false);
    endpoint_conn_connect(&self->conn);
    self->looking_up = self->conn.state == ENDPOINT_CONN_LOOKUP;
    hub_touch(&self->hub);
    while (!self->over)
        io_loop_run(loop);
    endpoint_conn_done(&self->conn);
    hub_done(&self->hub);
    return self->result;
}

err client_page_fetch(const struct client_page_request *request, struct arena *arena,
                      struct client_page *ret_page)
{
    struct endpoint AUTO(endpoint_done) endpoint;
    struct get self = {.arena = arena, .request = request};
    struct io_loop *loop = NULL;
    err e = endpoint_parse(bytes_str(request->base), &endpoint);
    *ret_page = (struct client_page){0};
    if (!err_ok(e))
        ret_page->failure =
            arena_printf(arena, "parse \"%s\": no address with a port", request->base);
    TRY(e);
    endpoint.tls |= request->tls && !endpoint.plain;
    TRY(io_loop_new(&loop));
    e = get_run(loop, &endpoint, &self);
    io_loop_run_once(loop, 0);
    io_loop_free(loop);
    *ret_page = self.page;
    return e;
}
