/* A browser applies no CORS to a WebSocket: any site may open one, with the user's cookies, and
 * read the answers. pages.c has refused the origins that --cors does not allow. One that only "*"
 * allows must still not act with the user's cookie. */
#include "front/gateway_upgrade.h"

#include "conns/web_guard.h"
#include "front/front_internal.h"
#include "rpc/http_target.h"
#include "rpc/websocket.h"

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
    const struct web_policy policy = {.origins = request->front->config.cors};
    const struct web_request web = web_request_of(exchange, &request->conn->base.socket, false);
    struct bytes protocols = http_exchange_header(exchange, "sec-websocket-protocol");
    struct bytes cookie = web_origin_is_known(&policy, &web) ? cookie_token(exchange) : BYTES_NONE;
    request->access.handshake_token = cookie.len ? cookie : protocol_token(protocols);
    return websocket_accept(exchange,
                            bytes_has_prefix(protocols, BYTES_LIT("Bearer")) ? "Bearer" : NULL);
}
