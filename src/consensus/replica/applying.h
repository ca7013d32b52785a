/* Applies committed entries to the state, and sweeps after compactions.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct applying {
    struct raft_entry *committed; /* a queue, [committed_at, committed_count); referenced */
    size_t committed_at, committed_count, committed_cap;
    uint64_t skip_until;    /* the store already holds the entries up to this index */
    uint64_t rebuild_until; /* a lost store may have held the entries up to this index */
    uint64_t prefetched;    /* the index has been notified of the keys of entries up to here */
    uint64_t clock_seen_ns; /* the last reading of the clock */
    bool conf_applied;      /* this pass applied a change of members, successful or not */
    bool empty_applied;     /* this pass applied an empty entry, such as the first of a term */

    /* The first entry of the queue. */
    bool entry_begun; /* state_begin has been called */
    uint64_t entry_begin_ms;
    uint64_t entry_paused_ms; /* when its last slice ended */
    uint64_t entry_took_ns;   /* in earlier passes */
    unsigned entry_passes;    /* that did not finish it */
    uint64_t entry_id;        /* its request id */
};

struct sweep {
    bool more;
    uint64_t slice_ms;    /* when the last slice ran */
    uint64_t slice_seq;   /* the store's newest change then, or when there was nothing to sweep */
    uint64_t busy_ms;     /* when the store last changed, or a client asked for a read barrier */
    unsigned owed_slices; /* that run before the next entry begins */
    uint64_t retry_ms;
    uint64_t compaction_begin_ms; /* of the compaction under way; 0: none */
    uint64_t compaction_done_ms, compaction_took_ms;
};

void applying_register_metrics(void);
void applying_queue(struct replica *self, const struct raft_entry *entries, size_t count);
/* True: there is more that could be applied now. */
bool applying_run(struct replica *self);
/* One slice in a millisecond, so that requests find the core free for most of it. */
void applying_sweep(struct replica *self);
uint64_t applying_deadline_ms(const struct replica *self);
void applying_free(struct replica *self);
/* Whether enough leases, users or members have changed for a sweep of their own. */
bool applying_buckets_are_due(const struct replica *self);
/* Whether an entry has waited for one cold page for so long that the store counts as hung. */
bool applying_read_hangs(const struct replica *self);
