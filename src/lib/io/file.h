/* The file calls as a table, so that the same code runs on the real disk, in the simulator with
 * its crashes and torn writes, and in tests where each call is made to fail in turn.
 *
 * A file or directory is a small number that `open` gave and `close` takes back. Names are
 * relative to an open directory (IO_CWD: the working directory).
 *
 * What the table promises, and its stand-ins must keep:
 *  1. `write` is all or an error; a short write is retried once and then ERR_IO or ERR_DISK_FULL.
 *     After an error any part of the range may have been written.
 *  2. Bytes are durable only when `sync_data` or `sync` has returned OK (or the file was opened
 *     IO_DSYNC and the write returned OK). A failed sync is never retried: the kernel may have
 *     marked the pages clean (Rebello et al., "Can applications recover from fsync failures?",
 *     2020). Whoever sees one ends the process.
 *  3. A name (create, rename, unlink, mkdir) is durable only when `sync_dir` of its directory has
 *     returned OK.
 *  4. `read_device` answers what the device holds, not what the page cache claims, and leaves
 *     nothing else in the cache either. `peek_device` answers the same, and spares the cache.
 *
 * Errors: ERR_EXISTS, ERR_CORRUPT (open for reading: the name is of a FIFO, a device or, without
 * IO_DIRECTORY, a directory), ERR_LOCKED (lock only), ERR_UNSUPPORTED (allocate only),
 * ERR_CROSS_DEVICE (rename only), else as err_from_errno. base/err_system.h says what those mean
 * for the file. EINTR never comes out.
 * Thread: any; the real table has no state. A call blocks as long as the disk does. */
#pragma once

#include "base/bytes.h"
#include "base/err.h"

#include <sys/uio.h>

#define IO_CWD            (-100) /* AT_FDCWD */
#define IO_NAME_BYTES_MAX 255

enum io_open_flag {
    IO_READ = 1 << 0,
    IO_WRITE = 1 << 1,
    IO_CREATE = 1 << 2,
    IO_EXCLUSIVE = 1 << 3, /* with IO_CREATE: ERR_EXISTS if the name is taken */
    IO_TRUNCATE = 1 << 4,
    IO_DIRECTORY = 1 << 5,
    IO_DSYNC = 1 << 6,  /* each write is durable when it returns */
    IO_FOLLOW = 1 << 7, /* a file that people name may be a symbolic link */
};

enum io_map_flag {
    IO_MAP_READ = 0,
    IO_MAP_WRITE = 1 << 0,  /* shared, writable: stores reach the file */
    IO_MAP_RANDOM = 1 << 1, /* MADV_RANDOM: no read-ahead */
};

enum io_range_flag {
    IO_RANGE_START = 1 << 0, /* begin to write the dirty pages of the range, do not wait */
    IO_RANGE_WAIT = 1 << 1,  /* wait until they are written; OK says nothing about durability */
    IO_RANGE_DROP = 1 << 2,  /* let the page cache forget the clean pages of the range */
};

enum io_allocate_flag {
    IO_ALLOCATE_GROW = 0, /* the size grows with the space */
    IO_ALLOCATE_KEEP_SIZE = 1 << 0,
    IO_ALLOCATE_PUNCH = 1 << 1, /* give the range's blocks back, reads give zeros */
    IO_ALLOCATE_ZERO = 1 << 2,  /* the range reads as zeros, without writing them */
};

struct io_stat {
    uint64_t size_bytes;
    uint64_t space_bytes; /* allocated on the device */
    bool is_directory;
    uint64_t names; /* hard links; 0: unlinked */
};

/* One name of a directory; the text lives as long as the list. */
struct io_name {
    const char *text;
};

/* The names of a directory, sorted bytewise, without "." and "..". */
struct io_names {
    struct io_name *names;
    size_t count;
    char *text; /* owned: all names */
};

struct io_fs {
    void *ctx;
    /* Bulk writing (io/bulk.h) gives the disk so many bytes at a time; 0: IO_BULK_PIECE_BYTES. */
    uint64_t piece_bytes;
    err (*open)(void *ctx, int dir, const char *name, unsigned flags, unsigned mode, int *ret_file);
    void (*close)(void *ctx, int file);
    /* Reads until len or the end of the file; *ret_len says how much. */
    err (*read)(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len);
    err (*read_device)(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len);
    /* A table without it has NULL here: see io_peek_device. */
    err (*peek_device)(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len);
    /* Writes all of iov[0..count), any count, in order. The array is used as scratch. */
    err (*write)(void *ctx, int file, struct iovec *iov, size_t count, uint64_t offset);
    err (*sync_data)(void *ctx, int file); /* fdatasync */
    err (*sync)(void *ctx, int file);      /* fsync */
    err (*sync_dir)(void *ctx, int dir);
    /* Replaces `to` in one step. */
    err (*rename)(void *ctx, int from_dir, const char *from, int to_dir, const char *to);
    err (*unlink)(void *ctx, int dir, const char *name);
    err (*rmdir)(void *ctx, int dir, const char *name);
    err (*mkdir)(void *ctx, int dir, const char *name, unsigned mode);
    err (*list)(void *ctx, int dir, struct io_names *ret_names);
    err (*allocate)(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len);
    err (*truncate)(void *ctx, int file, uint64_t size_bytes);
    err (*stat)(void *ctx, int file, struct io_stat *ret_stat);
    /* offset is a multiple of the page size. A page that lies behind the file's end, or that the
     * disk cannot read, reads as zeros, so whoever reads verifies (base/map_guard.h); in a mapping
     * for writing it raises SIGBUS. */
    err (*map)(void *ctx, int file, unsigned flags, uint64_t offset, size_t len,
               void **ret_address);
    void (*unmap)(void *ctx, void *address, size_t len);
    /* Excludes other processes from this file while it stays open here (OFD lock, where the
     * filesystem has none flock: the same order as etcd's). Fails: ERR_LOCKED, never waits. */
    err (*lock)(void *ctx, int file);
    /* Paces bulk writing (sync_file_range, posix_fadvise); it gives no durability. Treat an error
     * as a failed sync: earlier bytes are lost, and the kernel reports each failed write to a
     * descriptor only once. */
    err (*range)(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len);
    /* Space that a process without privileges can still fill on this file's filesystem. */
    err (*free_space)(void *ctx, int file, uint64_t *ret_bytes);
    /* The clock by which bulk work adapts to the disk. NULL: its pieces keep their size. */
    uint64_t (*clock_ns)(void);
};

/* The system's files. */
extern const struct io_fs io_fs_real;

void io_names_done(struct io_names *self);
/* Maps a whole file for reading; io_unmap ends that.
 * Fails: ERR_CORRUPT if it is empty; as io_open. */
err io_map_path(const struct io_fs *fs, int dir, const char *path, struct bytes *ret_bytes);

/* The calls by name, for readable callers. */
static inline err io_open(const struct io_fs *fs, int dir, const char *name, unsigned flags,
                          unsigned mode, int *ret_file)
{
    return fs->open(fs->ctx, dir, name, flags, mode, ret_file);
}

static inline void io_close(const struct io_fs *fs, int file)
{
    fs->close(fs->ctx, file);
}

static inline err io_read(const struct io_fs *fs, int file, void *to, size_t len, uint64_t offset,
                          size_t *ret_len)
{
    return fs->read(fs->ctx, file, to, len, offset, ret_len);
}

static inline err io_read_device(const struct io_fs *fs, int file, void *to, size_t len,
                                 uint64_t offset, size_t *ret_len)
{
    return fs->read_device(fs->ctx, file, to, len, offset, ret_len);
}

static inline err io_peek_device(const struct io_fs *fs, int file, void *to, size_t len,
                                 uint64_t offset, size_t *ret_len)
{
    return (fs->peek_device ? fs->peek_device : fs->read_device)(fs->ctx, file, to, len, offset,
                                                                 ret_len);
}

static inline err io_write(const struct io_fs *fs, int file, struct iovec *iov, size_t count,
                           uint64_t offset)
{
    return fs->write(fs->ctx, file, iov, count, offset);
}

static inline err io_write_bytes(const struct io_fs *fs, int file, struct bytes what,
                                 uint64_t offset)
{
    struct iovec iov = {(void *)(uintptr_t)what.data, what.len};
    return fs->write(fs->ctx, file, &iov, 1, offset);
}

static inline err io_sync_data(const struct io_fs *fs, int file)
{
    return fs->sync_data(fs->ctx, file);
}

static inline err io_sync(const struct io_fs *fs, int file)
{
    return fs->sync(fs->ctx, file);
}

static inline err io_sync_dir(const struct io_fs *fs, int dir)
{
    return fs->sync_dir(fs->ctx, dir);
}

static inline err io_rename(const struct io_fs *fs, int from_dir, const char *from, int to_dir,
                            const char *to)
{
    return fs->rename(fs->ctx, from_dir, from, to_dir, to);
}

static inline err io_unlink(const struct io_fs *fs, int dir, const char *name)
{
    return fs->unlink(fs->ctx, dir, name);
}

static inline err io_rmdir(const struct io_fs *fs, int dir, const char *name)
{
    return fs->rmdir(fs->ctx, dir, name);
}

static inline err io_mkdir(const struct io_fs *fs, int dir, const char *name, unsigned mode)
{
    return fs->mkdir(fs->ctx, dir, name, mode);
}

static inline err io_list(const struct io_fs *fs, int dir, struct io_names *ret_names)
{
    return fs->list(fs->ctx, dir, ret_names);
}

static inline err io_allocate(const struct io_fs *fs, int file, unsigned flags, uint64_t offset,
                              uint64_t len)
{
    return fs->allocate(fs->ctx, file, flags, offset, len);
}

static inline err io_truncate(const struct io_fs *fs, int file, uint64_t size_bytes)
{
    return fs->truncate(fs->ctx, file, size_bytes);
}

static inline err io_stat(const struct io_fs *fs, int file, struct io_stat *ret_stat)
{
    return fs->stat(fs->ctx, file, ret_stat);
}

static inline err io_map(const struct io_fs *fs, int file, unsigned flags, uint64_t offset,
                         size_t len, void **ret_address)
{
    return fs->map(fs->ctx, file, flags, offset, len, ret_address);
}

static inline void io_unmap(const struct io_fs *fs, void *address, size_t len)
{
    fs->unmap(fs->ctx, address, len);
}

static inline err io_lock(const struct io_fs *fs, int file)
{
    return fs->lock(fs->ctx, file);
}

static inline err io_range(const struct io_fs *fs, int file, unsigned flags, uint64_t offset,
                           uint64_t len)
{
    return fs->range(fs->ctx, file, flags, offset, len);
}

static inline err io_free_space(const struct io_fs *fs, int file, uint64_t *ret_bytes)
{
    return fs->free_space(fs->ctx, file, ret_bytes);
}
