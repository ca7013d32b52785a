#include "base/check.h"
#include "base/crc.h"
#include "base/varint.h"
#include "revlog/checkpoint.h"
#include "revlog/checkpoint_format.h"

#include <stdlib.h>

/* Twice the largest request. A damaged length must not make a walk read gigabytes at once. */
#define PAYLOAD_BYTES_MAX ((uint32_t)128 << 20)

struct block {
    uint32_t kind;
    struct bytes payload;
    size_t next; /* offset of the one behind it */
};

/* The block at an offset; checked once, when the reader was made. */
static bool block_at(struct bytes bytes, size_t at, struct block *ret_block)
{
    if (at > bytes.len || bytes.len - at < CHECKPOINT_HEADER_BYTES)
        return false;
    const uint8_t *p = bytes.data + at;
    uint32_t len = bytes_get_le32(p + 4);
    if (len > bytes.len - at - CHECKPOINT_HEADER_BYTES)
        return false;
    *ret_block = (struct block){
        .kind = bytes_get_le32(p + 12),
        .payload = bytes_of(p + CHECKPOINT_HEADER_BYTES, len),
        .next = at + CHECKPOINT_HEADER_BYTES + len,
    };
    return true;
}

static bool block_is_good(struct bytes bytes, const struct block *block, uint32_t number)
{
    const uint8_t *p = bytes.data;
    uint32_t crc = crc32c(0, bytes_of(p + 4, CHECKPOINT_HEADER_BYTES - 4));
    return bytes_get_le32(p) == crc32c(crc, block->payload) && bytes_get_le32(p + 8) == number;
}

static bool kind_may_follow(const struct checkpoint_walk *self, uint32_t kind)
{
    if (self->number == 0)
        return kind == CHECKPOINT_INFO;
    return !checkpoint_walk_is_over(self) && kind >= self->kind && kind != CHECKPOINT_INFO &&
           kind <= CHECKPOINT_END;
}

err checkpoint_walk_item(struct checkpoint_walk *self, uint64_t offset, struct bytes rest,
                         size_t *ret_len)
{
    if (rest.len < (offset ? CHECKPOINT_HEADER_BYTES : CHECKPOINT_MAGIC_BYTES))
        return ERR_TORN;
    if (offset == 0) {
        *ret_len = CHECKPOINT_MAGIC_BYTES;
        return memcmp(rest.data, CHECKPOINT_MAGIC, CHECKPOINT_MAGIC_BYTES) == 0 ? OK : ERR_CORRUPT;
    }
    struct block block;
    if (!block_at(rest, 0, &block))
        return bytes_get_le32(rest.data + 4) > PAYLOAD_BYTES_MAX ? ERR_CORRUPT : ERR_TORN;
    if (!block_is_good(rest, &block, self->number) || !kind_may_follow(self, block.kind))
        return ERR_CORRUPT;
    *self = (struct checkpoint_walk){self->number + 1, block.kind};
    *ret_len = block.next;
    return OK;
}

bool checkpoint_walk_is_over(const struct checkpoint_walk *self)
{
    return self->kind == CHECKPOINT_END;
}

/* Every block once: checksums, numbers, order of kinds, nothing behind the end. */
static err check_blocks(struct bytes bytes, struct bytes *ret_info, struct bytes *ret_end)
{
    struct checkpoint_walk walk = {0};
    for (size_t at = 0, len = 0; at < bytes.len; at += len) {
        if (!err_ok(checkpoint_walk_item(&walk, at, bytes_skip(bytes, at), &len)))
            return ERR_CORRUPT;
        if (walk.kind == CHECKPOINT_INFO || walk.kind == CHECKPOINT_END)
            *(walk.kind == CHECKPOINT_INFO ? ret_info : ret_end) =
                bytes_skip(bytes_of(bytes.data + at, len), CHECKPOINT_HEADER_BYTES);
    }
    return checkpoint_walk_is_over(&walk) ? OK : ERR_CORRUPT;
}

err checkpoint_reader_init(struct checkpoint_reader *self, struct segment_owner owner,
                           struct bytes bytes)
{
    struct bytes info = BYTES_NONE, end = BYTES_NONE;
    TRY(check_blocks(bytes, &info, &end));
    if (info.len != CHECKPOINT_INFO_BYTES || end.len != CHECKPOINT_END_BYTES)
        return ERR_CORRUPT;
    if (bytes_get_le64(info.data) != owner.cluster_id ||
        bytes_get_le64(info.data + 8) != owner.member_id)
        return ERR_MISMATCH;
    struct checkpoint_reader reader = {
        .bytes = bytes,
        .info = {.seq = bytes_get_le64(info.data + 16),
                 .floor = bytes_get_le64(info.data + 24),
                 .revision = (int64_t)bytes_get_le64(info.data + 32),
                 .compact_revision = (int64_t)bytes_get_le64(info.data + 40)},
        .head_count = bytes_get_le64(end.data),
        .entry_count = bytes_get_le64(end.data + 8),
        .segment_count = bytes_get_le64(end.data + 16),
        .greatest_seq = bytes_get_le64(end.data + 24),
    };
    if (reader.info.floor > reader.info.seq || reader.greatest_seq < reader.info.seq ||
        reader.greatest_seq > MVCC_SEQ_MAX)
        return ERR_CORRUPT;
    *self = reader;
    buf_init(&self->key, 0);
    checkpoint_reader_segments(self);
    return OK;
}

void checkpoint_reader_done(struct checkpoint_reader *self)
{
    buf_done(&self->key);
    free(self->rungs);
    self->rungs = NULL;
}

static void rewind_to(struct checkpoint_reader *self, uint32_t kind)
{
    self->kind = kind;
    self->next_block = CHECKPOINT_MAGIC_BYTES;
    self->block = BYTES_NONE;
    self->last_seen = 0;
    buf_clear(&self->key);
}

void checkpoint_reader_segments(struct checkpoint_reader *self)
{
    rewind_to(self, CHECKPOINT_SEGMENT);
}

void checkpoint_reader_heads(struct checkpoint_reader *self)
{
    rewind_to(self, CHECKPOINT_HEAD);
}

void checkpoint_reader_entries(struct checkpoint_reader *self)
{
    rewind_to(self, CHECKPOINT_BUCKET);
}

/* Makes the next item of the kind stand at the front of self->block. False at the end. */
static bool item_begin(struct checkpoint_reader *self, uint32_t kind, bool *ret_first_of_block)
{
    CHECK(self->kind == kind);
    *ret_first_of_block = false;
    while (!self->block.len) {
        struct block block;
        CHECK(block_at(self->bytes, self->next_block, &block));
        if (block.kind > kind)
            return false;
        self->next_block = block.next;
        if (block.kind == kind) {
            self->block = block.payload;
            *ret_first_of_block = true;
        }
    }
    return true;
}

err checkpoint_reader_segment(struct checkpoint_reader *self,
                              struct checkpoint_segment *ret_segment, bool *ret_found)
{
    bool first;
    if (!item_begin(self, CHECKPOINT_SEGMENT, &first)) {
        *ret_found = false;
        return self->last_seen == self->segment_count ? OK : ERR_CORRUPT;
    }
    const uint8_t *p = self->block.data;
    if (self->block.len < 24)
        return ERR_CORRUPT;
    uint32_t rows = bytes_get_le32(p + 20);
    size_t dead = ((size_t)rows + 63) / 64 * 8;
    if (self->block.len != 24 + dead)
        return ERR_CORRUPT;
    *ret_segment = (struct checkpoint_segment){
        .name = {bytes_get_le64(p), bytes_get_le64(p + 8), bytes_get_le32(p + 16)},
        .rows = rows,
        .dead = bytes_of(p + 24, dead),
    };
    self->block = BYTES_NONE;
    self->last_seen++;
    *ret_found = true;
    return OK;
}

static err take_key(struct checkpoint_reader *self, bool first_of_block, struct bytes *at)
{
    uint64_t shared, rest;
    if (!varint_take(at, &shared) || !varint_take(at, &rest) || rest > at->len)
        return ERR_CORRUPT;
    if (shared > self->key.len || (first_of_block && shared))
        return ERR_CORRUPT;
    /* Ascending: the rest begins above what it replaces. */
    struct bytes old = bytes_skip(buf_bytes(&self->key), shared);
    if (self->last_seen &&
        (first_of_block ? bytes_compare(buf_bytes(&self->key), bytes_of(at->data, rest)) >= 0
                        : bytes_compare(old, bytes_of(at->data, rest)) >= 0))
        return ERR_CORRUPT;
    self->key.len = shared;
    TRY(buf_append(&self->key, bytes_of(at->data, rest)));
    *at = bytes_skip(*at, rest);
    return OK;
}

static err take_rungs(struct checkpoint_reader *self, uint64_t count, uint64_t below,
                      struct bytes *at)
{
    if (count > CHECKPOINT_RUNGS_MAX || count > at->len)
        return ERR_CORRUPT;
    if (count > self->rung_capacity) {
        uint64_t *rungs = realloc(self->rungs, (size_t)count * sizeof(rungs[0]));
        CHECK(rungs != NULL);
        self->rungs = rungs;
        self->rung_capacity = (uint32_t)count;
    }
    uint64_t seq = 0;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t step;
        if (!varint_take(at, &step) || step == 0 || step > below - seq)
            return ERR_CORRUPT;
        seq += step;
        self->rungs[i] = seq;
    }
    return OK;
}

/* varint_get with a short way for up to five bytes. Decoding these is a third of a start. */
__attribute__((always_inline)) static inline bool field_get(const uint8_t **at, const uint8_t *end,
                                                            uint64_t *ret_value)
{
    const uint8_t *p = *at;
    uint64_t value = 0;
    if (end - p < 5)
        return varint_get(at, end, ret_value);
#pragma GCC unroll 5
    for (unsigned i = 0; i < 5; i++) {
        value |= (uint64_t)(p[i] & 0x7f) << (7 * i);
        if (p[i] < 0x80) {
            *at = p + i + 1;
            *ret_value = value;
            return true;
        }
    }
    return varint_get(at, end, ret_value);
}

err checkpoint_reader_head(struct checkpoint_reader *self, struct checkpoint_head *ret_head,
                           bool *ret_found)
{
    bool first;
    if (!item_begin(self, CHECKPOINT_HEAD, &first)) {
        *ret_found = false;
        return self->last_seen == self->head_count ? OK : ERR_CORRUPT;
    }
    struct bytes at = self->block;
    TRY(take_key(self, first, &at));
    uint64_t fields[8]; /* seq, main, create, version, blob length, lease, steps, rungs */
    const uint8_t *next = at.data, *end = bytes_end(at);
#pragma GCC unroll 8 /* each field has its usual length, which the processor then predicts */
    for (unsigned i = 0; i < 8; i++)
        if (!field_get(&next, end, &fields[i]))
            return ERR_CORRUPT;
    at = bytes_of(next, (size_t)(end - next));
    if (fields[0] == 0 || fields[0] > self->greatest_seq || fields[4] > MVCC_BLOB_BYTES_MAX ||
        fields[6] > UINT32_MAX)
        return ERR_CORRUPT;
    TRY(take_rungs(self, fields[7], fields[0], &at));
    *ret_head = (struct checkpoint_head){
        .key = buf_bytes(&self->key),
        .seq = fields[0],
        .main = (int64_t)fields[1],
        .create = (int64_t)fields[2],
        .version = (int64_t)fields[3],
        .blob_bytes = (uint32_t)fields[4],
        .lease = (int64_t)fields[5],
        .steps = (uint32_t)fields[6],
        .rung_count = (uint32_t)fields[7],
        .rungs = fields[7] ? self->rungs : NULL,
    };
    self->block = at;
    self->last_seen++;
    *ret_found = true;
    return OK;
}

err checkpoint_reader_entry(struct checkpoint_reader *self, struct checkpoint_entry *ret_entry,
                            bool *ret_found)
{
    bool first;
    if (!item_begin(self, CHECKPOINT_BUCKET, &first)) {
        *ret_found = false;
        return self->last_seen == self->entry_count ? OK : ERR_CORRUPT;
    }
    struct bytes at = self->block;
    uint64_t bucket, key, value, seq;
    if (!varint_take(&at, &bucket) || !varint_take(&at, &key) || !varint_take(&at, &value) ||
        !varint_take(&at, &seq) || seq > self->greatest_seq || bucket == MVCC_BUCKET_KEY ||
        bucket >= MVCC_BUCKET_COUNT || key > at.len || value > at.len - key)
        return ERR_CORRUPT;
    *ret_entry = (struct checkpoint_entry){
        .bucket = (enum mvcc_bucket)bucket,
        .key = bytes_of(at.data, key),
        .value = bytes_of(at.data + key, value),
        .seq = seq,
    };
    self->block = bytes_skip(at, key + value);
    self->last_seen++;
    *ret_found = true;
    return OK;
}
