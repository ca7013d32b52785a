/* One request of the browser on its way to a member:
 *
 *     start ─> [log in] ─> fetch ─> head, pieces ─> end
 *                 ▲          │
 *                 └──────────┘  once, if etcdctl's token is no longer valid
 *
 * Of the browser's headers only Authorization passes. etcdctl's token never reaches the browser.
 *
 * The dashboard never moves to another member by itself. Reports, events and problems are each
 * member's own. */
#include "base/check.h"
#include "base/clock.h"
#include "etcdctl/dashboard.h"
#include "etcdserverpb.pb-c.h"
#include "rpc/client.h"
#include "rpc/http_target.h"
#include "wire/json_writer.h"

#include <stdlib.h>

#define ARENA_BYTES    4096
#define ANSWER_MS      60000 /* the page's own longest timeout */
#define LOGIN_MS_MAX   8000  /* the page gives up on its overview after 10 s */
#define LOGIN_PAUSE_MS 15000
/* A browser that falls this far behind a watch is disconnected. */
#define UNSENT_BYTES_MAX ((size_t)32 << 20)
#define NO_VALID_TOKEN   "refused"
#define TYPE_JSON        "application/json"

struct relay {
    struct client_pages *pages;
    struct dashboard_member *member;
    struct http_exchange *exchange; /* NULL once it has closed */
    struct client_page_call *call;  /* the login or the fetch; its end may free the relay */
    struct client_page_request request, login;
    struct arena arena;
    struct buf refusal;   /* a body that is held back, because a new login may help */
    bool sends_own_token; /* etcdctl's, and not one of the page's */
    bool may_log_in;
    bool is_document; /* the page itself, so no script is there to show an error */
};

/* The address holds the secret, so it must reach neither a cache nor another site. */
static void begin_answer(struct http_exchange *exchange, unsigned status, struct bytes type,
                         struct bytes policy)
{
    const struct http_header headers[] = {
        {BYTES_LIT("Content-Type"), type.len ? type : BYTES_LIT(TYPE_JSON)},
        {BYTES_LIT("Content-Security-Policy"),
         policy.len ? policy : BYTES_LIT("default-src 'none'; frame-ancestors 'none'")},
        {BYTES_LIT("X-Content-Type-Options"), BYTES_LIT("nosniff")},
        {BYTES_LIT("Referrer-Policy"), BYTES_LIT("no-referrer")},
        {BYTES_LIT("Cache-Control"), BYTES_LIT("no-store")},
    };
    http_response_begin(exchange, status, headers, COUNT(headers), HTTP_LENGTH_UNKNOWN);
}

void dashboard_refuse(struct http_exchange *exchange, unsigned status, const char *message)
{
    AUTO(buf_done) struct buf body = {0};
    CHECK(err_ok(json_write_pair("message", message, WIRE_JSON_GATEWAY, &body)));
    CHECK(err_ok(buf_append(&body, BYTES_LIT("\n"))));
    begin_answer(exchange, status, BYTES_NONE, BYTES_NONE);
    http_response_body(exchange, buf_bytes(&body));
    http_response_end(exchange);
}

static void put_escaped(struct buf *out, const char *before, const char *text)
{
    CHECK(err_ok(buf_append(out, bytes_str(before))));
    for (; *text; text++)
        CHECK(err_ok(buf_printf(out, strchr("<>&\"'", *text) ? "&#%d;" : "%c", *text)));
}

void dashboard_offer_members(struct http_exchange *exchange, unsigned status, const char *failure,
                             const struct dashboard_member *first, bool skips_first)
{
    AUTO(buf_done) struct buf page = {0};
    put_escaped(&page,
                "<!doctype html><html lang=\"en\"><title>No answer · Coracle</title>\n"
                "<meta name=\"color-scheme\" content=\"light dark\">\n"
                "<meta name=\"viewport\" content=\"width=device-width\">\n"
                "<h1>No answer</h1><p>",
                failure);
    put_escaped(&page, skips_first ? ". <a href=\"\">Try again</a>." : ".", "");
    put_escaped(
        &page,
        "\n<p>The dashboard shows the members that etcdctl's <code>--endpoints</code> names.", "");
    /* The address is /SECRET/, perhaps with HOST:PORT or HOST:PORT/. */
    struct bytes rest = bytes_skip(http_target_path(http_exchange_target(exchange)), 1);
    (void)http_list_take(&rest, '/');
    bool has_folder = rest.len && memchr(rest.data, '/', rest.len);
    const struct dashboard_member *other = first;
    do {
        if (other != first || !skips_first) {
            put_escaped(&page, has_folder ? "\n<p><a href=\"../" : "\n<p><a href=\"./",
                        other->authority);
            put_escaped(&page, "/\">", other->authority);
            put_escaped(&page, "</a>", "");
        }
        other = other->next;
    } while (other != first);
    begin_answer(exchange, status, BYTES_LIT("text/html; charset=utf-8"), BYTES_NONE);
    http_response_body(exchange, buf_bytes(&page));
    http_response_end(exchange);
}

/* ---- etcdctl's login -------------------------------------------------------------------- */

static struct client_page_request login_request(const struct dashboard_member *member)
{
    struct client_page_request request = member->request;
    request.method = "POST";
    request.path = "/status/login";
    request.content_type = TYPE_JSON;
    request.body = member->credentials;
    return request;
}

/* After a failure, requests go without a token for a while, so that they do not all wait for a
 * login that needs a quorum. A certificate then still opens the overview, unless the password was
 * wrong. */
static void take_login(struct dashboard_member *member, const struct client_page *page,
                       struct arena *arena)
{
    ProtobufCMessage *response;
    member->is_login_refused = strstr(arena_copy_str(arena, page->body), err_text(ERR_AUTH_FAILED));
    if (page->status != 200 ||
        !err_ok(wire_json_parse(&etcdserverpb__authenticate_response__descriptor, page->body, arena,
                                NULL, &response, NULL))) {
        member->login_not_before_ms = page->sent ? clock_mono_ms() + LOGIN_PAUSE_MS : 0;
        return;
    }
    free(member->token);
    member->token = strdup(((const Etcdserverpb__AuthenticateResponse *)response)->token);
    CHECK(member->token);
}

bool dashboard_member_log_in(struct dashboard_member *self, struct arena *arena)
{
    const struct client_page_request request = login_request(self);
    struct client_page page;
    err e = client_page_fetch(&request, arena, &page);
    take_login(self, &page, arena);
    return e.code || !self->is_login_refused;
}

/* ---- the relay -------------------------------------------------------------------------- */

static void proceed(struct relay *self);

static void relay_free(struct relay *self)
{
    if (self->exchange)
        http_exchange_set_data(self->exchange, NULL);
    buf_done(&self->refusal);
    arena_wipe(&self->arena);
    arena_done(&self->arena);
    free(self);
}

static void on_login(void *ctx, err result, const struct client_page *page)
{
    struct relay *self = ctx;
    if (!self->exchange) {
        relay_free(self);
        return;
    }
    take_login(self->member, page, &self->arena);
    proceed(self);
}

static void on_head(void *ctx, const struct http_fetch *fetch)
{
    struct relay *self = ctx;
    unsigned status = http_fetch_status(fetch);
    if ((status != 400 && status != 401) || !self->may_log_in || !self->request.authorization)
        begin_answer(self->exchange, status, http_fetch_header(fetch, "content-type"),
                     http_fetch_header(fetch, "content-security-policy"));
}

static void on_piece(void *ctx, struct bytes piece)
{
    struct relay *self = ctx;
    if (http_exchange_unsent_bytes(self->exchange) + self->refusal.len > UNSENT_BYTES_MAX)
        client_page_cancel(self->call);
    else if (http_response_has_begun(self->exchange))
        http_response_body(self->exchange, piece);
    else
        CHECK(err_ok(buf_append(&self->refusal, piece)));
}

/* Any change of users or roles outdates a JWT, and members answer that with 400. */
static bool blames_token(struct relay *self, unsigned status)
{
    return status == 401 || strstr(arena_copy_str(&self->arena, buf_bytes(&self->refusal)),
                                   err_text(ERR_AUTH_OLD_REVISION));
}

static void on_fetched(void *ctx, err result, const struct client_page *page)
{
    struct relay *self = ctx;
    struct http_exchange *exchange = self->exchange;
    if (!exchange || http_exchange_over(exchange)) {
        /* the browser has left */
    } else if (http_response_has_begun(exchange)) {
        (result.code ? http_exchange_abort : http_response_end)(exchange);
    } else if (result.code) {
        const char *failure = arena_printf(&self->arena, "No answer from %s: %s",
                                           self->member->authority, page->failure);
        if (self->is_document)
            dashboard_offer_members(exchange, 502, failure, self->member, true);
        else
            dashboard_refuse(exchange, 502, failure);
    } else if (blames_token(self, page->status)) {
        free(TAKE(self->member->token));
        proceed(self);
        return;
    } else {
        begin_answer(exchange, page->status, BYTES_NONE, BYTES_NONE);
        http_response_body(exchange, buf_bytes(&self->refusal));
        http_response_end(exchange);
    }
    relay_free(self);
}

static void proceed(struct relay *self)
{
    static const struct client_page_handler logging_in = {.done = on_login};
    static const struct client_page_handler fetching = {on_head, on_piece, on_fetched};
    const struct dashboard_member *member = self->member;
    if (self->may_log_in && !member->token && clock_mono_ms() >= member->login_not_before_ms) {
        self->may_log_in = false;
        self->login = login_request(member);
        if (self->login.timeout_ms > LOGIN_MS_MAX)
            self->login.timeout_ms = LOGIN_MS_MAX;
        self->call = client_page_start(self->pages, &self->login, &self->arena, &logging_in, self);
        return;
    }
    if (self->sends_own_token && member->token) {
        self->request.authorization = arena_copy_str(&self->arena, bytes_str(member->token));
    } else if (self->sends_own_token) {
        /* Without a token, the member would serve the certificate's user in place of ours. */
        self->request.authorization = member->is_login_refused ? NO_VALID_TOKEN : NULL;
        self->may_log_in = false;
    }
    self->call = client_page_start(self->pages, &self->request, &self->arena, &fetching, self);
}

void dashboard_relay_start(struct client_pages *pages, struct dashboard_member *member,
                           struct http_exchange *exchange, struct bytes target, struct bytes body)
{
    struct relay *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct relay){
        .pages = pages, .member = member, .exchange = exchange, .request = member->request};
    struct arena *arena = &self->arena;
    struct client_page_request *request = &self->request;
    struct bytes authorization = http_exchange_header(exchange, "authorization");
    arena_init(arena, ARENA_BYTES);
    request->path = arena_printf(arena, "/status/%s", arena_copy_str(arena, target));
    self->is_document = http_target_path(target).len == 0;
    if (!self->is_document) /* that keeps --command-timeout, as at the start */
        request->timeout_ms = ANSWER_MS;
    request->waits = true;
    if (bytes_equal(http_exchange_method(exchange), BYTES_LIT("POST"))) {
        request->method = "POST";
        request->content_type = TYPE_JSON;
        request->body = arena_copy(arena, body);
    } else if (authorization.len) {
        request->authorization = arena_copy_str(arena, authorization);
    } else {
        self->sends_own_token = true;
        self->may_log_in = member->credentials.len > 0;
    }
    http_exchange_set_data(exchange, self);
    proceed(self);
}

void dashboard_relay_closed(struct http_exchange *exchange)
{
    struct relay *self = http_exchange_data(exchange);
    if (!self)
        return;
    self->exchange = NULL;
    client_page_cancel(self->call);
}
