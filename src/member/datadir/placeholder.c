#include "datadir/placeholder.h"

#include "io/dir.h"
#include "io/marker.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#define FIRST_LINE "This file is a placeholder and holds no data.\n"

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
    return marker_prepare(fs, snap, "db", bytes_str(text)); /* etcd removes a leftover db.tmp */
}

err placeholder_name(const struct io_fs *fs, int snap)
{
    return marker_commit(fs, snap, "db");
}

err placeholder_ensure(const struct io_fs *fs, const char *member_dir)
{
    char snap[PATH_MAX];
    (void)snprintf(snap, sizeof(snap), "%s/snap", member_dir);
    TRY(io_dir_make(fs, snap));
    err e = marker_find(fs, snap, "db");
    return err_is(e, ERR_NOT_FOUND) ? marker_write(fs, snap, "db", bytes_str(text)) : e;
}
