/* What the core reads of the store as it is now, published or not. */
#include "mvcc/store.h"
#include "mvcc/store_internal.h"

int64_t mvcc_txn_revision(const struct mvcc_store *self)
{
    return self->revision + (self->txn_changes > 0);
}

uint64_t mvcc_store_swept_seq(const struct mvcc_store *self)
{
    return self->mark_first ? self->mark_first - 1 : 0;
}

int64_t mvcc_store_revision(const struct mvcc_store *self)
{
    return self->revision;
}

int64_t mvcc_store_compact_revision(const struct mvcc_store *self)
{
    return self->compact_revision;
}

uint64_t mvcc_store_seq(const struct mvcc_store *self)
{
    return self->seq;
}

void mvcc_store_prefetch(const struct mvcc_store *self, const struct bytes *keys, unsigned count)
{
    mvcc_root_prefetch(mvcc_index_root(self->index), keys, count);
}

bool mvcc_store_find(const struct mvcc_store *self, struct bytes key, struct mvcc_head *ret_head)
{
    struct mvcc_head head;
    if (!mvcc_index_find(self->index, key, &head) || !mvcc_head_is_live(&head))
        return false;
    *ret_head = head;
    return true;
}

void mvcc_store_peek(const struct mvcc_store *self, struct mvcc_view *ret_view)
{
    *ret_view = (struct mvcc_view){
        .root = mvcc_index_root(self->index),
        .buckets = mvcc_buckets_root(self->buckets),
        .log = self->log,
        .seq = self->seq,
        .compact_seq = self->compact_seq,
        .swept_seq = mvcc_store_swept_seq(self),
        .lease_moved_seq = self->lease_moved_seq,
        .cancelled_seq = self->readers_cancelled ? self->compaction.seq : 0,
        .is_open = self->open,
        .revision = mvcc_txn_revision(self),
        .compact_revision = self->compact_revision,
        .hash_count = self->hash_count,
    };
    memcpy(ret_view->hashes, self->hashes, sizeof(ret_view->hashes));
}
