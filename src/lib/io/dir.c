#include "io/dir.h"

#include "base/bug.h"

#include <limits.h>

err io_dir_find(const struct io_fs *fs, const char *path)
{
    int dir;
    TRY(io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir));
    io_close(fs, dir);
    return OK;
}

static err make_in(const struct io_fs *fs, const char *parent, const char *path)
{
    int dir;
    err e = io_mkdir(fs, IO_CWD, path, 0700);
    if (!err_is(e, ERR_EXISTS))
        TRY(e);
    e = io_open(fs, IO_CWD, parent, IO_READ | IO_DIRECTORY, 0, &dir);
    if (e.code) /* the operator need not let us read the parent */
        return err_is(e, ERR_ACCESS) ? OK : e;
    e = BUG(directory_name_unsynced) ? OK : io_sync_dir(fs, dir);
    io_close(fs, dir);
    return e;
}

err io_dir_make(const struct io_fs *fs, const char *path)
{
    char parent[PATH_MAX] = {path[0] == '/' ? '/' : '.'}, step[PATH_MAX];
    if (strlen(path) >= PATH_MAX)
        return ERR_IO;
    for (size_t at = strspn(path, "/"); path[at];) {
        size_t len = at + strcspn(path + at, "/");
        memcpy(step, path, len);
        step[len] = 0;
        at = len + strspn(path + len, "/");
        if (!path[at] || err_is(io_dir_find(fs, step), ERR_NOT_FOUND))
            TRY(make_in(fs, parent, step));
        memcpy(parent, step, len + 1);
    }
    return io_dir_find(fs, path);
}

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the directory */
static err move_entries(const struct io_fs *fs, int source, int to_dir, const char *to)
{
    AUTO(io_names_done) struct io_names names = {0};
    int target;
    TRY(io_list(fs, source, &names));
    err e = io_mkdir(fs, to_dir, to, 0700);
    if (!err_is(e, ERR_EXISTS))
        TRY(e);
    TRY(io_sync_dir(fs, to_dir));
    TRY(io_open(fs, to_dir, to, IO_READ | IO_DIRECTORY, 0, &target));
    e = OK;
    for (size_t i = 0; err_ok(e) && i < names.count; i++)
        e = io_dir_move(fs, source, names.names[i].text, target, names.names[i].text);
    if (err_ok(e))
        e = io_sync_dir(fs, target);
    io_close(fs, target);
    if (e.code) /* only if it is empty, as on another file system */
        (void)io_rmdir(fs, to_dir, to);
    return e;
}

/* NOLINTNEXTLINE(misc-no-recursion) */
err io_dir_move(const struct io_fs *fs, int from_dir, const char *from, int to_dir, const char *to)
{
    int source;
    err e = io_rename(fs, from_dir, from, to_dir, to);
    if (!err_is(e, ERR_CROSS_DEVICE) ||
        io_open(fs, from_dir, from, IO_READ | IO_DIRECTORY, 0, &source).code)
        return e;
    e = move_entries(fs, source, to_dir, to);
    io_close(fs, source);
    TRY(e);
    return io_rmdir(fs, from_dir, from);
}

err io_dir_free_space(const struct io_fs *fs, const char *path, uint64_t *ret_bytes)
{
    int dir;
    TRY(io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_free_space(fs, dir, ret_bytes);
    io_close(fs, dir);
    return e;
}
