#include "flow/flow.h"

#include "base/check.h"

enum {
    LARGE_TURN_BYTES = 16 << 10,
    /* Without it, the member whose store is furthest behind would leave all writing to the others.
     */
    TRICKLE_BYTES = 64 << 10,
    /* After such a silence one write passes a full window. If the writes in flight were lost with a
     * connection, only the answer to a later one shows that. */
    SILENCE_MS = 1000,
};

void flow_init(struct flow *self, uint64_t timeout_ms)
{
    *self = (struct flow){.store_room_bytes = SIZE_MAX};
    flow_window_init(&self->window, timeout_ms);
    list_init(&self->arrived);
    list_init(&self->own);
    list_init(&self->in_flight);
    flow_turns_init(&self->small, FLOW_SMALL_BYTES);
    flow_turns_init(&self->large, LARGE_TURN_BYTES);
}

void flow_done(struct flow *self)
{
    CHECK(list_empty(&self->arrived) && list_empty(&self->own) && list_empty(&self->in_flight));
    flow_turns_done(&self->small);
    flow_turns_done(&self->large);
}

static bool is_small(const struct flow_write *write)
{
    return write->bytes <= FLOW_SMALL_BYTES;
}

static struct flow_turns *turns_of(struct flow *self, const struct flow_write *write)
{
    return is_small(write) ? &self->small : &self->large;
}

void flow_add(struct flow *self, struct flow_write *write)
{
    CHECK(write->place == FLOW_OUTSIDE);
    flow_window_arrived(&self->window, write);
    write->place = FLOW_ARRIVED;
    list_push(&self->arrived, &write->node);
}

void flow_put_back(struct flow *self, struct flow_write *write)
{
    flow_remove(self, write);
    write->place = flow_holds_any(self) && !write->is_own ? FLOW_HELD : FLOW_ARRIVED;
    if (write->place == FLOW_HELD)
        flow_turns_push_front(turns_of(self, write), write);
    else
        list_push_front(write->is_own ? &self->own : &self->arrived, &write->node);
}

void flow_remove(struct flow *self, struct flow_write *write)
{
    if (write->place == FLOW_HELD)
        flow_turns_remove(turns_of(self, write), write, false);
    else if (write->place != FLOW_OUTSIDE)
        list_remove(&write->node);
    if (write->place == FLOW_IN_FLIGHT) {
        flow_window_ended(&self->window, write);
        self->small_flight_bytes -= is_small(write) ? write->bytes : 0;
    }
    write->place = FLOW_OUTSIDE;
}

void flow_set_term(struct flow *self, uint64_t term)
{
    while (term != self->term && !list_empty(&self->in_flight))
        flow_remove(self, LIST_ENTRY(self->in_flight.next, struct flow_write, node));
    self->term = term;
}

/* The store yields the disk to the log. So the log alone would accept more than the disk sustains.
 */
void flow_set_store_backlog(struct flow *self, size_t bytes, size_t bytes_max)
{
    if (bytes < bytes_max / 2)
        self->store_room_bytes = SIZE_MAX;
    else if (bytes + TRICKLE_BYTES < bytes_max)
        self->store_room_bytes = bytes_max - bytes;
    else
        self->store_room_bytes = bytes < bytes_max + bytes_max / 4 ? TRICKLE_BYTES : 0;
}

static void hold_arrived(struct flow *self)
{
    struct flow_write *write;
    while ((write = flow_write_first(&self->arrived))) {
        list_remove(&write->node);
        if (write->is_own) {
            list_push(&self->own, &write->node);
        } else {
            write->place = FLOW_HELD;
            flow_turns_push(turns_of(self, write), write);
        }
    }
}

static bool has_room(const struct flow *self, uint64_t now_ms)
{
    size_t bytes = self->window.flight_bytes;
    if (bytes >= self->store_room_bytes)
        return false;
    return bytes < FLOW_WINDOW_BYTES_MIN || bytes < flow_window_bytes(&self->window, now_ms) ||
           now_ms >= self->moved_ms + SILENCE_MS;
}

static size_t small_room_bytes(const struct flow *self, uint64_t now_ms)
{
    if (self->store_room_bytes <= TRICKLE_BYTES)
        return FLOW_WINDOW_BYTES_MIN / 2;
    return flow_window_bytes(&self->window, now_ms) / 2;
}

static bool hurries(const struct flow *self, const struct flow_write *write, uint64_t now_ms)
{
    return write && flow_window_hurries(&self->window, write, now_ms);
}

static struct flow_write *next_held(struct flow *self, uint64_t now_ms)
{
    bool small_hurry = hurries(self, flow_turns_oldest(&self->small), now_ms);
    struct flow_write *small = flow_turns_next(&self->small, small_hurry);
    if (small && self->small_flight_bytes < small_room_bytes(self, now_ms))
        return small;
    bool large_hurry = hurries(self, flow_turns_oldest(&self->large), now_ms);
    struct flow_write *large = flow_turns_next(&self->large, large_hurry);
    struct flow_write *write = large ? large : small;
    if (has_room(self, now_ms))
        return write;
    flow_window_held(&self->window, now_ms);
    if (!small_hurry && !large_hurry && !hurries(self, write, now_ms))
        return NULL;
    size_t bytes = self->window.flight_bytes;
    return bytes < self->store_room_bytes && bytes < flow_window_wide_bytes(&self->window) ? write
                                                                                           : NULL;
}

struct flow_write *flow_next(struct flow *self, uint64_t now_ms)
{
    const struct flow_write *oldest = flow_write_first(&self->in_flight);
    if (oldest)
        flow_window_awaits(&self->window, oldest, now_ms);
    if (!list_empty(&self->arrived) && (flow_holds_any(self) || !has_room(self, now_ms)))
        hold_arrived(self);
    if (!list_empty(&self->own))
        return flow_write_first(&self->own);
    return flow_holds_any(self) ? next_held(self, now_ms) : flow_write_first(&self->arrived);
}

void flow_sent(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    CHECK(write->place == FLOW_ARRIVED || write->place == FLOW_HELD);
    write->was_held = write->place == FLOW_HELD;
    if (write->was_held)
        flow_turns_remove(turns_of(self, write), write, true);
    else
        list_remove(&write->node);
    write->place = FLOW_IN_FLIGHT;
    list_push(&self->in_flight, &write->node);
    flow_window_sent(&self->window, write, now_ms);
    self->small_flight_bytes += is_small(write) ? write->bytes : 0;
    self->moved_ms = now_ms;
}

void flow_answered(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    if (write->place == FLOW_IN_FLIGHT) {
        flow_window_answered(&self->window, write, now_ms);
        while (self->in_flight.next != &write->node)
            flow_remove(self, LIST_ENTRY(self->in_flight.next, struct flow_write, node));
        self->moved_ms = now_ms;
    }
    flow_remove(self, write);
}

/* Held writes count too: if flights are short, all that are sent return in time under any load.
 * A client's clock starts before ours, so its cancellation comes a little before due_ms. */
void flow_failed(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    bool has_queued = write->place == FLOW_HELD || write->place == FLOW_IN_FLIGHT;
    if (has_queued && flow_write_has_used(write, 3, now_ms))
        flow_window_missed(&self->window, write, now_ms);
    flow_remove(self, write);
}

/* Such a write would stop the reading of its connection, and so hold up the small calls there. */
static bool blocks_connection(const struct flow *self, const struct flow_write *write)
{
    return write->crowds && write->place == FLOW_ARRIVED && !is_small(write) &&
           flow_turns_has(&self->large, write->sender);
}

bool flow_refuses(struct flow *self, const struct flow_write *write, uint64_t now_ms)
{
    if (!flow_is_overloaded(self, now_ms))
        return false;
    /* If it were sent at its last moment, the disks would work for a caller that has left. */
    bool is_late =
        write->place == FLOW_HELD &&
        flow_write_has_used(write, 3, now_ms + flow_window_pipeline_ms(&self->window) / 2);
    bool refuses = is_late || blocks_connection(self, write);
    /* With a backlog left, the wide window would return, and slow all clients down again. */
    if (refuses || (write->place == FLOW_HELD && flow_write_has_used(write, 1, now_ms)))
        flow_window_prolong_overload(&self->window, now_ms);
    return refuses;
}
