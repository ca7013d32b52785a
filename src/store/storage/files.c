/* The store's files: making, mapping and deleting them. A segment's files are deleted only when a
 * cleaning has replaced the segment and the core has released it. A full disk or a lack of
 * descriptors makes the caller try again; any other error ends the member. */
#include "base/array.h"
#include "base/check.h"
#include "base/err_system.h"
#include "base/pages.h"
#include "io/resources.h"
#include "storage/storage_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FILE_MODE 0600
/* A new segment is this part of the store, so that the spares add little to its size. */
#define SEGMENT_PART 64
/* Segments below this part of the store are merged. That bounds their number, but does not rewrite
 * the store each time new segments become larger. */
#define SMALL_PART 1024

bool store_must_wait(struct storage_store *self, err e, const char *what, const char *file)
{
    if (err_ok(e))
        return false;
    if (!err_is(e, ERR_DISK_FULL) && !err_lacks_descriptor(e))
        store_fatal(self, what, file, e);
    return true;
}

err store_bulk_write(struct storage_store *self, struct io_bulk *bulk, struct bytes what,
                     uint64_t offset, const char *name)
{
    if (store_must_wait(self, io_bulk_write(self->fs, bulk, what, offset), "write", name))
        return ERR_DISK_FULL;
    return OK;
}

err store_file_create(struct storage_store *self, const char *name, uint64_t allocate_bytes,
                      int *ret_file)
{
    int file;
    if (store_must_wait(self,
                        io_open(self->fs, self->dir, name,
                                IO_READ | IO_WRITE | IO_CREATE | IO_TRUNCATE, FILE_MODE, &file),
                        "create", name))
        return ERR_DISK_FULL;
    if (allocate_bytes) {
        err e = io_allocate(self->fs, file, IO_ALLOCATE_GROW, 0, allocate_bytes);
        if (err_is(e, ERR_UNSUPPORTED)) /* then the space is taken as it is written */
            e = io_truncate(self->fs, file, allocate_bytes);
        if (store_must_wait(self, e, "allocate", name)) {
            io_close(self->fs, file);
            store_file_unlink(self, name);
            return ERR_DISK_FULL;
        }
    }
    *ret_file = file;
    return OK;
}

static err draft_begin(struct storage_store *self, const char *name,
                       char tmp[STORE_FILE_NAME_BYTES], int *ret_file)
{
    int n = snprintf(tmp, STORE_FILE_NAME_BYTES, "%s.tmp", name);
    CHECK(n > 0 && n < STORE_FILE_NAME_BYTES);
    return store_file_create(self, tmp, 0, ret_file);
}

/* Gives the file its name, or removes it if writing it has failed with e. */
static err draft_end(struct storage_store *self, const char *name, const char *tmp, int file, err e)
{
    if (err_ok(e) && store_must_wait(self, io_sync(self->fs, file), "sync", tmp))
        e = ERR_DISK_FULL;
    io_close(self->fs, file);
    if (err_ok(e) &&
        store_must_wait(self, io_rename(self->fs, self->dir, tmp, self->dir, name), "rename", name))
        e = ERR_DISK_FULL;
    if (!err_ok(e))
        store_file_unlink(self, tmp);
    return e;
}

err store_file_make(struct storage_store *self, const char *name, struct bytes what)
{
    char tmp[STORE_FILE_NAME_BYTES];
    struct io_bulk bulk = {0};
    TRY(draft_begin(self, name, tmp, &bulk.file));
    err e = store_bulk_write(self, &bulk, what, 0, tmp);
    return draft_end(self, name, tmp, bulk.file, e);
}

err store_row_file_make(struct storage_store *self, const struct segment *rows,
                        const struct segment_name *name)
{
    char file[SEGMENT_NAME_BYTES], tmp[STORE_FILE_NAME_BYTES];
    struct row_file_encoder encoder AUTO(row_file_encoder_done) = {.rows = rows, .name = *name};
    struct buf piece AUTO(buf_done) = {0};
    struct io_bulk bulk = {0};
    segment_name_print(name, ".row", file);
    TRY(draft_begin(self, file, tmp, &bulk.file));
    err e = OK;
    bool more = true;
    for (uint64_t offset = 0; more && err_ok(e); offset += piece.len) {
        buf_clear(&piece);
        more = row_file_encoder_next(&encoder, store_slice_bytes(self), &piece);
        e = store_bulk_write(self, &bulk, buf_bytes(&piece), offset, tmp);
    }
    return draft_end(self, file, tmp, bulk.file, e);
}

void store_file_unlink(struct storage_store *self, const char *name)
{
    int file;
    bool open = self->unlinked_count < STORE_UNLINKED_MAX &&
                err_ok(io_open(self->fs, self->dir, name, IO_READ | IO_WRITE, 0, &file));
    err e = io_unlink(self->fs, self->dir, name);
    if (!err_ok(e) && !err_is(e, ERR_NOT_FOUND))
        store_fatal(self, "unlink", name, e);
    if (!open)
        return;
    self->unlinked_fds[self->unlinked_count++] = file;
    self->has_unsynced_unlinks = true;
}

bool store_unlinked_free_piece(struct storage_store *self)
{
    if (!self->unlinked_count)
        return false;
    if (self->has_unsynced_unlinks) {
        self->has_unsynced_unlinks = false;
        store_dir_sync(self);
    } else if (!io_bulk_give_back_some(self->fs, &self->freeing,
                                       self->unlinked_fds[self->unlinked_count - 1])) {
        io_close(self->fs, self->unlinked_fds[--self->unlinked_count]);
    }
    return true;
}

void store_unlinked_close_all(struct storage_store *self)
{
    while (self->unlinked_count)
        io_close(self->fs, self->unlinked_fds[--self->unlinked_count]);
}

void store_found_done(struct store_found *self)
{
    free(self->segments);
    free(self->chosen);
    free(self->checkpoints);
    io_names_done(&self->names);
    *self = (struct store_found){0};
}

void store_dir_sync(struct storage_store *self)
{
    err e = io_sync_dir(self->fs, self->dir);
    if (!err_ok(e))
        store_fatal(self, "sync of directory", self->dir_name, e);
}

static err open_and_map(struct storage_store *self, const char *name, unsigned flags,
                        struct bytes *ret_map)
{
    int file;
    TRY(io_open(self->fs, self->dir, name, flags, 0, &file));
    struct io_stat stat;
    void *address = NULL;
    err e = io_stat(self->fs, file, &stat);
    if (err_ok(e) && (stat.size_bytes == 0 || stat.size_bytes > SEGMENT_BYTES_MAX))
        e = ERR_CORRUPT;
    if (err_ok(e))
        e = io_map(self->fs, file, IO_MAP_READ | IO_MAP_RANDOM, 0, stat.size_bytes, &address);
    io_close(self->fs, file);
    TRY(e);
    *ret_map = bytes_of(address, stat.size_bytes);
    return OK;
}

err store_file_map(struct storage_store *self, const char *name, struct bytes *ret_map)
{
    return open_and_map(self, name, IO_READ, ret_map);
}

/* overlayfs copies a file of an image when it is first opened for writing. An earlier map would go
 * on showing the image's file. */
err store_file_map_growing(struct storage_store *self, const char *name, struct bytes *ret_map)
{
    err e = open_and_map(self, name, IO_READ | IO_WRITE, ret_map);
    bool cannot_grow = err_is(e, ERR_ACCESS) || err_is(e, ERR_READ_ONLY);
    return cannot_grow ? store_file_map(self, name, ret_map) : e;
}

void store_unmap(struct storage_store *self, struct bytes map)
{
    if (map.len)
        io_unmap(self->fs, (void *)(uintptr_t)map.data, map.len);
}

/* On the core, when no guard can see the segment any more. */
static void release(struct segment *segment)
{
    struct store_files *files = store_files_of(segment);
    mailbox_post(&files->store->released, &files->node);
}

void store_files_attach(struct storage_store *self, struct segment *segment)
{
    struct store_files *files = calloc(1, sizeof(*files));
    CHECK(files != NULL);
    files->store = self;
    files->segment = segment;
    segment->release = release;
    segment->release_ctx = files;
}

static void files_unlink(struct storage_store *self, const struct segment *segment)
{
    /* The segment first: rows or dead bits without one are removed when the store is opened. */
    static const char *const suffixes[] = {".seg", ".row", ".dead"};
    for (unsigned i = 0; i < COUNT(suffixes); i++) {
        char name[SEGMENT_NAME_BYTES];
        segment_name_print(&segment->name, suffixes[i], name);
        store_file_unlink(self, name);
    }
}

/* A segment came back from the core. True: it is an input of the cleaning on its way, which frees
 * it when its dead bits are carried over. */
static bool cleaning_takes(struct storage_store *self, const struct segment *segment)
{
    struct store_clean *clean = &self->clean;
    if (clean->step != CLEAN_CARRY)
        return false;
    for (unsigned i = 0; i < clean->run.count; i++) {
        if (clean->run.inputs[i] != segment)
            continue;
        /* If one counted twice, the inputs would go while a reader still has another. */
        CHECK(!clean->came[i]);
        clean->came[i] = true;
        clean->came_count++;
        return true;
    }
    return false;
}

bool store_files_reclaim(struct storage_store *self)
{
    struct mailbox_node *node = mailbox_take(&self->released);
    bool any = node != NULL;
    while (node) {
        struct store_files *files = LIST_ENTRY(node, struct store_files, node);
        node = node->next;
        if (cleaning_takes(self, files->segment))
            continue;
        struct segment *segment = files->segment;
        store_unmap(self, segment->map);
        store_unmap(self, segment->row_map);
        if (files->dead_moved)
            segment->dead = NULL;
        if (files->obsolete)
            files_unlink(self, segment);
        segment_free(segment);
        free(files);
    }
    return any;
}

/* The largest size of segments that is at most this part of the store. */
static uint64_t size_for_part(const struct storage_store *self, unsigned part)
{
    if (self->config.segment_bytes)
        return self->config.segment_bytes;
    uint64_t sum = 0, bytes = SEGMENT_BYTES_LARGE;
    for (unsigned i = 0; i < self->segment_count; i++)
        sum += atomic_load_explicit(&self->segments[i]->end, memory_order_relaxed);
    if (sum < self->expected_bytes)
        sum = self->expected_bytes;
    while (bytes > SEGMENT_BYTES_SMALL && bytes > sum / part)
        bytes /= 2;
    return bytes;
}

uint64_t store_segment_bytes(const struct storage_store *self)
{
    return size_for_part(self, SEGMENT_PART);
}

uint64_t store_small_bytes(const struct storage_store *self)
{
    return size_for_part(self, SMALL_PART / 2) / 2;
}

void storage_store_skip_preload(struct storage_store *self)
{
    self->preload.seq = 0;
}

bool store_preload(struct storage_store *self)
{
    if (self->preload.seq && self->preload.bytes >= io_resources_cache_bytes())
        self->preload.seq = 0; /* older changes would push the newer ones out */
    if (!self->preload.seq)
        return false;
    CHECK(self->segment_count > 0);
    unsigned at = self->segment_count - 1;
    while (at > 0 && self->segments[at]->name.first > self->preload.seq)
        at--;
    const struct segment *segment = self->segments[at];
    struct bytes used = bytes_of(segment->map.data, atomic_load(&segment->end));
    struct bytes slice = pages_part(used, self->preload.offset, store_slice_bytes(self));
    if (!slice.len) /* the rows follow the values */
        slice =
            pages_part(segment->row_map, self->preload.offset - used.len, store_slice_bytes(self));
    if (!slice.len) {
        self->preload.seq = segment->name.first - 1;
        self->preload.offset = 0;
        return true;
    }
    pages_request(slice);
    pages_keep(slice); /* its wait keeps the disk's queue short */
    self->preload.offset += slice.len;
    self->preload.bytes += slice.len;
    return true;
}

uint64_t store_nonce(struct storage_store *self)
{
    return prng_next(&self->prng);
}
