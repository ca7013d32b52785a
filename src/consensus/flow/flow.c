#include "flow/flow.h"

#include "base/check.h"

#include <sys/param.h>

enum {
    LARGE_TURN_BYTES = 16 << 10,
    /* Without it, the member whose store is furthest behind would leave all writing to others. */
    TRICKLE_BYTES = 64 << 10,
    /* After such a silence one write passes a full window. If the writes in flight were lost with a
     * connection, only the answer to a later one shows that. */
    SILENCE_MS = 1500,
    RESERVE_DIVISOR = 8, /* of the window, for senders that have no held writes */
    LINK_SHARE_DIVISOR = 4,
    /* A follower cannot see the leader's send queues, but it sees which writes have not come back.
     * With Linux's default buffers, a connection carries no more than this in a round trip. */
    AWAY_BYTES_MAX = 4 << 20,
    OLD_MS_MAX = 2000, /* however long its deadline is, a write then leaves by age */
    OVERLOAD_MS = 5000,
};

void flow_init(struct flow *self)
{
    *self = (struct flow){.store_space_bytes = SIZE_MAX};
    list_init(&self->arrived);
    list_init(&self->in_flight);
    flow_turns_init(&self->small, FLOW_SMALL_BYTES);
    flow_turns_init(&self->large, LARGE_TURN_BYTES);
}

void flow_done(struct flow *self)
{
    CHECK(list_empty(&self->arrived) && list_empty(&self->in_flight));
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
        list_push_front(&self->arrived, &write->node);
}

void flow_returned(struct flow *self, struct flow_write *write)
{
    self->away_bytes -= write->is_away ? write->bytes : 0;
    write->is_away = false;
}

void flow_remove(struct flow *self, struct flow_write *write)
{
    flow_returned(self, write);
    if (write->place == FLOW_HELD)
        flow_turns_remove(turns_of(self, write), write, false);
    else if (write->place != FLOW_OUTSIDE)
        list_remove(&write->node);
    if (write->place == FLOW_IN_FLIGHT) {
        self->flight_bytes -= write->bytes;
        self->small_flight_bytes -= is_small(write) ? write->bytes : 0;
        self->reserve_flight_bytes -= write->uses_reserve ? write->bytes : 0;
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
        self->store_space_bytes = SIZE_MAX;
    else if (bytes + TRICKLE_BYTES < bytes_max)
        self->store_space_bytes = bytes_max - bytes;
    else
        self->store_space_bytes = bytes < bytes_max + bytes_max / 4 ? TRICKLE_BYTES : 0;
}

void flow_set_link_backlog(struct flow *self, enum flow_link link, size_t unsent_bytes)
{
    self->link = link;
    self->unsent_bytes = unsent_bytes;
}

/* Small writes and those of other members use the link too, and do not wait for it. Large writes
 * keep a share of its queue, or they would starve for as long as the others keep the link busy. */
static bool link_is_full(const struct flow *self, uint64_t now_ms)
{
    if (self->away_bytes >= AWAY_BYTES_MAX && now_ms < self->moved_ms + SILENCE_MS)
        return true;
    size_t large_bytes = self->flight_bytes - self->small_flight_bytes;
    return self->link != FLOW_NO_LINK && self->unsent_bytes >= FLOW_UNSENT_BYTES &&
           large_bytes >= self->unsent_bytes / LINK_SHARE_DIVISOR;
}

static void hold(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    if (!flow_holds_any(self) && !flow_is_overloaded(self, now_ms))
        self->held_from_ms = now_ms;
    self->held_at_ms = now_ms;
    list_remove(&write->node);
    write->place = FLOW_HELD;
    write->was_held = true;
    write->due_ms = MAX(write->due_ms, write->held_due_ms);
    flow_turns_push(turns_of(self, write), write, false);
}

static size_t space_bytes(const struct flow *self, uint64_t now_ms)
{
    size_t bytes = flow_window_bytes(&self->window, now_ms);
    return MIN(now_ms < self->moved_ms + SILENCE_MS ? bytes : SIZE_MAX, self->store_space_bytes);
}

static bool passes(struct flow *self, const struct flow_write *write, uint64_t now_ms)
{
    size_t bytes = space_bytes(self, now_ms);
    if (!flow_holds_any(self))
        return self->flight_bytes < bytes && (is_small(write) || !link_is_full(self, now_ms));
    return !flow_turns_has(&self->small, write->sender) &&
           !flow_turns_has(&self->large, write->sender) && self->flight_bytes >= bytes &&
           self->reserve_flight_bytes + write->bytes < bytes / RESERVE_DIVISOR;
}

static struct flow_write *next_of(struct flow *self, struct flow_turns *turns, uint64_t now_ms)
{
    const struct flow_write *oldest = flow_turns_oldest(turns);
    bool is_old =
        oldest && now_ms >= oldest->arrived_ms + MIN(flow_write_time_ms(oldest) / 4, OLD_MS_MAX);
    return flow_turns_next(turns, is_old && !flow_is_overloaded(self, now_ms));
}

static struct flow_write *next_held(struct flow *self, uint64_t now_ms)
{
    size_t small_space_bytes = self->store_space_bytes <= TRICKLE_BYTES
                                   ? TRICKLE_BYTES / 4
                                   : flow_window_bytes(&self->window, now_ms) / 2;
    struct flow_write *small = next_of(self, &self->small, now_ms);
    if (small && self->small_flight_bytes < small_space_bytes)
        return small;
    if (self->flight_bytes >= space_bytes(self, now_ms) || link_is_full(self, now_ms))
        return NULL;
    return flow_turns_oldest(&self->large) ? next_of(self, &self->large, now_ms) : small;
}

struct flow_write *flow_next(struct flow *self, uint64_t now_ms)
{
    struct flow_write *write;
    while ((write = flow_write_first(&self->arrived))) {
        if (write->is_own || passes(self, write, now_ms))
            return write;
        hold(self, write, now_ms);
    }
    return flow_holds_any(self) ? next_held(self, now_ms) : NULL;
}

void flow_sent(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    CHECK(write->place == FLOW_ARRIVED || write->place == FLOW_HELD);
    write->uses_reserve = write->place == FLOW_ARRIVED && !write->is_own && flow_holds_any(self);
    if (write->place == FLOW_HELD)
        flow_turns_remove(turns_of(self, write), write, true);
    else
        list_remove(&write->node);
    write->place = FLOW_IN_FLIGHT;
    list_push(&self->in_flight, &write->node);
    write->sent_ms = self->moved_ms = now_ms;
    write->is_away = self->link == FLOW_TO_LEADER && !is_small(write);
    self->away_bytes += write->is_away ? write->bytes : 0;
    self->unsent_bytes += write->bytes;
    self->flight_bytes += write->bytes;
    write->flight_bytes = self->flight_bytes;
    self->small_flight_bytes += is_small(write) ? write->bytes : 0;
    self->reserve_flight_bytes += write->uses_reserve ? write->bytes : 0;
}

void flow_answered(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    if (write->place == FLOW_IN_FLIGHT) {
        flow_window_measure(&self->window, write, now_ms);
        while (self->in_flight.next != &write->node)
            flow_remove(self, LIST_ENTRY(self->in_flight.next, struct flow_write, node));
        self->moved_ms = self->answered_ms = now_ms;
    }
    flow_remove(self, write);
}

/* The disks must not work for a caller that leaves before the answer. But a burst, or one slow
 * sync, is no overload. */
static bool has_waited_too_long(const struct flow *self, const struct flow_write *write,
                                uint64_t now_ms)
{
    uint64_t time_ms = flow_write_time_ms(write);
    uint64_t spare_ms = time_ms - MIN(self->window.latency_ms, time_ms * 7 / 8);
    return self->held_at_ms >= self->held_from_ms + FLOW_BURST_MS &&
           now_ms > write->arrived_ms + spare_ms - MIN(spare_ms / 4, time_ms / 10);
}

void flow_failed(struct flow *self, struct flow_write *write, uint64_t now_ms)
{
    /* While an older write still has time, this one's client was merely impatient. */
    if (write->place == FLOW_HELD && write == flow_turns_oldest(turns_of(self, write)) &&
        has_waited_too_long(self, write, now_ms))
        self->overloaded_until_ms = now_ms + OVERLOAD_MS;
    if (write->place == FLOW_IN_FLIGHT && now_ms >= write->due_ms) {
        write->flight_bytes /= 2; /* its true latency is longer, and is never learnt */
        flow_window_measure(&self->window, write, now_ms);
    }
    flow_remove(self, write);
}

bool flow_refuses(const struct flow *self, const struct flow_write *write, uint64_t now_ms)
{
    if (write->place == FLOW_HELD)
        return has_waited_too_long(self, write, now_ms);
    /* Such a write would stop the reading of its connection, and hold up the small calls there. */
    return write->crowds && write->place == FLOW_ARRIVED && !is_small(write) &&
           flow_turns_has(&self->large, write->sender) && flow_is_overloaded(self, now_ms);
}
