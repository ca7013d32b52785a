/* With --cold: a page cache that lacks pages at random, so that apply, the sweep and the watch hub
 * miss (revlog/slice.h) at different steps on each member. The usual checks then show whether a
 * repeated step changes a result. */
#pragma once

#include "revlog/slice.h"
#include "sim.h"

enum cold_job { COLD_APPLY, COLD_SWEEP, COLD_LIVE_WATCHERS, COLD_WALKS, COLD_WATCHERS, COLD_JOBS };

struct cold_reader {
    struct revlog_reader reader;
    struct node *member;
    uint64_t fetched_us; /* when its fetch ends */
};

/* Returns NULL without --cold. */
struct revlog_reader *cold_reader_init(struct cold_reader *self, struct node *member);
/* Before each pass: ends the fetches that are due. */
void cold_begin_pass(struct node *member);
/* When the next fetch ends, or UINT64_MAX. */
uint64_t cold_next_us(const struct node *member);
