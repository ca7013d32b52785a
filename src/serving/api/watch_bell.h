/* Decides on the core's thread whether a new view is a reason to wake a front's watches.
 *
 * A front sleeps through a few changes that none of its watchers wants. Otherwise each write would
 * wake every front, which costs more than the write itself.
 *
 * No event is missed. The front changes `wanted` and `interest`, passes a fence, and then runs its
 * hub on the newest view. The core publishes a view, passes a fence, and then reads them. So the
 * core sees the new watcher, or the front sees the new view. */
#pragma once

#include "replica/view.h"
#include "watch/watch_interest.h"

struct watch_bell {
    /* The front writes these. */
    _Atomic bool wanted; /* it has streams, so new views matter */
    struct watch_interest interest;
    /* The core's: the last view that it has woken the front for, and the last that it has seen. */
    bool has_rung; /* since the front wants views; the rest means nothing without it */
    bool rung_sick;
    int64_t rung_compact;
    uint64_t rung_leader, rung_auth, rung_seq, rung_cancelled;
    uint64_t seen_seq;
};

/* Core, for each view that it publishes. */
bool watch_bell_rings(struct watch_bell *self, const struct replica_view *view);
/* While no core runs: the seqs of another store mean other changes. */
void watch_bell_enter_store(struct watch_bell *self);
