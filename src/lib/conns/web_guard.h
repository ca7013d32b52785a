/* Keeps foreign web pages out. A browser lets any page send a POST or open a WebSocket to any
 * address, also to loopback, and names the page's site in the header Origin.
 *
 *  1. An Origin must be listed, or be the server's own.
 *  2. A site can point its own name at 127.0.0.1 (DNS rebinding), and is then "the server's own".
 *     So on a plain connection to loopback, a browser's Host must be one that no stranger
 *     controls. With TLS the certificate rules that out.
 *
 * Thread: any. Owns: nothing. */
#pragma once

#include "io/socket.h"
#include "rpc/http.h"

/* The lists end with NULL, and may be NULL. */
struct web_policy {
    const char *const *origins; /* "*" allows all */
    const char *const *hosts;   /* for rule 2, beside IP addresses and localhost */
};

struct web_request {
    struct bytes origin; /* data is NULL if the header is absent */
    struct bytes host, fetch_site;
    bool is_plain_loopback;
    bool is_for_browsers; /* a page's GET of its own site has no Origin, so rule 2 holds anyway */
};

enum web_verdict { WEB_PASSES, WEB_FOREIGN_ORIGIN, WEB_FOREIGN_HOST };

/* Lent by the exchange. */
struct web_request web_request_of(const struct http_exchange *exchange,
                                  const struct io_socket *socket, bool is_for_browsers);
enum web_verdict web_guard_decide(const struct web_policy *policy,
                                  const struct web_request *request);
/* True if there is no Origin, or it is the server's own, or it is listed by name and not by "*". */
bool web_origin_is_known(const struct web_policy *policy, const struct web_request *request);
/* For a server that lists nothing. Returns true if it has answered 403. */
bool web_guard_refuse(struct http_exchange *exchange, const struct io_socket *socket);

/* A Host header without port and brackets. */
struct bytes web_host_name(struct bytes host);
/* Whether the list holds this very text. */
bool web_list_has(const char *const *list, struct bytes text);
