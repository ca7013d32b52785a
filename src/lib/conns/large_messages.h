/* Memory for large requests (longer than a stream's window) that have arrived only in part. All
 * connections of all loops share bounds.large; otherwise many clients that send at once could fill
 * the process's memory. Connections take turns, and none takes more than it leaves to the others. A
 * call that holds memory but sends almost nothing fails once others have waited for five seconds.
 * Nothing is granted while bounds_are_congested.
 *
 * In a small container, one or two slow uploads would fill the bound. So a slow message that holds
 * up others is set aside: it goes on outside the bound, while aside_bytes_max permits.
 *
 *     waiting ──any loop frees memory──> granted ──its own loop wakes──> arriving
 *
 * Thread: the loop's.  Owns: nothing. */
#pragma once

#include "conns/client_conn.h"

#include <stdatomic.h>

struct large_messages {
    struct list granted;     /* under the lock of bounds.large */
    atomic_bool has_granted; /* spares most passes the lock */
    struct list arriving;    /* oldest first */
    struct io_timer timer;   /* runs while messages arrive */
};

/* One call's reservation. The owner embeds it, zeroed, in its record of the call. */
struct large_message {
    struct list node; /* in conn.large_waiting, or a list of large_messages */
    struct client_conn *conn;
    struct rpc_call *call;
    size_t bytes;      /* 0: nothing is asked for */
    bool holds_memory; /* under the lock of bounds.large */
    bool is_slow;      /* it was already arriving at the last look */
    bool is_aside;
    unsigned slow_looks; /* since its connection last kept the pace */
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
/* In each pass: calls rpc_call_grant for the messages that have got their memory. */
void large_messages_take_grants(struct client_conns *set);
/* After the owner has reported to the bounds, which may have ended a congestion. */
void large_messages_resume(struct client_conns *set);
