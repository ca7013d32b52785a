/* Routes an HTTP request to a registered page or to the JSON gateway. */
#include "front/pages.h"

#include "conns/web_guard.h"
#include "front/front_internal.h"
#include "front/gateway.h"
#include "rpc/http_target.h"
#include "state/v2_tree.h"

void pages_answer(struct request *request, unsigned status, const char *type, struct bytes body)
{
    http_response(request->exchange, status, type, body);
    request->state = REQUEST_ANSWERED;
}

void pages_answer_buf(struct request *request, unsigned status, const char *type, struct buf *body,
                      err built)
{
    if (built.code)
        pages_answer(request, 500, PAGE_TEXT_PLAIN, bytes_str(err_text(built)));
    else
        pages_answer(request, status, type, buf_bytes(body));
    buf_done(body);
}

void pages_refuse_method(struct request *request, const char *allow)
{
    struct http_header headers[] = {{BYTES_LIT("Allow"), bytes_str(allow)},
                                    {BYTES_LIT("Content-Type"), bytes_str(PAGE_TEXT_PLAIN)}};
    struct bytes body = BYTES_LIT("Method Not Allowed\n");
    http_response_begin(request->exchange, 405, headers, 2, body.len);
    http_response_body(request->exchange, body);
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
}

static bool method_allowed(struct bytes method, const char *methods_allowed)
{
    if (!methods_allowed || bytes_equal(method, BYTES_LIT("HEAD")))
        return true;
    return bytes_equal(method, BYTES_LIT("GET"));
}

static bool list_has(const char *const *list, struct bytes text)
{
    return web_list_has(list, BYTES_LIT("*")) || web_list_has(list, text);
}

static void refuse_host(struct request *request, struct bytes host)
{
    struct buf body;
    buf_init(&body, 8192);
    err e = buf_printf(&body,
                       "etcd received your request, but the Host header %.*s is not one that it "
                       "serves.\nName it with --host-whitelist, or ask by an address that is "
                       "listed there.\n",
                       host.len > 255 ? 255 : (int)host.len, (const char *)host.data);
    pages_answer_buf(request, 421, PAGE_TEXT_PLAIN, &body, e);
}

static bool refuse_stranger(struct request *request, const struct page *page)
{
    const struct front_config *config = &request->front->config;
    const struct io_socket *socket = &request->conn->base.socket;
    const struct web_policy policy = {config->cors, config->own_hosts};
    const struct web_request web =
        web_request_of(request->exchange, socket, page && page->for_browsers);
    enum web_verdict verdict = web_guard_decide(&policy, &web);
    struct bytes host = web_host_name(http_exchange_host(request->exchange));
    /* The list guards against DNS rebinding, which a certificate rules out by itself. */
    bool is_listed = tls_socket_is_secure(socket) || list_has(config->host_whitelist, host);
    if (verdict == WEB_PASSES && is_listed)
        return false;
    if (verdict != WEB_PASSES)
        audit_refusal(request, NULL, ERR_PERMISSION_DENIED);
    if (verdict == WEB_FOREIGN_ORIGIN && is_listed)
        pages_answer(
            request, 403, PAGE_TEXT_PLAIN,
            BYTES_LIT("web pages of this origin may not call etcd; name it with --cors\n"));
    else
        refuse_host(request, host);
    return true;
}

static void answer_not_found(struct request *request)
{
    pages_answer(request, 404, PAGE_TEXT_PLAIN, BYTES_LIT("404 page not found\n"));
}

bool pages_serve_v2(struct front *front)
{
    const struct replica_view *view = front_view(front);
    if (!front->config.identity.v2_is_unset)
        return front->config.identity.serves_v2;
    return cluster_version_is_before_3_4(view->version) ||
           v2_tree_has(view->mvcc, V2_TREE_ON_BY_DEFAULT);
}

static bool is_off(const struct request *request, const struct page *page)
{
    return page->needs_v2 && !pages_serve_v2(request->front);
}

static enum auth_rule rule_of(const struct request *request, const struct page *page)
{
    if (page->rule == AUTH_RULE_OPEN || page->has_own_guard)
        return AUTH_RULE_OPEN;
    if ((page->rule != AUTH_RULE_IDENTIFIED && page->rule != AUTH_RULE_USER) ||
        !method_allowed(http_exchange_method(request->exchange), "GET"))
        return AUTH_RULE_ROOT;
    return page->for_v2 && pages_serve_v2(request->front) ? AUTH_RULE_OPEN : page->rule;
}

static void allow_origin(struct request *request)
{
    const char *const *allowed = request->front->config.cors;
    struct bytes origin = http_exchange_header(request->exchange, "origin");
    if (list_has(allowed, BYTES_LIT("*")))
        http_exchange_allow_origin(request->exchange, BYTES_LIT("*"));
    else if (origin.len && list_has(allowed, origin))
        http_exchange_allow_origin(request->exchange, origin);
}

/* Scripts that join an endpoint and a path often ask for //v3/kv/range. A browser reads a backslash
 * as a slash, so a path with one could send it to another host and is left alone. */
static bool redirect_to_clean_path(struct request *request)
{
    struct arena *arena = &request->arena;
    struct bytes clean = http_path_clean(request->path, arena);
    if (bytes_equal(clean, request->path) || memchr(clean.data, '\\', clean.len))
        return false;
    struct bytes rest = bytes_skip(http_exchange_target(request->exchange), request->path.len);
    const char *target =
        arena_printf(arena, "%s%s", arena_copy_str(arena, clean), arena_copy_str(arena, rest));
    const struct http_header location = {BYTES_LIT("Location"), bytes_str(target)};
    http_response_begin(request->exchange, 307, &location, 1, 0);
    http_response_end(request->exchange);
    request->state = REQUEST_ANSWERED;
    return true;
}

static bool must_hold(struct request *request, const struct page *page,
                      const struct replica_view *view)
{
    if (rule_of(request, page) == AUTH_RULE_OPEN && !page->has_own_guard && !page->checked_fresh)
        return false;
    /* A new member has yet to learn where its cluster comes from. */
    if (is_off(request, page) && cluster_version_is_decided(view->version))
        return false;
    bool reads = method_allowed(http_exchange_method(request->exchange), "GET");
    return dispatch_must_hold(request, view,
                              page->checked_fresh && !reads ? CHECKED_FRESH : CHECKED_PLAIN);
}

static void check_and_serve(struct request *request, const struct page *page,
                            const struct replica_view *view, struct bytes body)
{
    audit_page(request);
    err refused = access_check(request, view, rule_of(request, page), NULL);
    if (refused.code) {
        audit_refusal(request, NULL, refused);
        request_fail(request, refused);
    } else if (!method_allowed(http_exchange_method(request->exchange), page->allow)) {
        pages_refuse_method(request, page->allow);
    } else {
        page->serve(request, body);
    }
}

static void serve_page(struct request *request, struct bytes body)
{
    struct front *front = request->front;
    const struct page *page = page_find(request->path);
    request->tab.page = page->path;
    if (must_hold(request, page, front_view(front)))
        dispatch_hold(request, body, serve_page);
    else if (is_off(request, page))
        answer_not_found(request);
    else if (rule_of(request, page) == AUTH_RULE_OPEN || !dispatch_defer(request, body, serve_page))
        check_and_serve(request, page, front_view(front), body);
    if (request->serve_held)
        request_wipe_input(request, body); /* it may hold a password */
}

void pages_serve(struct request *request, struct bytes body)
{
    request->path = http_target_path(http_exchange_target(request->exchange));
    struct bytes method = http_exchange_method(request->exchange);
    if (request->conn->kind == FRONT_GRPC) {
        pages_answer(request, 415, PAGE_TEXT_PLAIN,
                     BYTES_LIT("this port serves gRPC only; see --listen-client-http-urls\n"));
        return;
    }
    const struct page *page = page_find(request->path);
    if (refuse_stranger(request, page))
        return;
    if (request->conn->kind != FRONT_METRICS)
        allow_origin(request);
    if (bytes_equal(method, BYTES_LIT("OPTIONS"))) {
        pages_answer(request, 200, NULL, BYTES_NONE);
        return;
    }
    err e = request_count_body(request, body.len);
    if (!err_ok(e)) {
        request_refuse_body(request, e);
        return;
    }
    bool metrics_only = request->conn->kind == FRONT_METRICS;
    if (!page && redirect_to_clean_path(request))
        return;
    if (page && metrics_only && !page->on_metrics)
        page = NULL;
    request->fail = page ? page->fail : NULL;
    if (page)
        dispatch_body(request, body, serve_page);
    else if (!metrics_only && request->front->config.gateway &&
             bytes_has_prefix(request->path, BYTES_LIT("/v3")))
        gateway_serve(request, body);
    else
        answer_not_found(request);
}
