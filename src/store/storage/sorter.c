/* An item in the file, little-endian:
 *
 *      0  u32  CRC-32C of the rest, seeded with the item's offset
 *      4  u32  length of the key
 *      8  u32  length of the value
 *     12       key, value */
#include "storage/sorter.h"

#include "base/array.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/map_guard.h"
#include "base/pages.h"
#include "io/bulk.h"

#include <stdlib.h>

#define HEADER_BYTES 12
/* All runs are read side by side. The kernel's own read-ahead may be megabytes for each. */
#define AHEAD_BYTES ((size_t)64 << 10)

struct run {
    uint64_t at, end;        /* offsets of what follows the item */
    struct sorter_item item; /* the run's least */
};

struct sorter {
    const struct io_fs *fs;
    char *path;
    size_t run_bytes;
    struct io_bulk file; /* .file < 0: not made yet */
    uint64_t written;
    struct buf items; /* of the run that is being collected */
    size_t *offsets;  /* in items */
    size_t item_count, item_cap;
    uint64_t *run_ends;
    size_t run_count, run_cap;
    struct bytes map;
    struct run *heap; /* the runs that have items left, least first */
    size_t heap_count;
};

struct sorter *sorter_new(const struct io_fs *fs, const char *path, size_t run_bytes)
{
    struct sorter *self = malloc(sizeof(*self));
    CHECK(self);
    *self =
        (struct sorter){.fs = fs, .path = strdup(path), .run_bytes = run_bytes, .file.file = -1};
    CHECK(self->path);
    return self;
}

void sorter_free(struct sorter *self)
{
    if (!self)
        return;
    if (self->map.len)
        io_unmap(self->fs, (void *)(uintptr_t)self->map.data, self->map.len);
    if (self->file.file >= 0) {
        (void)io_unlink(self->fs, IO_CWD, self->path);
        io_bulk_give_back(self->fs, self->file.file);
    }
    buf_done(&self->items);
    free(self->offsets);
    free(self->run_ends);
    free(self->heap);
    free(self->path);
    free(self);
}

static size_t item_bytes(const uint8_t *at)
{
    return (size_t)HEADER_BYTES + bytes_get_le32(at + 4) + bytes_get_le32(at + 8);
}

static uint32_t item_crc(const uint8_t *at, uint64_t offset)
{
    return crc32c((uint32_t)offset + 1, bytes_of(at + 4, item_bytes(at) - 4));
}

static struct bytes item_key(const uint8_t *at)
{
    return bytes_of(at + HEADER_BYTES, bytes_get_le32(at + 4));
}

/* Of equal keys, the one that was added first has the lower address. */
static int key_order(struct bytes a, struct bytes b)
{
    int order = bytes_compare(a, b);
    return order ? order : (a.data > b.data) - (a.data < b.data);
}

/* ── Writing runs ───────────────────────────────────────────────────────────────────────────── */

static int offset_order(const void *a, const void *b, void *items)
{
    const uint8_t *base = items;
    return key_order(item_key(base + *(const size_t *)a), item_key(base + *(const size_t *)b));
}

static err run_write(struct sorter *self)
{
    AUTO(buf_done) struct buf out = {0};
    if (self->file.file < 0)
        TRY(io_open(self->fs, IO_CWD, self->path, IO_READ | IO_WRITE | IO_CREATE | IO_TRUNCATE,
                    0600, &self->file.file));
    qsort_r(self->offsets, self->item_count, sizeof(self->offsets[0]), offset_order,
            self->items.data);
    for (size_t i = 0; i < self->item_count; i++) {
        uint8_t *at = self->items.data + self->offsets[i];
        bytes_put_le32(at, item_crc(at, self->written + out.len));
        TRY(buf_append(&out, bytes_of(at, item_bytes(at))));
        if (out.len < IO_BULK_PIECE_BYTES && i + 1 < self->item_count)
            continue;
        TRY(io_bulk_write(self->fs, &self->file, buf_bytes(&out), self->written));
        self->written += out.len;
        buf_clear(&out);
    }
    self->run_ends =
        array_grow(self->run_ends, self->run_count, &self->run_cap, sizeof(self->run_ends[0]));
    self->run_ends[self->run_count++] = self->written;
    self->item_count = 0;
    buf_clear(&self->items);
    return OK;
}

err sorter_add(struct sorter *self, struct sorter_item item)
{
    uint8_t header[HEADER_BYTES] = {0};
    CHECK(!self->heap && item.key.len <= UINT32_MAX && item.value.len <= UINT32_MAX);
    bytes_put_le32(header + 4, (uint32_t)item.key.len);
    bytes_put_le32(header + 8, (uint32_t)item.value.len);
    if (self->item_count && self->items.len + item_bytes(header) > self->run_bytes)
        TRY(run_write(self));
    self->offsets =
        array_grow(self->offsets, self->item_count, &self->item_cap, sizeof(self->offsets[0]));
    self->offsets[self->item_count++] = self->items.len;
    TRY(buf_append(&self->items, bytes_of(header, sizeof(header))));
    TRY(buf_append(&self->items, item.key));
    return buf_append(&self->items, item.value);
}

static err writing_end(struct sorter *self)
{
    void *address = NULL;
    if (self->item_count)
        TRY(run_write(self));
    buf_done(&self->items);
    free(TAKE(self->offsets));
    if (self->run_count)
        TRY(io_map(self->fs, self->file.file, IO_MAP_READ, 0, self->written, &address));
    self->map = bytes_of(address, self->written);
    self->heap = calloc(self->run_count + 1, sizeof(self->heap[0]));
    CHECK(self->heap);
    return OK;
}

/* ── Merging ────────────────────────────────────────────────────────────────────────────────── */

static err run_read(const struct sorter *self, struct run *run)
{
    const uint8_t *at = self->map.data + run->at;
    uint64_t left = run->end - run->at;
    if (left < HEADER_BYTES || left < item_bytes(at) || bytes_get_le32(at) != item_crc(at, run->at))
        return ERR_IO;
    run->item.key = item_key(at);
    run->item.value = bytes_of(bytes_end(run->item.key), bytes_get_le32(at + 8));
    run->at += item_bytes(at);
    if (run->at % AHEAD_BYTES < item_bytes(at))
        pages_request(pages_part(self->map, run->at, 2 * AHEAD_BYTES));
    return OK;
}

static void sift_down(struct sorter *self, size_t at)
{
    struct run *heap = self->heap, sinking = heap[at];
    for (size_t child; (child = 2 * at + 1) < self->heap_count; at = child) {
        if (child + 1 < self->heap_count &&
            key_order(heap[child + 1].item.key, heap[child].item.key) < 0)
            child++;
        if (key_order(sinking.item.key, heap[child].item.key) < 0)
            break;
        heap[at] = heap[child];
    }
    heap[at] = sinking;
}

err sorter_rewind(struct sorter *self)
{
    if (!self->heap)
        TRY(writing_end(self));
    self->heap_count = 0;
    for (size_t i = 0; i < self->run_count; i++) {
        self->heap[i] = (struct run){.at = i ? self->run_ends[i - 1] : 0, .end = self->run_ends[i]};
        pages_request(pages_part(self->map, self->heap[i].at, 2 * AHEAD_BYTES));
        TRY(run_read(self, &self->heap[i]));
    }
    self->heap_count = self->run_count;
    for (size_t i = self->heap_count / 2; i-- > 0;)
        sift_down(self, i);
    return OK;
}

const struct sorter_item *sorter_peek(const struct sorter *self)
{
    return self->heap_count ? &self->heap[0].item : NULL;
}

err sorter_next(struct sorter *self)
{
    CHECK(self->heap_count > 0);
    if (self->heap[0].at < self->heap[0].end)
        TRY(run_read(self, &self->heap[0]));
    else
        self->heap[0] = self->heap[--self->heap_count];
    sift_down(self, 0);
    /* An item may wait for long in the heap, and its page may be lost meanwhile. */
    return map_guard_faults() && map_guard_lost_page(self->map.data) ? ERR_IO : OK;
}
