/* Joins two lists in constant time. Owns nothing. Thread: one at a time. */
#pragma once

#include "base/list.h"

/* Moves all nodes of `from` to the end of `to`, in their order. */
static inline void list_append_all(struct list *to, struct list *from)
{
    if (list_empty(from))
        return;
    from->next->prev = to->prev;
    to->prev->next = from->next;
    from->prev->next = to;
    to->prev = from->prev;
    list_init(from);
}
