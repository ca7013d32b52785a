/* Answers that are compressed for the clients that ask for it, as Prometheus does.
 * Thread: the exchange's. */
#pragma once

#include "rpc/http.h"

bool compressed_is_accepted(const struct http_exchange *exchange);
/* As http_response. The body is one gzip member, because curl and OkHttp read no second one. */
void compressed_response(struct http_exchange *exchange, unsigned status, const char *content_type,
                         struct bytes body);
