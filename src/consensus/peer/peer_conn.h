/* One connection between members: a socket and the HTTP on it, either end.
 *
 *     dialled    [lookup] ─> connect (address after address) ─> open ─> fetch, fetch, …
 *     accepted   open: exchanges go to the rpc_handler of the net
 *
 * A connection is freed in peer_conn_net_output only, so pointers stay good through a handler.
 * After peer_conn_close its owner hears nothing more of it. Thread: the loop's.  Owns: socket and
 * HTTP; a connection belongs to its net. */
#pragma once

#include "base/list.h"
#include "io/dial.h"
#include "io/socket.h"
#include "peer/dialer.h"
#include "peer/peer_url.h"
#include "rpc/client.h"
#include "rpc/conn.h"

#define PEER_CONN_READ_BYTES ((size_t)64 << 10)
/* What we read of an answer that should be a few hundred bytes. */
#define ANSWER_BYTES_MAX ((size_t)256 << 10)

struct peer_conn;

/* Events of a dialled connection; never from inside a function of this header but
 * peer_conn_net_input and peer_conn_net_output. All but closed may be NULL. */
struct peer_conn_owner {
    /* Connected: a fetch may begin. */
    void (*opened)(void *ctx, struct peer_conn *conn);
    void (*response)(void *ctx, struct peer_conn *conn, unsigned status);
    /* If NULL, the body is collected for peer_conn_body. A fetch fails with ERR_LIMIT if it is
     * longer than its collect_bytes_max, or by default than ANSWER_BYTES_MAX. */
    void (*body)(void *ctx, struct peer_conn *conn, struct bytes piece);
    /* Half of the space for unsent bytes is free again: peer_conn_send may go on. */
    void (*writable)(void *ctx, struct peer_conn *conn);
    /* The fetch is over; the next may begin if peer_conn_usable. */
    void (*fetched)(void *ctx, struct peer_conn *conn, err result);
    /* TLS has failed; closed follows. If this is set, the dialer is not notified. */
    void (*tls_failed)(void *ctx, const char *reason);
    /* It could not be opened or is gone, an open fetch with it (fetched came before). Last. */
    void (*closed)(void *ctx, struct peer_conn *conn, err why);
};

struct peer_conn_net {
    struct io_loop *loop;
    struct io_dialer io_dialer;
    const struct peer_dialer *dialer; /* borrowed; NULL: http URLs only */
    struct rpc_pool *pool;
    const struct rpc_handler *handler; /* of accepted connections; its ctx is the connection */
    void (*swept)(void *ctx);          /* about once a second, in the input; may be NULL */
    void *ctx;                         /* the holder's */
    uint64_t write_timeout_ms;
    struct list conns;
    struct list output; /* have something to write, or are to be buried */
    struct list ready;  /* sockets */
    unsigned accepted_count;
    unsigned accepted_max;
    bool tick_due, sweep_due;
    struct io_timer tick_timer, sweep_timer;
    struct io_stage input_stage, output_stage; /* of peer_conn_net_add_stages */
    uint8_t read_buffer[PEER_CONN_READ_BYTES];
};

void peer_conn_net_init(struct peer_conn_net *self, struct io_loop *loop,
                        struct io_workers *workers, const struct rpc_limits *limits);
/* Closes all connections; exchanges end with their events. */
void peer_conn_net_done(struct peer_conn_net *self);
/* Reads what is ready, within a slice, and runs deadlines. True: more is ready. */
bool peer_conn_net_input(struct peer_conn_net *self);
/* Writes and buries. True: there is more to write and the sockets take it. */
bool peer_conn_net_output(struct peer_conn_net *self);
/* Lets the loop call those two, for a holder that has nothing to add to them. */
void peer_conn_net_add_stages(struct peer_conn_net *self, int input_order, int output_order);

struct peer_conn_dial {
    const struct peer_url *url; /* borrowed during the call */
    uint64_t dial_timeout_ms;
    uint64_t read_timeout_ms;
    uint64_t stall_grace_ms; /* beyond the net's write timeout */
    const struct peer_conn_owner *owner;
    void *ctx;
};

/* Never fails at once: what goes wrong comes as closed. */
struct peer_conn *peer_conn_dial(struct peer_conn_net *net, const struct peer_conn_dial *dial);
/* Takes descriptor and session. NULL: it is closed already (no descriptors, too many connections).
 */
struct peer_conn *peer_conn_accept(struct peer_conn_net *net, int fd, struct tls_session *session);
/* Gives it up: no event any more. NULL is legal. */
void peer_conn_close(struct peer_conn *self);
/* For the conn_active of the net's handler. */
void peer_conn_active(void *conn, struct rpc_conn *http);
/* The other end has shown a certificate, and it was verified. */
bool peer_conn_is_certified(const struct peer_conn *self);
/* In fetched, closed: TLS has failed at one of the host's addresses, perhaps by our fault. */
bool peer_conn_is_rejected(const struct peer_conn *self);
/* The URL that was dialled, without its text. */
const struct peer_url *peer_conn_url(const struct peer_conn *self);
/* Connected, and a fetch may begin. */
bool peer_conn_usable(const struct peer_conn *self);
/* It still waits for the addresses of its host. */
bool peer_conn_is_looking_up(const struct peer_conn *self);
/* Fails: ERR_CLOSED. */
err peer_conn_fetch(struct peer_conn *self, const struct http_fetch_start *start);
/* More of the body of a fetch that was begun with HTTP_LENGTH_UNKNOWN, copied; and its end. */
void peer_conn_send(struct peer_conn *self, struct bytes piece);
void peer_conn_send_end(struct peer_conn *self);
/* Whether there is space for more without waiting for `writable`. */
bool peer_conn_has_space(const struct peer_conn *self);
/* In response, body: a header of the response; data NULL: absent. */
struct bytes peer_conn_header(const struct peer_conn *self, const char *name);
/* In fetched: the collected body. */
struct bytes peer_conn_body(const struct peer_conn *self);
unsigned peer_conn_status(const struct peer_conn *self);
struct peer_conn_net *peer_conn_net(const struct peer_conn *self);
