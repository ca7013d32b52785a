/* Choices, with their reasons:
 *  - Values, watches, `du` and `top` are the ordinary methods behind the page's own paths.
 *    Their rules, limits and audit records apply unchanged. Only methods that read are listed.
 *  - The member makes the lists of keys, versions, leases and locks. Range refuses a span that
 *    is only partly permitted, and cannot skip a folder or tell a value's size. LeaseLeases has
 *    no pages, and fails at the first lease that the user may not see.
 *  - The page asks no other member. Its security policy can then forbid all other hosts, and a
 *    token never leaves its member. */
#include "status/status_page.h"

#include "base/array.h"
#include "base/check.h"
#include "front/audit.h"
#include "front/gateway.h"
#include "front/pages.h"
#include "status/parts.h"
#include "status/query.h"

#include <status_files.h> /* generated: EMBEDDED_FILES */

#define FILES_PATH "/status/web"

/* ── The files ──────────────────────────────────────────────────────────────────────────────── */

static const struct file {
    const char *name;
    const unsigned char *data;
    size_t len;
} files[] = {EMBEDDED_FILES};

static const char *type_of(const struct file *file)
{
    const char *suffix = strrchr(file->name, '.');
    return strcmp(suffix, ".js") == 0    ? "text/javascript; charset=utf-8"
           : strcmp(suffix, ".css") == 0 ? "text/css; charset=utf-8"
                                         : "text/html; charset=utf-8";
}

static void send_file(struct request *request, struct bytes name)
{
    for (size_t i = 0; i < COUNT(files); i++) {
        if (bytes_equal(name, bytes_str(files[i].name))) {
            status_reply_send(request, 200, "Content-Type", type_of(&files[i]),
                              bytes_of(files[i].data, files[i].len));
            return;
        }
    }
    pages_answer(request, 404, PAGE_TEXT_PLAIN, BYTES_LIT("404 page not found\n"));
}

/* All links are relative, so that the page also works below a reverse proxy's path. */
static void serve_redirect(struct request *request, struct bytes body)
{
    status_reply_send(request, 302, "Location", "status/", BYTES_LIT("See status/\n"));
}

static void serve_index(struct request *request, struct bytes body)
{
    send_file(request, BYTES_LIT("index.html"));
}

static void serve_file(struct request *request, struct bytes body)
{
    size_t folder_len = sizeof(FILES_PATH); /* with the slash */
    send_file(request,
              request->path.len > folder_len ? bytes_skip(request->path, folder_len) : BYTES_NONE);
}

/* ── What the page asks ─────────────────────────────────────────────────────────────────────── */

/* X(path, part, method's path at the gateway, whether it tells of keys or clients) */
#define QUESTIONS(X)                                    \
    X("data", status_report_put, NULL, false)           \
    X("history", status_history_put, NULL, false)       \
    X("events", status_events_put, NULL, false)         \
    X("keys", status_keys_put, NULL, true)              \
    X("versions", status_versions_put, NULL, true)      \
    X("leases", status_leases_put, NULL, true)          \
    X("lease", status_lease_put, NULL, true)            \
    X("lock", status_lock_put, NULL, true)              \
    X("locks", status_locks_put, NULL, true)            \
    X("range", NULL, "/v3/kv/range", true)              \
    X("watch", NULL, "/v3/watch", true)                 \
    X("timetolive", NULL, "/v3/lease/timetolive", true) \
    X("top", NULL, "/v3/coracle/top", true)             \
    X("du", NULL, "/v3/coracle/du", true)

static const struct question {
    const char *path;
    status_part_fn *part;
    const char *method_path;
    /* An operator who turns the gateway off means that HTTP clients get no data. */
    bool needs_gateway;
} questions[] = {
#define X(path, part, method_path, needs_gateway) \
    {"/status/" path, part, method_path, needs_gateway},
    QUESTIONS(X)
#undef X
};

static const struct question *question_at(struct bytes path)
{
    const struct question *question = questions;
    while (!bytes_equal(path, bytes_str(question->path)))
        CHECK(++question < questions + COUNT(questions));
    return question;
}

/* A browser shows its certificate for any site that makes it ask, also for one that --cors allows.
 * The page's own GETs carry no Origin. */
static bool is_from_another_site(const struct request *request)
{
    struct bytes site = http_exchange_header(request->exchange, "sec-fetch-site");
    return http_exchange_header(request->exchange, "origin").data ||
           bytes_equal(site, BYTES_LIT("cross-site")) || bytes_equal(site, BYTES_LIT("same-site"));
}

/* As at the gateway. The certificate may be that of a reverse proxy, which speaks for anybody. */
static bool needs_password(const struct request *request)
{
    return request->access.by_certificate && front_view(request->front)->auth.enabled;
}

static void ask_for_password(struct request *request)
{
    audit_refusal(request, NULL, ERR_PERMISSION_DENIED);
    status_reply_send(
        request, 403, "Content-Type", "application/json",
        BYTES_LIT("{\"message\":\"A certificate shows no keys or clients. Choose Switch user, "
                  "and give a password.\"}\n"));
}

static bool is_for_another_history(struct request *request)
{
    uint64_t id;
    return err_ok(status_query_number(request, "history", &id)) && id != 0 &&
           id != front_view(request->front)->history_id;
}

/* The parameter q is what would be the body at the gateway. */
static void call_method(struct request *request, const char *method_path)
{
    /* A copy, because a stream resets the arena after each message. */
    AUTO(buf_done) struct buf body = {0};
    struct bytes text;
    err e = status_query_bytes(request, "q", &text);
    if (err_ok(e))
        e = buf_append(&body, text);
    if (e.code)
        request_fail(request, e);
    else if (!bytes_equal(http_exchange_method(request->exchange), BYTES_LIT("GET")))
        pages_refuse_method(request, "GET"); /* a HEAD of a watch would never end */
    else
        gateway_serve_as(request, method_path, buf_bytes(&body));
}

static void serve_question(struct request *request, struct bytes body)
{
    const struct question *question = question_at(request->path);
    if (is_from_another_site(request))
        request_fail(request, ERR_PERMISSION_DENIED);
    else if (body.len) /* a request that is held has space for its body or for q, but not for both
                        */
        request_fail(request, ERR_SYNTAX);
    else if (question->needs_gateway && !request->front->config.gateway)
        pages_answer(request, 404, PAGE_TEXT_PLAIN, BYTES_LIT("--enable-grpc-gateway is off\n"));
    else if (question->needs_gateway && needs_password(request))
        ask_for_password(request);
    else if (is_for_another_history(request))
        status_reply_send(request, 409, "Content-Type", "application/json",
                          BYTES_LIT("{\"message\":\"This member now holds another history\"}\n"));
    else if (question->part)
        status_reply_start(request, question->part);
    else
        call_method(request, question->method_path);
}

/* A path of the page's own, because signing in must work with --enable-grpc-gateway=false, and from
 * a browser whose certificate names another user. */
static void serve_login(struct request *request, struct bytes body)
{
    if (bytes_equal(http_exchange_method(request->exchange), BYTES_LIT("POST"))) {
        gateway_serve_as(request, "/v3/auth/authenticate", body);
        return;
    }
    request_wipe_input(request, body);
    pages_refuse_method(request, "POST");
}

#define STATUS_PAGE(...) {.for_browsers = true, __VA_ARGS__}
static const struct page pages[] = {
    STATUS_PAGE(.path = "/status", .serve = serve_redirect, .allow = "GET", .rule = AUTH_RULE_OPEN),
    STATUS_PAGE(.path = "/status/", .serve = serve_index, .allow = "GET", .rule = AUTH_RULE_OPEN),
    STATUS_PAGE(.path = FILES_PATH, .subtree = true, .serve = serve_file, .allow = "GET",
                .rule = AUTH_RULE_OPEN),
    STATUS_PAGE(.path = "/status/login", .serve = serve_login, .rule = AUTH_RULE_OPEN),
#define X(path_, part, method_path, needs_gateway)                                            \
    STATUS_PAGE(.path = "/status/" path_, .serve = serve_question, .fail = status_reply_fail, \
                .allow = "GET", .rule = AUTH_RULE_USER),
    QUESTIONS(X)
#undef X
        {0},
};

const struct service status_page_service = {
    .pages = pages,
    .open = status_history_open,
    .close = status_history_close,
};
