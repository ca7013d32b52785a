/* Memory for large requests (longer than a stream's window) that have arrived only in part. All
 * connections share bounds.large_bytes; otherwise many clients that send at once could fill the
 * process's memory. Connections take turns, and none takes more than it leaves to the others. A
 * call that holds memory but sends almost nothing fails once others have waited for five seconds.
 * Thread: the loop's.  Owns: nothing. */
#pragma once

#include "conns/client_conn.h"

struct large_messages {
    struct list waiting; /* connections, by large_node, in turn */
    struct list granted; /* messages, oldest first */
    size_t bytes;        /* granted */
    size_t max_bytes;
    bool paused;
    uint64_t waiting_since_ms;
    struct io_timer timer;
};

/* One call's reservation. The owner embeds it, zeroed, in its record of the call. */
struct large_message {
    struct list node; /* in conn.large_waiting or large_messages.granted */
    struct client_conn *conn;
    struct rpc_call *call;
    size_t bytes; /* 0: nothing is asked for */
    bool granted;
    uint64_t since_ms;   /* when it was granted */
    uint64_t read_bytes; /* conn.read_bytes at that time */
};

void large_messages_init(struct client_conns *set);
/* After all reservations have been released. */
void large_messages_done(struct client_conns *set);
/* For rpc_handler.reserve. If it returns false, rpc_call_grant is called later. */
bool large_messages_reserve(struct large_message *message, struct client_conn *conn,
                            struct rpc_call *call, size_t bytes);
/* The message has arrived, or its call has closed. Idempotent. */
void large_messages_release(struct large_message *message);
/* In between, no further message is granted. Both are idempotent. */
void large_messages_pause(struct client_conns *set);
void large_messages_resume(struct client_conns *set);
