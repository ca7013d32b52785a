#include "datadir/condemned.h"

#include <inttypes.h>
#include <stdio.h>

#define MARK_NAME "condemned"

static err mark_write(const struct io_fs *fs, int dir, const struct revlog_fault *fault)
{
    char line[sizeof(fault->file) + 40];
    (void)snprintf(line, sizeof(line), "%s at offset %" PRIu64 "\n", fault->file, fault->offset);
    int file;
    TRY(io_open(fs, dir, MARK_NAME, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = io_write_bytes(fs, file, bytes_str(line), 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    return e.code ? e : io_sync_dir(fs, dir);
}

err condemned_mark(const struct io_fs *fs, const char *store_dir, const struct revlog_fault *fault)
{
    int dir;
    TRY(io_open(fs, IO_CWD, store_dir, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = mark_write(fs, dir, fault);
    io_close(fs, dir);
    return e;
}

bool condemned_is_marked(const struct io_fs *fs, const char *store_dir)
{
    int dir, file;
    if (io_open(fs, IO_CWD, store_dir, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return false;
    bool is_marked = err_ok(io_open(fs, dir, MARK_NAME, IO_READ, 0, &file));
    if (is_marked)
        io_close(fs, file);
    io_close(fs, dir);
    return is_marked;
}

void condemned_unmark(const struct io_fs *fs, const char *store_dir)
{
    int dir;
    if (io_open(fs, IO_CWD, store_dir, IO_READ | IO_DIRECTORY, 0, &dir).code)
        return;
    (void)io_unlink(fs, dir, MARK_NAME).code;
    io_close(fs, dir);
}

err condemned_keep(const struct io_fs *fs, const char *parent, uint64_t index)
{
    TRY(storage_store_remove_all(fs, parent, CONDEMNED_EVIDENCE_SUFFIX));
    return storage_store_rename(fs, parent, index, "", CONDEMNED_EVIDENCE_SUFFIX);
}
