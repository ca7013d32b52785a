#include "status/status_page.h"

#include "front/gateway.h"
#include "front/pages.h"
#include "status/report.h"

#include <status_files.h> /* generated: page_html, page_css, page_js */

#define REPORT_BYTES_MAX ((size_t)4 << 20)

/* The page shows names that users chose, and holds a token. So it may load nothing from elsewhere,
 * run no inline script, assign no HTML, and appear in no frame. */
#define SECURITY_POLICY                                                                            \
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; " \
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "                                \
    "require-trusted-types-for 'script'"

static void answer(struct request *request, unsigned status, const char *header, const char *value,
                   struct bytes body)
{
    const struct http_header headers[] = {
        {bytes_str(header), bytes_str(value)},
        {BYTES_LIT("Content-Security-Policy"), BYTES_LIT(SECURITY_POLICY)},
        {BYTES_LIT("X-Content-Type-Options"), BYTES_LIT("nosniff")},
        {BYTES_LIT("Cache-Control"), BYTES_LIT("no-store")},
    };
    http_response_begin(request->exchange, status, headers, sizeof(headers) / sizeof(headers[0]),
                        body.len);
    http_response_body(request->exchange, body);
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
}

/* All links are relative, so that the page also works below a reverse proxy's path. */
static void serve_redirect(struct request *request, struct bytes body)
{
    answer(request, 302, "Location", "status/", BYTES_LIT("See status/\n"));
}

static void serve_html(struct request *request, struct bytes body)
{
    answer(request, 200, "Content-Type", "text/html; charset=utf-8",
           bytes_of(page_html, sizeof(page_html)));
}

static void serve_css(struct request *request, struct bytes body)
{
    answer(request, 200, "Content-Type", "text/css", bytes_of(page_css, sizeof(page_css)));
}

static void serve_js(struct request *request, struct bytes body)
{
    answer(request, 200, "Content-Type", "text/javascript", bytes_of(page_js, sizeof(page_js)));
}

/* Every kind of refusal is a 401, at which the page asks for a password. */
static void fail_data(struct request *request, err e)
{
    if (err_is(e, ERR_TIMEOUT) || err_is(e, ERR_DECLINED))
        answer(request, 503, "Content-Type", PAGE_TEXT_PLAIN,
               BYTES_LIT("This member has not caught up with a majority\n"));
    else
        answer(request, 401, "WWW-Authenticate", "Bearer", BYTES_LIT("Sign in first\n"));
}

static void serve_data(struct request *request, struct bytes body)
{
    const struct replica_view *view = front_view(request->front);
    struct buf report AUTO(buf_done);
    buf_init(&report, REPORT_BYTES_MAX);
    err e = status_report_put(view, &report);
    if (e.code)
        pages_answer(request, 500, PAGE_TEXT_PLAIN, bytes_str(err_text(e)));
    else
        answer(request, 200, "Content-Type", "application/json", buf_bytes(&report));
}

/* A path of the page's own, because signing in must work with --enable-grpc-gateway=false. */
static void serve_login(struct request *request, struct bytes body)
{
    request->path = BYTES_LIT("/v3/auth/authenticate");
    gateway_serve(request, body);
}

static const struct page pages[] = {
    {.path = "/status", .serve = serve_redirect, .allow = "GET", .rule = AUTH_RULE_OPEN},
    {.path = "/status/", .serve = serve_html, .allow = "GET", .rule = AUTH_RULE_OPEN},
    {.path = "/status/page.css", .serve = serve_css, .allow = "GET", .rule = AUTH_RULE_OPEN},
    {.path = "/status/page.js", .serve = serve_js, .allow = "GET", .rule = AUTH_RULE_OPEN},
    {.path = "/status/data",
     .serve = serve_data,
     .fail = fail_data,
     .allow = "GET",
     .rule = AUTH_RULE_IDENTIFIED},
    {.path = "/status/login", .serve = serve_login, .rule = AUTH_RULE_OPEN},
    {0},
};

const struct service status_page_service = {.pages = pages};
