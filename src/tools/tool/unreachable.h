/* Tells a person in plain words that no connection can be made. All of this happens only if stderr
 * is a terminal, because scripts read the lines that etcd's tool writes.
 * Thread: the program's. */
#pragma once

#include "base/arena.h"
#include "client/client.h"

/* "cannot connect to 10.0.0.1:2379: connection refused", if that is why a call to this endpoint, or
 * to CLIENT_ANY_ENDPOINT, has failed. Otherwise NULL. */
const char *unreachable_text(const struct client *client, int endpoint,
                             const struct client_result *result, struct arena *arena);

/* Commands such as `watch` wait for a connection without limit. The notice says so once for each
 * outage, and says when it is over. */
struct unreachable_notice {
    struct io_loop *loop; /* NULL: stopped */
    const struct client *client;
    struct io_timer timer;
    unsigned failed_looks; /* in a row */
};

void unreachable_notice_start(struct unreachable_notice *self, struct io_loop *loop,
                              const struct client *client);
/* Before the client is freed. Harmless on a zeroed struct. */
void unreachable_notice_stop(struct unreachable_notice *self);
