/* Tells the image's health check, `etcd container-health`, whether this process has started.
 *
 * The check knows no port, certificate or password, and the container may have no writable folder.
 * So it asks at an abstract Unix socket, which sends one byte and reads none. The socket exists
 * only if the variable CORACLE_CONTAINER_HEALTH is set, as it is in the image.
 *
 * Compose starts clients once the check passes, so the check should wait for a quorum. Swarm
 * publishes a member's name only once the check passes, so no quorum can form before. A process
 * therefore counts as started when it first serves under a leader, or else after
 * patience_ms. It stays so, because Swarm kills a container that fails the check.
 *
 * The wait begins again if peers have rejected the member (server/rejection.h), so that a rolling
 * update to bad settings stops at the first member.
 *
 * Thread: the loop's, so that a process that hangs gives no answer. */
#pragma once

#include "io/socket.h"

/* Compose files rely on two minutes for a quorum to form before their clients start. */
#define CONTAINER_HEALTH_MEMBER_PATIENCE_MS 120000
#define CONTAINER_HEALTH_PROXY_PATIENCE_MS  20000

struct container_health {
    struct io_loop *loop;
    struct io_listener *listener; /* NULL: no check can ask */
    struct io_timer first_pass, patience;
    uint64_t patience_ms, waits_since_ms;
    bool (*is_rejected)(void *ctx, uint64_t since_ms); /* NULL: it has no peers */
    void *ctx;
    bool has_started;
};

void container_health_init(struct container_health *self, struct io_loop *loop,
                           uint64_t patience_ms, bool (*is_rejected)(void *ctx, uint64_t since_ms),
                           void *ctx);
/* Also accepts a zeroed struct. */
void container_health_done(struct container_health *self);
/* A client's request would now succeed. */
void container_health_serves(struct container_health *self);

/* Asks the member or proxy of the caller's container. Blocks for half a minute at most.
 * Fails: ERR_NOT_FOUND there is none; ERR_AGAIN it has not started; ERR_TIMEOUT it is silent. */
err container_health_ask(void);
