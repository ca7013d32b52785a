#include "conns/web_guard.h"

#include "base/url.h"
#include "rpc/http_target.h"
#include "tls/socket.h"

#include <strings.h>

struct bytes web_host_name(struct bytes host)
{
    (void)url_split_host_port(host, &host, &(struct bytes){0});
    return host;
}

bool web_list_has(const char *const *list, struct bytes text)
{
    for (; list && *list; list++)
        if (bytes_equal(bytes_str(*list), text))
            return true;
    return false;
}

static bool is_same_name(struct bytes a, struct bytes b)
{
    return a.len && a.len == b.len &&
           strncasecmp((const char *)a.data, (const char *)b.data, a.len) == 0;
}

/* WebSocket libraries send the address that they call. Behind a reverse proxy that rewrites Host,
 * only the browser can say that a page calls its own site, and no script can forge that header. */
static bool is_own_origin(const struct web_request *request)
{
    struct bytes rest = request->origin;
    (void)http_list_take(&rest, ':'); /* the scheme */
    return bytes_has_prefix(rest, BYTES_LIT("//")) &&
           (is_same_name(bytes_skip(rest, 2), request->host) ||
            bytes_equal(request->fetch_site, BYTES_LIT("same-origin")));
}

bool web_origin_is_known(const struct web_policy *policy, const struct web_request *request)
{
    return !request->origin.data || web_list_has(policy->origins, request->origin) ||
           is_own_origin(request);
}

static bool is_ip_address(struct bytes name)
{
    char text[IO_ADDRESS_TEXT_BYTES_MAX] = "";
    struct io_address unused;
    if (name.len == 0 || name.len >= sizeof(text))
        return false;
    memcpy(text, name.data, name.len);
    return err_ok(io_address_parse(text, 0, &unused));
}

static bool is_trusted_host(const struct web_policy *policy, struct bytes name)
{
    for (const char *const *item = policy->hosts; item && *item; item++)
        if (is_same_name(bytes_str(*item), name))
            return true;
    return is_same_name(name, BYTES_LIT("localhost")) || is_ip_address(name);
}

enum web_verdict web_guard_decide(const struct web_policy *policy,
                                  const struct web_request *request)
{
    if (!web_origin_is_known(policy, request) && !web_list_has(policy->origins, BYTES_LIT("*")))
        return WEB_FOREIGN_ORIGIN;
    bool may_be_rebound =
        request->is_plain_loopback && (request->origin.data || request->is_for_browsers);
    return may_be_rebound && !is_trusted_host(policy, web_host_name(request->host))
               ? WEB_FOREIGN_HOST
               : WEB_PASSES;
}

struct web_request web_request_of(const struct http_exchange *exchange,
                                  const struct io_socket *socket, bool is_for_browsers)
{
    struct web_request request = {.origin = http_exchange_header(exchange, "origin"),
                                  .is_for_browsers = is_for_browsers};
    struct io_address local;
    if (!request.origin.data && !is_for_browsers) /* other clients pay no system call */
        return request;
    request.host = http_exchange_host(exchange);
    request.fetch_site = http_exchange_header(exchange, "sec-fetch-site");
    request.is_plain_loopback =
        !tls_socket_is_secure(socket) &&
        (io_socket_local(socket, &local).code || io_address_is_loopback(&local));
    return request;
}

bool web_guard_refuse(struct http_exchange *exchange, const struct io_socket *socket)
{
    const struct web_request request = web_request_of(exchange, socket, false);
    if (web_guard_decide(&(struct web_policy){0}, &request) == WEB_PASSES)
        return false;
    http_response(exchange, 403, "text/plain; charset=utf-8",
                  BYTES_LIT("this port serves no web page of another origin, and has no --cors\n"));
    return true;
}
