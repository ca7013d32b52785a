#include "mvcc/store.h"
#include "base/bug.h"

#include "base/check.h"
#include "base/pause.h"
#include "mvcc/store_internal.h"

#include <stdlib.h>

/* The link lies outside the view, because the core writes it while readers still copy the view. */
struct published_view {
    struct epoch_item retired;
    struct mvcc_view view;
};

struct mvcc_store *mvcc_store_new(const struct mvcc_store_config *config)
{
    struct mvcc_store *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->epoch = config->epoch;
    self->log = config->log;
    self->tail = config->tail;
    self->index = mvcc_index_new(config->epoch);
    self->buckets = mvcc_buckets_new(config->epoch);
    self->revision = 1;
    self->compact_revision = -1;
    self->loading = true;
    self->next.revision = STORE_NO_COMPACTION;
    mvcc_pins_init(&self->pins);
    mvcc_store_publish(self);
    mvcc_store_retire(self);
    return self;
}

static void view_free(struct epoch_item *item)
{
    free(item);
}

void mvcc_store_free(struct mvcc_store *self)
{
    if (!self)
        return;
    mvcc_store_retire(self);
    store_compaction_free(self);
    free(atomic_load(&self->published));
    mvcc_index_free(self->index);
    mvcc_buckets_free(self->buckets);
    mvcc_pins_done(&self->pins);
    free(self);
}

/* ── Publishing ─────────────────────────────────────────────────────────────────────────────── */

const struct mvcc_view *mvcc_store_publish(struct mvcc_store *self)
{
    CHECK(!self->in_txn || BUG(half_entry_published));
    struct published_view *next = malloc(sizeof(*next));
    CHECK(next);
    if (self->tail) /* NULL before mvcc_store_attach */
        mvcc_index_release(self->index, tail_first(self->tail));
    mvcc_index_publish(self->index);
    mvcc_buckets_publish(self->buckets);
    mvcc_store_peek(self, &next->view);
    PAUSE_HERE("view publish");
    struct published_view *before = atomic_exchange(&self->published, next);
    if (before) {
        before->retired.next = self->replaced;
        self->replaced = &before->retired;
    }
    return &next->view;
}

void mvcc_store_retire(struct mvcc_store *self)
{
    PAUSE_HERE("view retire");
    mvcc_index_retire(self->index);
    mvcc_buckets_retire(self->buckets);
    while (self->replaced) {
        struct epoch_item *item = self->replaced;
        self->replaced = item->next;
        epoch_retire(self->epoch, item, view_free);
    }
    store_compaction_published(self);
}

const struct mvcc_view *mvcc_store_view(const struct mvcc_store *self)
{
    const struct published_view *newest =
        atomic_load_explicit(&self->published, memory_order_acquire);
    return &newest->view;
}

struct mvcc_pins *mvcc_store_pins(struct mvcc_store *self)
{
    return &self->pins;
}
