/* One HTTP/1.1 request, for what is not gRPC: /health, /v2/members, /v2/keys.
 * Thread: the caller's, with a loop of its own while it runs.  Owns: nothing. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"

#include <stdint.h>

#define CLIENT_PAGE_BYTES_MAX (64U << 20)

struct tls_context;

struct client_page_request {
    const char *base; /* an endpoint or URL, its path left out */
    const char *path; /* and query */
    const char *method;
    const char *content_type; /* NULL: there is no body */
    struct bytes body;
    const char *authorization; /* the header's value; NULL: none */
    const char *user_agent;
    struct tls_context *tls; /* as in client_config */
    uint64_t timeout_ms;     /* after the lookup; of a page that waits, until its head is there */
    bool waits;              /* its body may take for ever */
    const char *header;      /* of the response, lower case: wanted too; NULL */
};

struct client_page {
    unsigned status;
    struct bytes body;   /* arena */
    struct bytes header; /* arena; empty: there is none */
    bool sent;           /* the server may have got the request */
    const char *failure; /* where it failed: why, in Go's words (arena); else NULL */
};

/* Fails, ret_page->failure told: ERR_SYNTAX base is no address, or what came is no HTTP;
 * ERR_MISMATCH TLS was refused; ERR_REFUSED, ERR_UNREACHABLE, ERR_NOT_FOUND (no such host),
 * ERR_TIMED_OUT, ERR_CLOSED, ERR_IO; ERR_LIMIT a body above CLIENT_PAGE_BYTES_MAX. */
MUST err client_page_fetch(const struct client_page_request *request, struct arena *arena,
                           struct client_page *ret_page);
