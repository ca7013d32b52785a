/* Reports when a key is deleted. The holder of a lock uses it for its own key, because the renewals
 * of its lease show a revocation late, and a deletion of the key alone never.
 *
 *     a pause ──> read the key ──> watch it ──> gone
 *        ▲             │              │
 *        └── an error ─┴──────────────┘
 *
 * The first pause spares a lock that is held briefly both requests.
 * Thread: the client's loop.  Owns: its call and its watch. Freed before its client. */
#pragma once

#include "client/client.h"

struct client_key_monitor;

struct client_key_monitor_request {
    struct bytes key;        /* borrowed */
    int64_t create_revision; /* a key that was created again counts as gone */
    /* At most once. The monitor is still to be freed, not from inside this event. */
    void (*gone)(void *ctx);
    void *ctx;
};

struct client_key_monitor *client_key_monitor_new(struct client *client,
                                                  const struct client_key_monitor_request *request);
/* NULL is legal. */
void client_key_monitor_free(struct client_key_monitor *self);
