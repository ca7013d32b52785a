/* One accepted connection: a socket and the HTTP or gRPC on it. It belongs to a set
 * (client_conns.h), which decides when it is read and written.
 * Thread: the loop's.  Owns: the socket and the rpc connection. */
#pragma once

#include "base/list.h"
#include "io/socket.h"
#include "rpc/conn.h"

/* The owner embeds this as the first field of its own record of the connection. */
struct client_conn {
    struct client_conns *set;
    struct list node;        /* in set.all */
    struct list output_node; /* in set.output, while there is something to write */
    struct io_socket socket;
    struct rpc_conn *rpc;
    bool writable;
    bool read_ended; /* the client sends no more */
    bool closing;
    uint64_t read_bytes; /* since it was accepted */

    /* large_messages.c; any loop's, under the lock of bounds.large */
    struct list large_node;    /* in large_bound.waiting */
    struct list large_waiting; /* its messages that wait for memory */
    size_t large_bytes;        /* granted to its messages */

    /* event_queue.c */
    struct list event_node;   /* in a list of event_queue */
    uint64_t events_sent_ns;  /* when it last left that queue */
    uint64_t events_since_ns; /* when it last entered it */

    /* slow_clients.c */
    size_t held_bytes;      /* memory that the owner holds for unsent answers, outside of rpc */
    uint64_t slow_since_ms; /* 0: little output waits */
};

/* Queues the connection for the next client_conns_write. */
void client_conn_has_output(struct client_conn *self);
/* The connection is being written or closed. It need not be in that queue. */
void client_conn_leave_event_queue(struct client_conn *self);
/* Starts or stops polling for input, according to rpc and the owner's may_read. */
void client_conn_update_want(struct client_conn *self);
/* Reads once and feeds rpc, which calls the owner's handler. */
void client_conn_read(struct client_conn *self);
/* Writes once. Returns true if there is more output and the socket may take it. */
bool client_conn_write(struct client_conn *self);
/* Writes ahead of the set's turn, which still does the rest and closes a connection that failed.
 * Not from inside a handler of rpc. */
void client_conn_write_early(struct client_conn *self);
/* Ends its calls, closes the socket and hands the memory back to the owner. */
void client_conn_close(struct client_conn *self);
