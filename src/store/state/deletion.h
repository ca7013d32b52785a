/* One DeleteRange within the store's open txn: deletes the keys and detaches them from their
 * leases.
 *
 * Few keys are deleted one by one. For a mass deletion the leases are visited instead of the keys,
 * and the store then deletes all keys in one step. Both ways have the same result, so members need
 * not choose alike.
 *
 * Thread: the core's. */
#pragma once

#include "lease/lease.h"
#include "mvcc/store.h"

struct deletion {
    struct mvcc_store *store;
    struct lease_table *leases;
    struct mvcc_delete keys; /* keys.deleted is the result */
    bool is_mass;
    uint64_t next_lease;
};

/* The span's bytes must stay unchanged until deletion_done. */
void deletion_init(struct deletion *self, struct mvcc_store *store, struct lease_table *leases,
                   const struct mvcc_span *span);
void deletion_done(struct deletion *self);
/* Does a slice and counts *budget down. Returns true at the end. */
bool deletion_run(struct deletion *self, unsigned *budget);
