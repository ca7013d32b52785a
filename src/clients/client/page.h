/* One HTTP/1.1 request, for what is not gRPC: /health, /v2/members, /v2/keys.
 * Each has a connection of its own.
 * Thread: the caller's.  Owns: that connection. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/err.h"
#include "client/endpoint.h"

#include <stdint.h>

#define CLIENT_PAGE_BYTES_MAX (64U << 20)

struct http_fetch; /* rpc/client.h */
struct io_loop;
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
    enum tunnel_use tunnels; /* likewise */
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

/* Runs a loop of its own until the page is there.
 * Fails, and sets ret_page->failure: ERR_SYNTAX base is no address, or what came is no HTTP;
 * ERR_MISMATCH TLS was refused; ERR_REFUSED, ERR_UNREACHABLE, ERR_NOT_FOUND (no such host),
 * ERR_TIMED_OUT, ERR_CLOSED, ERR_IO; ERR_LIMIT a body above CLIENT_PAGE_BYTES_MAX. */
err client_page_fetch(const struct client_page_request *request, struct arena *arena,
                      struct client_page *ret_page);

/* ---- the same on the caller's loop, many at once ---- */

struct client_pages;
struct client_page_call;

struct client_page_handler {
    /* Status and headers have come. May be NULL. */
    void (*head)(void *ctx, const struct http_fetch *fetch);
    /* The body as it comes, of any length. If this is NULL, the page collects the body. */
    void (*piece)(void *ctx, struct bytes piece);
    /* Exactly once, last, and later than client_page_start. The call dies with it. */
    void (*done)(void *ctx, err result, const struct client_page *page);
};

/* Not from a stage of the loop. */
struct client_pages *client_pages_new(struct io_loop *loop);
/* Likewise. Every call must have been cancelled or be done. */
void client_pages_free(struct client_pages *self);
/* Borrows request, arena and handler until `done`. */
struct client_page_call *client_page_start(struct client_pages *pages,
                                           const struct client_page_request *request,
                                           struct arena *arena,
                                           const struct client_page_handler *handler, void *ctx);
/* No event but `done` follows. */
void client_page_cancel(struct client_page_call *self);
