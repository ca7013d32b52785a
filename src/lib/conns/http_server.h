/* A small server of plain HTTP for a tool: one listener, few connections, short requests. It
 * refuses foreign web pages (web_guard.h).
 * Thread: the loop's.  Owns: its listener and connections. */
#pragma once

#include "io/address.h"
#include "io/loop.h"
#include "rpc/http.h"

struct http_server;

struct http_server_config {
    struct io_loop *loop;
    struct io_address address; /* port 0: any */
    /* May answer later. If the client shuts its end down before that, the exchange is aborted. */
    void (*request)(void *ctx, struct http_exchange *exchange, struct bytes body);
    /* The exchange's last event, also if it was refused; may be NULL. */
    void (*closed)(struct http_exchange *exchange);
    void *ctx;
};

/* Fails: as io_listener_new. */
err http_server_new(const struct http_server_config *config, struct http_server **ret_server);
/* NULL is legal. */
void http_server_free(struct http_server *self);
uint16_t http_server_port(const struct http_server *self);
