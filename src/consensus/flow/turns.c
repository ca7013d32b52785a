#include "flow/turns.h"

#include "base/check.h"

#include <stdlib.h>

struct lane {
    struct list node; /* in the ring */
    struct list writes;
    size_t credit_bytes;
};

void flow_turns_init(struct flow_turns *self, size_t turn_bytes)
{
    CHECK(turn_bytes > 0);
    *self = (struct flow_turns){.turn_bytes = turn_bytes};
    map_init(&self->lanes);
    list_init(&self->ring);
    list_init(&self->by_age);
}

void flow_turns_done(struct flow_turns *self)
{
    CHECK(list_empty(&self->ring));
    map_done(&self->lanes);
}

static struct lane *lane_for(struct flow_turns *self, uint64_t sender)
{
    struct lane *lane = map_get(&self->lanes, sender);
    if (lane)
        return lane;
    lane = malloc(sizeof(*lane));
    CHECK(lane);
    lane->credit_bytes = self->turn_bytes;
    list_init(&lane->writes);
    list_push(&self->ring, &lane->node);
    (void)map_put(&self->lanes, sender, lane);
    return lane;
}

void flow_turns_push(struct flow_turns *self, struct flow_write *write, bool at_front)
{
    void (*push)(struct list *, struct list *) = at_front ? list_push_front : list_push;
    push(&lane_for(self, write->sender)->writes, &write->node);
    push(&self->by_age, &write->by_age);
}

struct flow_write *flow_turns_next(struct flow_turns *self, bool favours_oldest)
{
    if (favours_oldest && self->owed_bytes == 0)
        return flow_turns_oldest(self);
    while (!list_empty(&self->ring)) {
        struct lane *lane = LIST_ENTRY(self->ring.next, struct lane, node);
        struct flow_write *write = flow_write_first(&lane->writes);
        CHECK(write);
        if (write->bytes <= lane->credit_bytes)
            return write;
        lane->credit_bytes += self->turn_bytes;
        list_push(&self->ring, list_pop(&self->ring));
    }
    return NULL;
}

static void charge(struct flow_turns *self, struct lane *lane, size_t bytes)
{
    bool is_in_turn = self->ring.next == &lane->node && bytes <= lane->credit_bytes;
    if (is_in_turn) {
        lane->credit_bytes -= bytes;
        self->owed_bytes -= bytes < self->owed_bytes ? bytes : self->owed_bytes;
    } else {
        self->owed_bytes += bytes;
    }
}

void flow_turns_remove(struct flow_turns *self, struct flow_write *write, bool was_served)
{
    struct lane *lane = map_get(&self->lanes, write->sender);
    CHECK(lane);
    if (was_served)
        charge(self, lane, write->bytes);
    list_remove(&write->by_age);
    list_remove(&write->node);
    if (!list_empty(&lane->writes))
        return;
    list_remove(&lane->node);
    free(map_remove(&self->lanes, write->sender));
}
