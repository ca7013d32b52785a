#include "conns/slow_clients.h"

#include "conns/client_conns.h"

#include <poll.h>

/* Connections below it are not looked at: they have that much at hand in passing. */
#define LARGE_BYTES ((size_t)1 << 20)
/* How long one may stay above it, where there is no space for all. */
#define PATIENCE_MS 10000
#define LOOK_MS     1000

static size_t unsent_bytes(const struct client_conn *conn)
{
    return rpc_conn_unsent_bytes(conn->rpc) + conn->held_bytes;
}

/* Returns true if the connection needs another look. Behind a full socket output can pile up
 * without any further write, and so without a call of slow_clients_note. */
static bool update(struct client_conn *conn)
{
    if (unsent_bytes(conn) <= LARGE_BYTES)
        conn->slow_since_ms = 0;
    else if (!conn->slow_since_ms)
        conn->slow_since_ms = io_loop_now_ms(conn->set->config.loop);
    return conn->slow_since_ms || !conn->writable;
}

/* The loop hears of a reset only while it waits to read or to write. It does neither behind a
 * pipelined watch or lock, which would then outlive its client. */
static bool is_unwatched(const struct client_conn *conn)
{
    return !conn->socket.want && !rpc_conn_wants_read(conn->rpc);
}

void slow_clients_note(struct client_conn *conn)
{
    struct client_conns *set = conn->set;
    if (!update(conn) && !is_unwatched(conn))
        return;
    if (!set->slow.armed)
        io_loop_timer_after(set->config.loop, &set->slow.timer, LOOK_MS);
    set->slow.armed = true;
}

/* *ret_largest: of those that have been large for long enough; NULL: none. */
static size_t add_up(struct client_conns *set, bool *ret_any, struct client_conn **ret_largest)
{
    uint64_t now_ms = io_loop_now_ms(set->config.loop);
    size_t all = 0, most = 0;
    *ret_any = false;
    *ret_largest = NULL;
    LIST_FOREACH (node, &set->all) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, node);
        if (!conn->writable)
            *ret_any |= update(conn);
        if (!conn->slow_since_ms || conn->closing)
            continue;
        size_t bytes = unsent_bytes(conn);
        all += bytes;
        *ret_any = true;
        if (bytes > most && now_ms >= conn->slow_since_ms + PATIENCE_MS) {
            most = bytes;
            *ret_largest = conn;
        }
    }
    return all;
}

/* Reports the loop's output, and says whether `largest` must go. */
static bool is_too_much(struct client_conns *set, size_t own, const struct client_conn *largest)
{
    struct bounds *bounds = set->config.bounds;
    size_t all = own + shared_bound_update(&bounds->unsent, &set->slow.reported_bytes, own);
    if (!largest || own <= bounds->unsent.max_bytes / bounds->front_count)
        return false;
    /* One large answer must pass in a small container too. */
    return all > (all == unsent_bytes(largest) ? UNSENT_BYTES_FULL : bounds->unsent.max_bytes);
}

static void disconnect(struct client_conn *conn)
{
    client_conn_has_output(conn); /* where it is freed */
    conn->closing = true;
}

/* Returns true if unwatched connections remain. A client that has only half-closed may still read;
 * if it has left, TCP's keepalive brings the reset. */
static bool disconnect_reset(struct client_conns *set)
{
    bool remain = false;
    LIST_FOREACH (node, &set->all) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, node);
        if (!is_unwatched(conn))
            continue;
        if (poll(&(struct pollfd){.fd = conn->socket.fd}, 1, 0) > 0)
            disconnect(conn);
        else
            remain = true;
    }
    return remain;
}

static void look(void *ctx)
{
    struct client_conns *set = ctx;
    bool any;
    struct client_conn *largest;
    while (true) {
        size_t own = add_up(set, &any, &largest);
        if (!is_too_much(set, own, largest))
            break;
        disconnect(largest);
    }
    any |= disconnect_reset(set);
    set->slow.armed = any;
    if (any)
        io_loop_timer_after(set->config.loop, &set->slow.timer, LOOK_MS);
}

void slow_clients_init(struct client_conns *set)
{
    io_timer_init(&set->slow.timer, look, set);
}

void slow_clients_done(struct client_conns *set)
{
    (void)shared_bound_update(&set->config.bounds->unsent, &set->slow.reported_bytes, 0);
    io_loop_timer_stop(set->config.loop, &set->slow.timer);
}
