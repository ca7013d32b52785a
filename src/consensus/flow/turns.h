/* A queue in which senders take turns and get equal bytes, by deficit round robin (Shreedhar and
 * Varghese, 1995). The writes of one sender keep their order.
 * Thread: one at a time.  Owns: no writes. */
#pragma once

#include "base/map.h"
#include "flow/write.h"

struct flow_turns {
    struct map lanes;   /* by sender; no lane is empty */
    struct list ring;   /* the lanes; it is the first one's turn */
    struct list by_age; /* the writes, oldest first */
    size_t turn_bytes;
    size_t owed_bytes; /* to the turns, for a write that was served out of turn */
};

void flow_turns_init(struct flow_turns *self, size_t turn_bytes);
/* The queue must be empty. */
void flow_turns_done(struct flow_turns *self);
/* Behind or before the other writes of its sender. */
void flow_turns_push(struct flow_turns *self, struct flow_write *write, bool at_front);
/* The write whose turn it is, which stays in the queue. NULL if the queue is empty.
 * favours_oldest: half of the bytes go to the oldest writes instead. */
struct flow_write *flow_turns_next(struct flow_turns *self, bool favours_oldest);
/* Only a write that was served counts against its sender's turn. */
void flow_turns_remove(struct flow_turns *self, struct flow_write *write, bool was_served);

static inline struct flow_write *flow_turns_oldest(const struct flow_turns *self)
{
    return list_empty(&self->by_age) ? NULL
                                     : LIST_ENTRY(self->by_age.next, struct flow_write, by_age);
}

static inline bool flow_turns_has(const struct flow_turns *self, uint64_t sender)
{
    return map_get(&self->lanes, sender) != NULL;
}
