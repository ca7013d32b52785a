/* A bounded queue in which callers take turns. The items of one caller keep their order.
 * Thread: one at a time. Owns: no items; each lies inside its owner's object. */
#pragma once

#include "base/list.h"
#include "base/map.h"

struct fair_item {
    struct list node;
    struct fair_line *line; /* the items of the same caller */
};

struct fair_queue {
    struct map lines;       /* by caller; no line is empty */
    struct list turns;      /* the lines; the first has the next turn */
    struct list *by_length; /* for each length, the lines that have it */
    unsigned longest;
    unsigned count;
    unsigned count_max;
};

void fair_queue_init(struct fair_queue *self, unsigned count_max);
/* The queue must be empty. */
void fair_queue_done(struct fair_queue *self);
/* If the queue overflows, removes and returns the newest item of the caller that has the most
 * items, which may be `item` itself. Otherwise returns NULL. */
struct fair_item *fair_queue_push(struct fair_queue *self, uint64_t caller, struct fair_item *item);
/* NULL if the queue is empty. */
struct fair_item *fair_queue_pop(struct fair_queue *self);
void fair_queue_remove(struct fair_queue *self, struct fair_item *item);
