/* Collects the objects that a batch replaced and hands them to the epoch in bags of bounded size.
 * So no object needs an epoch item of its own, and no single reclaim frees a million objects.
 *
 * Thread: the core (reclaiming too). */
#pragma once

#include "base/epoch.h"

struct retire_bag;

struct retire_box {
    struct epoch *epoch;
    struct retire_bag *open;    /* of this batch, newest first */
    struct retire_bag *sealed;  /* of the batch published last */
    struct retire_bag *backlog; /* from retire_add_held */
    uint64_t out;               /* bags that the epoch holds */
    void (*drop)(void *ctx, uint64_t item);
    void (*closed)(void *ctx); /* called once all items are dropped, after retire_close */
    void *ctx;
    bool closing;
};

void retire_init(struct retire_box *self, struct epoch *epoch,
                 void (*drop)(void *ctx, uint64_t item), void (*closed)(void *ctx), void *ctx);
/* drop is called with item once no guard can see it. */
void retire_add(struct retire_box *self, uint64_t item);
/* Sets an item aside in a list of the caller's (at first NULL), if more than guards may see it. */
void retire_hold(struct retire_box *self, struct retire_bag **held, uint64_t item);
/* Takes over such a list. It may be long, so each batch retires only a part of it. */
void retire_add_held(struct retire_box *self, struct retire_bag *held);
/* Ends the batch. The next flush hands over the items added so far. */
void retire_seal(struct retire_box *self);
/* Hands the sealed items to the epoch. They must be unreachable for guards entered from now on. */
void retire_flush(struct retire_box *self);
/* No reader is left: drops what was added and calls closed once the epoch has given back the rest,
 * perhaps at once. */
void retire_close(struct retire_box *self);
