/* Bounds the output that waits for slow clients, over all connections (rpc bounds only each one).
 * Above bounds.unsent, the loops that hold more than their part disconnect clients that have been
 * slow for ten seconds, the one with the most output first. The same look each second finds clients
 * that have left while their socket was not polled.
 * Thread: the loop's. */
#pragma once

#include "conns/client_conn.h"

struct slow_clients {
    struct io_timer timer;
    bool armed;
    size_t reported_bytes; /* to bounds.unsent */
};

void slow_clients_init(struct client_conns *set);
void slow_clients_done(struct client_conns *set);
/* After each pass of the connection's output, and when reading stops. */
void slow_clients_note(struct client_conn *conn);
