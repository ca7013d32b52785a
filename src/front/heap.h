/* Memory goes back to the system after many connections or streams have ended.
 *
 * What is freed stays in malloc's heap, between blocks that live on, and is used again. Giving it
 * back takes a walk through the heap, a tenth of a second for 700 MB, during which the loop stands
 * still: so it is done only for much, and once no client has said anything for five seconds.
 * Thread: the front's. */
#pragma once

#include "io/loop.h"

struct client_conns;

struct heap_trim {
    struct io_timer timer;
    uint64_t read_count; /* of the set, when the timer was armed */
};

void heap_init(struct client_conns *set);
void heap_done(struct client_conns *set);
/* After each pass of output. */
void heap_note(struct client_conns *set);
