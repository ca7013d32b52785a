#include "conns/large_messages.h"

#include "base/check.h"
#include "conns/client_conns.h"

#define PATIENCE_MS 5000
#define LOOK_MS     100
/* A connection that sends less than this in PATIENCE_MS holds others up. */
#define PACE_BYTES ((size_t)80 << 10)

static struct large_bound *lock(const struct client_conns *set)
{
    struct large_bound *bound = &set->config.bounds->large;
    pthread_mutex_lock(&bound->lock);
    return bound;
}

static void unlock(struct large_bound *bound)
{
    pthread_mutex_unlock(&bound->lock);
}

/* ── Under the lock ─────────────────────────────────────────────────────────────────────────── */

static bool fits(const struct large_bound *bound, const struct large_message *message)
{
    return bound->granted.used_bytes == 0 ||
           bound->granted.used_bytes + message->bytes <= bound->granted.max_bytes;
}

/* Beyond its first message a connection takes no more than it leaves: whoever comes later finds
 * space. */
static bool within_share(const struct large_bound *bound, const struct large_message *message)
{
    size_t held_bytes = message->conn->large_bytes;
    return held_bytes == 0 ||
           held_bytes + message->bytes + bound->granted.used_bytes <= bound->granted.max_bytes;
}

/* The oldest message of the next connection that does not wait for its own others; NULL: none. */
static struct large_message *next_waiting(const struct large_bound *bound)
{
    LIST_FOREACH (node, &bound->waiting) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, large_node);
        struct large_message *message =
            LIST_ENTRY(conn->large_waiting.next, struct large_message, node);
        if (within_share(bound, message))
            return message;
    }
    return NULL;
}

/* Its connection goes behind the others if it wants more. */
static void take_memory(struct large_bound *bound, struct large_message *message)
{
    struct client_conn *conn = message->conn;
    list_remove(&message->node);
    list_remove(&conn->large_node);
    if (!list_empty(&conn->large_waiting))
        list_push(&bound->waiting, &conn->large_node);
    bound->granted.used_bytes += message->bytes;
    conn->large_bytes += message->bytes;
    message->holds_memory = true;
}

/* If the next message does not fit, none behind it is let through: a large one would wait for ever.
 * The caller itself looks after `asking`, which may be NULL. */
static void give(struct client_conns *set, const struct large_message *asking)
{
    struct large_bound *bound = &set->config.bounds->large;
    if (bound->is_paused) /* no sender is to blame for a pause */
        bound->waiting_since_ms = io_loop_now_ms(set->config.loop);
    bound->is_paused = bounds_are_congested(set->config.bounds);
    struct large_message *message;
    while (!bound->is_paused && (message = next_waiting(bound)) && fits(bound, message)) {
        take_memory(bound, message);
        if (message == asking)
            continue;
        struct client_conns *home = message->conn->set;
        list_push(&home->large.granted, &message->node);
        home->large.has_granted = true;
        io_loop_wake(home->config.loop);
    }
}

/* ── On a message's own loop ────────────────────────────────────────────────────────────────── */

static void begin_arriving(struct large_message *message)
{
    struct client_conns *set = message->conn->set;
    message->read_bytes = message->conn->read_bytes;
    if (list_empty(&set->large.arriving))
        io_loop_timer_after(set->config.loop, &set->large.timer, LOOK_MS);
    list_push(&set->large.arriving, &message->node);
}

bool large_messages_reserve(struct large_message *message, struct client_conn *conn,
                            struct rpc_call *call, size_t bytes)
{
    CHECK(message->bytes == 0);
    *message = (struct large_message){.conn = conn, .call = call, .bytes = bytes};
    struct large_bound *bound = lock(conn->set);
    if (list_empty(&bound->waiting))
        bound->waiting_since_ms = io_loop_now_ms(conn->set->config.loop);
    if (list_empty(&conn->large_waiting))
        list_push(&bound->waiting, &conn->large_node);
    list_push(&conn->large_waiting, &message->node);
    give(conn->set, message);
    bool is_granted = message->holds_memory;
    unlock(bound);
    if (is_granted)
        begin_arriving(message);
    return is_granted;
}

void large_messages_release(struct large_message *message)
{
    if (message->bytes == 0)
        return;
    struct client_conn *conn = message->conn;
    struct large_bound *bound = lock(conn->set);
    list_remove(&message->node);
    if (message->holds_memory) {
        if (message->is_aside)
            bound->aside.used_bytes -= message->bytes;
        else
            bound->granted.used_bytes -= message->bytes;
        conn->large_bytes -= message->bytes;
    } else if (list_empty(&conn->large_waiting)) {
        list_remove(&conn->large_node);
    }
    message->bytes = 0;
    give(conn->set, NULL);
    unlock(bound);
}

void large_messages_take_grants(struct client_conns *set)
{
    while (set->large.has_granted) {
        struct large_bound *bound = lock(set);
        struct list *node = list_pop(&set->large.granted);
        set->large.has_granted = !list_empty(&set->large.granted);
        unlock(bound);
        if (!node)
            return; /* its call has closed meanwhile */
        struct large_message *message = LIST_ENTRY(node, struct large_message, node);
        begin_arriving(message);
        rpc_call_grant(message->call);
        client_conn_has_output(message->conn);
    }
}

void large_messages_resume(struct client_conns *set)
{
    if (!set->config.bounds->large.is_paused || bounds_are_congested(set->config.bounds))
        return;
    struct large_bound *bound = lock(set);
    give(set, NULL);
    unlock(bound);
}

/* ── Slow senders ───────────────────────────────────────────────────────────────────────────── */

/* Earlier bytes earn no time. Looks are counted in place of time, because no client is to blame
 * while this process stands still. Nor is it while the owner does not read its connection. */
static void note_pace(struct large_message *message)
{
    struct client_conn *conn = message->conn;
    bool (*may_read)(struct client_conn *) = conn->set->config.may_read;
    message->slow_looks++;
    if (conn->read_bytes - message->read_bytes >= PACE_BYTES || (may_read && !may_read(conn))) {
        message->read_bytes = conn->read_bytes;
        message->slow_looks = 0;
    }
}

static void make_way(struct large_message *message)
{
    struct client_conns *set = message->conn->set;
    struct large_bound *bound = lock(set);
    bool has_space = !bound->aside.used_bytes ||
                     bound->aside.used_bytes + message->bytes <= bound->aside.max_bytes;
    if (!bound->is_paused && has_space && next_waiting(bound)) {
        message->is_aside = true;
        bound->aside.used_bytes += message->bytes;
        bound->granted.used_bytes -= message->bytes;
        give(set, NULL);
    }
    unlock(bound);
}

static bool others_have_waited(const struct client_conns *set)
{
    struct large_bound *bound = lock(set);
    bool have_waited = !bound->is_paused && next_waiting(bound) &&
                       io_loop_now_ms(set->config.loop) >= bound->waiting_since_ms + PATIENCE_MS;
    unlock(bound);
    return have_waited;
}

static void look(void *ctx)
{
    struct client_conns *set = ctx;
    LIST_FOREACH_SAFE (node, after, &set->large.arriving) {
        struct large_message *message = LIST_ENTRY(node, struct large_message, node);
        if (message->is_slow && !message->is_aside)
            make_way(message);
        message->is_slow = true;
        note_pace(message);
        if (message->slow_looks < PATIENCE_MS / LOOK_MS || !others_have_waited(set))
            continue;
        large_messages_release(message);
        set->config.fail_call(
            message->call, GRPC_RESOURCE_EXHAUSTED,
            BYTES_LIT("grpc: a large message came too slowly while others waited"));
    }
    if (!list_empty(&set->large.arriving))
        io_loop_timer_after(set->config.loop, &set->large.timer, LOOK_MS);
}

void large_messages_init(struct client_conns *set)
{
    list_init(&set->large.granted);
    list_init(&set->large.arriving);
    io_timer_init(&set->large.timer, look, set);
}

void large_messages_done(struct client_conns *set)
{
    CHECK(list_empty(&set->large.granted) && list_empty(&set->large.arriving));
    io_loop_timer_stop(set->config.loop, &set->large.timer);
}
