/* Bounds the output that waits for slow clients, over all connections (rpc bounds only each one).
 * Above FRONT_UNSENT_BYTES_MAX, clients that have been slow for ten seconds are disconnected, the
 * one with the most output first.
 * Thread: the loop's. */
#pragma once

#include "front/client_conn.h"

struct slow_clients {
    struct io_timer timer;
    bool armed;
};

void slow_clients_init(struct client_conns *set);
void slow_clients_done(struct client_conns *set);
/* After each pass of the connection's output. */
void slow_clients_note(struct client_conn *conn);
