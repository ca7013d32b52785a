#include "io/dir.h"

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
    e = io_sync_dir(fs, dir);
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

err io_dir_free_room(const struct io_fs *fs, const char *path, uint64_t *ret_bytes)
{
    int dir;
    TRY(io_open(fs, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_free_room(fs, dir, ret_bytes);
    io_close(fs, dir);
    return e;
}
