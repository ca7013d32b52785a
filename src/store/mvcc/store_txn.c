/* Transactions: each change becomes a record in the tail, then a head in the index. */
#include "base/budget.h"
#include "base/check.h"
#include "mvcc/store.h"
#include "mvcc/store_internal.h"
#include "revlog/tombstones.h"

/* Readers of the revision log count their slices in rows, but the row of an unwritten tombstone
 * costs a copy of its key. A store with more bytes of long keys therefore makes no mass deletions.
 */
#define MASS_LONG_KEY_BYTES_MAX ((uint64_t)4 << 20)

void mvcc_txn_begin(struct mvcc_store *self)
{
    CHECK(self->open && !self->in_txn);
    self->in_txn = true;
    self->txn_changes = 0;
}

int64_t mvcc_txn_end(struct mvcc_store *self)
{
    CHECK(self->in_txn);
    self->revision = mvcc_txn_revision(self);
    self->in_txn = false;
    self->txn_changes = 0;
    return self->revision;
}

/* Space in the tail for the record that store_append takes next. */
static uint8_t *store_blob(struct mvcc_store *self, size_t bytes)
{
    return tail_blob_reserve(self->tail, bytes);
}

static void store_append(struct mvcc_store *self, struct mvcc_record *record)
{
    record->seq = self->seq + 1;
    tail_append(self->tail, record);
    self->seq = record->seq;
}

/* A change of a key: the record, then the head that readers find it by. */
static void store_change(struct mvcc_store *self, const struct wire_kv *kv, enum mvcc_kind kind,
                         const struct mvcc_head *before, struct mvcc_change *ret_change)
{
    bool live = kind == MVCC_PUT;
    int64_t main = self->revision + 1;
    size_t blob_bytes = wire_kv_size(kv);
    uint8_t *blob = store_blob(self, blob_bytes);
    wire_put_kv(blob, kv);
    struct mvcc_record record = {
        .prev = before->seq,
        .main = main,
        .sub = self->txn_changes,
        .blob = bytes_of(blob, blob_bytes),
        .kind = (uint8_t)kind,
        .birth = live && !mvcc_head_is_live(before),
    };
    store_append(self, &record);
    struct mvcc_head head = {
        .seq = record.seq,
        .main = main,
        .create = kv->create,
        .version = kv->version,
        .lease = kv->lease,
        .blob_bytes = (uint32_t)blob_bytes,
    };
    mvcc_index_put(self->index, kv->key, &head, self->floor);
    store_count_head(self, before, &head);
    self->txn_changes++;
    if (!ret_change)
        return;
    *ret_change =
        (struct mvcc_change){.seq = record.seq, .main = main, .sub = record.sub, .before = *before};
    ret_change->before.rungs = NULL;
    ret_change->before.rung_count = 0;
}

err mvcc_txn_put(struct mvcc_store *self, const struct mvcc_put *put,
                 struct mvcc_change *ret_change)
{
    CHECK(self->in_txn);
    struct mvcc_head before;
    if (!mvcc_index_find(self->index, put->key, &before))
        before = (struct mvcc_head){0};
    bool live = mvcc_head_is_live(&before);
    if ((put->ignore_value || put->ignore_lease) && !live)
        return ERR_KEY_NOT_FOUND;
    struct wire_kv kv = {
        .key = put->key,
        .value = put->value,
        .mod = self->revision + 1,
        .version = live ? before.version + 1 : 1,
        .lease = put->ignore_lease ? before.lease : put->lease,
    };
    kv.create = live ? before.create : kv.mod;
    if (put->ignore_value) {
        struct mvcc_record record;
        struct wire_kv old;
        TRY(revlog_read(self->log, before.seq, &record, NULL));
        TRY(mvcc_kv_decode(record.blob, &old));
        kv.value = old.value;
    }
    if (put->key.len > MVCC_KEY_BYTES_MAX || wire_kv_size(&kv) > MVCC_BLOB_BYTES_MAX)
        return ERR_REQUEST_TOO_LARGE;
    store_change(self, &kv, MVCC_PUT, &before, ret_change);
    if (live && kv.lease != before.lease)
        self->lease_moved_seq = self->seq;
    return OK;
}

/* ── Deleting a span ────────────────────────────────────────────────────────────────────────── */

void mvcc_delete_init(struct mvcc_delete *self, const struct mvcc_span *span)
{
    *self = (struct mvcc_delete){.span = *span};
    buf_init(&self->key, 0);
}

void mvcc_delete_done(struct mvcc_delete *self)
{
    buf_done(&self->key);
}

static void delete_one(struct mvcc_store *self, struct mvcc_delete *del, struct bytes key,
                       const struct mvcc_head *before)
{
    struct wire_kv kv = {.key = key};
    struct mvcc_change change;
    store_change(self, &kv, MVCC_TOMBSTONE, before, &change);
    del->deleted++;
    if (del->on_deleted)
        del->on_deleted(del->ctx, key, &change);
}

/* Finds the first key of the span that is still live. */
static bool delete_find_next(const struct mvcc_store *self, struct mvcc_delete *del,
                             struct bytes *ret_key, struct mvcc_head *ret_head)
{
    const struct mvcc_span *span = &del->span;
    if (span->kind == MVCC_SPAN_KEY) {
        *ret_key = span->key;
        return del->deleted == 0 && mvcc_store_find(self, span->key, ret_head);
    }
    struct mvcc_cursor cursor;
    mvcc_cursor_seek(&cursor, mvcc_index_root(self->index),
                     del->key.len ? buf_bytes(&del->key) : span->key);
    mvcc_cursor_skip_dead(&cursor, false);
    if (!mvcc_cursor_valid(&cursor))
        return false;
    mvcc_cursor_head(&cursor, ret_head);
    *ret_key = mvcc_cursor_copy_key(&cursor, &del->key);
    return mvcc_span_has(span, *ret_key);
}

bool mvcc_txn_delete_run(struct mvcc_store *self, struct mvcc_delete *del, unsigned *budget)
{
    CHECK(self->in_txn);
    struct bytes key;
    struct mvcc_head before;
    while (delete_find_next(self, del, &key, &before)) {
        if (*budget == 0)
            return false;
        budget_spend(budget, 1 + key.len / REVLOG_UNIT_BYTES);
        delete_one(self, del, key, &before);
    }
    return true;
}

uint64_t mvcc_store_mass_count(const struct mvcc_store *self, const struct mvcc_span *span)
{
    if (span->kind == MVCC_SPAN_KEY ||
        mvcc_index_long_key_bytes(self->index) > MASS_LONG_KEY_BYTES_MAX)
        return 0;
    uint64_t count = mvcc_root_count(mvcc_index_root(self->index), span);
    return tail_is_mass(self->tail, count) ? count : 0;
}

int64_t mvcc_txn_delete_mass(struct mvcc_store *self, const struct mvcc_span *span)
{
    const struct tree_node *root = mvcc_index_root(self->index);
    struct mass_deletion deletion = {
        .rank = mvcc_root_rank(root, span->key),
        .count = mvcc_root_count(root, span),
        .seq = self->seq + 1,
        .main = self->revision + 1,
        .sub = self->txn_changes,
        .deleted_bytes = &self->space.mass_deleted_bytes,
    };
    CHECK(self->in_txn && deletion.count <= UINT32_MAX - self->txn_changes);
    if (deletion.count == 0)
        return 0;
    struct mvcc_death first = {deletion.seq, deletion.main};
    deletion.root = mvcc_index_kill(self->index, deletion.rank, deletion.count, first);
    tail_append_deletion(self->tail, &deletion);
    self->seq += deletion.count;
    self->txn_changes += (uint32_t)deletion.count;
    return (int64_t)deletion.count;
}

/* ── Small buckets ──────────────────────────────────────────────────────────────────────────── */

static void bucket_change(struct mvcc_store *self, enum mvcc_kind kind, enum mvcc_bucket bucket,
                          struct bytes key, struct bytes value)
{
    CHECK(self->open && bucket > MVCC_BUCKET_KEY && bucket < MVCC_BUCKET_COUNT);
    uint8_t *blob = store_blob(self, key.len + value.len);
    memcpy(blob, key.data, key.len);
    if (value.len)
        memcpy(blob + key.len, value.data, value.len);
    struct mvcc_record record = {
        .prev = mvcc_buckets_seq(self->buckets, bucket, key),
        .main = mvcc_txn_revision(self),
        .blob = bytes_of(blob, key.len + value.len),
        .bucket_key_bytes = (uint32_t)key.len,
        .kind = (uint8_t)kind,
        .bucket = (uint8_t)bucket,
    };
    store_count_bucket_change(self, &record);
    store_append(self, &record);
}

void mvcc_store_bucket_put(struct mvcc_store *self, enum mvcc_bucket bucket, struct bytes key,
                           struct bytes value)
{
    bucket_change(self, MVCC_BUCKET_PUT, bucket, key, value);
    mvcc_buckets_put(self->buckets, bucket, key, value, self->seq);
}

bool mvcc_store_bucket_delete(struct mvcc_store *self, enum mvcc_bucket bucket, struct bytes key)
{
    if (mvcc_buckets_seq(self->buckets, bucket, key) == 0)
        return false;
    bucket_change(self, MVCC_BUCKET_DELETE, bucket, key, BYTES_NONE);
    return mvcc_buckets_remove(self->buckets, bucket, key);
}
