/* The client connections of one loop: reading, writing, deadlines, graceful shutdown, and the
 * bounds on memory that span connections. This layer knows neither requests nor a replica, so any
 * server of gRPC or HTTP can use it with an rpc_handler of its own.
 *
 * The owner calls client_conns_read early in each pass of the loop and client_conns_write late.
 * Thread: the loop's.  Owns: the rpc pool; each connection from adopt until `closed`. */
#pragma once

#include "conns/bounds.h"
#include "conns/client_conn.h"
#include "conns/event_queue.h"
#include "conns/heap.h"
#include "conns/large_messages.h"
#include "conns/slow_clients.h"
#include "tls/socket.h"

#include <stdatomic.h>

struct client_conns_config {
    struct io_loop *loop;
    struct rpc_limits limits; /* those on windows and unsent output follow the bounds */
    struct bounds *bounds;    /* borrowed; shared with the other loops of the process */
    /* Its ctx is the struct client_conn. conn_active is filled in here. */
    struct rpc_handler handler;
    /* The connection and its calls have ended: the owner frees it. */
    void (*closed)(struct client_conn *conn);

    /* The remaining functions may be NULL. */

    /* False stops reading. Asked again after each read and write, and by client_conns_resume. */
    bool (*may_read)(struct client_conn *conn);
    /* Must fail the call with this status and text. Default: rpc_call_finish. */
    void (*fail_call)(struct rpc_call *call, enum grpc_status status, struct bytes text);
    /* Called before and after the handler's events that one read or the deadlines cause. The bytes
     * have been read by then, so whatever before_events looks at is at least as new as they are. */
    void (*before_events)(void *ctx);
    void (*after_events)(void *ctx);
    void *ctx;
};

struct client_conns {
    struct client_conns_config config;
    struct rpc_pool *pool;
    struct io_timer timer; /* the pool's next deadline */
    struct list all;
    struct list output;
    struct list sockets_ready;
    _Atomic uint64_t read_count; /* reads of bytes or of a connection's end; for any thread */
    unsigned writes_max; /* to one connection in a pass: about a slice of the owner's limits */
    bool shutting_down;
    size_t arriving_reported_bytes, bodies_reported_bytes,
        unread_reported_bytes; /* to config.bounds */
    struct large_messages large;
    struct slow_clients slow;
    struct heap_trim heap;
    struct event_queue events;
    bool read_secret; /* set by a handler: read_buffer is wiped once its bytes are handled */
    uint8_t read_buffer[IO_READ_BYTES_MAX];
};

void client_conns_init(struct client_conns *self, const struct client_conns_config *config);
/* Closes all connections and stops the timers. */
void client_conns_close(struct client_conns *self);
/* After client_conns_close. */
void client_conns_done(struct client_conns *self);

/* Serves fd as conn. Takes descriptor and session (NULL: a plain connection) in every case.
 * Fails: ERR_IO; `closed` is not called then. */
err client_conns_adopt(struct client_conns *self, struct client_conn *conn, int fd,
                       struct tls_session *session);
/* Reads ready sockets until FRONT_SLICE_NS after begin_ns. Returns true if some are left. */
bool client_conns_read(struct client_conns *self, uint64_t begin_ns);
/* Writes a slice to each connection that has output, and closes those that are finished.
 * Returns true if more can be written at once. */
bool client_conns_write(struct client_conns *self);
/* Asks may_read again for every connection. */
void client_conns_resume(struct client_conns *self);
/* Sends GOAWAY on all present and future connections. Calls in flight go on. */
void client_conns_shutdown(struct client_conns *self);
