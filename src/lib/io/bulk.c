#include "io/bulk.h"

#include "base/bug.h"
#include "base/err_system.h"

#include <sys/param.h>

#define DOUBLINGS_MAX 6

/* An error here concerns earlier writes, and the kernel reports it only once, so the final sync
 * would miss it. It is never returned as a full disk, because the caller would then retry the
 * current bytes and leave out the lost ones. */
static err range_write(const struct io_fs *fs, const struct io_bulk *self, unsigned flags,
                       uint64_t from, uint64_t to)
{
    err e = to > from ? io_range(fs, self->file, flags, from, to - from) : OK;
    if (err_ok(e) || BUG(lost_write_unreported))
        return OK;
    return err_is_system(e) && !err_lacks_descriptor(e) ? e : ERR_IO;
}

static err piece_full(const struct io_fs *fs, struct io_bulk *self, uint64_t end)
{
    unsigned forget = self->forget ? IO_RANGE_DROP : 0;
    uint64_t extra_bytes = self->extra_pieces * io_bulk_piece_bytes(fs);
    uint64_t due =
        self->started > self->waited + extra_bytes ? self->started - extra_bytes : self->waited;
    TRY(range_write(fs, self, IO_RANGE_START | IO_RANGE_WAIT | forget, self->waited, due));
    self->waited = due;
    TRY(range_write(fs, self, IO_RANGE_START, self->started, end));
    self->started = end;
    return OK;
}

err io_bulk_write(const struct io_fs *fs, struct io_bulk *self, struct bytes what, uint64_t offset)
{
    uint64_t piece_bytes = io_bulk_piece_bytes(fs);
    while (what.len) {
        uint64_t space = piece_bytes - offset % piece_bytes;
        size_t n = what.len < space ? what.len : (size_t)space;
        TRY(io_write_bytes(fs, self->file, bytes_of(what.data, n), offset));
        offset += n;
        what = bytes_skip(what, n);
        if (n == space && offset > self->started)
            TRY(piece_full(fs, self, offset));
    }
    return OK;
}

static uint64_t now_ns(const struct io_fs *fs)
{
    return fs->clock_ns ? fs->clock_ns() : 0;
}

/* A file's last piece may be short, so it can only show that pieces are too large. */
static void adapt(const struct io_fs *fs, struct io_bulk_freeing *self, uint64_t from_ns,
                  bool is_last)
{
    if (!fs->clock_ns)
        return;
    uint64_t took_ns = now_ns(fs) - from_ns;
    if (!is_last && (self->doublings == 0 || took_ns < self->fastest_ns))
        self->fastest_ns = took_ns;
    if (self->doublings > 0 && took_ns > self->fastest_ns + self->fastest_ns / 2)
        self->doublings--;
    else if (!is_last && self->doublings < DOUBLINGS_MAX)
        self->doublings++;
}

bool io_bulk_give_back_some(const struct io_fs *fs, struct io_bulk_freeing *self, int file)
{
    struct io_stat stat;
    if (io_stat(fs, file, &stat).code || stat.names || stat.size_bytes <= IO_BULK_SPACE_BYTES)
        return false;
    if (err_is(io_lock(fs, file), ERR_LOCKED)) /* a tool reads it (read_only.h) */
        return false;
    uint64_t piece = IO_BULK_SPACE_BYTES << self->doublings;
    uint64_t left = stat.size_bytes > piece ? stat.size_bytes - piece : 0;
    uint64_t from_ns = now_ns(fs);
    if (io_truncate(fs, file, left).code || io_sync(fs, file).code)
        return false;
    adapt(fs, self, from_ns, left == 0);
    return true;
}

void io_bulk_give_back(const struct io_fs *fs, int file)
{
    struct io_bulk_freeing freeing = {0};
    while (io_bulk_give_back_some(fs, &freeing, file))
        ;
    io_close(fs, file);
}

err io_bulk_mark_zeros(const struct io_fs *fs, int file, uint64_t bytes)
{
    struct io_bulk_freeing freeing = {0};
    for (uint64_t at = 0; at < bytes;) {
        uint64_t piece = MIN(IO_BULK_SPACE_BYTES << freeing.doublings, bytes - at);
        uint64_t from_ns = now_ns(fs);
        /* Filesystems refuse this in several ways. */
        if (!err_ok(io_allocate(fs, file, IO_ALLOCATE_ZERO, at, piece)))
            return ERR_UNSUPPORTED;
        TRY(io_sync(fs, file));
        at += piece;
        adapt(fs, &freeing, from_ns, at == bytes);
    }
    return OK;
}
