#include "offline/files.h"

#include "base/buf.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <threads.h>
#include <unistd.h>

#define COPY_BYTES ((size_t)1 << 20)

/* ── Owners ─────────────────────────────────────────────────────────────────────────────────── */

static struct owner chosen_owner;
static bool has_chosen_owner;

void offline_fs_set_owner(struct owner owner)
{
    chosen_owner = owner;
    has_chosen_owner = true;
}

/* The folder that a name lies in. */
static bool folder_stat(int dir, const char *name, struct stat *ret_stat)
{
    char *copy = strdup(name);
    bool found = copy && fstatat(dir, dirname(copy), ret_stat, 0) == 0;
    free(copy);
    return found;
}

/* A file with a second name is somebody's who made it link here: it keeps its owner. */
static err give_away(int file, int dir, const char *name)
{
    struct stat made, folder;
    if (geteuid() != 0 || fstat(file, &made) != 0 || !folder_stat(dir, name, &folder))
        return OK;
    bool is_ours = made.st_uid == 0 && (S_ISDIR(made.st_mode) || made.st_nlink == 1);
    struct owner owner =
        has_chosen_owner ? chosen_owner : (struct owner){folder.st_uid, folder.st_gid};
    if (!is_ours || (owner.uid == 0 && !has_chosen_owner))
        return OK;
    return fchown(file, owner.uid, owner.gid) == 0 ? OK : ERR_ACCESS;
}

static err give_entry(int dir, const char *name, unsigned depth)
{
    struct stat found;
    if (fstatat(dir, name, &found, AT_SYMLINK_NOFOLLOW) != 0)
        return ERR_ACCESS;
    if (!S_ISDIR(found.st_mode) && !S_ISREG(found.st_mode))
        return OK;
    int file = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        return ERR_ACCESS;
    err e = give_away(file, dir, name);
    if (err_ok(e) && S_ISDIR(found.st_mode) && depth > 0)
        e = offline_give_contents(file, ".", depth - 1);
    (void)close(file);
    return e;
}

err offline_give_contents(int parent, const char *name, unsigned depth)
{
    struct stat folder;
    if (geteuid() != 0 || fstatat(parent, name, &folder, 0) != 0 || folder.st_uid == 0)
        return OK;
    int dir;
    TRY(io_open(&io_fs_real, parent, name, IO_READ | IO_DIRECTORY, 0, &dir));
    struct io_names names AUTO(io_names_done) = {0};
    err e = io_list(&io_fs_real, dir, &names);
    for (size_t i = 0; err_ok(e) && i < names.count; i++)
        if (strcmp(names.names[i].text, OFFLINE_LOST_AND_FOUND) != 0)
            e = give_entry(dir, names.names[i].text, depth);
    io_close(&io_fs_real, dir);
    return e;
}

static err owned_open(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                      int *ret_file)
{
    int file;
    TRY(io_fs_real.open(ctx, dir, name, flags, mode, &file));
    err e = flags & IO_CREATE ? give_away(file, dir, name) : OK;
    if (e.code)
        io_fs_real.close(ctx, file);
    else
        *ret_file = file;
    return e;
}

static err owned_mkdir(void *ctx, int dir, const char *name, unsigned mode)
{
    TRY(io_fs_real.mkdir(ctx, dir, name, mode));
    int made = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (made < 0)
        return ERR_ACCESS;
    err e = give_away(made, dir, name);
    (void)close(made);
    return e;
}

static _Atomic uint64_t written_bytes;

static err counted_write(void *ctx, int file, struct iovec *iov, size_t count, uint64_t offset)
{
    for (size_t i = 0; i < count; i++)
        written_bytes += iov[i].iov_len;
    return io_fs_real.write(ctx, file, iov, count, offset);
}

uint64_t offline_fs_written_bytes(void)
{
    return written_bytes;
}

static struct io_fs owned_fs;

static void owned_fs_init(void)
{
    owned_fs = io_fs_real;
    owned_fs.open = owned_open;
    owned_fs.mkdir = owned_mkdir;
    owned_fs.write = counted_write;
}

const struct io_fs *offline_fs(void)
{
    static once_flag once = ONCE_FLAG_INIT;
    call_once(&once, owned_fs_init);
    return &owned_fs;
}

/* ── Directories ────────────────────────────────────────────────────────────────────────────── */

void offline_disk_failed(void *ctx, const char *what, const char *file, err e)
{
    (void)ctx;
    (void)fprintf(stderr, "Error: %s of %s failed: %s\n", what, file, err_text(e));
    exit(1);
}

err offline_make_dirs(const char *path, struct arena *arena, bool *ret_made)
{
    char *copy = arena_copy_str(arena, bytes_str(path));
    for (char *slash = strchr(copy + 1, '/');; slash = strchr(slash + 1, '/')) {
        if (slash)
            *slash = 0;
        err e = io_mkdir(offline_fs(), IO_CWD, copy, 0700);
        if (e.code && !err_is(e, ERR_EXISTS))
            return e;
        if (!slash || !slash[1 + strspn(slash + 1, "/")]) {
            *ret_made = err_ok(e);
            return OK;
        }
        *slash = '/';
    }
}

err offline_empty_dir(int parent, const char *name, unsigned depth)
{
    int dir;
    struct io_names names AUTO(io_names_done) = {0};
    err e = io_open(&io_fs_real, parent, name, IO_READ | IO_DIRECTORY, 0, &dir);
    if (err_is(e, ERR_NOT_FOUND))
        return OK;
    TRY(e);
    e = io_list(&io_fs_real, dir, &names);
    for (size_t i = 0; err_ok(e) && i < names.count; i++) {
        if (strcmp(names.names[i].text, OFFLINE_LOST_AND_FOUND) == 0)
            continue;
        e = io_unlink(&io_fs_real, dir, names.names[i].text);
        if (e.code && depth > 0)
            e = offline_remove_tree(dir, names.names[i].text, depth - 1);
    }
    io_close(&io_fs_real, dir);
    return e;
}

err offline_remove_tree(int parent, const char *name, unsigned depth)
{
    TRY(offline_empty_dir(parent, name, depth));
    err e = io_rmdir(&io_fs_real, parent, name);
    return err_is(e, ERR_NOT_FOUND) ? OK : e;
}

err offline_sync_dir(const char *path)
{
    int dir;
    TRY(io_open(&io_fs_real, IO_CWD, path, IO_READ | IO_DIRECTORY, 0, &dir));
    err e = io_sync_dir(&io_fs_real, dir);
    io_close(&io_fs_real, dir);
    return e;
}

/* Journalling filesystems commit a rename with the next fsync of the file. */
err offline_sync_name(const char *file, struct arena *arena)
{
    int opened;
    err e = offline_sync_dir(dirname(arena_copy_str(arena, bytes_str(file))));
    if (!err_is(e, ERR_ACCESS))
        return e;
    TRY(io_open(&io_fs_real, IO_CWD, file, IO_READ, 0, &opened));
    e = fsync(opened) == 0 ? OK : err_from_errno(errno);
    io_close(&io_fs_real, opened);
    return e;
}

static err copy_bytes(int from, int to)
{
    AUTO(buf_done) struct buf piece = {0};
    TRY(buf_reserve(&piece, COPY_BYTES));
    for (uint64_t offset = 0;; offset += piece.len) {
        TRY(io_read(offline_fs(), from, piece.data, COPY_BYTES, offset, &piece.len));
        if (piece.len == 0)
            return OK;
        TRY(io_write_bytes(offline_fs(), to, buf_bytes(&piece), offset));
    }
}

static err copy_file(int from, const char *to, bool syncs)
{
    int file;
    TRY(io_open(offline_fs(), IO_CWD, to, IO_WRITE | IO_CREATE | IO_TRUNCATE, 0600, &file));
    err e = copy_bytes(from, file);
    if (err_ok(e) && syncs)
        e = io_sync(offline_fs(), file);
    io_close(offline_fs(), file);
    return e;
}

err offline_copy_tree(const char *from, const char *to, unsigned depth, struct arena *arena)
{
    AUTO(io_names_done) struct io_names names = {0};
    struct stat info;
    int source;
    if (stat(from, &info) != 0)
        return err_from_errno(errno);
    bool is_dir = S_ISDIR(info.st_mode);
    if (is_dir ? depth == 0 : !S_ISREG(info.st_mode))
        return OK;
    TRY(io_open(offline_fs(), IO_CWD, from, is_dir ? IO_READ | IO_DIRECTORY : IO_READ, 0, &source));
    err e = is_dir ? io_list(offline_fs(), source, &names) : copy_file(source, to, false);
    io_close(offline_fs(), source);
    if (e.code || !is_dir)
        return e;
    TRY(io_mkdir(offline_fs(), IO_CWD, to, 0700));
    for (size_t i = 0; i < names.count; i++)
        TRY(offline_copy_tree(arena_printf(arena, "%s/%s", from, names.names[i].text),
                              arena_printf(arena, "%s/%s", to, names.names[i].text), depth - 1,
                              arena));
    return OK;
}

uint64_t offline_tree_bytes(const char *path, unsigned depth, struct arena *arena)
{
    AUTO(io_names_done) struct io_names names = {0};
    struct stat info;
    uint64_t bytes = 0;
    int dir;
    if (!depth ||
        io_open(offline_fs(), IO_CWD, path, IO_READ | IO_DIRECTORY | IO_FOLLOW, 0, &dir).code)
        return stat(path, &info) == 0 ? (uint64_t)info.st_size : 0;
    (void)io_list(offline_fs(), dir, &names);
    io_close(offline_fs(), dir);
    for (size_t i = 0; i < names.count; i++)
        bytes += offline_tree_bytes(arena_printf(arena, "%s/%s", path, names.names[i].text),
                                    depth - 1, arena);
    return bytes;
}

err offline_copy_durably(const char *from, const char *to)
{
    int source;
    TRY(io_open(offline_fs(), IO_CWD, from, IO_READ, 0, &source));
    err e = copy_file(source, to, true);
    io_close(offline_fs(), source);
    return e;
}
