/* Measures the space that keys take: walks the index, and follows each key's history through the
 * rows of the revision log. No value is read. A change counts with the bytes of its record, as it
 * does for the quota, until a sweep has marked it dead.
 *
 * The walk holds no pin, because it must not delay the compaction that frees a full store. Each
 * slice sees the newest view, so a key is counted as it was when the walk came by.
 * Thread: one at a time, under a guard. */
#pragma once

#include "mvcc/usage_tally.h"
#include "mvcc/view.h"

struct usage_walk {
    struct usage_tally *tally;
    struct buf next_key; /* the walk goes on at the first key from here */
    uint64_t older_seq;  /* of the last key's next change to count; 0: there is none */
};

void usage_walk_init(struct usage_walk *self, const struct usage_query *query);
void usage_walk_done(struct usage_walk *self);
/* Counts keys and changes until the budget is spent. Fails: ERR_CORRUPT. */
err usage_walk_run(struct usage_walk *self, const struct mvcc_view *view, unsigned *budget,
                   bool *ret_done);
