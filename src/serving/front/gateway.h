/* The JSON gateway: serves the registered gRPC methods as POST /v3/... with JSON bodies, and as
 * WebSockets at the same paths.
 * Thread: the front's. */
#pragma once

#include "front/service.h"

/* POST /v3/…: the method behind the path, its message read from JSON. */
void gateway_serve(struct request *request, struct bytes body);
/* For a page that stands for the method at this gateway path. The page has checked the HTTP method,
 * and the method's own rule checks the caller. Errors are answered in the gateway's form. */
void gateway_serve_as(struct request *request, const char *path, struct bytes body);
/* Continues with the next message of a client's stream, after the previous one had to wait for the
 * core. Calls on_half_closed after the last. */
void gateway_resume(struct request *request);

/* Events of rpc, for a client's stream in a POST whose body stays open (rpc/open_body.h). */
void gateway_begin(void *ctx, struct http_exchange *exchange);
void gateway_body(void *ctx, struct http_exchange *exchange, struct bytes text);
void gateway_body_end(void *ctx, struct http_exchange *exchange);
