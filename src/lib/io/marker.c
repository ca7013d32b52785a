#include "io/marker.h"

#include "base/check.h"

#include <stdio.h>

static const char *temporary_name(const char *name, char text[IO_NAME_BYTES_MAX])
{
    int len = snprintf(text, IO_NAME_BYTES_MAX, "%s.tmp", name);
    CHECK(len > 0 && len < IO_NAME_BYTES_MAX);
    return text;
}

static err open_dir(const struct io_fs *fs, const char *path, int *ret_dir)
{
    return io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, ret_dir);
}

static err open_file(const struct io_fs *fs, const char *dir, const char *name, int *ret_file)
{
    int parent;
    TRY(open_dir(fs, dir, &parent));
    err e = io_open(fs, parent, name, IO_READ, 0, ret_file);
    io_close(fs, parent);
    return e;
}

err marker_read(const struct io_fs *fs, const char *dir, const char *name, void *to,
                size_t capacity, size_t *ret_len)
{
    int file;
    TRY(open_file(fs, dir, name, &file));
    err e = io_read(fs, file, to, capacity, 0, ret_len);
    io_close(fs, file);
    return e;
}

err marker_find(const struct io_fs *fs, const char *dir, const char *name)
{
    int file;
    TRY(open_file(fs, dir, name, &file));
    io_close(fs, file);
    return OK;
}

err marker_prepare(const struct io_fs *fs, int dir, const char *name, struct bytes text)
{
    char temporary[IO_NAME_BYTES_MAX];
    int file;
    TRY(io_open(fs, dir, temporary_name(name, temporary), IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600,
                &file));
    err e = text.len ? io_write_bytes(fs, file, text, 0) : OK;
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    return e;
}

err marker_commit(const struct io_fs *fs, int dir, const char *name)
{
    char temporary[IO_NAME_BYTES_MAX];
    TRY(io_rename(fs, dir, temporary_name(name, temporary), dir, name));
    return io_sync_dir(fs, dir);
}

err marker_write(const struct io_fs *fs, const char *dir, const char *name, struct bytes text)
{
    int parent;
    TRY(open_dir(fs, dir, &parent));
    err e = marker_prepare(fs, parent, name, text);
    if (err_ok(e))
        e = marker_commit(fs, parent, name);
    io_close(fs, parent);
    return e;
}

err marker_remove(const struct io_fs *fs, const char *dir, const char *name)
{
    int parent;
    err e = open_dir(fs, dir, &parent);
    if (err_ok(e)) {
        e = io_unlink(fs, parent, name);
        if (err_ok(e))
            e = io_sync_dir(fs, parent);
        io_close(fs, parent);
    }
    return err_is(e, ERR_NOT_FOUND) ? OK : e;
}
