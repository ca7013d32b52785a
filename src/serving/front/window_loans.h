/* Memory for the messages of connections with small windows (rpc/limits.h) that the usual window
 * would have let through. They do not wait among large messages, where an import would hold them
 * up. A loan lasts until its request gets credit, so a crowd's messages stay with their clients.
 *
 * Messages of up to 8, 16, 32 and 64 KiB each have their own queue and a quarter of the memory, so
 * a crowd delays no messages of another size. One that arrives slowly stops counting until it is
 * whole, so stalled clients block nobody for long.
 * Thread: the front's.  Owns: nothing. */
#pragma once

#include "base/list.h"

#include <stddef.h>
#include <stdint.h>

struct front;
struct request;

#define LOAN_CLASSES 4

struct window_loans {
    struct loan_class {
        struct list queued; /* oldest first */
        size_t used_bytes;  /* by arriving messages, and by those that wait for credit */
    } classes[LOAN_CLASSES];
    struct list arriving; /* oldest first */
};

/* Of one request; it begins zeroed. */
struct window_loan {
    struct list node;
    /* NULL if it has never borrowed. admission.c counts the request there while it waits. */
    struct loan_class *class;
    uint64_t granted_ms;
    uint32_t bytes; /* 0: nothing is asked for, or the message has arrived */
    bool is_queued;
    bool is_counted; /* `bytes` are part of the class's used_bytes */
};

void window_loans_init(struct window_loans *self);
/* False if the message must ask large_messages.h instead. */
bool window_loans_cover(const struct request *request, size_t bytes);
/* For rpc_handler.reserve. If it returns false, rpc_call_grant is called later. */
bool window_loans_ask(struct request *request, size_t bytes);
/* The message has arrived, or its call has closed. Idempotent. */
void window_loans_release(struct request *request);
/* What all classes count. */
size_t window_loans_bytes(const struct window_loans *self);
/* In each pass. Returns true if loans are still queued: the front must then make another pass
 * soon, even without an event. */
bool window_loans_grant(struct front *front);
