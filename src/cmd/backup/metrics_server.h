/* Serves the process's metrics at /metrics, in plain HTTP.
 * Thread: the loop's.  Owns: its listener and connections. */
#pragma once

#include "io/address.h"
#include "io/loop.h"

struct metrics_server;

/* Fails: as io_listener_new. */
MUST err metrics_server_new(struct io_loop *loop, const struct io_address *address,
                            struct metrics_server **ret_server);
/* NULL is legal. */
void metrics_server_free(struct metrics_server *self);
