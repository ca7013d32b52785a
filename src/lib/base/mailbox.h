/* Hands nodes from many threads to one, in the order in which each thread posted them. The reader
 * takes the whole list with one exchange. Posting never blocks or fails; it only retries if another
 * thread has just posted. The mailbox has no bound of its own: the posters' credits bound it.
 * Thread: mailbox_post any; mailbox_take the one reader.
 * Owns: nothing; the nodes lie inside the poster's objects until the reader has taken them. */
#pragma once

#include <stdatomic.h>

struct mailbox_node {
    struct mailbox_node *next;
};

struct mailbox {
    _Atomic(struct mailbox_node *) head; /* newest first */
    atomic_bool sleeping;                /* the reader waits for a wake-up */
    void (*wake)(void *ctx);             /* called by at most one poster per sleep */
    void *wake_ctx;
};

void mailbox_init(struct mailbox *self, void (*wake)(void *ctx), void *wake_ctx);
/* Posts; wakes the reader if it sleeps (its flag is cleared by whoever wakes it). */
void mailbox_post(struct mailbox *self, struct mailbox_node *node);
/* All that was posted, oldest first; NULL if nothing was. */
struct mailbox_node *mailbox_take(struct mailbox *self);
/* Reader: announces that it will sleep. False: something was posted meanwhile, take again. */
bool mailbox_sleep(struct mailbox *self);
/* Reader: back awake. */
void mailbox_awake(struct mailbox *self);
