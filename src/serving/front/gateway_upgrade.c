/* A browser applies no CORS to a WebSocket: any site may open one, with the user's cookies, and
 * read the answers. So the server itself has to check the header Origin. */
#include "front/gateway_upgrade.h"

#include "front/front_internal.h"
#include "front/pages.h"
#include "rpc/http_target.h"
#include "rpc/websocket.h"

static bool cors_names(const struct request *request, struct bytes origin)
{
    for (const char *const *item = request->front->config.cors; *item; item++)
        if (bytes_equal(bytes_str(*item), origin))
            return true;
    return false;
}

/* Libraries send no origin, or the address that they call. */
static bool is_from_unknown_site(const struct request *request)
{
    struct bytes origin = http_exchange_header(request->exchange, "origin");
    if (!origin.data || cors_names(request, origin))
        return false;
    (void)http_list_take(&origin, ':'); /* the scheme */
    return !bytes_has_prefix(origin, BYTES_LIT("//")) ||
           !bytes_equal(bytes_skip(origin, 2), http_exchange_host(request->exchange));
}

static struct bytes cookie_token(const struct http_exchange *exchange)
{
    for (struct bytes cookies = http_exchange_header(exchange, "cookie"); cookies.len;) {
        struct bytes value = http_list_take(&cookies, ';');
        if (!bytes_equal(http_list_take(&value, '='), BYTES_LIT("token")))
            continue;
        bool is_quoted = value.len >= 2 && value.data[0] == '"' && value.data[value.len - 1] == '"';
        return is_quoted ? bytes_of(value.data + 1, value.len - 2) : value;
    }
    return BYTES_NONE;
}

/* A script in a browser cannot set headers, so it offers the protocols "Bearer" and its token. */
static struct bytes protocol_token(struct bytes protocols)
{
    while (protocols.len)
        if (bytes_equal(http_list_take(&protocols, ','), BYTES_LIT("Bearer")))
            return http_list_take(&protocols, ',');
    return BYTES_NONE;
}

bool gateway_upgrade(struct request *request)
{
    struct http_exchange *exchange = request->exchange;
    bool is_unknown = is_from_unknown_site(request);
    if (is_unknown && !cors_names(request, BYTES_LIT("*"))) {
        audit_refusal(request, NULL, ERR_PERMISSION_DENIED);
        http_response(exchange, 403, PAGE_TEXT_PLAIN,
                      BYTES_LIT("this origin may not open a WebSocket; name it with --cors\n"));
        return false;
    }
    struct bytes protocols = http_exchange_header(exchange, "sec-websocket-protocol");
    struct bytes cookie = is_unknown ? BYTES_NONE : cookie_token(exchange);
    request->access.handshake_token = cookie.len ? cookie : protocol_token(protocols);
    return websocket_accept(exchange,
                            bytes_has_prefix(protocols, BYTES_LIT("Bearer")) ? "Bearer" : NULL);
}
