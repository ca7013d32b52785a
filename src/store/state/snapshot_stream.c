#include "state/snapshot_stream.h"

#include "base/array.h"
#include "base/varint.h"
#include "state/snapshot_load.h"

#define MAGIC         "CORASNP1"
#define BLOCK_CHANGES 64
/* Twice the largest request that settings allow. */
#define RECORD_BYTES_MAX ((size_t)256 << 20)

err snapshot_stream_put_head(struct buf *out, uint64_t expected_bytes)
{
    uint8_t head[SNAPSHOT_STREAM_HEAD_BYTES] = MAGIC;
    bytes_put_le64(head + 8, expected_bytes);
    return buf_append(out, bytes_of(head, sizeof(head)));
}

err snapshot_stream_put(struct buf *out, const struct mvcc_record *record)
{
    size_t bytes = mvcc_record_bytes(record->blob.len);
    TRY(buf_reserve(out, bytes));
    mvcc_record_encode(record, out->data + out->len);
    out->len += bytes;
    return OK;
}

bool snapshot_stream_begins(struct bytes first, uint64_t *ret_expected_bytes)
{
    if (first.len < SNAPSHOT_STREAM_HEAD_BYTES || !bytes_has_prefix(first, BYTES_LIT(MAGIC)))
        return false;
    *ret_expected_bytes = bytes_get_le64(first.data + 8);
    return true;
}

/* ── From the sender's seqs to ours, which have no gaps ─────────────────────────────────────── */

struct snapshot_stream_block {
    uint64_t seq_before;
    size_t offset; /* in `gaps` */
};

static err seq_add(struct snapshot_stream *self, uint64_t seq)
{
    if (self->change_count++ % BLOCK_CHANGES == 0) {
        self->blocks =
            array_grow(self->blocks, self->block_count, &self->block_cap, sizeof(self->blocks[0]));
        self->blocks[self->block_count++] =
            (struct snapshot_stream_block){self->last_seq, self->gaps.len};
    }
    uint8_t gap[VARINT_BYTES_MAX];
    size_t len = (size_t)(varint_put(gap, seq - self->last_seq) - gap);
    self->last_seq = seq;
    return buf_append(&self->gaps, bytes_of(gap, len));
}

/* 0 if that change has not come, because it was compacted. */
static uint64_t seq_find(const struct snapshot_stream *self, uint64_t wanted)
{
    if (wanted == 0 || wanted > self->last_seq)
        return 0;
    size_t lo = 0, hi = self->block_count;
    while (hi - lo > 1) {
        size_t mid = lo + (hi - lo) / 2;
        if (self->blocks[mid].seq_before < wanted)
            lo = mid;
        else
            hi = mid;
    }
    struct bytes gaps = bytes_skip(buf_bytes(&self->gaps), self->blocks[lo].offset);
    uint64_t theirs = self->blocks[lo].seq_before;
    uint64_t ours = mvcc_store_seq(self->store) - self->change_count + lo * BLOCK_CHANGES;
    for (uint64_t gap; theirs < wanted && varint_take(&gaps, &gap); ours++)
        theirs += gap;
    return theirs == wanted ? ours : 0;
}

/* ── Reading ────────────────────────────────────────────────────────────────────────────────── */

static err take_small(struct snapshot_stream *self, const struct mvcc_record *record)
{
    enum mvcc_bucket bucket = (enum mvcc_bucket)record->bucket;
    struct bytes key = bytes_of(record->blob.data, record->bucket_key_bytes);
    struct bytes value = mvcc_record_bucket_value(record);
    TRY(snapshot_facts_check_entry(bucket, key, value, self->index));
    return snapshot_load_small(self->store, bucket, key, value);
}

static err take(struct snapshot_stream *self, const struct mvcc_record *record)
{
    if (record->kind == MVCC_FRAME && record->seq == self->record_count) {
        self->has_ended = true;
        return OK;
    }
    self->record_count++;
    if (record->kind == MVCC_BUCKET_PUT && self->change_count == 0)
        return take_small(self, record);
    if (!mvcc_record_is_key_change(record) || record->seq <= self->last_seq)
        return ERR_CORRUPT;
    const struct mvcc_import change = {record->main, record->sub, record->kind == MVCC_TOMBSTONE,
                                       record->blob};
    TRY(self->import(self->import_ctx, &change, seq_find(self, record->prev), record->birth));
    return seq_add(self, record->seq);
}

err snapshot_stream_feed(struct snapshot_stream *self, struct bytes piece)
{
    TRY(buf_append(&self->unread, piece));
    struct bytes rest = buf_bytes(&self->unread);
    while (rest.len >= MVCC_RECORD_HEADER_BYTES && !self->has_ended) {
        struct mvcc_record record;
        err e = mvcc_record_decode(rest, &record);
        if (err_is(e, ERR_TORN) && rest.len < RECORD_BYTES_MAX)
            break;
        if (e.code)
            return ERR_CORRUPT;
        TRY(take(self, &record));
        rest = bytes_skip(rest, mvcc_record_bytes(record.blob.len));
    }
    if (rest.len < self->unread.len)
        buf_consume(&self->unread, self->unread.len - rest.len);
    return self->has_ended && rest.len ? ERR_CORRUPT : OK;
}

void snapshot_stream_done(struct snapshot_stream *self)
{
    buf_done(&self->unread);
    buf_done(&self->gaps);
    free(self->blocks);
}
