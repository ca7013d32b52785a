/* Continues an HTTP/1.1 exchange as a WebSocket (RFC 6455) that carries JSON, as at etcd's gateway.
 *
 * In: the client's messages are one text, which is cut into its JSON objects. A message may hold
 * several objects, or a part of one. Each object has the bounds of a body (rpc/limits.h). None is
 * delivered while the exchange is paused, or while its client does not read.
 *
 * Out: the handler answers with the functions of rpc/http.h, but without data sources. Status and
 * headers are dropped. A piece of body that ends with a newline ends a text message. So a line that
 * is put whole is one frame, which Vitastor needs: it does not join fragments. As with etcd, the
 * connection ends with the answer, and without a Close frame.
 *
 * This file is a library of its own, so that only the server links wslay.
 * Thread: the connection's. */
#pragma once

#include "rpc/http.h"

/* `text` is valid during the call. Only its brackets have been checked, and it may have none. */
typedef void websocket_object_fn(struct http_exchange *exchange, struct bytes text);

bool websocket_is_requested(const struct http_exchange *exchange);
/* In http_request: answers 101, with `protocol` unless that is NULL. Returns false if the handshake
 * is bad; the exchange has been answered then. */
bool websocket_accept(struct http_exchange *exchange, const char *protocol);
/* True after websocket_accept. The exchange may be NULL. */
bool websocket_is_accepted(const struct http_exchange *exchange);
/* Names the receiver of further objects. With NULL, as at first, they are dropped. */
void websocket_listen(struct http_exchange *exchange, websocket_object_fn *receiver);
