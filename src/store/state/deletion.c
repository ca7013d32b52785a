#include "state/deletion.h"

#include "base/budget.h"
#include "lease/lease_table.h"

/* A mass deletion takes about as long as deleting so many keys one by one. */
#define MASS_COST 32

static void key_deleted(void *ctx, struct bytes key, const struct mvcc_change *change)
{
    lease_table_move(ctx, key, change->before.lease, 0);
}

void deletion_init(struct deletion *self, struct mvcc_store *store, struct lease_table *leases,
                   const struct mvcc_span *span)
{
    /* Visiting a lease costs about half as much as deleting a key. */
    *self = (struct deletion){
        .store = store,
        .leases = leases,
        .is_mass = mvcc_store_mass_count(store, span) > lease_table_count(leases) / 2,
    };
    mvcc_delete_init(&self->keys, span);
    self->keys.on_deleted = key_deleted;
    self->keys.ctx = leases;
}

void deletion_done(struct deletion *self)
{
    mvcc_delete_done(&self->keys);
}

bool deletion_run(struct deletion *self, unsigned *budget)
{
    if (!self->is_mass)
        return mvcc_txn_delete_run(self->store, &self->keys, budget);
    if (!lease_table_detach_span(self->leases, &self->keys.span, &self->next_lease, budget))
        return false;
    self->keys.deleted = mvcc_txn_delete_mass(self->store, &self->keys.span);
    budget_spend(budget, MASS_COST);
    return true;
}
