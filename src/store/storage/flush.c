#include "base/bug.h"
#include "base/check.h"
#include "base/pause.h"
#include "storage/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define RETRY_NS (UINT64_C(200) * 1000 * 1000)
/* Once the spares are used up, segments are this part of their size, to leave space for cleaning.
 */
#define LAST_SPACE_PART 4
/* A flush is as long as the store is behind. For each so many pieces, it keeps one more in flight.
 * With a single one, a snapshot's reads would leave it less of the disk than the log gets. */
#define DEEPEN_PIECES    8
#define EXTRA_PIECES_MAX 3
/* A longer segment takes at most this part of the free disk space. */
#define FREE_SPACE_PART 64

void store_conf_state_set(struct mvcc_frame *frame, const struct mvcc_frame *from)
{
    uint8_t *copy = malloc(from->conf_state.len + 1);
    CHECK(copy != NULL);
    if (from->conf_state.len)
        memcpy(copy, from->conf_state.data, from->conf_state.len);
    free((void *)(uintptr_t)frame->conf_state.data);
    *frame = *from;
    frame->conf_state.data = copy;
}

static uint64_t whole_blocks(uint64_t bytes)
{
    return (bytes + 4095) & ~UINT64_C(4095);
}

static void spare_name(uint32_t number, char out[STORE_FILE_NAME_BYTES])
{
    int n = snprintf(out, STORE_FILE_NAME_BYTES, "spare-%" PRIu32 ".tmp", number);
    CHECK(n > 0 && n < STORE_FILE_NAME_BYTES);
}

bool store_spare_make(struct storage_store *self)
{
    if (self->spare_count == STORE_SPARES || store_now_ns(self) < self->retry_ns)
        return false;
    char name[STORE_FILE_NAME_BYTES];
    spare_name(self->spare_number, name);
    int file;
    struct store_spare spare = {self->spare_number, store_segment_bytes(self)};
    if (!err_ok(store_file_create(self, name, spare.bytes, &file))) {
        self->retry_ns = store_now_ns(self) + RETRY_NS;
        self->disk_full = true;
        return false;
    }
    io_close(self->fs, file);
    self->spare_number++;
    self->spares[self->spare_count++] = spare;
    if (self->spare_count == STORE_SPARES)
        self->disk_full = false;
    return true;
}

bool store_spare_remove(struct storage_store *self)
{
    if (!self->spare_count)
        return false;
    char name[STORE_FILE_NAME_BYTES];
    spare_name(self->spares[0].number, name);
    self->spares[0] = self->spares[--self->spare_count];
    store_file_unlink(self, name);
    store_unlinked_close_all(self);
    self->disk_full = true;
    return true;
}

/* Frees about this much of the spare that is used next. Another program may be filling the disk,
 * and would take whatever is freed beyond that. Returns false if there is no spare. */
static bool spare_shrink(struct storage_store *self, uint64_t bytes)
{
    struct store_spare *spare = &self->spares[0];
    bytes = whole_blocks(bytes);
    if (!self->spare_count || spare->bytes <= bytes)
        return store_spare_remove(self);
    char name[STORE_FILE_NAME_BYTES];
    spare_name(spare->number, name);
    int file;
    err e = io_open(self->fs, self->dir, name, IO_READ | IO_WRITE, 0, &file);
    if (store_must_wait(self, e, "open", name))
        return false;
    spare->bytes -= bytes;
    e = io_truncate(self->fs, file, spare->bytes);
    io_close(self->fs, file);
    store_unlinked_close_all(self);
    return !store_must_wait(self, e, "truncate", name) || store_spare_remove(self);
}

/* Gives a file under a .tmp name: a spare that holds need_bytes, or else a new one of `bytes`. A
 * spare that was made when segments were smaller must serve too, or a full disk has no reserve. */
static err space_take(struct storage_store *self, uint64_t need_bytes, uint64_t bytes,
                      char name[STORE_FILE_NAME_BYTES], uint64_t *ret_bytes, int *ret_file)
{
    for (unsigned i = 0; i < self->spare_count; i++) {
        struct store_spare spare = self->spares[i];
        if (spare.bytes < need_bytes)
            continue;
        spare_name(spare.number, name);
        err e = io_open(self->fs, self->dir, name, IO_READ | IO_WRITE, 0, ret_file);
        if (store_must_wait(self, e, "open", name))
            return ERR_DISK_FULL;
        self->spares[i] = self->spares[--self->spare_count];
        *ret_bytes = spare.bytes;
        return OK;
    }
    spare_name(self->spare_number, name);
    TRY(store_file_create(self, name, bytes, ret_file));
    self->spare_number++;
    *ret_bytes = bytes;
    return OK;
}

/* Writes what the writer has planned and shows it. */
static err planned_write(struct storage_store *self)
{
    struct bytes planned = segment_writer_planned(&self->writer);
    if (!planned.len)
        return OK;
    CHECK(self->is_open && self->writer.next_seq > self->written_seq);
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&self->writer.segment->name, ".seg", name);
    uint64_t from_ns = store_now_ns(self);
    uint64_t extra = !self->started || self->is_unhurried
                         ? 0
                         : self->flush_bytes / store_slice_bytes(self) / DEEPEN_PIECES;
    self->open_file.extra_pieces = extra < EXTRA_PIECES_MAX ? (unsigned)extra : EXTRA_PIECES_MAX;
    PAUSE_HERE("store append");
    TRY(store_bulk_write(self, &self->open_file, planned, self->writer.out_offset, name));
    store_note_write(store_now_ns(self) - from_ns);
    self->log_bytes += planned.len;
    self->clean.unpaid_bytes += planned.len;
    self->unsynced_bytes += planned.len;
    self->flush_bytes += planned.len;
    segment_writer_written(&self->writer);
    self->written_seq = self->writer.next_seq - 1;
    return OK;
}

void store_sync_now(struct storage_store *self)
{
    if (self->is_open && self->synced_seq == self->frame.seq &&
        self->synced_index == self->frame.index)
        return;
    if (self->is_open) {
        char name[SEGMENT_NAME_BYTES];
        segment_name_print(&self->writer.segment->name, ".seg", name);
        err e = io_sync_data(self->fs, self->open_file.file);
        if (!err_ok(e))
            store_fatal(self, "sync", name, e);
    }
    self->unsynced_bytes = 0;
    self->synced_seq = self->frame.seq;
    self->synced_index = self->frame.index;
}

void store_frame_again(struct storage_store *self)
{
    if (!self->is_open || self->writer.next_seq - 1 != self->frame.seq)
        return;
    struct mvcc_frame frame = self->frame;
    frame.synced = self->synced_seq;
    if (segment_writer_frame(&self->writer, &frame))
        (void)!err_ok(planned_write(self)); /* without it the next start reads a little more */
}

/* A segment costs five syncs in turn. If those are slow, the store falls behind the log, and then
 * writes longer segments. Half of one fits into a spare, so a full disk can still clean it.
 * Returns 0 if the usual size will do. */
static uint64_t longer_segment_bytes(const struct storage_store *self)
{
    uint64_t bytes = MIN(store_segment_bytes(self) * 2, SEGMENT_BYTES_LARGE);
    uint64_t free_bytes = 0;
    if (!self->disk_full && self->tail && tail_is_filling(self->tail))
        (void)io_free_space(self->fs, self->dir, &free_bytes);
    return bytes <= free_bytes / FREE_SPACE_PART ? bytes : 0;
}

/* Makes the next segment: header and frame in it and synced, then its name. */
static err open_next(struct storage_store *self, size_t capacity, const struct mvcc_frame *frame)
{
    CHECK(!self->is_open && frame->seq <= self->written_seq);
    struct segment_name name = {self->written_seq + 1, SEGMENT_OPEN, 0};
    if (self->segment_count) {
        const struct segment *last = self->segments[self->segment_count - 1];
        if (last->name.first == name.first) /* it holds frames alone: this one replaces it */
            name.generation = last->name.generation + 1;
    }
    uint64_t need = SEGMENT_HEADER_BYTES + mvcc_frame_bytes(frame) + capacity;
    uint64_t bytes = store_segment_bytes(self);
    if (self->disk_full)
        bytes = whole_blocks(bytes / LAST_SPACE_PART);
    if (bytes < need)
        bytes = whole_blocks(need);
    char tmp[STORE_FILE_NAME_BYTES], seg[SEGMENT_NAME_BYTES];
    segment_name_print(&name, ".seg", seg);
    struct io_bulk bulk = {0};
    uint64_t longer = longer_segment_bytes(self);
    if (longer <= bytes || !err_ok(space_take(self, longer, longer, tmp, &bytes, &bulk.file)))
        TRY(space_take(self, need, bytes, tmp, &bytes, &bulk.file));
    void *address;
    err e = io_map(self->fs, bulk.file, IO_MAP_READ | IO_MAP_RANDOM, 0, bytes, &address);
    if (!err_ok(e))
        store_fatal(self, "map", tmp, e);

    struct segment_writer writer;
    segment_writer_begin(&writer, name, self->config.owner, self->synced_seq, store_nonce(self),
                         bytes_of(address, bytes));
    CHECK(segment_writer_frame(&writer, frame));
    e = store_bulk_write(self, &bulk, segment_writer_planned(&writer), 0, tmp);
    if (!err_ok(e)) {
        io_unmap(self->fs, address, bytes);
        io_close(self->fs, bulk.file);
        store_file_unlink(self, tmp);
        segment_free(writer.segment);
        segment_writer_done(&writer);
        return e;
    }
    e = io_sync(self->fs, bulk.file);
    if (err_ok(e))
        e = io_rename(self->fs, self->dir, tmp, self->dir, seg);
    if (!err_ok(e))
        store_fatal(self, "sync and rename", seg, e);
    store_dir_sync(self);
    segment_writer_written(&writer);
    store_files_attach(self, writer.segment);
    self->writer = writer;
    self->open_file = bulk;
    self->is_open = true;
    store_publish(self, name.first, SEGMENT_OPEN, writer.segment);
    return OK;
}

err store_sealed_open(struct storage_store *self, const struct segment_name *name,
                      struct segment_dead *dead, struct segment **ret_segment)
{
    char file[SEGMENT_NAME_BYTES];
    struct bytes map, rows;
    segment_name_print(name, ".seg", file);
    TRY(store_file_map(self, file, &map));
    segment_name_print(name, ".row", file);
    err e = store_file_map(self, file, &rows);
    if (!err_ok(e)) {
        store_unmap(self, map);
        return e;
    }
    e = segment_open_sealed(*name, self->config.owner, map, rows, dead, ret_segment);
    if (!err_ok(e)) {
        store_unmap(self, map);
        store_unmap(self, rows);
        return e;
    }
    store_files_attach(self, *ret_segment);
    return OK;
}

/* Invariant 2 of segment.h: all of it durable, then the name. */
static err seal(struct storage_store *self)
{
    struct segment *open = self->writer.segment;
    struct segment_name name = open->name;
    name.last = self->writer.next_seq - 1;
    CHECK(segment_writer_planned(&self->writer).len == 0);
    CHECK(self->writer.rows == name.last - name.first + 1);
    char from[SEGMENT_NAME_BYTES], to[SEGMENT_NAME_BYTES];
    segment_name_print(&open->name, ".seg", from);
    segment_name_print(&name, ".seg", to);
    while (!err_ok(store_row_file_make(self, open, &name)))
        if (!spare_shrink(self, segment_row_file_bytes(self->writer.rows)))
            return ERR_DISK_FULL;
    /* Give back the unused allocation. The old mapping still covers it, but no reader goes
     * there. */
    err e = io_truncate(self->fs, self->open_file.file, self->writer.out_offset);
    if (err_ok(e))
        e = io_sync(self->fs, self->open_file.file);
    if (err_ok(e))
        e = io_rename(self->fs, self->dir, from, self->dir, to);
    if (!err_ok(e))
        store_fatal(self, "sync and rename", to, e);
    store_dir_sync(self);
    self->unsynced_bytes = 0;
    self->synced_seq = self->frame.seq;
    self->synced_index = self->frame.index;
    io_close(self->fs, self->open_file.file);
    self->open_file.file = -1;

    /* The sealed segment shares the dead bits instead of copying them, because the core may be
     * setting some right now. */
    struct segment *sealed;
    e = store_sealed_open(self, &name, open->dead, &sealed);
    if (!err_ok(e))
        store_fatal(self, "open", to, e);
    PAUSE_HERE("store seal");
    segment_writer_done(&self->writer);
    self->is_open = false;
    store_files_of(open)->dead_moved = true;
    store_publish(self, name.first, SEGMENT_OPEN, sealed);
    self->clean.due = true;
    return OK;
}

/* A segment that frames alone have filled: the next one replaces it under a higher generation. */
static err replace_empty(struct storage_store *self, size_t capacity,
                         const struct mvcc_frame *frame)
{
    store_sync_now(self);
    struct segment *empty = self->writer.segment;
    struct segment_writer writer = self->writer;
    struct io_bulk file = self->open_file;
    self->is_open = false;
    err e = open_next(self, capacity, frame);
    if (!err_ok(e)) {
        self->writer = writer;
        self->open_file = file;
        self->is_open = true;
        return e;
    }
    io_close(self->fs, file.file);
    segment_writer_done(&writer);
    store_files_of(empty)->obsolete = true;
    return OK;
}

err store_roll(struct storage_store *self, size_t capacity, const struct mvcc_frame *frame)
{
    if (self->is_open) {
        TRY(planned_write(self));
        if (self->writer.rows == 0)
            return replace_empty(self, capacity, frame);
        TRY(seal(self));
    }
    return open_next(self, capacity, frame);
}

bool store_wants_write(const struct storage_store *self)
{
    return self->has_want || self->want_seq > self->written_seq;
}

/* Plans about one slice of records from the tail. If a record does not fit, *ret_space is its size.
 * The guard protects the tail's directory; unwritten records are never trimmed. */
static void plan_records(struct storage_store *self, size_t *ret_space)
{
    *ret_space = 0;
    epoch_enter(self->config.epoch, self->slot);
    /* A frame stands right behind the last record that it closes. */
    uint64_t to = self->has_want ? self->want.seq : self->want_seq;
    while (self->writer.next_seq <= to &&
           segment_writer_planned(&self->writer).len < store_slice_bytes(self)) {
        const struct mvcc_record *record = tail_find(self->tail, self->writer.next_seq);
        CHECK(record != NULL);
        DCHECK(record->crc == mvcc_record_crc(record));
        if (!segment_writer_record(&self->writer, record)) {
            *ret_space = mvcc_record_bytes(record->blob.len);
            break;
        }
        self->log_deletions += record->kind == MVCC_TOMBSTONE || record->kind == MVCC_BUCKET_DELETE;
    }
    self->is_unhurried = self->started && tail_can_wait(self->tail, self->writer.next_seq);
    epoch_leave(self->slot);
}

static err write_frame(struct storage_store *self)
{
    struct mvcc_frame frame = self->want;
    CHECK(frame.seq >= self->frame.seq);
    DCHECK(frame.index >= self->frame.index);
    frame.synced = self->synced_seq;
    if (segment_writer_frame(&self->writer, &frame)) {
        TRY(planned_write(self));
        store_conf_state_set(&self->frame, &frame);
        if (BUG(sync_claimed)) {
            self->synced_seq = frame.seq;
            self->synced_index = frame.index;
        }
    } else { /* the next segment begins with it */
        TRY(store_roll(self, 0, &frame));
        store_conf_state_set(&self->frame, &frame);
        self->synced_seq = frame.seq;
        self->synced_index = frame.index;
    }
    self->has_want = false;
    return OK;
}

static err write_some(struct storage_store *self)
{
    size_t written = 0;
    uint64_t until_ns = store_now_ns(self) + STORE_BEGIN_NS;
    while (store_wants_write(self) && written < STORE_BEGIN_BYTES) {
        if (!self->is_open)
            TRY(store_roll(self, 0, &self->frame));
        size_t capacity;
        plan_records(self, &capacity);
        written += segment_writer_planned(&self->writer).len;
        TRY(planned_write(self));
        if (capacity)
            TRY(store_roll(self, capacity, &self->frame));
        else if (self->has_want && self->written_seq == self->want.seq)
            TRY(write_frame(self));
        if (self->unsynced_bytes >= STORE_UNSYNCED_BYTES)
            store_sync_now(self);
        if (self->is_unhurried || store_now_ns(self) >= until_ns)
            break;
    }
    if (!store_wants_write(self))
        self->flush_bytes = 0;
    return OK;
}

bool store_write(struct storage_store *self)
{
    if (store_now_ns(self) < self->retry_ns && self->disk_full && !self->spare_count &&
        !self->is_open)
        return false;
    if (err_ok(write_some(self))) {
        /* On a copy-on-write filesystem a write can fail while all spares exist. No new spare
         * would then report that the disk has space again. */
        if (self->spare_count == STORE_SPARES)
            self->disk_full = false;
        return true;
    }
    self->retry_ns = store_now_ns(self) + RETRY_NS;
    self->disk_full = true;
    return false;
}
