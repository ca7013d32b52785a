/* The tombstones of a mass deletion that are not yet written.
 *
 * They are not stored, because they follow from the index as it was before the deletion: tombstone
 * i names the i-th deleted key, and its `prev` is that key's head. A thread that asks for one
 * computes a small block of them, and the core frees such blocks soon after. So the core does no
 * work for each key, and readers of the revision log see ordinary records. */
#pragma once

#include "base/epoch.h"
#include "revlog/record.h"

struct tombstones;
struct tree_node;

struct mass_deletion {
    const struct tree_node *root; /* from mvcc_index_kill; borrowed */
    uint64_t rank;                /* of the first deleted key in it */
    uint64_t count;
    uint64_t seq; /* these three: of the first tombstone */
    int64_t main;
    uint32_t sub;
    /* Gets the record bytes of each deleted key's last version, when its tombstone is first
     * computed. Borrowed like the root; may be NULL. */
    _Atomic uint64_t *deleted_bytes;
};

struct tombstones *tombstones_new(const struct mass_deletion *deletion);
/* No reader may be left. */
void tombstones_free(struct tombstones *self);
/* The tombstone with this seq, which must be one of the deletion's (CHECK).
 * Thread: any, under a guard. The record is valid until the guard is left. */
const struct mvcc_record *tombstones_find(struct tombstones *self, uint64_t seq);
/* Retires the blocks that readers have computed. Thread: the core. */
void tombstones_shed(struct tombstones *self, struct epoch *epoch);
