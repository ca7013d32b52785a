/* The log's files: the spare, the cut from one segment to the next, the end of old ones. */
#include "base/array.h"
#include "base/bug.h"
#include "base/err_system.h"
#include "wal/log_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "io/bulk.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

/* A write is large from this part of a segment on: 62 KB, several times a journal commit. */
#define LARGE_WRITE_PART 256
#define MEAN_WRITES      16
#define ZEROS_AHEAD_PART 64
#define SPARE_PIECES     128

void log_fatal(struct wal_log *self, const char *what, const char *name, err e)
{
    char path[PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s%s%s", self->dir_path, name ? "/" : "", name ? name : "");
    self->config.fatal(self->config.fatal_ctx, what, path, e);
    abort();
}

static void held_close(struct wal_log *self, struct log_held *held)
{
    if (held->file >= 0)
        io_close(self->config.fs, held->file);
    held->file = -1;
}

void log_held_add(struct wal_log *self, struct wal_name name, int file)
{
    self->held = array_grow(self->held, self->held_count, &self->held_cap, sizeof(*self->held));
    if (self->held_count >= LOG_OPEN_SEGMENTS_MAX)
        held_close(self, &self->held[self->held_count - LOG_OPEN_SEGMENTS_MAX]);
    self->held[self->held_count++] = (struct log_held){name, file};
}

err log_files_zero(const struct io_fs *fs, int file, uint64_t from, uint64_t to)
{
    struct io_bulk bulk = {.file = file, .started = from, .waited = from};
    uint8_t *zeros = calloc(1, IO_BULK_PIECE_BYTES);
    CHECK(zeros);
    err e = OK;
    for (uint64_t at = from, len; err_ok(e) && at < to; at += len) {
        len = to - at < IO_BULK_PIECE_BYTES ? to - at : IO_BULK_PIECE_BYTES;
        e = io_bulk_write(fs, &bulk, bytes_of(zeros, (size_t)len), at);
    }
    free(zeros);
    return e;
}

uint64_t log_now_ns(struct wal_log *self)
{
    return self->config.now_ns ? self->config.now_ns(self->config.now_ctx) : clock_mono_ns();
}

/* A job's last touch of the log is under the lock, so that freeing may follow at once. */
void log_job_begin(struct wal_log *self)
{
    pthread_mutex_lock(&self->jobs_lock);
    self->jobs_out++;
    pthread_mutex_unlock(&self->jobs_lock);
}

void log_job_end(struct wal_log *self)
{
    pthread_mutex_lock(&self->jobs_lock);
    self->jobs_out--;
    pthread_cond_broadcast(&self->jobs_ended);
    pthread_mutex_unlock(&self->jobs_lock);
}

void log_files_done(struct wal_log *self)
{
    pthread_mutex_lock(&self->jobs_lock);
    while (self->jobs_out)
        pthread_cond_wait(&self->jobs_ended, &self->jobs_lock);
    pthread_mutex_unlock(&self->jobs_lock);
}

/* ---- the spare ----------------------------------------------------------------------------- */

/* The first sync of a block that was never written also commits the filesystem's journal. Written
 * zeros spare small writes that delay. Beside large writes they only double the disk's work. */
static bool writes_are_large(const struct wal_log *self)
{
    return atomic_load_explicit(&self->mean_write_bytes, memory_order_relaxed) >=
           self->config.segment_bytes / LARGE_WRITE_PART;
}

err log_files_before_write(struct wal_log *self)
{
    uint64_t mean = atomic_load_explicit(&self->mean_write_bytes, memory_order_relaxed);
    mean = (mean * (MEAN_WRITES - 1) + self->plan.bytes) / MEAN_WRITES;
    atomic_store_explicit(&self->mean_write_bytes, mean, memory_order_relaxed);
    uint64_t end = self->plan.offset + self->plan.bytes;
    if (end <= self->zeroed_to || writes_are_large(self))
        return OK;
    uint64_t to = end + self->config.segment_bytes / ZEROS_AHEAD_PART;
    self->zeroed_to = to < self->file_bytes ? to : self->file_bytes;
    return log_files_zero(self->config.fs, self->held[self->held_count - 1].file, end,
                          self->zeroed_to);
}

/* False also if the file cannot be read. Marked zeros cost the disk no read. */
static bool reads_as_zeros(const struct io_fs *fs, int file, uint64_t bytes)
{
    const size_t block_bytes = 4096; /* an aligned buffer saves a copy, and so delays no write */
    uint8_t *piece = aligned_alloc(block_bytes, IO_BULK_PIECE_BYTES);
    CHECK(piece);
    bool are_zeros = true;
    size_t got = 0;
    for (uint64_t at = 0; are_zeros && at < bytes; at += got)
        are_zeros = err_ok(io_read_device(fs, file, piece, IO_BULK_PIECE_BYTES, at, &got)) && got &&
                    !piece[0] && memcmp(piece, piece + 1, got - 1) == 0;
    free(piece);
    return are_zeros;
}

/* Whatever the file held before, it is a fresh segment's zeros when this returns OK. */
static err spare_zero(struct wal_log *self, int file)
{
    const struct io_fs *fs = self->config.fs;
    struct io_stat stat;
    TRY(io_lock(fs, file));
    TRY(io_stat(fs, file, &stat));
    if (stat.size_bytes > self->space_bytes)
        TRY(io_truncate(fs, file, self->space_bytes));
    err e = io_allocate(fs, file, IO_ALLOCATE_GROW, 0, self->space_bytes);
    if (!err_ok(e) && !err_is(e, ERR_UNSUPPORTED))
        return e;
    if (BUG(log_spare_not_zeroed))
        return io_sync(fs, file);
    self->spare_zeroed_to = 0;
    e = io_bulk_mark_zeros(fs, file, self->space_bytes);
    if (!err_ok(e) && !err_is(e, ERR_UNSUPPORTED))
        return e;
    /* GlusterFS reports success, and keeps the bytes. */
    if (err_ok(e) && reads_as_zeros(fs, file, MIN(stat.size_bytes, self->space_bytes)))
        return OK;
    self->spare_zeroed_to = self->space_bytes;
    TRY(log_files_zero(fs, file, 0, self->space_bytes));
    return io_sync(fs, file);
}

static err spare_make(struct wal_log *self, int *ret_file)
{
    const struct io_fs *fs = self->config.fs;
    int file;
    TRY(io_open(fs, self->dir, LOG_SPARE_NAME, IO_READ | IO_WRITE | IO_CREATE, 0600, &file));
    err e = spare_zero(self, file);
    if (!err_ok(e)) {
        io_close(fs, file);
        /* On a full disk, do not keep the part that was allocated. */
        if (err_is(e, ERR_DISK_FULL))
            (void)io_unlink(fs, self->dir, LOG_SPARE_NAME);
        return e;
    }
    *ret_file = file;
    return OK;
}

static void spare_work(struct io_job *job)
{
    struct wal_log *self = LIST_ENTRY(job, struct wal_log, spare_job);
    int file;
    err e = spare_make(self, &file);
    if (err_ok(e)) {
        self->spare_file = file;
        atomic_store(&self->spare_state, LOG_SPARE_READY);
    } else if (err_is(e, ERR_DISK_FULL) || err_lacks_descriptor(e)) {
        atomic_store(&self->spare_state, LOG_SPARE_NO_SPACE);
    } else {
        log_fatal(self, "making a spare segment", LOG_SPARE_NAME, e);
    }
    log_job_end(self);
}

void log_files_spare_want(struct wal_log *self)
{
    int none = LOG_SPARE_NONE;
    /* A full member gets no entries. It learns from a new spare that the disk has space again. */
    bool seeks_space = self->full_said && !self->write_full;
    if ((self->plan.offset < self->config.segment_bytes / 4 && !seeks_space) ||
        !atomic_compare_exchange_strong(&self->spare_state, &none, LOG_SPARE_MAKING))
        return;
    log_job_begin(self);
    self->spare_job.work = spare_work;
    if (self->config.workers)
        io_workers_post(self->config.workers, &self->spare_job);
    else
        spare_work(&self->spare_job);
}

/* All members reach an offset at the same moment, so no quorum would hide a burst of zeros. They
 * are therefore written in step with the open segment, from its first quarter to its last twelfth.
 * Nothing waits for them: the spare reads as zeros anyway, and its head's sync reports a failure.
 */
void log_files_after_sync(struct wal_log *self)
{
    const struct io_fs *fs = self->config.fs;
    if (atomic_load(&self->spare_state) != LOG_SPARE_READY || writes_are_large(self))
        return;
    uint64_t from = self->spare_zeroed_to;
    uint64_t to = MIN(from + self->config.segment_bytes / SPARE_PIECES, self->space_bytes);
    if (from == to || self->plan.offset < self->config.segment_bytes / 4 + from * 2 / 3)
        return;
    self->spare_zeroed_to = to;
    if (err_ok(log_files_zero(fs, self->spare_file, from, to)))
        (void)io_range(fs, self->spare_file, IO_RANGE_START, from, to - from);
}

/* ---- from one segment to the next ------------------------------------------------------------ */

void log_files_measure_disk(struct wal_log *self)
{
    uint64_t bytes = 0;
    (void)io_free_space(self->config.fs, self->dir, &bytes);
    atomic_store(&self->free_bytes, bytes);
}

uint64_t wal_log_free_bytes(const struct wal_log *self)
{
    return atomic_load(&self->free_bytes);
}

bool log_files_fit(const struct wal_log *self, uint64_t bytes)
{
    return self->plan.offset + bytes <= self->file_bytes;
}

err log_files_grow(struct wal_log *self, uint64_t bytes)
{
    uint64_t size_bytes = self->plan.offset + bytes;
    err e = io_allocate(self->config.fs, self->held[self->held_count - 1].file, IO_ALLOCATE_GROW, 0,
                        size_bytes);
    if (!err_ok(e) && !err_is(e, ERR_UNSUPPORTED))
        return e;
    self->file_bytes = size_bytes;
    return OK;
}

/* Gives the spare, or a merely allocated file if no spare is ready. Waiting for a worker to zero a
 * file would delay a commit. */
static err fresh_file(struct wal_log *self, char ret_name[WAL_NAME_BYTES], int *ret_file)
{
    const struct io_fs *fs = self->config.fs;
    int ready = LOG_SPARE_READY;
    if (atomic_compare_exchange_strong(&self->spare_state, &ready, LOG_SPARE_TAKEN)) {
        (void)snprintf(ret_name, WAL_NAME_BYTES, "%s", LOG_SPARE_NAME);
        *ret_file = self->spare_file;
        return OK;
    }
    (void)snprintf(ret_name, WAL_NAME_BYTES, "%s", LOG_NEXT_NAME);
    int file;
    TRY(io_open(fs, self->dir, ret_name, IO_READ | IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600,
                &file));
    err e = io_lock(fs, file);
    if (err_ok(e)) {
        e = io_allocate(fs, file, IO_ALLOCATE_GROW, 0, self->space_bytes);
        if (err_is(e, ERR_UNSUPPORTED))
            e = io_truncate(fs, file, self->space_bytes);
    }
    if (!err_ok(e)) {
        io_close(fs, file);
        (void)io_unlink(fs, self->dir, ret_name);
        return e;
    }
    *ret_file = file;
    return OK;
}

/* The head of the next segment, synced, in a file that has no segment's name yet. Fails:
 * ERR_DISK_FULL: the file is gone, the plan where it was. */
static err head_write(struct wal_log *self, const char *from, const char *to, uint64_t sequence,
                      int file)
{
    const struct io_fs *fs = self->config.fs;
    const struct wal_plan_point before = wal_plan_here(&self->plan);
    wal_plan_open(&self->plan, sequence);
    size_t count;
    struct iovec *pieces = wal_plan_pieces(&self->plan, &count);
    err e = io_write(fs, file, pieces, count, 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    if (err_ok(e)) {
        wal_plan_written(&self->plan, true);
        return OK;
    }
    if (!err_is(e, ERR_DISK_FULL))
        log_fatal(self, "writing the head of a segment", to, e);
    wal_plan_return(&self->plan, &before);
    io_close(fs, file);
    (void)io_unlink(fs, self->dir, from); /* else it is zeroed anew before it is used */
    int taken = LOG_SPARE_TAKEN;
    (void)atomic_compare_exchange_strong(&self->spare_state, &taken, LOG_SPARE_NO_SPACE);
    return e;
}

err log_files_cut(struct wal_log *self)
{
    const struct io_fs *fs = self->config.fs;
    CHECK(self->plan.synced && self->plan.bytes == 0 && self->held_count);
    struct log_held old = self->held[self->held_count - 1];
    uint64_t end = self->plan.offset;
    char from[WAL_NAME_BYTES], to[WAL_NAME_BYTES];
    int file;
    err e = fresh_file(self, from, &file);
    if (!err_ok(e) && !err_is(e, ERR_DISK_FULL) && !err_lacks_descriptor(e))
        log_fatal(self, "making a segment", from, e);
    TRY(e);

    struct wal_name name = {old.name.sequence + 1, self->last_index + 1};
    wal_name_format(name, to);
    TRY(head_write(self, from, to, name.sequence, file));
    e = io_rename(fs, self->dir, from, self->dir, to);
    if (err_ok(e) && !BUG(log_segment_name_unsynced))
        e = io_sync_dir(fs, self->dir);
    if (!err_ok(e))
        log_fatal(self, "naming a segment", to, e);
    self->zeroed_to =
        atomic_load(&self->spare_state) == LOG_SPARE_TAKEN ? self->spare_zeroed_to : 0;
    /* Only now may a new spare be made. Before the rename was durable, it could have become the
     * segment. */
    int taken = LOG_SPARE_TAKEN;
    (void)atomic_compare_exchange_strong(&self->spare_state, &taken, LOG_SPARE_NONE);
    log_held_add(self, name, file);
    self->file_bytes = self->space_bytes;
    self->awaits_first_batch = true;
    log_files_measure_disk(self);
    /* The old file ends where its records do, as etcd leaves it. The zeros it loses mean nothing,
     * so nothing waits for this to be durable. */
    e = io_truncate(fs, old.file, end);
    if (!err_ok(e)) {
        wal_name_format(old.name, from);
        log_fatal(self, "truncating a closed segment", from, e);
    }
    return OK;
}

/* ---- the end of old segments ------------------------------------------------------------------
 */

/* The segments of a damaged log may have bad blocks, or be missing. */
static err segment_drop(struct wal_log *self, struct log_held *held, const char *name)
{
    const struct io_fs *fs = self->config.fs;
    err e = held->name.sequence == atomic_load(&self->damaged_sequence)
                ? io_rename(fs, self->dir, name, self->dir, LOG_MENDED_NAME)
                : io_unlink(fs, self->dir, name);
    held_close(self, held);
    return err_is(e, ERR_NOT_FOUND) ? OK : e;
}

/* Removes a segment. If there is no spare it becomes the spare, because its blocks are already
 * allocated. Otherwise it is unlinked but stays open, so that its space can be given back in
 * pieces. A closed segment is one piece: without its sync, a write could wait for the filesystem to
 * free gigabytes. */
static err segment_end(struct wal_log *self, struct log_held *held)
{
    const struct io_fs *fs = self->config.fs;
    char name[WAL_NAME_BYTES];
    wal_name_format(held->name, name);
    if (held->name.sequence < atomic_load(&self->drop_below))
        return segment_drop(self, held, name);
    int none = LOG_SPARE_NONE;
    if (!atomic_compare_exchange_strong(&self->spare_state, &none, LOG_SPARE_MAKING)) {
        TRY(io_unlink(fs, self->dir, name));
        return held->file < 0 ? io_sync_dir(fs, self->dir) : OK;
    }
    held_close(self, held);
    TRY(io_rename(fs, self->dir, name, self->dir, LOG_SPARE_NAME));
    TRY(io_sync_dir(fs, self->dir));
    log_job_begin(self);
    self->spare_job.work = spare_work;
    spare_work(&self->spare_job);
    return OK;
}

/* Segments lose their names oldest first, even if several workers release them. A crash must not
 * leave a gap, because etcd reads all segments as one chain of checksums. */
static err segments_end(struct wal_log *self, struct log_release *release)
{
    pthread_mutex_lock(&self->jobs_lock);
    while (self->releases_unlinked != release->turn)
        pthread_cond_wait(&self->jobs_ended, &self->jobs_lock);
    pthread_mutex_unlock(&self->jobs_lock);
    for (size_t i = 0; i < release->held_count; i++)
        TRY(segment_end(self, &release->held[i]));
    pthread_mutex_lock(&self->jobs_lock);
    self->releases_unlinked++;
    pthread_cond_broadcast(&self->jobs_ended);
    pthread_mutex_unlock(&self->jobs_lock);
    return OK;
}

static void release_work(struct io_job *job)
{
    struct log_release *release = LIST_ENTRY(job, struct log_release, job);
    struct wal_log *self = release->log;
    err e = segments_end(self, release);
    if (err_ok(e))
        e = io_sync_dir(self->config.fs, self->dir);
    if (!err_ok(e))
        log_fatal(self, "removing old segments", NULL, e);
    pthread_mutex_lock(&self->jobs_lock); /* a later release may have overtaken this one */
    if (release->last_sequence >= atomic_load(&self->removed_below))
        atomic_store(&self->removed_below, release->last_sequence + 1);
    pthread_mutex_unlock(&self->jobs_lock);
    for (size_t i = 0; i < release->held_count; i++)
        if (release->held[i].file >= 0)
            io_bulk_give_back(self->config.fs, release->held[i].file);
    free(release->held);
    free(release);
    log_job_end(self);
}

void log_files_release(struct wal_log *self, struct log_release *release)
{
    size_t count = 0;
    while (count + 1 < self->held_count &&
           self->held[count].name.sequence <= release->last_sequence)
        count++;
    release->held = calloc(count ? count : 1, sizeof(*release->held));
    CHECK(release->held);
    memcpy(release->held, self->held, count * sizeof(*release->held));
    release->held_count = count;
    memmove(self->held, self->held + count, (self->held_count - count) * sizeof(*self->held));
    self->held_count -= count;
    release->log = self;
    release->turn = self->releases_posted++;
    release->job.work = release_work;
    log_job_begin(self);
    if (self->config.workers)
        io_workers_post(self->config.workers, &release->job);
    else
        release_work(&release->job);
}
