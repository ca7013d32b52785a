#include "api/large_messages.h"

#include "base/check.h"

#define PATIENCE_MS 5000
/* A connection that sends less than this a second holds others up. */
#define PACE_BYTES 16384

static uint64_t now_ms(const struct front *front)
{
    return io_loop_now_ms(front->config.loop);
}

static bool fits(const struct room *room, size_t bytes)
{
    return room->bytes == 0 || room->bytes + bytes <= FRONT_ROOM_BYTES_MAX;
}

/* Beyond its first message a connection takes no more than it leaves: whoever comes later finds
 * room. */
static bool within_share(const struct room *room, const struct client_conn *conn, size_t bytes)
{
    return conn->room_bytes == 0 || conn->room_bytes + bytes + room->bytes <= FRONT_ROOM_BYTES_MAX;
}

static struct request *first_granted(const struct room *room)
{
    CHECK(!list_empty(&room->granted)); /* or there would be room for who waits */
    return LIST_ENTRY(room->granted.next, struct request, room_node);
}

static void arm(struct front *front)
{
    struct room *room = &front->room;
    if (list_empty(&room->waiting)) {
        io_loop_timer_stop(front->config.loop, &room->timer);
        return;
    }
    uint64_t since_ms = first_granted(room)->room_since_ms;
    if (since_ms < room->waiting_since_ms)
        since_ms = room->waiting_since_ms;
    io_loop_timer_at(front->config.loop, &room->timer, since_ms + PATIENCE_MS);
}

static void take(struct request *request)
{
    struct room *room = &request->front->room;
    room->bytes += request->room_bytes;
    request->conn->room_bytes += request->room_bytes;
    request->has_room = true;
    request->room_since_ms = now_ms(request->front);
    request->room_read_bytes = request->conn->read_bytes;
    list_push(&room->granted, &request->room_node);
}

/* The oldest message of the next connection that does not wait for its own others; NULL: none. */
static struct request *next_waiting(const struct room *room)
{
    LIST_FOREACH (node, &room->waiting) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, room_node);
        struct request *request = LIST_ENTRY(conn->room_waiting.next, struct request, room_node);
        if (within_share(room, conn, request->room_bytes))
            return request;
    }
    return NULL;
}

/* Its connection goes behind the others if it wants more. Where the next one does not fit, none
 * behind it is let through: a large message would wait for ever. */
static struct request *pop_waiting(struct room *room)
{
    struct request *request = next_waiting(room);
    if (!request || !fits(room, request->room_bytes))
        return NULL;
    struct client_conn *conn = request->conn;
    list_remove(&request->room_node);
    list_remove(&conn->room_node);
    if (!list_empty(&conn->room_waiting))
        list_push(&room->waiting, &conn->room_node);
    return request;
}

static void give(struct front *front)
{
    struct room *room = &front->room;
    struct request *request;
    while (!list_empty(&room->waiting) && (request = pop_waiting(room))) {
        take(request);
        rpc_call_grant(request->call);
        front_has_output(request->conn);
    }
    arm(front);
}

bool large_messages_reserve(struct request *request, size_t bytes)
{
    struct room *room = &request->front->room;
    struct client_conn *conn = request->conn;
    CHECK(request->room_bytes == 0);
    request->room_bytes = bytes;
    if (list_empty(&room->waiting) && fits(room, bytes) && within_share(room, conn, bytes)) {
        take(request);
        return true;
    }
    if (list_empty(&room->waiting))
        room->waiting_since_ms = now_ms(request->front);
    if (list_empty(&conn->room_waiting))
        list_push(&room->waiting, &conn->room_node);
    list_push(&conn->room_waiting, &request->room_node);
    give(request->front); /* the others may wait for their own */
    return request->has_room;
}

void large_messages_release(struct request *request)
{
    struct room *room = &request->front->room;
    if (request->room_bytes == 0)
        return;
    list_remove(&request->room_node);
    if (request->has_room) {
        room->bytes -= request->room_bytes;
        request->conn->room_bytes -= request->room_bytes;
    } else if (list_empty(&request->conn->room_waiting)) {
        list_remove(&request->conn->room_node);
    }
    request->room_bytes = 0;
    request->has_room = false;
    give(request->front);
}

/* The oldest whose connection has stood still, or nearly so. */
static struct request *slowest(const struct front *front)
{
    LIST_FOREACH (node, &front->room.granted) {
        struct request *request = LIST_ENTRY(node, struct request, room_node);
        uint64_t took_ms = now_ms(front) - request->room_since_ms;
        if (took_ms < PATIENCE_MS)
            return NULL;
        uint64_t came = request->conn->read_bytes - request->room_read_bytes;
        if (came < took_ms * PACE_BYTES / 1000)
            return request;
    }
    return NULL;
}

static void end_slow(void *ctx)
{
    struct front *front = ctx;
    struct request *request = next_waiting(&front->room) ? slowest(front) : NULL;
    if (!request) {
        io_loop_timer_after(front->config.loop, &front->room.timer, PATIENCE_MS);
        return;
    }
    front_guard_enter(front);
    request_fail_text(request, GRPC_RESOURCE_EXHAUSTED,
                      BYTES_LIT("grpc: a large message came too slowly while others waited"));
    front_guard_leave(front);
    large_messages_release(request);
}

void large_messages_init(struct front *front)
{
    list_init(&front->room.waiting);
    list_init(&front->room.granted);
    io_timer_init(&front->room.timer, end_slow, front);
}

void large_messages_done(struct front *front)
{
    CHECK(list_empty(&front->room.granted) && front->room.bytes == 0);
    io_loop_timer_stop(front->config.loop, &front->room.timer);
}
