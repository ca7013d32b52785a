/* The pages /version, /metrics and /debug/vars. */
#include "api/services.h"

#include "base/array.h"
#include "base/check.h"
#include "base/etcd_version.h"
#include "base/metrics.h"
#include "conns/compressed.h"
#include "front/pages.h"
#include "state/version_page.h"

/* The metrics page is written in slices of this size, so that other requests need not wait. */
#define METRICS_SLICE_BYTES ((size_t)16 << 10)
/* A page that is to be compressed is whole in memory first. Further scrapes get theirs plain. */
#define COMPRESSING_MAX 4
#define METRICS_TYPE    "text/plain; version=0.0.4; charset=utf-8"

struct scrape {
    struct metrics_page page;
    struct buf text; /* if it is to be compressed */
    bool compresses;
};

static atomic_uint compressing_count;

static void serve_version(struct request *request, struct bytes request_body)
{
    const struct replica_view *view = front_view(request->front);
    struct buf body = {0};
    err e = version_page_write(ETCD_VERSION, view->version, view->storage_version, &body);
    pages_answer_buf(request, 200, "application/json", &body, e);
}

/* The metrics that etcd keeps about the metrics page itself. */
static struct metric pages_under_way = {.name = "promhttp_metric_handler_requests_in_flight",
                                        .help = "Scrapes in progress.",
                                        .kind = METRIC_GAUGE};
#define PAGES(code)                                    \
    {.name = "promhttp_metric_handler_requests_total", \
     .help = "Scrapes by HTTP status.",                \
     .kind = METRIC_COUNTER,                           \
     .labels = "code=\"" code "\""}
static struct metric pages_made = PAGES("200");
static struct metric pages_failed = PAGES("500");
static struct metric pages_refused = PAGES("503");

static void register_metrics(void)
{
    struct metric *all[] = {&pages_under_way, &pages_made, &pages_failed, &pages_refused};
    for (size_t i = 0; i < COUNT(all); i++)
        metric_register(all[i]);
}

static void compressing_end(struct scrape *self)
{
    buf_done(&self->text);
    if (self->compresses)
        atomic_fetch_sub(&compressing_count, 1);
    self->compresses = false;
}

static void metrics_release(struct request *request)
{
    struct scrape *self = request->data;
    metrics_page_done(&self->page);
    compressing_end(self);
    metric_add(&pages_under_way, -1);
}

static bool compressed_slice(struct request *request)
{
    struct scrape *self = request->data;
    bool more;
    CHECK(err_ok(metrics_page_put(&self->page, &self->text, METRICS_SLICE_BYTES, &more)));
    if (more)
        return true;
    compressed_response(request->exchange, 200, METRICS_TYPE, buf_bytes(&self->text));
    compressing_end(self);
    request->state = REQUEST_ANSWERED;
    metric_add(&pages_made, 1);
    return false;
}

/* Writes one slice, unless the client is behind. */
static bool metrics_slice(struct request *request)
{
    if (!http_exchange_writable(request->exchange)) {
        list_remove(&request->node);
        return true;
    }
    struct scrape *self = request->data;
    struct buf piece AUTO(buf_done);
    bool more;
    buf_init(&piece, 0);
    CHECK(err_ok(metrics_page_put(&self->page, &piece, METRICS_SLICE_BYTES, &more)));
    http_response_body(request->exchange, buf_bytes(&piece));
    if (more)
        return true;
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
    metric_add(&pages_made, 1);
    return false;
}

static void serve_metrics(struct request *request, struct bytes request_body)
{
    struct http_header type = {BYTES_LIT("Content-Type"), BYTES_LIT(METRICS_TYPE)};
    struct scrape *self = ARENA_NEW(&request->arena, struct scrape);
    metric_add(&pages_under_way, 1);
    metrics_page_begin(&self->page);
    request->data = self;
    request->release = metrics_release;
    self->compresses = compressed_is_accepted(request->exchange);
    if (self->compresses && atomic_fetch_add(&compressing_count, 1) < COMPRESSING_MAX) {
        front_add_job(request, compressed_slice);
        return;
    }
    compressing_end(self);
    http_response_begin(request->exchange, 200, &type, 1, HTTP_LENGTH_UNKNOWN);
    front_add_job(request, metrics_slice);
}

static void serve_vars(struct request *request, struct bytes request_body)
{
    struct buf body;
    buf_init(&body, 4096);
    err e = buf_printf(&body, "{\n\"cmdline\": [\"etcd\"]\n}\n");
    pages_answer_buf(request, 200, "application/json; charset=utf-8", &body, e);
}

static const struct page pages[] = {
    {.path = "/version", .serve = serve_version, .rule = AUTH_RULE_OPEN, .allow = "GET"},
    {.path = "/metrics", .serve = serve_metrics, .rule = AUTH_RULE_OPEN, .on_metrics = true},
    {.path = "/debug/vars", .serve = serve_vars, .rule = AUTH_RULE_OPEN, .allow = "GET"},
    {0},
};

const struct service info_pages_service = {
    .pages = pages,
    .register_metrics = register_metrics,
};
