#include "datadir/placeholder.h"

#include <string.h>

#define UNFINISHED_NAME "db.tmp.placeholder" /* etcd removes db.tmp* when it starts */
#define FIRST_LINE      "This file is a placeholder and holds no data.\n"

static const char text[] = FIRST_LINE
    "Coracle keeps this member's data in ../store.\n"
    "For a backup, run: etcdctl snapshot save FILE\n"
    "Before you start etcd on this directory, run: etcdutl export --data-dir DIR\n";

bool placeholder_is_at(const struct io_fs *fs, const char *path)
{
    char head[sizeof(FIRST_LINE) - 1];
    size_t len;
    int file;
    if (io_open(fs, IO_CWD, path, IO_READ, 0, &file).code)
        return false;
    err e = io_read(fs, file, head, sizeof(head), 0, &len);
    io_close(fs, file);
    return err_ok(e) && len == sizeof(head) && memcmp(head, FIRST_LINE, len) == 0;
}

err placeholder_prepare(const struct io_fs *fs, int snap)
{
    int file;
    TRY(io_open(fs, snap, UNFINISHED_NAME, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = io_write_bytes(fs, file, bytes_str(text), 0);
    if (err_ok(e))
        e = io_sync(fs, file);
    io_close(fs, file);
    return e;
}

err placeholder_name(const struct io_fs *fs, int snap)
{
    TRY(io_rename(fs, snap, UNFINISHED_NAME, snap, "db"));
    return io_sync_dir(fs, snap);
}

static err ensure_in_snap(const struct io_fs *fs, int snap)
{
    int file;
    err e = io_open(fs, snap, "db", IO_READ, 0, &file);
    if (err_ok(e))
        io_close(fs, file);
    if (!err_is(e, ERR_NOT_FOUND))
        return e;
    TRY(placeholder_prepare(fs, snap));
    return placeholder_name(fs, snap);
}

static err ensure_in_member(const struct io_fs *fs, int member)
{
    int snap;
    err e = io_mkdir(fs, member, "snap", 0700);
    if (e.code && !err_is(e, ERR_EXISTS))
        return e;
    TRY(io_sync_dir(fs, member));
    TRY(io_open(fs, member, "snap", IO_READ | IO_DIRECTORY, 0, &snap));
    e = ensure_in_snap(fs, snap);
    io_close(fs, snap);
    return e;
}

err placeholder_ensure(const struct io_fs *fs, const char *member_dir)
{
    int member;
    TRY(io_open(fs, IO_CWD, member_dir, IO_READ | IO_DIRECTORY, 0, &member));
    err e = ensure_in_member(fs, member);
    io_close(fs, member);
    return e;
}
