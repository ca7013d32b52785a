/* Memory for the messages of connections with small windows (rpc/limits.h) that the usual window
 * would have let through. They do not wait among large messages, where an import would hold them
 * up. A loan lasts until its request gets credit, so a crowd's messages stay with their clients.
 *
 * Loans are granted in order, except that a much smaller message may overtake. One that arrives
 * slowly stops counting until it is whole, so stalled clients block nobody for long.
 * Thread: the front's.  Owns: nothing. */
#pragma once

#include "base/list.h"

#include <stddef.h>
#include <stdint.h>

struct front;
struct request;

struct window_loans {
    struct list queued, arriving; /* oldest first */
    size_t used_bytes;            /* by arriving messages, and by those that wait for credit */
};

/* Of one request; it begins zeroed. */
struct window_loan {
    struct list node;
    uint64_t granted_ms;
    uint32_t bytes;    /* 0: nothing is asked for, or the message has arrived */
    bool is_counted;   /* `bytes` are part of used_bytes */
    bool has_borrowed; /* admission.c counts the request in used_bytes while it waits */
};

void window_loans_init(struct window_loans *self);
/* False if the message must ask large_messages.h instead. */
bool window_loans_cover(const struct request *request, size_t bytes);
/* For rpc_handler.reserve. If it returns false, rpc_call_grant is called later. */
bool window_loans_ask(struct request *request, size_t bytes);
/* The message has arrived, or its call has closed. Idempotent. */
void window_loans_release(struct request *request);
/* In each pass. While loans are queued, the front must make passes without an event too. */
void window_loans_grant(struct front *front);
