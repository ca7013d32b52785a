/* Returns memory to the system after many connections or streams have ended.
 *
 * Freed memory stays in malloc's heap, between live blocks. Returning it means walking the heap,
 * which stops the loop for a tenth of a second at 700 MB. So this is done only if much was freed
 * and no client has sent anything for five seconds.
 * Thread: the loop's. */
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
