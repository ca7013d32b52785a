/* The account of a store's space. The quota, its relief, `etcdctl du`, the metrics and the doctor
 * all read these figures. Each byte of the segments and of the unwritten changes is in one of them:
 *
 *     live ──superseded──> history ──compacted──> pinned ──swept──> droppable ──cleaned──> gone
 *     └──── in use: the quota ────┘                (only behind a reader)
 *
 * The quota counts only what clients can free. A writer can do nothing about a slow reader, nor
 * about the deletions at the compacted revision, which stay for watchers until the next compaction.
 *
 * The keys of a mass deletion count as live until its tombstones are written. Compacted changes
 * count as history until the sweep has reached them. */
#pragma once

#include <stdint.h>

struct mvcc_space {
    int64_t live_key_bytes;   /* the newest version of each key */
    int64_t live_other_bytes; /* leases, users, roles, members, alarms */
    int64_t history_bytes;    /* older versions and deletions of both */
    int64_t pinned_bytes;     /* compacted, but the sweep has had to wait for a reader */
    int64_t droppable_bytes;  /* dead records, deletions at the compacted revision, and frames */
};

/* dbSizeInUse. */
static inline int64_t mvcc_space_in_use(const struct mvcc_space *self)
{
    return self->live_key_bytes + self->live_other_bytes + self->history_bytes;
}

/* dbSize. */
static inline int64_t mvcc_space_size(const struct mvcc_space *self)
{
    return mvcc_space_in_use(self) + self->pinned_bytes + self->droppable_bytes;
}
