#include "flow/flow.h"

#include "base/check.h"

enum {
    SMALL_BYTES = 2048, /* leases, locks and elections are smaller */
    LARGE_TURN_BYTES = 16 << 10,
    /* Without it, the member whose store is furthest behind would leave all writing to others. */
    TRICKLE_BYTES = 64 << 10,
    /* After such a silence one write passes a full window. If the writes in flight were lost with a
     * connection, only the answer to a later one shows that. */
    SILENCE_MS = 1000,
    OVERLOAD_MS = 5000,
};

void flow_init(struct flow *self)
{
    *self = (struct flow){.store_room_bytes = SIZE_MAX};
    list_init(&self->arrived);
    list_init(&self->own);
    list_init(&self->in_flight);
    flow_turns_init(&self->small, SMALL_BYTES);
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
    return write->bytes <= SMALL_BYTES;
}

static struct flow_turns *turns_of(struct flow *self, const struct flow_write *write)
{
    return is_small(write) ? &self->small : &self->large;
}

void flow_add(struct flow *self, struct flow_write *write)
{
    CHECK(write->place == FLOW_OUTSIDE);
    self->window.excess_bytes += (int64_t)write->bytes;
    write->place = FLOW_ARRIVED;
    list_push(&self->arrived, &write->node);
}

void flow_put_back(struct flow *self, struct flow_write *write)
{
    flow_remove(self, write);
    write->place = flow_holds_any(self) && !write->is_own ? FLOW_HELD : FLOW_ARRIVED;
    if (write->place == FLOW_HELD)
        flow_turns_push(turns_of(self, write), write, true);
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
        self->window.counts.flight_bytes -= write->bytes;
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

/* The store yields the disk to the log. So the log alone accepts more than the disk sustains. */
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
            flow_turns_push(turns_of(self, write), write, false);
        }
    }
}

static bool has_room(const struct flow *self, uint64_t now_ms)
{
    size_t bytes = self->window.counts.flight_bytes;
    return bytes < self->store_room_bytes &&
           (bytes < flow_window_bytes(&self->window) || now_ms >= self->moved_ms + SILENCE_MS);
}

static struct flow_write *next_of(struct flow *self, struct flow_turns *turns, uint64_t now_ms)
{
    const struct flow_write *oldest = flow_turns_oldest(turns);
    return flow_turns_next(turns, oldest && flow_write_has_used(oldest, 1, now_ms) &&
                                      !flow_is_overloaded(self, now_ms));
}

static struct flow_write *next_held(struct flow *self, uint64_t now_ms)
{
    size_t small_room_bytes = self->store_room_bytes <= TRICKLE_BYTES
                                  ? TRICKLE_BYTES / 4
                                  : flow_window_bytes(&self->window) / 2;
    struct flow_write *small = next_of(self, &self->small, now_ms);
    if (small && self->small_flight_bytes < small_room_bytes)
        return small;
    if (!has_room(self, now_ms))
        return NULL;
    return flow_turns_oldest(&self->large) ? next_of(self, &self->large, now_ms) : small;
}

struct flow_write *flow_next(struct flow *self, uint64_t now_ms)
{
    const struct flow_write *oldest = flow_turns_oldest(&self->large);
    flow_window_review(&self->window, oldest ? oldest : flow_turns_oldest(&self->small), now_ms);
    if (!list_empty(&self->arrived) && (flow_holds_any(self) || !has_room(self, now_ms)))
        hold_arrived(self);
    if (!list_empty(&self->own))
        return flow_write_first(&self->own);
    return flow_holds_any(self) ? next_held(self, now_ms) : flow_write_first(&self->arrived);
}

void flow_sent(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    CHECK(write->place == FLOW_ARRIVED || write->place == FLOW_HELD);
    if (write->place == FLOW_HELD)
        flow_turns_remove(turns_of(self, write), write, true);
    else
        list_remove(&write->node);
    write->place = FLOW_IN_FLIGHT;
    if (list_empty(&self->in_flight))
        self->window.counts.answered_ms = now_ms;
    list_push(&self->in_flight, &write->node);
    write->sent_ms = self->moved_ms = now_ms;
    write->counts = self->window.counts;
    self->window.counts.flight_bytes += write->bytes;
    self->small_flight_bytes += is_small(write) ? write->bytes : 0;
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

void flow_failed(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    if (write->place == FLOW_HELD && flow_write_has_used(write, 2, now_ms))
        self->overloaded_until_ms = now_ms + OVERLOAD_MS;
    if (write->place == FLOW_IN_FLIGHT &&
        self->window.counts.others_bytes > write->counts.others_bytes)
        self->window.latest_ms = now_ms - write->arrived_ms; /* a long queue, and no outage */
    flow_remove(self, write);
}

bool flow_refuses(const struct flow *self, const struct flow_write *write, uint64_t now_ms)
{
    if (!self->window.narrow_from_ms)
        return false;
    if (write->place == FLOW_HELD) /* the disks must not work for a caller that has left */
        return flow_write_has_used(write, 2, now_ms) &&
               flow_window_is_too_late(&self->window, write->due_ms, now_ms);
    /* Such a write would stop the reading of its connection, and hold up the small calls there. */
    return write->crowds && write->place == FLOW_ARRIVED && !is_small(write) &&
           flow_turns_has(&self->large, write->sender) && flow_is_overloaded(self, now_ms);
}
