#include "proxy/proxy_pages.h"

#include "base/array.h"
#include "base/check.h"
#include "base/metrics.h"
#include "client/page.h"
#include "conns/compressed.h"
#include "conns/profile_page.h"
#include "etcdserverpb.pb-c.h"
#include "io/worker.h"
#include "proxy/own_call.h"
#include "rpc/http_target.h"
#include "wire/binary.h"
#include "wire/json_writer.h"

#include <stdlib.h>

#define TYPE_TEXT        "text/plain; charset=utf-8"
#define TYPE_METRICS     "text/plain; version=0.0.4"
#define FETCH_TIMEOUT_MS 5000
#define WAITERS_MAX      256

struct waiters {
    struct list list;
    unsigned count;
};

struct waiter {
    struct list node;
    struct waiters *among;
    struct http_exchange *exchange;
};

struct metrics_fetch {
    struct io_job job;
    bool under_way; /* the worker owns what follows */
    struct arena arena;
    struct client_page_request request;
    struct client_page page;
    err result;
};

struct proxy_pages {
    struct proxy_context *proxy;
    struct io_workers *worker;
    struct own_call health;
    struct metrics_fetch fetch;
    struct waiters health_waiters, metrics_waiters;
};

static void wait_among(struct waiters *waiters, struct http_exchange *exchange)
{
    if (waiters->count == WAITERS_MAX) {
        http_response(exchange, 429, TYPE_TEXT, BYTES_LIT("Too Many Requests\n"));
        return;
    }
    struct waiter *waiter = malloc(sizeof(*waiter));
    CHECK(waiter);
    *waiter = (struct waiter){.among = waiters, .exchange = exchange};
    list_push(&waiters->list, &waiter->node);
    waiters->count++;
    http_exchange_set_data(exchange, waiter);
}

static void stop_waiting(struct http_exchange *exchange)
{
    struct waiter *waiter = http_exchange_data(exchange);
    http_exchange_set_data(exchange, NULL);
    list_remove(&waiter->node);
    waiter->among->count--;
    free(waiter);
}

static void answer_all(struct waiters *waiters, unsigned status, const char *type,
                       struct bytes body)
{
    auto respond = strcmp(type, TYPE_METRICS) == 0 ? compressed_response : http_response;
    LIST_FOREACH_SAFE (node, after, &waiters->list) {
        struct http_exchange *exchange = LIST_ENTRY(node, struct waiter, node)->exchange;
        stop_waiting(exchange);
        respond(exchange, status, type, body);
    }
}

/* ---- health ----------------------------------------------------------------------------- */

static void on_health(struct own_call *call, const void *response, struct bytes error)
{
    struct proxy_pages *self = LIST_ENTRY(call, struct proxy_pages, health);
    /* With authentication the read is refused, which shows that a member has a leader. */
    bool healthy = response || bytes_equal(error, bytes_str(err_text(ERR_USER_EMPTY))) ||
                   bytes_equal(error, bytes_str(err_text(ERR_PERMISSION_DENIED)));
    struct arena *arena = &self->proxy->scratch;
    const char *reason =
        healthy ? "" : arena_printf(arena, "GET ERROR:%s", arena_copy_str(arena, error));
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = json_writer_of(&body);
    json_begin_object(&json, NULL);
    json_put_text(&json, "health", healthy ? "true" : "false");
    json_put_text(&json, "reason", reason);
    json_end_object(&json);
    answer_all(&self->health_waiters, healthy ? 200 : 503, TYPE_TEXT, buf_bytes(&body));
}

static void serve_health(struct proxy_pages *self, struct http_exchange *exchange)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = field_of_bytes(BYTES_LIT("a"));
    range.count_only = true;
    wait_among(&self->health_waiters, exchange);
    if (!self->health.relayed)
        own_call_start(&self->health, self->proxy, &client_kv_range, &range.base, 0, on_health);
}

/* ---- metrics ---------------------------------------------------------------------------- */

static void fetch_metrics(struct io_job *job)
{
    struct metrics_fetch *fetch = LIST_ENTRY(job, struct metrics_fetch, job);
    fetch->result = client_page_fetch(&fetch->request, &fetch->arena, &fetch->page);
}

static void on_fetched(struct io_job *job)
{
    struct proxy_pages *self = LIST_ENTRY(job, struct proxy_pages, fetch.job);
    const struct client_page *page = &self->fetch.page;
    if (err_ok(self->fetch.result))
        answer_all(&self->metrics_waiters, page->status, TYPE_METRICS, page->body);
    else
        answer_all(&self->metrics_waiters, 500, TYPE_TEXT, bytes_str(page->failure));
    arena_done(&self->fetch.arena);
    self->fetch.under_way = false;
}

static void serve_member_metrics(struct proxy_pages *self, struct http_exchange *exchange)
{
    const struct client_config *members = &self->proxy->config.members;
    const char *endpoint = relay_connected_endpoint(self->proxy->relay);
    struct metrics_fetch *fetch = &self->fetch;
    wait_among(&self->metrics_waiters, exchange);
    if (fetch->under_way)
        return;
    *fetch = (struct metrics_fetch){
        .job = {.work = fetch_metrics, .done = on_fetched, .loop = self->proxy->loop},
        .under_way = true,
        .request = {.path = "/metrics",
                    .method = "GET",
                    .timeout_ms = FETCH_TIMEOUT_MS,
                    .tls = members->tls}};
    arena_init(&fetch->arena, 4096);
    fetch->request.base =
        arena_copy_str(&fetch->arena, bytes_str(endpoint ? endpoint : members->endpoints[0]));
    io_workers_post(self->worker, &fetch->job);
}

static void serve_own_metrics(struct proxy_pages *self, struct http_exchange *exchange)
{
    AUTO(buf_done) struct buf text = {0};
    CHECK(err_ok(metrics_text(&text)));
    compressed_response(exchange, 200, TYPE_METRICS, buf_bytes(&text));
}

/* ---- routing ---------------------------------------------------------------------------- */

static const struct {
    const char *path;
    void (*serve)(struct proxy_pages *self, struct http_exchange *exchange);
} pages[] = {
    {"/health", serve_health},
    {"/proxy/health", serve_health},
    {"/metrics", serve_member_metrics},
    {"/proxy/metrics", serve_own_metrics},
};

static bool is_profile(const struct http_exchange *exchange)
{
    return bytes_has_prefix(http_exchange_target(exchange), BYTES_LIT(PROFILE_PAGE_PATH));
}

void proxy_pages_closed(struct http_exchange *exchange)
{
    if (!http_exchange_data(exchange))
        return;
    if (is_profile(exchange))
        profile_page_free(http_exchange_data(exchange));
    else
        stop_waiting(exchange);
}

void proxy_pages_serve(struct proxy_pages *self, struct http_exchange *exchange)
{
    struct bytes path = http_target_path(http_exchange_target(exchange));
    if (self->proxy->config.pprof && is_profile(exchange)) {
        http_exchange_set_data(exchange, profile_page_serve(self->proxy->loop, exchange));
        return;
    }
    for (size_t i = 0; i < COUNT(pages); i++) {
        if (!bytes_equal(path, bytes_str(pages[i].path)))
            continue;
        if (bytes_equal(http_exchange_method(exchange), BYTES_LIT("GET"))) {
            pages[i].serve(self, exchange);
        } else {
            const struct http_header allow = {BYTES_LIT("Allow"), BYTES_LIT("GET")};
            http_response_begin(exchange, 405, &allow, 1, 0);
            http_response_end(exchange);
        }
        return;
    }
    http_response(exchange, 404, TYPE_TEXT, BYTES_LIT("404 page not found\n"));
}

err proxy_pages_new(struct proxy_context *proxy, struct proxy_pages **ret_pages)
{
    struct io_workers *worker;
    TRY(io_workers_new(1, &worker));
    struct proxy_pages *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct proxy_pages){.proxy = proxy, .worker = worker};
    list_init(&self->health_waiters.list);
    list_init(&self->metrics_waiters.list);
    if (proxy->config.pprof)
        profile_page_enable();
    *ret_pages = self;
    return OK;
}

void proxy_pages_free(struct proxy_pages *self)
{
    own_call_stop(&self->health);
    io_workers_free(self->worker);
    io_loop_run_tasks(self->proxy->loop);
    free(self);
}
