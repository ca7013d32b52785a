/* One endpoint and at most one connection to it.
 *
 *     IDLE ─connect─> LOOKUP ─> CONNECTING ─> GREETING ─SETTINGS─> UP ─> USED_UP
 *       ▲            (a name) (each address) (HTTP/2 only)         │        │
 *       └─────────────── failed, timed out, cut, finished ─────────┴────────┘
 *
 * GOAWAY or the last stream ID uses a connection up. Its holder gives new calls to a successor, and
 * leaves the open ones where they are: a watch that began anew could meet a compaction.
 *
 * It fails and goes back to IDLE by itself, with a time before which it should be left alone.
 *
 * A lookup may take as long as the system lets it. Several addresses are tried in rounds
 * (io/dial.h). After a connection has failed, the next one begins with the following address.
 * Thread: the loop's.  Owns: socket, rpc client, endpoint. Internal to src/clients/client. */
#pragma once

#include "client/endpoint.h"
#include "client/health.h"
#include "client/hub.h"
#include "client/tunnel.h"
#include "io/dial.h"
#include "io/socket.h"
#include "rpc/client.h"

enum endpoint_conn_state {
    ENDPOINT_CONN_IDLE,
    ENDPOINT_CONN_LOOKUP,
    ENDPOINT_CONN_CONNECTING,
    ENDPOINT_CONN_GREETING,
    ENDPOINT_CONN_UP,
    ENDPOINT_CONN_USED_UP
};

#define ENDPOINT_CONN_FAILURE_BYTES_MAX sizeof(struct tls_reason)

struct endpoint_conn_config {
    enum rpc_client_protocol protocol;
    struct bytes user_agent;
    struct tls_context *tls; /* for endpoints with TLS; NULL: the hub's default */
    uint32_t window_bytes;   /* as rpc_client_config's */
    enum tunnel_use tunnels;
    uint64_t dial_timeout_ms;
    uint64_t ping_interval_ms;
    uint64_t ping_timeout_ms;
};

struct endpoint_conn {
    struct hub *hub;
    struct list hub_node;
    const struct endpoint_conn_config *config; /* the holder's */
    struct endpoint endpoint;
    unsigned number;       /* of the endpoint in its hub, from 0 on; a successor keeps it */
    struct tunnel *tunnel; /* NULL: no proxy lies between */
    bool bad;              /* its endpoint cannot be understood, or is barred: never connected */
    bool is_barred;
    enum endpoint_conn_state state;
    struct io_socket socket;
    struct rpc_client *rpc; /* from GREETING on */
    struct io_dial dial;
    uint64_t up_ms; /* when the connection came up */
    struct health health;
    uint64_t not_before_ms; /* IDLE: rather not sooner */
    uint64_t backoff_ms;
    err failed;      /* why the last connection or attempt ended */
    bool tls_failed; /* `failure` tells of TLS */
    bool heard;      /* the server has sent something on this connection */
    bool was_ever_up;
    bool declined; /* a call, since the last service; the holder sets it */
    char failure[ENDPOINT_CONN_FAILURE_BYTES_MAX];
};

/* Takes the endpoint over. */
void endpoint_conn_init(struct endpoint_conn *self, struct hub *hub,
                        const struct endpoint_conn_config *config, struct endpoint *endpoint,
                        bool bad);
/* After endpoint_conn_init: it is never connected, and its failure is this reason. */
void endpoint_conn_bar(struct endpoint_conn *self, const char *reason);
/* An idle connection to the same endpoint, which knows what `old` has learnt about it. */
void endpoint_conn_init_successor(struct endpoint_conn *self, const struct endpoint_conn *old);
/* Open calls end Unavailable, fetches with ERR_CLOSED. Not from an event of rpc. */
void endpoint_conn_done(struct endpoint_conn *self);
/* Goes back to IDLE. Calls and fetches end as with endpoint_conn_done. */
void endpoint_conn_disconnect(struct endpoint_conn *self);
/* If the member has declined a call, its name has other addresses and no call is open, disconnects
 * so that the next one is tried. In each service. */
void endpoint_conn_try_next_address(struct endpoint_conn *self, uint64_t now_ms);
/* IDLE only. */
void endpoint_conn_connect(struct endpoint_conn *self);
/* Gives an attempt up whose time is over. In the service. */
void endpoint_conn_check_deadline(struct endpoint_conn *self, uint64_t now_ms);
/* The hub's: true: there is more to read. */
bool endpoint_conn_ready(struct endpoint_conn *self);
void endpoint_conn_flush(struct endpoint_conn *self);

static inline bool endpoint_conn_dialing(const struct endpoint_conn *self)
{
    return self->state >= ENDPOINT_CONN_LOOKUP && self->state <= ENDPOINT_CONN_GREETING;
}

static inline bool endpoint_conn_usable(const struct endpoint_conn *self)
{
    return self->state == ENDPOINT_CONN_UP && rpc_client_usable(self->rpc);
}
