#include "io/read_only.h"

#include <fcntl.h>
#include <string.h>

/* A member truncates the files that it has unlinked, unless they are locked (bulk.c). This lock
 * lasts as long as the descriptor or a mapping. The log gets none, because that would keep the
 * member from starting. */
static void keep_whole(int file, const char *name)
{
    const char *suffix = strrchr(name, '.');
    struct flock shared = {.l_type = F_RDLCK, .l_whence = SEEK_SET};
    if (suffix && strcmp(suffix, ".wal") != 0)
        (void)fcntl(file, F_OFD_SETLK, &shared);
}

static err open_to_read(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                        int *ret_file)
{
    if (!(flags & IO_READ) || (flags & (IO_CREATE | IO_TRUNCATE)))
        return ERR_READ_ONLY;
    TRY(io_fs_real.open(ctx, dir, name, flags & ~(unsigned)IO_WRITE, mode, ret_file));
    keep_whole(*ret_file, name);
    return OK;
}

static err refuse_rename(void *ctx, int from_dir, const char *from, int to_dir, const char *to)
{
    return ERR_READ_ONLY;
}

static err refuse_removal(void *ctx, int dir, const char *name)
{
    return ERR_READ_ONLY;
}

static err refuse_mkdir(void *ctx, int dir, const char *name, unsigned mode)
{
    return ERR_READ_ONLY;
}

static err skip_lock(void *ctx, int file)
{
    return OK;
}

struct io_fs io_fs_read_only(void)
{
    struct io_fs fs = io_fs_real;
    fs.open = open_to_read;
    fs.read_device = fs.peek_device; /* spares the other process's page cache */
    fs.rename = refuse_rename;
    fs.unlink = fs.rmdir = refuse_removal;
    fs.mkdir = refuse_mkdir;
    fs.lock = skip_lock;
    return fs;
}
