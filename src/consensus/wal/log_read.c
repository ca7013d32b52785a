/* The core's side: old entries by place, and when a segment is no longer wanted. */
#include "wal/log_internal.h"

#include "base/array.h"
#include "base/check.h"
#include "base/pages.h"
#include "base/units.h"
#include "raft/codec.h"

#include <stdlib.h>

/* ---- mapped segments ------------------------------------------------------------------------ */

static void map_release(struct raft_blob *blob)
{
    struct log_map *map = LIST_ENTRY(blob, struct log_map, blob);
    io_unmap(map->fs, map->address, map->len);
    free(map->memo);
    free(map);
}

static err map_open(struct wal_log *self, struct wal_name name, struct log_map **ret_map)
{
    const struct io_fs *fs = self->config.fs;
    char text[WAL_NAME_BYTES];
    struct bytes bytes;
    wal_name_format(name, text);
    TRY(io_map_path(fs, self->dir, text, &bytes));
    struct log_map *map = calloc(1, sizeof(*map));
    CHECK(map);
    *map = (struct log_map){{1, map_release}, fs, (void *)(uintptr_t)bytes.data, bytes.len};
    map->memo = pages_memo_new(map->len);
    *ret_map = map;
    return OK;
}

static struct log_segment *segment_find(struct wal_log *self, uint64_t sequence)
{
    size_t lo = 0, hi = self->segment_count;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (self->segments[mid].name.sequence < sequence)
            lo = mid + 1;
        else
            hi = mid;
    }
    if (lo == self->segment_count || self->segments[lo].name.sequence != sequence)
        return NULL;
    return &self->segments[lo];
}

/* A mapping that covers the bytes up to `end`. A segment that has outgrown its mapping is mapped
 * again; the old mapping is freed with the last entry that refers to it. */
static err segment_map(struct wal_log *self, struct log_segment *segment, uint64_t end,
                       struct log_map **ret_map)
{
    if (segment->map && segment->map->len < end) {
        raft_blob_unref(&segment->map->blob);
        segment->map = NULL;
    }
    if (!segment->map)
        TRY(map_open(self, segment->name, &segment->map));
    *ret_map = segment->map;
    return OK;
}

/* ---- cold entries --------------------------------------------------------------------------- */

/* With a descriptor of its own, because the core may release the segment meanwhile. The core meets
 * any error again when it reads. */
static void fetch_work(struct io_job *job)
{
    struct wal_log *self = LIST_ENTRY(job, struct wal_log, fetch.job);
    struct log_fetch *fetch = &self->fetch;
    const struct io_fs *fs = self->config.fs;
    char name[WAL_NAME_BYTES];
    int file;
    wal_name_format(fetch->name, name);
    if (err_ok(io_open(fs, self->dir, name, IO_READ, 0, &file))) {
        uint8_t *piece = malloc(PAGES_PIECE_BYTES);
        CHECK(piece);
        size_t got;
        for (uint64_t at = fetch->offset; at < fetch->end; at += PAGES_PIECE_BYTES)
            if (io_read(fs, file, piece, PAGES_PIECE_BYTES, at, &got).code)
                break;
        free(piece);
        io_close(fs, file);
    }
    atomic_store(&fetch->runs, false);
    log_job_end(self);
}

/* The first segment in which some of the `bytes` from *place on are cold, or NULL. Moves *place
 * there. */
static const struct log_segment *find_cold(struct wal_log *self, struct wal_place *place,
                                           uint64_t bytes)
{
    struct log_segment *segment;
    struct log_map *map;
    while (bytes && (segment = segment_find(self, place->segment)) &&
           err_ok(segment_map(self, segment, segment->bytes, &map))) {
        struct bytes used = pages_part(bytes_of(map->address, map->len), 0, segment->bytes);
        struct bytes part = pages_part(used, place->offset, bytes);
        if (!pages_are_resident(map->memo, used, part, log_now_ns(self) / NS_PER_MS))
            return segment;
        bytes -= part.len;
        *place = (struct wal_place){.segment = place->segment + 1};
    }
    return NULL;
}

bool wal_log_prefetch(struct wal_log *self, uint64_t lo, uint64_t max_bytes)
{
    struct log_fetch *fetch = &self->fetch;
    struct wal_place place;
    if (!self->config.workers || wal_places_get(&self->places, lo, &place).code)
        return true;
    const struct log_segment *cold = find_cold(self, &place, max_bytes);
    if (!cold && lo == fetch->index)
        fetch->index = 0;
    if (!cold || atomic_load(&fetch->runs))
        return !cold;
    /* The last fetch has helped nobody: the cache is too small, or the disk has lost a block. */
    if (fetch->index) {
        fetch->index = 0;
        return true;
    }
    fetch->index = lo;
    fetch->name = cold->name;
    fetch->offset = place.offset;
    fetch->end = cold->bytes;
    fetch->job.work = fetch_work;
    atomic_store(&fetch->runs, true);
    log_job_begin(self);
    io_workers_post(self->config.workers, &fetch->job);
    return false;
}

/* ---- reading ----------------------------------------------------------------------------------
 */

static err entry_read(struct wal_log *self, uint64_t index, struct raft_entry *ret_entry)
{
    struct wal_place place;
    uint64_t term;
    TRY(wal_places_get(&self->places, index, &place));
    TRY(wal_places_term(&self->places, index, &term));
    struct log_segment *segment = segment_find(self, place.segment);
    CHECK(segment);
    struct log_map *map = NULL;
    err e = segment_map(self, segment, segment->bytes, &map);
    if (err_ok(e)) {
        /* A closed file may be truncated at segment->bytes, so never touch the mapping beyond. */
        size_t len = segment->bytes < map->len ? (size_t)segment->bytes : map->len;
        e = wal_entry_at(bytes_of(map->address, len), place, index, term, ret_entry);
    }
    if (err_is(e, ERR_CORRUPT) || err_is(e, ERR_NOT_FOUND)) {
        self->read_fault = (struct wal_fault){segment->name, place.offset, index,
                                              "an entry does not read back as it was written"};
        return ERR_CORRUPT;
    }
    TRY(e);
    ret_entry->blob = raft_blob_ref(&map->blob);
    return OK;
}

err wal_log_entries(struct wal_log *self, uint64_t lo, uint64_t hi, uint64_t max_bytes,
                    size_t capacity, struct raft_entry *ret_entries, size_t *ret_count)
{
    CHECK(lo < hi && hi <= wal_log_last_index(self) + 1 && capacity > 0);
    size_t count = 0;
    uint64_t bytes = 0;
    for (uint64_t index = lo; index < hi && count < capacity; index++) {
        struct raft_entry entry;
        err e = entry_read(self, index, &entry);
        if (!err_ok(e)) {
            for (size_t i = 0; i < count; i++)
                raft_blob_unref(ret_entries[i].blob);
            return e;
        }
        bytes += raft_codec_entry_size(&entry);
        if (count && bytes > max_bytes) {
            raft_blob_unref(entry.blob);
            break;
        }
        ret_entries[count++] = entry;
    }
    CHECK(count > 0 && ret_entries[count - 1].index == lo + count - 1);
    *ret_count = count;
    return OK;
}

err wal_log_term(const struct wal_log *self, uint64_t index, uint64_t *ret_term)
{
    return wal_places_term(&self->places, index, ret_term);
}

uint64_t wal_log_first_index(const struct wal_log *self)
{
    return self->places.base_index + 1;
}

uint64_t wal_log_last_index(const struct wal_log *self)
{
    return wal_places_last_index(&self->places);
}

struct wal_fault wal_log_read_fault(const struct wal_log *self)
{
    return self->read_fault;
}

uint64_t wal_log_bytes(const struct wal_log *self)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < self->segment_count; i++)
        sum += self->segments[i].bytes;
    return sum;
}

uint64_t wal_log_first_within(const struct wal_log *self, uint64_t bytes)
{
    uint64_t first = wal_log_first_index(self), sum = 0;
    for (size_t i = self->segment_count; i-- > 0;) {
        sum += self->segments[i].bytes;
        if (sum > bytes && i + 1 < self->segment_count) {
            uint64_t next = self->segments[i + 1].name.first_index;
            return next > first ? next : first;
        }
    }
    return first;
}

/* ---- what comes and goes ------------------------------------------------------------------------
 */

void log_segment_add(struct wal_log *self, struct wal_name name, uint64_t bytes)
{
    struct log_segment *last =
        self->segment_count ? &self->segments[self->segment_count - 1] : NULL;
    if (last && last->name.sequence == name.sequence) {
        last->bytes = bytes;
        return;
    }
    CHECK(!last || name.sequence == last->name.sequence + 1);
    self->segments = array_grow(self->segments, self->segment_count, &self->segment_cap,
                                sizeof(*self->segments));
    self->segments[self->segment_count++] = (struct log_segment){name, bytes, NULL};
}

/* Releases, oldest first, the segments whose successor begins at or below the released index. Stops
 * at a segment whose entries are still referenced. */
static void segments_let_go(struct wal_log *self)
{
    size_t gone = 0;
    while (gone + 1 < self->segment_count &&
           self->segments[gone + 1].name.first_index <= self->release_index) {
        struct log_segment *segment = &self->segments[gone];
        if (segment->map) {
            if (segment->map->blob.refs > 1)
                break;
            raft_blob_unref(&segment->map->blob);
        }
        gone++;
    }
    if (gone == 0)
        return;
    struct log_release *release = calloc(1, sizeof(*release));
    CHECK(release);
    release->order.kind = (enum wal_log_reply_kind)LOG_ORDER_RELEASE;
    release->last_sequence = self->segments[gone - 1].name.sequence;
    if (self->read_fault.segment.sequence <= release->last_sequence)
        self->read_fault = (struct wal_fault){0};
    self->segment_count -= gone;
    memmove(self->segments, self->segments + gone, self->segment_count * sizeof(*self->segments));
    mailbox_post(&self->inbox, &release->order.node);
}

void wal_log_release(struct wal_log *self, uint64_t index)
{
    if (index > wal_log_last_index(self))
        index = wal_log_last_index(self);
    if (index <= self->release_index)
        return;
    self->release_index = index;
    wal_places_release(&self->places, index);
    segments_let_go(self);
}

err wal_log_drop_begin(struct wal_log *self, struct wal_name damaged)
{
    struct wal_name newest = self->segments[self->segment_count - 1].name;
    char name[WAL_NAME_BYTES];
    int file;
    wal_name_format(newest, name);
    err e = io_open(self->config.fs, self->dir, name, IO_READ, 0, &file);
    if (err_is(e, ERR_NOT_FOUND))
        return e;
    if (err_ok(e))
        io_close(self->config.fs, file);
    atomic_store(&self->damaged_sequence, damaged.sequence);
    atomic_store(&self->drop_below, newest.sequence + 1);
    return OK;
}

uint64_t wal_log_drop_step(struct wal_log *self)
{
    uint64_t first_kept = atomic_load(&self->drop_below);
    if (atomic_load(&self->removed_below) >= first_kept)
        return 0;
    segments_let_go(self); /* entries that were lent may have come back */
    for (size_t i = 0; i < self->segment_count; i++)
        if (self->segments[i].name.sequence >= first_kept)
            return self->segments[i].name.first_index;
    return UINT64_MAX;
}

void log_read_settle(struct wal_log *self, const struct wal_log_batch *batch)
{
    log_segment_add(self, batch->segment, batch->end_offset);
    if (batch->has_snapshot) {
        uint64_t term, index = batch->snapshot.index;
        err e = wal_places_term(&self->places, index, &term);
        if (batch->installs || err_is(e, ERR_NOT_FOUND) ||
            (err_ok(e) && term != batch->snapshot.term))
            wal_places_reset(&self->places, index, batch->snapshot.term);
    }
    for (size_t i = 0; i < batch->entry_count; i++)
        CHECK(err_ok(wal_places_put(&self->places, batch->entries[i].index, batch->entries[i].term,
                                    batch->places[i])));
    segments_let_go(self);
}

void log_read_done(struct wal_log *self)
{
    for (size_t i = 0; i < self->segment_count; i++)
        if (self->segments[i].map)
            raft_blob_unref(&self->segments[i].map->blob);
    free(self->segments);
    wal_places_done(&self->places);
}
