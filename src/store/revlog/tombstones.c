/* A reader puts a new block into the cache first, and into the list second. The core takes the list
 * first, and clears the cache second. So no block that the core retires can still be in the cache.
 */
#include "revlog/tombstones.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/pause.h"
#include "index/index_head.h"
#include "index/index_tree.h"
#include "revlog/key_value.h"

#include <stdlib.h>

#define BLOCK_RECORDS 64
#define CACHE_BLOCKS  61 /* prime, so that the probes of a binary search do not collide */
/* So many blocks are retired as one object of the epoch. */
#define RETIRE_BLOCKS 32

struct block {
    struct epoch_item retired; /* first */
    struct block *next;
    uint64_t number;
    uint64_t deleted_bytes;
    struct buf blobs;
    struct mvcc_record records[BLOCK_RECORDS];
};

struct tombstones {
    struct mass_deletion deletion;
    _Atomic(struct block *) blocks; /* all that are not retired */
    _Atomic(struct block *) cache[CACHE_BLOCKS];
    atomic_bool counted[]; /* by block: it is in deletion.deleted_bytes */
};

struct tombstones *tombstones_new(const struct mass_deletion *deletion)
{
    size_t blocks = deletion->count / BLOCK_RECORDS + 1;
    struct tombstones *self = calloc(1, sizeof(*self) + blocks * sizeof(self->counted[0]));
    CHECK(self);
    self->deletion = *deletion;
    return self;
}

static void blocks_free(struct block *block)
{
    while (block) {
        struct block *next = block->next;
        buf_done(&block->blobs);
        free(block);
        block = next;
    }
}

void tombstones_free(struct tombstones *self)
{
    blocks_free(atomic_load(&self->blocks));
    free(self);
}

/* Appends the KeyValue of the cursor's tombstone to blobs, and returns its length. */
static size_t blob_append(struct buf *blobs, const struct mvcc_cursor *cursor, struct buf *scratch)
{
    struct wire_kv kv = {.key = mvcc_cursor_copy_key(cursor, scratch)};
    size_t bytes = wire_kv_size(&kv);
    CHECK(err_ok(buf_reserve(blobs, bytes)));
    wire_put_kv(blobs->data + blobs->len, &kv);
    blobs->len += bytes;
    return bytes;
}

static struct block *block_new(const struct mass_deletion *deletion, uint64_t number)
{
    struct block *block = malloc(sizeof(*block));
    CHECK(block);
    block->number = number;
    block->deleted_bytes = 0;
    buf_init(&block->blobs, 0);
    uint64_t first = number * BLOCK_RECORDS;
    uint64_t count =
        deletion->count - first < BLOCK_RECORDS ? deletion->count - first : BLOCK_RECORDS;
    AUTO(buf_done) struct buf scratch = {0};
    struct mvcc_cursor cursor;
    mvcc_cursor_seek_rank(&cursor, deletion->root, deletion->rank + first);
    for (uint64_t i = 0; i < count; i++) {
        mvcc_cursor_skip_dead(&cursor, false);
        block->deleted_bytes += mvcc_record_bytes(word_blob_bytes(tree_cursor_word(&cursor)));
        block->records[i] = (struct mvcc_record){
            .seq = deletion->seq + first + i,
            .prev = word_seq(tree_cursor_word(&cursor)),
            .main = deletion->main,
            .sub = (uint32_t)(deletion->sub + first + i),
            .blob.len = blob_append(&block->blobs, &cursor, &scratch),
            .kind = MVCC_TOMBSTONE,
        };
        mvcc_cursor_next(&cursor);
    }
    const uint8_t *blob = block->blobs.data; /* the buffer no longer moves */
    for (struct mvcc_record *record = block->records; record < block->records + count; record++) {
        record->blob.data = blob;
        record->crc = mvcc_record_crc(record);
        blob += record->blob.len;
    }
    return block;
}

const struct mvcc_record *tombstones_find(struct tombstones *self, uint64_t seq)
{
    uint64_t at = seq - self->deletion.seq;
    CHECK(at < self->deletion.count);
    uint64_t number = at / BLOCK_RECORDS;
    struct block *block = atomic_load(&self->cache[number % CACHE_BLOCKS]);
    if (!block || block->number != number) {
        block = block_new(&self->deletion, number);
        if (self->deletion.deleted_bytes && !atomic_exchange(&self->counted[number], true))
            atomic_fetch_add(self->deletion.deleted_bytes, block->deleted_bytes);
        atomic_store(&self->cache[number % CACHE_BLOCKS], block);
        PAUSE_HERE("tombstones cached");
        struct block *newest = atomic_load(&self->blocks);
        do
            block->next = newest;
        while (!atomic_compare_exchange_weak(&self->blocks, &newest, block));
    }
    return &block->records[at % BLOCK_RECORDS];
}

static void blocks_reclaim(struct epoch_item *item)
{
    blocks_free((struct block *)item);
}

void tombstones_shed(struct tombstones *self, struct epoch *epoch)
{
    struct block *rest = atomic_exchange(&self->blocks, NULL);
    if (!rest)
        return;
    PAUSE_HERE("tombstones shed");
    for (unsigned i = 0; i < CACHE_BLOCKS; i++)
        atomic_store_explicit(&self->cache[i], NULL, memory_order_release);
    while (rest) {
        struct block *first = rest;
        struct block *last = rest;
        for (unsigned i = 1; i < RETIRE_BLOCKS && last->next; i++)
            last = last->next;
        rest = last->next;
        last->next = NULL;
        epoch_retire(epoch, &first->retired, blocks_reclaim);
    }
}
