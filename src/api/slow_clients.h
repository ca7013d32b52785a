/* What waits to be sent, over all connections: who reads too slowly to take what it asked for is
 * let go of where it would take the process's memory. One connection is bounded by rpc; this bounds
 * many. Thread: the front's. */
#pragma once

#include "api/front_internal.h"

void slow_clients_init(struct front *front);
void slow_clients_done(struct front *front);
/* After each pass of the connection's output. */
void slow_clients_note(struct client_conn *conn);
