#include "conns/large_messages.h"

#include "base/check.h"
#include "conns/client_conns.h"

#define PATIENCE_MS 5000
/* A connection that sends less than this a second holds others up. */
#define PACE_BYTES 16384

static uint64_t now_ms(const struct client_conns *set)
{
    return io_loop_now_ms(set->config.loop);
}

static bool fits(const struct large_messages *self, size_t bytes)
{
    return !self->paused && (self->bytes == 0 || self->bytes + bytes <= self->max_bytes);
}

/* Beyond its first message a connection takes no more than it leaves: whoever comes later finds
 * room. */
static bool within_share(const struct large_messages *self, const struct client_conn *conn,
                         size_t bytes)
{
    return conn->large_bytes == 0 || conn->large_bytes + bytes + self->bytes <= self->max_bytes;
}

static struct large_message *first_granted(const struct large_messages *self)
{
    CHECK(!list_empty(&self->granted)); /* or there would be room for who waits */
    return LIST_ENTRY(self->granted.next, struct large_message, node);
}

static void arm(struct client_conns *set)
{
    struct large_messages *self = &set->large;
    if (list_empty(&self->waiting) || self->paused) {
        io_loop_timer_stop(set->config.loop, &self->timer);
        return;
    }
    uint64_t since_ms = first_granted(self)->since_ms;
    if (since_ms < self->waiting_since_ms)
        since_ms = self->waiting_since_ms;
    io_loop_timer_at(set->config.loop, &self->timer, since_ms + PATIENCE_MS);
}

static void take(struct large_message *message)
{
    struct large_messages *self = &message->conn->set->large;
    self->bytes += message->bytes;
    message->conn->large_bytes += message->bytes;
    message->granted = true;
    message->since_ms = now_ms(message->conn->set);
    message->read_bytes = message->conn->read_bytes;
    list_push(&self->granted, &message->node);
}

/* The oldest message of the next connection that does not wait for its own others; NULL: none. */
static struct large_message *next_waiting(const struct large_messages *self)
{
    LIST_FOREACH (node, &self->waiting) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, large_node);
        struct large_message *message =
            LIST_ENTRY(conn->large_waiting.next, struct large_message, node);
        if (within_share(self, conn, message->bytes))
            return message;
    }
    return NULL;
}

/* Its connection goes behind the others if it wants more. Where the next one does not fit, none
 * behind it is let through: a large message would wait for ever. */
static struct large_message *pop_waiting(struct large_messages *self)
{
    struct large_message *message = next_waiting(self);
    if (!message || !fits(self, message->bytes))
        return NULL;
    struct client_conn *conn = message->conn;
    list_remove(&message->node);
    list_remove(&conn->large_node);
    if (!list_empty(&conn->large_waiting))
        list_push(&self->waiting, &conn->large_node);
    return message;
}

static void give(struct client_conns *set)
{
    struct large_messages *self = &set->large;
    struct large_message *message;
    while (!list_empty(&self->waiting) && (message = pop_waiting(self))) {
        take(message);
        rpc_call_grant(message->call);
        client_conn_has_output(message->conn);
    }
    arm(set);
}

bool large_messages_reserve(struct large_message *message, struct client_conn *conn,
                            struct rpc_call *call, size_t bytes)
{
    struct large_messages *self = &conn->set->large;
    CHECK(message->bytes == 0);
    *message = (struct large_message){.conn = conn, .call = call, .bytes = bytes};
    if (list_empty(&self->waiting) && fits(self, bytes) && within_share(self, conn, bytes)) {
        take(message);
        return true;
    }
    if (list_empty(&self->waiting))
        self->waiting_since_ms = now_ms(message->conn->set);
    if (list_empty(&conn->large_waiting))
        list_push(&self->waiting, &conn->large_node);
    list_push(&conn->large_waiting, &message->node);
    give(message->conn->set); /* the others may wait for their own */
    return message->granted;
}

void large_messages_release(struct large_message *message)
{
    if (message->bytes == 0)
        return;
    struct large_messages *self = &message->conn->set->large;
    list_remove(&message->node);
    if (message->granted) {
        self->bytes -= message->bytes;
        message->conn->large_bytes -= message->bytes;
    } else if (list_empty(&message->conn->large_waiting)) {
        list_remove(&message->conn->large_node);
    }
    message->bytes = 0;
    message->granted = false;
    give(message->conn->set);
}

void large_messages_pause(struct client_conns *set)
{
    set->large.paused = true;
    arm(set);
}

void large_messages_resume(struct client_conns *set)
{
    if (!set->large.paused)
        return;
    set->large.paused = false;
    set->large.waiting_since_ms = now_ms(set); /* no sender is to blame for the pause */
    give(set);
}

/* The oldest whose connection has stood still, or nearly so. */
static struct large_message *slowest(const struct client_conns *set)
{
    LIST_FOREACH (node, &set->large.granted) {
        struct large_message *message = LIST_ENTRY(node, struct large_message, node);
        uint64_t took_ms = now_ms(set) - message->since_ms;
        if (took_ms < PATIENCE_MS)
            return NULL;
        uint64_t came = message->conn->read_bytes - message->read_bytes;
        if (came < took_ms * PACE_BYTES / 1000)
            return message;
    }
    return NULL;
}

static void end_slow(void *ctx)
{
    struct client_conns *set = ctx;
    struct large_message *message = next_waiting(&set->large) ? slowest(set) : NULL;
    if (!message) {
        io_loop_timer_after(set->config.loop, &set->large.timer, PATIENCE_MS);
        return;
    }
    set->config.fail_call(message->call, GRPC_RESOURCE_EXHAUSTED,
                          BYTES_LIT("grpc: a large message came too slowly while others waited"));
    large_messages_release(message);
}

void large_messages_init(struct client_conns *set)
{
    set->large.max_bytes = set->config.bounds->large_bytes;
    list_init(&set->large.waiting);
    list_init(&set->large.granted);
    io_timer_init(&set->large.timer, end_slow, set);
}

void large_messages_done(struct client_conns *set)
{
    CHECK(list_empty(&set->large.granted) && set->large.bytes == 0);
    io_loop_timer_stop(set->config.loop, &set->large.timer);
}
