/* Turns a client's request into an entry of the log (an InternalRaftRequest).
 * Thread: the front's. */
#pragma once

#include "front/service.h"

/* Proposes canonical bytes as that field of InternalRaftRequest. If the entry would be larger than
 * --max-request-bytes, the request fails instead. If a change of users or roles overtakes the
 * entry, the write is checked anew and proposed again. */
void propose_body(struct request *request, unsigned field, struct bytes body,
                  request_reply_fn *on_reply);
/* The same with the request's own message as the body. */
void propose_request(struct request *request, unsigned field, request_reply_fn *on_reply);
/* Whether such an entry stays within --max-request-bytes, whatever ID it gets. */
bool propose_fits(const struct request *request, unsigned field, size_t body_bytes);
