/* Requests of peers that the core answers later. Each waits in a list under a number until its
 * reply comes, even if the peer has left by then.
 * Thread: the core's loop.  Owns: the waiting requests. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "rpc/http.h"

#include <stdint.h>

/* The first field of whatever a served exchange carries as its data. It tells the kinds apart. */
struct serving {
    bool is_snapshot;
    bool is_post; /* else a stream, */
    bool is_kept; /* or one that waits for its reply */
};

/* First in a block of its own, from malloc. */
struct served {
    struct serving serving;
    struct list node;
    struct http_exchange *exchange; /* NULL: it has left */
    uint64_t number;
};

struct served_list {
    struct list waiting;
    struct map by_number;
    unsigned max;
    uint64_t number; /* of the last one */
};

void served_list_init(struct served_list *self, unsigned max);
/* Those that wait go unanswered. */
void served_list_done(struct served_list *self);
static inline bool served_list_is_full(const struct served_list *self)
{
    return self->by_number.count == self->max;
}
/* Not where the list is full. Gives it its number. */
void served_keep(struct served_list *self, struct served *served, struct http_exchange *exchange);
/* The one of that number, which is the caller's to free from now on; NULL: there is none. */
struct served *served_take(struct served_list *self, uint64_t number);
/* Its exchange is over: freed with its reply. */
void served_left(struct serving *serving);
