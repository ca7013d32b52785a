/* The connections whose only output is watch events. An event costs little to make and much to
 * write, so the events that a connection gets while it waits here share one write. Each remains a
 * response of its own.
 *
 * 1. A pass of the loop writes only the first few hundred connections. So the further a loop falls
 *    behind, the more events each write carries.
 * 2. While the owner has later revisions to deliver, the queue waits for those.
 * 3. If writing a crowd's events one by one would take much of the thread's time, each
 *    connection is written once in a period that grows with the crowd. A few connections never
 *    wait for a timer, nor does one whose last event is longer ago.
 * 4. Any other output of a connection takes its events along at once, and so do many bytes.
 *
 * Thread: the loop's.  Owns: nothing. */
#pragma once

#include "conns/client_conn.h"

struct event_queue {
    /* By event_node, in the order of their entry. A connection enters `prompt`, and moves to
     * `paced` if rule 3 makes it wait. So a crowd that waits holds up no lone event. */
    struct list prompt, paced;
    unsigned count;
    bool is_behind;    /* set by the owner in each pass, for rule 2 */
    uint64_t clock_ns; /* read once in a pass; 0: not yet */
    uint64_t write_ns; /* the recent cost of one write */
    unsigned released; /* in this pass */
    uint64_t released_cpu_ns;
    struct io_timer timer;
};

void event_queue_init(struct client_conns *set);
void event_queue_done(struct client_conns *set);

/* Ask before sending an event. If it returns true, call event_queue_add after sending. */
bool event_queue_accepts(const struct client_conn *conn);
void event_queue_add(struct client_conn *conn);

/* Before the set writes: hands it the connections whose turn has come. */
void event_queue_release(struct client_conns *set);
/* After the set has written. Returns true if further connections are due at once. */
bool event_queue_arm(struct client_conns *set);
