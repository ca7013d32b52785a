/* Opens a store: decides which files count, where the log ends, and what is discarded.
 *
 * 1. Read the names. Of overlapping segments the higher generation counts, because it got its name
 *    only when it was complete. The chosen segments must begin at 1 and leave no gap.
 * 2. The newest good checkpoint says which seq must exist.
 * 3. Scan the last segment. Bytes that are not known to be synced are read from the device, because
 *    after a failed sync the page cache may hold what the disk lost. The log ends at its last
 *    frame. If that frame closes less than the earlier segments hold (a crash within a long entry),
 *    the log continues in the previous segment. It must not end before a seq that other files
 *    record as durable: that would be rot, not a torn write.
 * 4. Change the disk only after all of that has passed: zero and sync the bytes after the last
 *    frame, and remove leftovers. A read-only opening leaves this to storage_store_prepare.
 *
 * Choices, with their reasons:
 *  - A store without a checkpoint is replayed on one thread. No parallel scan is built.
 *    mvcc_index_load could take the output of one.
 *  - A start checks the rows on a second thread while it loads the index. Values are loaded
 *    after the start. The rows wait for the disk, and the index for the processor. */
#include "base/array.h"
#include "base/bug.h"
#include "base/check.h"
#include "base/crc.h"
#include "base/err_system.h"
#include "base/number.h"
#include "base/pages.h"
#include "storage/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define DIR_MODE        0700
#define READ_ALIGN      4096 /* direct reads want whole pages of aligned memory */
#define ROW_PAGES_READ  ((uint32_t)256)
#define SEGMENTS_AHEAD  8
#define APART_ITEMS_MIN 10000 /* a smaller checkpoint is loaded in a millisecond */

struct opening {
    struct storage_store *store;
    struct store_found found;
    uint64_t synced_seq; /* what must be there */
    struct storage_store_recovery *recovery;
    struct revlog_fault *fault;
    err segments_error; /* of the second thread */
};

static int by_place(const void *a, const void *b)
{
    const struct segment_name *x = a, *y = b;
    if (x->first != y->first)
        return x->first < y->first ? -1 : 1;
    return (x->generation < y->generation) - (x->generation > y->generation);
}

static int newest_first(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x < y) - (x > y);
}

static bool checkpoint_name_parse(const char *text, uint64_t *ret_seq)
{
    if (strlen(text) != 16 + strlen(".checkpoint") || strcmp(text + 16, ".checkpoint") != 0)
        return false;
    return number_from_name(text, 16, ret_seq);
}

static void refuse(struct opening *self, const struct segment_name *name, uint64_t offset,
                   uint64_t seq)
{
    segment_name_print(name, ".seg", self->fault->file);
    self->fault->offset = offset;
    self->fault->seq = seq;
}

static err refuse_missing(struct opening *self, uint64_t first)
{
    *self->fault = (struct revlog_fault){.offset = STORAGE_STORE_MISSING, .seq = first};
    (void)snprintf(self->fault->file, sizeof(self->fault->file), "%016" PRIx64 "-*.seg", first);
    return ERR_CORRUPT;
}

/* Chooses, for each position, the segment of the highest generation. */
static err choose(struct opening *self)
{
    struct store_found *found = &self->found;
    uint64_t next = 1;
    for (size_t i = 0; i < found->segment_count; i++) {
        const struct segment_name *name = &found->segments[i];
        if (name->first < next)
            continue; /* covered by one that was chosen */
        if (name->first > next)
            return refuse_missing(self, next);
        found->chosen[found->chosen_count++] = *name;
        if (name->last == SEGMENT_OPEN)
            break;
        next = name->last + 1;
    }
    return OK;
}

static err names_read(struct opening *self)
{
    struct storage_store *store = self->store;
    struct store_found *found = &self->found;
    TRY(io_list(store->fs, store->dir, &found->names));
    size_t n = found->names.count;
    found->segments = calloc(n + 1, sizeof(found->segments[0]));
    found->chosen = calloc(n + 1, sizeof(found->chosen[0]));
    found->checkpoints = calloc(n + 1, sizeof(found->checkpoints[0]));
    CHECK(found->segments && found->chosen && found->checkpoints);
    for (size_t i = 0; i < n; i++) {
        const char *text = found->names.names[i].text;
        struct segment_name name;
        uint64_t seq;
        if (segment_name_parse(text, ".seg", &name))
            found->segments[found->segment_count++] = name;
        else if (checkpoint_name_parse(text, &seq))
            found->checkpoints[found->checkpoint_count++] = seq;
    }
    qsort(found->segments, found->segment_count, sizeof(found->segments[0]), by_place);
    qsort(found->checkpoints, found->checkpoint_count, sizeof(uint64_t), newest_first);
    return choose(self);
}

static void damaged(struct opening *self, const char *file)
{
    (void)snprintf(self->recovery->damaged, sizeof(self->recovery->damaged), "%.63s", file);
}

static void vouch(struct opening *self, uint64_t synced_seq)
{
    if (synced_seq > self->synced_seq)
        self->synced_seq = synced_seq;
}

/* The newest that is whole. Damaged ones are passed over: the log has everything. */
static err checkpoint_read(struct opening *self)
{
    struct storage_store *store = self->store;
    for (size_t i = 0; i < self->found.checkpoint_count; i++) {
        char name[STORE_FILE_NAME_BYTES];
        store_checkpoint_name(self->found.checkpoints[i], name);
        struct bytes map;
        err e = store_file_map(store, name, &map);
        if (!err_ok(e) && !err_is(e, ERR_CORRUPT))
            return e;
        if (err_ok(e)) {
            pages_request(map);
            e = checkpoint_reader_init(&store->reader, store->config.owner, map);
            if (err_ok(e)) {
                store->has_reader = true;
                store->reader_map = (void *)(uintptr_t)map.data;
                store->reader_map_bytes = map.len;
                store->checkpoint_size = map.len;
                store->checkpoint_items = store->reader.head_count + store->reader.entry_count;
                store->checkpoint_seqs[0] = self->found.checkpoints[i];
                if (i + 1 < self->found.checkpoint_count)
                    store->checkpoint_seqs[1] = self->found.checkpoints[i + 1];
                vouch(self, store->reader.greatest_seq);
                return OK;
            }
            store_unmap(store, map);
        }
        if (err_is(e, ERR_MISMATCH)) {
            (void)snprintf(self->fault->file, sizeof(self->fault->file), "%.63s", name);
            return e;
        }
        self->recovery->checkpoints_refused++;
        damaged(self, name);
    }
    return OK;
}

/* ── The last segment ───────────────────────────────────────────────────────────────────────── */

/* The segment that the log ends in: its bytes on the heap, and what the scan made of them. */
struct last {
    uint8_t *bytes;
    size_t len;
    bool scanned;
    struct segment_writer writer; /* its segment's map is `bytes` until a mapping takes over */
    struct segment_scan scan;
};

static void last_forget_scan(struct last *self)
{
    if (!self->scanned)
        return;
    segment_free(self->writer.segment);
    segment_writer_done(&self->writer);
    self->scanned = false;
}

static void last_done(struct last *self)
{
    last_forget_scan(self);
    free(self->bytes);
    self->bytes = NULL;
}

/* Reads [from, …) of the file, by the page cache or past it. */
static err last_bytes(struct storage_store *store, const char *name, bool device, uint64_t from,
                      struct last *last)
{
    int file;
    TRY(io_open(store->fs, store->dir, name, IO_READ, 0, &file));
    struct io_stat stat = {0};
    err e = io_stat(store->fs, file, &stat);
    if (err_ok(e) && (stat.size_bytes < SEGMENT_HEADER_BYTES ||
                      stat.size_bytes > SEGMENT_BYTES_MAX || stat.size_bytes % 8 != 0))
        e = ERR_CORRUPT;
    size_t got = 0;
    if (err_ok(e) && !last->bytes) {
        last->len = stat.size_bytes;
        last->bytes =
            aligned_alloc(READ_ALIGN, (last->len + READ_ALIGN - 1) / READ_ALIGN * READ_ALIGN);
        CHECK(last->bytes != NULL);
    }
    if (err_ok(e) && from < last->len) {
        e = (device ? io_read_device : io_read)(store->fs, file, last->bytes + from,
                                                last->len - from, from, &got);
        if (err_ok(e) && got != last->len - from)
            e = ERR_IO;
    }
    io_close(store->fs, file);
    return e;
}

static err last_scan(struct opening *self, const struct segment_name *name, struct last *last)
{
    struct segment_name open = *name;
    open.last = SEGMENT_OPEN;
    struct segment_fault fault;
    struct bytes bytes = bytes_of(last->bytes, last->len);
    err e = segment_writer_scan(&last->writer, open, self->store->config.owner, self->synced_seq,
                                bytes, bytes, &last->scan, &fault);
    last->scanned = err_ok(e);
    if (!err_ok(e))
        refuse(self, name, fault.offset, fault.seq);
    return e;
}

/* Reads the last segment. Bytes that are known to be synced may come from the page cache. The rest
 * is read from the device, and so is everything if the cache shows bad bytes. */
static err last_read(struct opening *self, const struct segment_name *name, struct last *last)
{
    struct storage_store *store = self->store;
    char file[SEGMENT_NAME_BYTES];
    segment_name_print(name, ".seg", file);
    refuse(self, name, 0, name->first); /* until better is known */
    TRY(last_bytes(store, file, false, 0, last));
    err e = last_scan(self, name, last);
    if (err_is(e, ERR_MISMATCH))
        return e;
    uint64_t from = err_ok(e) ? last->scan.vouched_end / READ_ALIGN * READ_ALIGN : 0;
    uint32_t cached = crc32c(0, bytes_of(last->bytes + from, last->len - from));
    TRY(last_bytes(store, file, true, from, last));
    if (err_ok(e) && cached == crc32c(0, bytes_of(last->bytes + from, last->len - from)))
        return OK;
    last_forget_scan(last);
    return last_scan(self, name, last);
}

/* Finds how many of the chosen segments count. Any later ones hold only records of an entry that no
 * frame closed. */
static err find_last(struct opening *self, size_t *ret_count, struct last *ret_last)
{
    struct store_found *found = &self->found;
    for (size_t count = found->chosen_count; count > 0; count--) {
        struct last last = {0};
        struct segment_name name = found->chosen[count - 1];
        err e = last_read(self, &name, &last);
        if (err_ok(e) && last.scan.frame.seq + 1 >= name.first) {
            *ret_count = count;
            *ret_last = last;
            return OK;
        }
        last_done(&last);
        TRY(e);
    }
    refuse(self, &found->chosen[0], 0, 1);
    return ERR_CORRUPT; /* a log whose first segment begins with a frame about changes before it */
}

/* Makes the scanned segment the store's last one. */
static err last_attach(struct opening *self, const struct segment_name *name, struct last *last)
{
    struct storage_store *store = self->store;
    char file[SEGMENT_NAME_BYTES];
    struct bytes map;
    segment_name_print(name, ".seg", file);
    TRY(store_file_map_growing(store, file, &map));
    store_conf_state_set(&store->frame, &last->scan.frame);
    store->writer = last->writer;
    last->scanned = false; /* the store's now */
    store->writer.segment->map = map;
    store_files_attach(store, store->writer.segment);
    store->is_open = true;
    store->segments[store->segment_count++] = store->writer.segment;
    uint64_t from = last->scan.frame_end, to = last->scan.dirty ? last->len : from;
    while (to > from && last->bytes[to - 1] == 0)
        to--;
    store->unprepared.torn_from = from;
    store->unprepared.torn_to = to;
    self->recovery->cut_bytes = to - from;
    return OK;
}

/* Gets the last segment ready to be appended to. */
static err last_prepare(struct storage_store *store, const struct store_unprepared *unprepared)
{
    static const uint8_t zeros[65536];
    struct segment_name name = unprepared->found.chosen[unprepared->count - 1];
    char file[SEGMENT_NAME_BYTES], sealed[SEGMENT_NAME_BYTES], row[SEGMENT_NAME_BYTES];
    segment_name_print(&name, ".seg", sealed);
    segment_name_print(&name, ".row", row);
    bool was_sealed = name.last != SEGMENT_OPEN;
    name.last = SEGMENT_OPEN;
    segment_name_print(&name, ".seg", file);
    if (was_sealed) {
        TRY(io_rename(store->fs, store->dir, sealed, store->dir, file));
        store_file_unlink(store, row);
        TRY(io_sync_dir(store->fs, store->dir));
    }
    struct io_bulk bulk = {0};
    TRY(io_open(store->fs, store->dir, file, IO_READ | IO_WRITE, 0, &bulk.file));
    store->open_file = bulk;
    for (uint64_t at = unprepared->torn_from; at < unprepared->torn_to; at += sizeof(zeros)) {
        uint64_t left = unprepared->torn_to - at;
        size_t n = left < sizeof(zeros) ? (size_t)left : sizeof(zeros);
        TRY(io_write_bytes(store->fs, bulk.file, bytes_of(zeros, n), at));
    }
    return io_sync(store->fs, bulk.file);
}

/* ── Sealed segments ────────────────────────────────────────────────────────────────────────── */

/* The row file is lost or damaged: made anew out of the records, all of which must be good. A
 * read-only opening keeps the rows in memory instead, and gets their segment. */
static err rows_rebuild(struct opening *self, const struct segment_name *name,
                        struct segment **ret_segment)
{
    struct storage_store *store = self->store;
    char file[SEGMENT_NAME_BYTES], row[SEGMENT_NAME_BYTES];
    segment_name_print(name, ".seg", file);
    segment_name_print(name, ".row", row);
    struct bytes map;
    err e = store_file_map(store, file, &map);
    if (!err_ok(e)) {
        refuse(self, name, 0, name->first);
        return e;
    }
    struct segment_writer writer;
    struct segment_scan scan;
    struct segment_fault fault;
    pages_request(map);
    e = segment_writer_scan(&writer, *name, store->config.owner, 0, map, map, &scan, &fault);
    if (!err_ok(e)) {
        refuse(self, name, fault.offset, fault.seq);
        store_unmap(store, map);
        return e;
    }
    self->recovery->rows_rebuilt++;
    damaged(self, row);
    if (store->config.read_only) {
        store_files_attach(store, writer.segment);
        *ret_segment = writer.segment;
    } else {
        e = store_row_file_make(store, writer.segment, name);
        segment_free(writer.segment);
        store_unmap(store, map);
    }
    segment_writer_done(&writer);
    return e;
}

static bool is_listed(const struct store_found *found, const char *name)
{
    for (size_t i = 0; i < found->names.count; i++)
        if (strcmp(found->names.names[i].text, name) == 0)
            return true;
    return false;
}

static err dead_load(struct opening *self, struct segment *segment)
{
    struct storage_store *store = self->store;
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&segment->name, ".dead", name);
    struct bytes map;
    struct dead_file about;
    if (!is_listed(&self->found, name))
        return OK; /* no cleaning has relied on such a file */
    err e = store_file_map(store, name, &map);
    if (e.code && !err_is(e, ERR_CORRUPT)) { /* this says nothing about its bytes */
        *self->fault = (struct revlog_fault){0};
        segment_name_print(&segment->name, ".dead", self->fault->file);
        return e;
    }
    if (err_ok(e)) {
        pages_request(map);
        e = dead_file_apply(segment, map, &about);
        store_unmap(store, map);
    }
    if (err_ok(e)) {
        store_files_of(segment)->has_dead_file = true;
        store_files_of(segment)->saved_floor = about.floor;
        vouch(self, about.synced);
    } else { /* the checkpoint has most of them, hashes will tell of the rest */
        self->recovery->marks_refused++;
        damaged(self, name);
    }
    return OK;
}

/* Reads all rows once, in large pieces. A damaged page is thus found now, when it can be rebuilt,
 * and not later by a client's read. */
static err rows_read(struct storage_store *store, const struct segment *segment)
{
    char name[SEGMENT_NAME_BYTES];
    segment_name_print(&segment->name, ".row", name);
    uint32_t rows = segment_row_count(segment);
    uint32_t pages = (rows + SEGMENT_ROWS_PER_PAGE - 1) / SEGMENT_ROWS_PER_PAGE;
    int file;
    TRY(io_open(store->fs, store->dir, name, IO_READ, 0, &file));
    uint8_t *part = malloc(ROW_PAGES_READ * SEGMENT_ROW_PAGE_BYTES);
    CHECK(part != NULL);
    err e = OK;
    for (uint32_t page = 0; err_ok(e) && page < pages; page += ROW_PAGES_READ) {
        uint32_t n = pages - page < ROW_PAGES_READ ? pages - page : ROW_PAGES_READ;
        size_t wanted = (size_t)n * SEGMENT_ROW_PAGE_BYTES, got = 0;
        uint64_t from = SEGMENT_ROW_HEADER_BYTES + (uint64_t)page * SEGMENT_ROW_PAGE_BYTES;
        e = io_read(store->fs, file, part, wanted, from, &got);
        if (err_may_pass(e))
            break;
        if (e.code || got != wanted)
            e = ERR_CORRUPT; /* also where the disk gives nothing back */
        else
            e = segment_row_check_pages(segment, page, bytes_of(part, wanted));
    }
    free(part);
    io_close(store->fs, file);
    return e;
}

static err rows_open(struct storage_store *store, const struct segment_name *name,
                     struct segment **ret_segment)
{
    struct segment *segment;
    TRY(store_sealed_open(store, name, NULL, &segment));
    err e = rows_read(store, segment);
    if (!err_ok(e)) {
        segment_unref(segment);
        (void)store_files_reclaim(store);
        return e;
    }
    *ret_segment = segment;
    return OK;
}

/* Starts the small reads that sealed_open will make. A large store has thousands, and each would
 * otherwise wait for the one before. */
static void sealed_request(struct storage_store *store, const struct segment_name *name)
{
    static const struct {
        const char *suffix;
        size_t bytes;
    } heads[] = {
        {".seg", SEGMENT_HEADER_BYTES}, {".row", PAGES_PIECE_BYTES}, {".dead", PAGES_PIECE_BYTES}};
    for (size_t i = 0; i < COUNT(heads); i++) {
        char file[SEGMENT_NAME_BYTES];
        struct bytes map;
        segment_name_print(name, heads[i].suffix, file);
        if (store_file_map(store, file, &map).code)
            continue;
        pages_request(pages_part(map, 0, heads[i].bytes));
        store_unmap(store, map);
    }
}

static err sealed_open(struct opening *self, const struct segment_name *name)
{
    struct storage_store *store = self->store;
    struct segment *segment = NULL;
    err e = rows_open(store, name, &segment);
    if (err_is(e, ERR_NOT_FOUND) || err_is(e, ERR_CORRUPT)) {
        TRY(rows_rebuild(self, name, &segment));
        e = segment ? OK : rows_open(store, name, &segment);
    }
    if (!err_ok(e)) {
        refuse(self, name, 0, name->first);
        return e;
    }
    store->segments[store->segment_count++] = segment;
    vouch(self, segment->synced);
    return dead_load(self, segment);
}

/* Dead bits that the checkpoint saw. A segment may have been sealed since, which adds rows. */
static err dead_from_checkpoint(struct storage_store *store)
{
    if (!store->has_reader)
        return OK;
    checkpoint_reader_segments(&store->reader);
    for (;;) {
        struct checkpoint_segment seen;
        bool found;
        TRY(checkpoint_reader_segment(&store->reader, &seen, &found));
        if (!found)
            return OK;
        for (unsigned i = 0; i < store->segment_count; i++) {
            struct segment *segment = store->segments[i];
            if (segment->name.first == seen.name.first &&
                segment->name.generation == seen.name.generation)
                dead_words_apply(segment, seen.rows, seen.dead);
        }
    }
}

/* ── All together ───────────────────────────────────────────────────────────────────────────── */

static bool is_chosen(const struct store_found *found, size_t count,
                      const struct segment_name *name)
{
    for (size_t i = 0; i < count; i++) {
        const struct segment_name *chosen = &found->chosen[i];
        if (chosen->first == name->first && chosen->generation == name->generation &&
            chosen->last == name->last)
            return true;
    }
    return false;
}

/* Removes what no longer counts: unfinished files, segments that were cleaned or undone, damaged
 * checkpoints. */
static void leftovers_remove(struct storage_store *store, const struct store_found *found,
                             size_t count)
{
    for (size_t i = 0; i < found->names.count; i++) {
        const char *text = found->names.names[i].text;
        size_t len = strlen(text);
        struct segment_name name;
        uint64_t seq;
        bool gone = len > 4 && strcmp(text + len - 4, ".tmp") == 0;
        if (segment_name_parse(text, ".seg", &name))
            gone = !is_chosen(found, count, &name);
        else if (segment_name_parse(text, ".row", &name) ||
                 segment_name_parse(text, ".dead", &name))
            gone = !is_chosen(found, count, &name);
        else if (checkpoint_name_parse(text, &seq))
            gone = seq != store->checkpoint_seqs[0] && seq != store->checkpoint_seqs[1];
        if (gone)
            store_file_unlink(store, text);
    }
}

/* Removes the chosen segments after the first `count`, from the last one backwards, syncing each
 * removal. If a crash left a gap among them, the next start would take it for lost data. */
static err chain_cut(struct storage_store *store, const struct store_found *found, size_t count)
{
    for (size_t i = found->chosen_count; i > count; i--) {
        char file[SEGMENT_NAME_BYTES];
        segment_name_print(&found->chosen[i - 1], ".seg", file);
        store_file_unlink(store, file);
        TRY(io_sync_dir(store->fs, store->dir));
    }
    return OK;
}

/* If other files vouch for more than the sealed segments hold, the segment after them is gone. */
static err check_end(struct opening *self)
{
    const struct store_found *found = &self->found;
    uint64_t last = found->chosen_count ? found->chosen[found->chosen_count - 1].last : 0;
    return self->synced_seq > last ? refuse_missing(self, last + 1) : OK;
}

static err segments_open(struct opening *self)
{
    struct storage_store *store = self->store;
    struct store_found *found = &self->found;
    TRY(check_end(self));
    if (!found->chosen_count) {
        self->recovery->is_new = true;
        return OK;
    }
    struct last last AUTO(last_done) = {0};
    size_t count = 0;
    TRY(find_last(self, &count, &last));
    store->segments = calloc(count + 64, sizeof(struct segment *));
    CHECK(store->segments != NULL);
    store->segment_capacity = count + 64;
    for (size_t i = 0; i + 1 < count; i++) {
        if (i + SEGMENTS_AHEAD + 1 < count)
            sealed_request(store, &found->chosen[i + SEGMENTS_AHEAD]);
        TRY(sealed_open(self, &found->chosen[i]));
    }
    TRY(check_end(self));
    if (last.scan.frame.seq < self->synced_seq) {
        refuse(self, &found->chosen[count - 1], last.scan.frame_end, last.scan.frame.seq + 1);
        return ERR_CORRUPT;
    }
    store->unprepared.count = count;
    return last_attach(self, &found->chosen[count - 1], &last);
}

static void *segments_run(void *arg)
{
    struct opening *self = arg;
    self->segments_error = segments_open(self);
    return NULL;
}

/* Checking the rows mostly waits for the disk, and loading the checkpoint for the processor. The
 * two share no data. */
static err load(struct opening *self)
{
    struct storage_store *store = self->store;
    TRY(names_read(self));
    TRY(checkpoint_read(self));
    pthread_t thread;
    bool apart = store->checkpoint_items >= APART_ITEMS_MIN &&
                 pthread_create(&thread, NULL, segments_run, self) == 0;
    if (!apart)
        TRY(segments_open(self));
    err e = OK;
    if (store->has_reader && store->config.load)
        e = store->config.load(store->config.load_ctx, &store->reader);
    if (apart)
        CHECK(pthread_join(thread, NULL) == 0);
    TRY(self->segments_error);
    if (err_ok(e))
        e = dead_from_checkpoint(store);
    if (!err_ok(e)) {
        char name[STORE_FILE_NAME_BYTES];
        store_checkpoint_name(store->checkpoint_seqs[0], name);
        *self->fault = (struct revlog_fault){0};
        (void)snprintf(self->fault->file, sizeof(self->fault->file), "%.63s", name);
    }
    return e;
}

/* The bytes of a segment's records from `seq` on, which a checkpoint at seq does not cover. */
static uint64_t bytes_from(const struct segment *segment, uint64_t seq)
{
    uint64_t end = atomic_load(&segment->end);
    uint32_t row = segment_row_find(segment, seq);
    if (row == segment_row_count(segment))
        return 0;
    uint64_t offset = (uint64_t)segment_row_at(segment, row)->offset8 * 8;
    return end > offset ? end - offset : 0;
}

static void recovery_fill(struct storage_store *store, struct storage_store_recovery *recovery)
{
    store->written_seq = store->synced_seq = store->frame.seq;
    store->synced_index = store->frame.index;
    store->want_seq = store->preload.seq = store->written_seq;
    recovery->frame = store->frame;
    recovery->log = store->log = revlog_new(store->config.epoch, NULL);
    if (store->segment_count)
        revlog_install(store->log, 1, SEGMENT_OPEN, store->segments, store->segment_count);
    recovery->checkpoint = store->has_reader ? &store->reader : NULL;
    recovery->replay_from = store->has_reader ? store->reader.info.seq + 1 : 1;
    for (unsigned i = 0; i < store->segment_count; i++)
        if (store->segments[i]->name.last >= recovery->replay_from)
            store->log_bytes += bytes_from(store->segments[i], recovery->replay_from);
    if (store->written_seq >= recovery->replay_from)
        store->log_deletions = store->written_seq - recovery->replay_from + 1;
    if (store->has_reader)
        store->floor = store->checkpoint_floor = store->reader.info.floor;
}

static err make_dir(const struct io_fs *fs, const char *path)
{
    err e = io_mkdir(fs, IO_CWD, path, DIR_MODE);
    if (!err_is(e, ERR_EXISTS))
        TRY(e);
    else if (BUG(snapshot_unstaged))
        return OK;
    /* Sync even if the directory existed: the process that made it may have ended before its
     * sync. */
    char *parent = strdup(path);
    CHECK(parent != NULL);
    char *slash = strrchr(parent, '/');
    if (slash && slash != parent)
        *slash = 0;
    int dir;
    e = io_open(fs, IO_CWD, slash ? parent : ".", IO_READ | IO_DIRECTORY, 0, &dir);
    free(parent);
    TRY(e);
    e = io_sync_dir(fs, dir);
    io_close(fs, dir);
    return e;
}

static err prepare(struct storage_store *store)
{
    const struct store_unprepared *unprepared = &store->unprepared;
    TRY(chain_cut(store, &unprepared->found, unprepared->count));
    leftovers_remove(store, &unprepared->found, unprepared->count);
    if (unprepared->count) {
        TRY(io_sync_dir(store->fs, store->dir));
        TRY(last_prepare(store, unprepared));
    }
    store_found_done(&store->unprepared.found);
    store->config.read_only = false;
    return OK;
}

err storage_store_prepare(struct storage_store *self)
{
    if (!self->config.read_only)
        return OK;
    TRY(make_dir(self->fs, self->dir_name));
    return prepare(self);
}

/* Frees what a refused opening has made; nothing was published. */
static void opening_undo(struct storage_store *store)
{
    for (unsigned i = 0; i < store->segment_count; i++)
        segment_unref(store->segments[i]);
    storage_store_free(store);
}

err storage_store_open(const struct storage_store_config *config, uint64_t synced_seq,
                       struct storage_store **ret_store,
                       struct storage_store_recovery *ret_recovery, struct revlog_fault *ret_fault)
{
    if (!config->read_only)
        TRY(make_dir(config->fs, config->dir));
    int dir;
    TRY(io_open(config->fs, IO_CWD, config->dir, IO_READ | IO_DIRECTORY, 0, &dir));
    struct storage_store *store = calloc(1, sizeof(*store));
    CHECK(store != NULL);
    store->config = *config;
    store->fs = config->fs;
    store->source = config->source;
    store->dir = dir;
    store->dir_name = strdup(config->dir);
    CHECK(store->dir_name != NULL);
    store->open_file.file = -1;
    store->config.dir = store->dir_name;
    store->frame.compact_revision = -1;
    prng_init(&store->prng, config->seed);
    mailbox_init(&store->jobs, store_wake, store);
    mailbox_init(&store->released, store_wake, store);
    CHECK(sem_init(&store->wake, 0, 0) == 0);
    store->slot = epoch_register(config->epoch);

    struct storage_store_recovery recovery = {0};
    *ret_fault = (struct revlog_fault){0};
    struct opening opening = {
        .store = store, .synced_seq = synced_seq, .recovery = &recovery, .fault = ret_fault};
    err e = load(&opening);
    store->unprepared.found = opening.found;
    if (err_ok(e) && !config->read_only)
        e = prepare(store);
    if (!err_ok(e)) {
        opening_undo(store);
        return e;
    }
    recovery_fill(store, &recovery);
    *ret_store = store;
    *ret_recovery = recovery;
    return OK;
}
