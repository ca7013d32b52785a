/* How a member treats each call's failure. It exits if memory and disk may no longer agree, and
 * waits if it only lacks disk space or a descriptor.
 *  - `openat`: The member waits for disk space or a descriptor, and otherwise exits. It follows
 *    links only to directories. A FIFO, device or directory in place of a file counts as
 *    damage; O_NONBLOCK keeps the call from hanging.
 *  - `close`: Errors are ignored, because the sync before it has reported them.
 *  - `pread`: A short read is continued. A log or store file that ends too early is damaged.
 *  - `pread` with O_DIRECT: This reads the device instead of the cache. After EINVAL, or
 *    without /proc, the member drops the cached range and reads normally. The kernel keeps
 *    mapped pages, so the scrub then misses damage on the disk under the cached part of the
 *    store. A lack of descriptors is an error, and never a reason to trust the cache.
 *  - `pwritev`: A short write is repeated once, to learn the error. The member waits on a full
 *    disk, and otherwise exits. The log first undoes its batch, because copy-on-write
 *    filesystems need space even to overwrite.
 *  - sync_file_range: An error, even ENOSPC, counts as a failed sync: earlier writes are lost,
 *    and the kernel says so only once. After ENOSYS, EINVAL or ESPIPE, the next sync does the
 *    work.
 *  - `fdatasync`, `fsync` of a file: The member exits. It never retries, because the kernel may
 *    have marked the lost pages as clean. Two cases differ: on a full disk it drops a file that
 *    has no final name yet, and waits; and it refuses a received snapshot, which is then sent
 *    again.
 *  - `fsync` of a directory: The member exits. A new name is durable only after this call.
 *  - `renameat`: The member exits, except that the store's auxiliary files wait on a full disk.
 *    It syncs the file before and the directory after, also between two renames that depend on
 *    each other.
 *  - `linkat`: It gives etcd's old store its new name before a placeholder takes the old one.
 *    After any error the member renames the file instead.
 *  - `unlinkat`: The member exits, unless a store file was already gone. Temporary files are
 *    left to the next start.
 *  - `mkdirat`: An existing directory is used, so the log can lie at the root of a disk.
 *  - `fallocate`: The member waits on a full disk, and otherwise exits. After EOPNOTSUPP or
 *    ENOSYS it only sets the file's length.
 *  - `ftruncate`: The member exits, unless the file is already unlinked: closing it frees the
 *    space.
 *  - `fstat`, `fstatfs`, `mmap`: An error counts as a failed read.
 *  - `statfs`: It runs on a worker, for the doctor. After an error the disk is `unknown`. The
 *    core calls it once when a disk has become full, to log the cause.
 *  - `readdir`: An error is never taken for the end of the directory.
 *  - reading a mapping: After SIGBUS the page reads as zeros. Its checksum then fails, and the
 *    member reports file and offset. After 4,096 such pages, a further one costs its whole
 *    file. Values in etcd's files have no checksum, so a restore, takeover or rewrite is
 *    refused if any page was lost.
 *  - fcntl(F_OFD_SETLK): The member locks the newest 40 files of its log, and closes older
 *    ones. EAGAIN and EACCES mean that another process has the lock. After EINVAL the member
 *    uses `flock`.
 *  - posix_fadvise, `madvise`: Errors are ignored.
 *  - `mincore`: Under a seccomp filter a child process tries it first, because the filter may
 *    kill the caller. Without the call all values count as being in memory, and the loop reads
 *    them itself. */
#include "io/file.h"

#include "base/buf.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/map_guard.h"
#include "io/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define DEVICE_BLOCK_BYTES_MIN ((size_t)4096)
#define DIRECT_READ_BYTES_MAX  ((size_t)1 << 20)

static err error_of(int number)
{
    switch (number) {
    case EEXIST:
        return ERR_EXISTS;
    case ENOENT:
        return ERR_NOT_FOUND;
    case EXDEV:
        return ERR_CROSS_DEVICE;
    default:
        return err_from_errno(number);
    }
}

/* Refuses FIFOs and devices, which cannot hold data that this program wrote. */
static err regular_check(int fd)
{
    struct stat st;
    if (fstat(fd, &st))
        return error_of(errno);
    return S_ISREG(st.st_mode) ? OK : ERR_CORRUPT;
}

static err real_open(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                     int *ret_file)
{
    int how = O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY;
    if ((flags & IO_READ) && (flags & IO_WRITE))
        how |= O_RDWR;
    else if (flags & IO_WRITE)
        how |= O_WRONLY;
    else
        how |= O_RDONLY;
    if (flags & IO_CREATE)
        how |= O_CREAT;
    if (flags & IO_EXCLUSIVE)
        how |= O_EXCL;
    if (flags & IO_TRUNCATE)
        how |= O_TRUNC;
    if (flags & IO_DSYNC)
        how |= O_DSYNC;
    if (flags & IO_DIRECTORY) {
        how |= O_DIRECTORY;
        how &= ~O_NOFOLLOW; /* people link a data directory to another disk */
    }
    if (flags & IO_FOLLOW)
        how &= ~O_NOFOLLOW;
    int fd;
    do
        fd = openat(dir, name, how, (mode_t)mode);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return error_of(errno);
    err e = (flags & IO_READ) && !(flags & IO_DIRECTORY) ? regular_check(fd) : OK;
    if (!err_ok(e)) {
        (void)close(fd);
        return e;
    }
    *ret_file = fd;
    return OK;
}

static void real_close(void *ctx, int file)
{
    CHECK(file >= 0);
    (void)close(file); /* errors do not matter: durable data was synced before */
}

static err real_read(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len)
{
    size_t done = 0;
    while (done < len) {
        ssize_t n = pread(file, (uint8_t *)to + done, len - done, (off_t)(offset + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return error_of(errno);
        if (n == 0)
            break;
        done += (size_t)n;
    }
    *ret_len = done;
    return OK;
}

/* Opens the same file again, bypassing the cache. Returns -1 if O_DIRECT or /proc is
 * unavailable. */
static int open_direct(int file)
{
    char path[32];
    (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", file);
    return open(path, O_RDONLY | O_DIRECT | O_CLOEXEC);
}

/* Fails: ERR_UNSUPPORTED if the filesystem refuses this alignment. */
static err read_blocks(int fd, void *to, size_t len, uint64_t offset, size_t *ret_len)
{
    ssize_t n;
    do
        n = pread(fd, to, len, (off_t)offset);
    while (n < 0 && errno == EINTR);
    if (n < 0)
        return errno == EINVAL ? ERR_UNSUPPORTED : error_of(errno);
    *ret_len = (size_t)n;
    return OK;
}

/* Reads the device in whole blocks, through a bounce buffer unless the caller's is aligned.
 * Fails: as above. */
static err read_aligned(int fd, size_t block, uint8_t *to, size_t len, uint64_t offset,
                        size_t *ret_len)
{
    const size_t most = DIRECT_READ_BYTES_MAX;
    if (len <= most && ((uintptr_t)to | len | offset) % block == 0)
        return read_blocks(fd, to, len, offset, ret_len);
    const size_t blocks = (offset % block + len) / block + 1;
    const size_t chunk = blocks < most / block ? blocks * block : most;
    /* Not from the heap: glibc keeps a freed block in the arena of each worker that has read. */
    uint8_t *memory =
        mmap(NULL, chunk + block, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED)
        return error_of(errno);
    uint8_t *bounce = memory + (block - (uintptr_t)memory % block);
    size_t done = 0;
    err e = OK;
    while (done < len) {
        uint64_t from = (offset + done) & ~(uint64_t)(block - 1);
        size_t skip = (size_t)(offset + done - from);
        size_t n = 0;
        e = read_blocks(fd, bounce, chunk, from, &n);
        if (n <= skip)
            break;
        size_t got = n - skip;
        if (got > len - done)
            got = len - done;
        memcpy(to + done, bounce + skip, got);
        done += got;
        if (n < chunk)
            break; /* the end of the file */
    }
    (void)munmap(memory, chunk + block);
    if (err_ok(e))
        *ret_len = done;
    return e;
}

/* The alignment is found by trying, because statx tells it only since Linux 6.1, and not on every
 * filesystem. Fails: ERR_UNSUPPORTED if the file cannot be read past the cache. */
static err read_direct(int file, void *to, size_t len, uint64_t offset, size_t *ret_len)
{
    int fd = open_direct(file);
    if (fd < 0)
        return errno == EMFILE || errno == ENFILE || errno == ENOMEM ? error_of(errno)
                                                                     : ERR_UNSUPPORTED;
    err e = ERR_UNSUPPORTED;
    for (size_t block = DEVICE_BLOCK_BYTES_MIN;
         block <= DIRECT_READ_BYTES_MAX && err_is(e, ERR_UNSUPPORTED); block *= 4)
        e = read_aligned(fd, block, to, len, offset, ret_len);
    (void)close(fd);
    return e;
}

static err real_read_device(void *ctx, int file, void *to, size_t len, uint64_t offset,
                            size_t *ret_len)
{
    /* After a failed sync, the cache holds clean pages that never reached the device. Drop them, so
     * that later reads and mappings see the same bytes as this read. */
    (void)posix_fadvise(file, (off_t)offset, (off_t)len, POSIX_FADV_DONTNEED);
    err e = read_direct(file, to, len, offset, ret_len);
    return err_is(e, ERR_UNSUPPORTED) ? real_read(ctx, file, to, len, offset, ret_len) : e;
}

/* Without direct reads, only dropping the cached pages leads to the device. */
static err real_peek_device(void *ctx, int file, void *to, size_t len, uint64_t offset,
                            size_t *ret_len)
{
    err e = read_direct(file, to, len, offset, ret_len);
    return err_is(e, ERR_UNSUPPORTED) ? real_read_device(ctx, file, to, len, offset, ret_len) : e;
}

static err real_write(void *ctx, int file, struct iovec *iov, size_t count, uint64_t offset)
{
    unsigned short_writes = 0;
    while (count) {
        if (iov->iov_len == 0) {
            iov++;
            count--;
            continue;
        }
        size_t n_iov = count < IOV_MAX ? count : IOV_MAX;
        size_t wanted = 0;
        for (size_t i = 0; i < n_iov; i++)
            wanted += iov[i].iov_len;
        ssize_t n = pwritev(file, iov, (int)n_iov, (off_t)offset);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return error_of(errno);
        /* One write moves at most 2 GiB. Any other short write means trouble with the disk, and one
         * retry yields the actual error. */
        if ((size_t)n < wanted && (n == 0 || (wanted < (1u << 30) && ++short_writes > 1)))
            return ERR_IO;
        offset += (uint64_t)n;
        size_t left = (size_t)n;
        while (count && left >= iov->iov_len) {
            left -= iov->iov_len;
            iov++;
            count--;
        }
        if (left) {
            iov->iov_base = (uint8_t *)iov->iov_base + left;
            iov->iov_len -= left;
        }
    }
    return OK;
}

static err real_sync_data(void *ctx, int file)
{
    return fdatasync(file) ? error_of(errno) : OK;
}

static err real_sync(void *ctx, int file)
{
    return fsync(file) ? error_of(errno) : OK;
}

static err real_rename(void *ctx, int from_dir, const char *from, int to_dir, const char *to)
{
    return renameat(from_dir, from, to_dir, to) ? error_of(errno) : OK;
}

static err real_unlink(void *ctx, int dir, const char *name)
{
    return unlinkat(dir, name, 0) ? error_of(errno) : OK;
}

static err real_rmdir(void *ctx, int dir, const char *name)
{
    return unlinkat(dir, name, AT_REMOVEDIR) ? error_of(errno) : OK;
}

static err real_mkdir(void *ctx, int dir, const char *name, unsigned mode)
{
    return mkdirat(dir, name, (mode_t)mode) ? error_of(errno) : OK;
}

static int name_compare(const void *a, const void *b)
{
    return strcmp(((const struct io_name *)a)->text, ((const struct io_name *)b)->text);
}

/* Collects a directory's names into one buffer, each followed by a NUL. */
static err names_collect(DIR *dir, char **ret_text, size_t *ret_len, size_t *ret_count)
{
    AUTO(buf_done) struct buf text = {0};
    size_t count = 0;
    for (;;) {
        errno = 0;
        const struct dirent *entry = readdir(dir);
        if (!entry)
            break;
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        TRY(buf_append(&text, bytes_of(entry->d_name, strlen(entry->d_name) + 1)));
        count++;
    }
    if (errno)
        return error_of(errno);
    *ret_len = text.len;
    *ret_text = (char *)TAKE(text.data);
    *ret_count = count;
    return OK;
}

static err real_list(void *ctx, int dir, struct io_names *ret_names)
{
    int fd;
    do
        fd = openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return error_of(errno);
    DIR *stream = fdopendir(fd);
    if (!stream) {
        err e = error_of(errno);
        (void)close(fd);
        return e;
    }
    struct io_names names = {0};
    size_t len = 0;
    err e = names_collect(stream, &names.text, &len, &names.count);
    (void)closedir(stream);
    TRY(e);
    if (names.count) {
        names.names = calloc(names.count, sizeof(*names.names));
        CHECK(names.names);
    }
    size_t at = 0;
    for (size_t i = 0; i < names.count; i++) {
        names.names[i].text = names.text + at;
        at += strlen(names.text + at) + 1;
    }
    if (names.count)
        qsort(names.names, names.count, sizeof(*names.names), name_compare);
    *ret_names = names;
    return OK;
}

void io_names_done(struct io_names *self)
{
    free(self->names);
    free(self->text);
    *self = (struct io_names){0};
}

static err real_allocate(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    int mode = 0;
    if (flags & IO_ALLOCATE_KEEP_SIZE)
        mode |= FALLOC_FL_KEEP_SIZE;
    if (flags & IO_ALLOCATE_PUNCH)
        mode |= FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    if (flags & IO_ALLOCATE_ZERO)
        mode |= FALLOC_FL_ZERO_RANGE;
    int r;
    do
        r = fallocate(file, mode, (off_t)offset, (off_t)len);
    while (r && errno == EINTR);
    if (r && (errno == EOPNOTSUPP || errno == ENOSYS))
        return ERR_UNSUPPORTED;
    return r ? error_of(errno) : OK;
}

static err real_truncate(void *ctx, int file, uint64_t size_bytes)
{
    int r;
    do
        r = ftruncate(file, (off_t)size_bytes);
    while (r && errno == EINTR);
    return r ? error_of(errno) : OK;
}

static err real_stat(void *ctx, int file, struct io_stat *ret_stat)
{
    struct stat st;
    if (fstat(file, &st))
        return error_of(errno);
    *ret_stat = (struct io_stat){.size_bytes = (uint64_t)st.st_size,
                                 .space_bytes = (uint64_t)st.st_blocks * 512,
                                 .is_directory = S_ISDIR(st.st_mode),
                                 .names = (uint64_t)st.st_nlink};
    return OK;
}

static err real_map(void *ctx, int file, unsigned flags, uint64_t offset, size_t len,
                    void **ret_address)
{
    int protection = PROT_READ | ((flags & IO_MAP_WRITE) ? PROT_WRITE : 0);
    void *address = mmap(NULL, len, protection, MAP_SHARED, file, (off_t)offset);
    if (address == MAP_FAILED)
        return error_of(errno);
    if (flags & IO_MAP_RANDOM)
        (void)madvise(address, len, MADV_RANDOM);
    if (!(flags & IO_MAP_WRITE))
        map_guard_add(address, len);
    *ret_address = address;
    return OK;
}

static void real_unmap(void *ctx, void *address, size_t len)
{
    map_guard_remove(address);
    CHECK(munmap(address, len) == 0);
}

static err real_lock(void *ctx, int file)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(file, F_OFD_SETLK, &whole) == 0)
        return OK;
    if (errno == EAGAIN || errno == EACCES)
        return ERR_LOCKED;
    if (errno != EINVAL)
        return error_of(errno);
    if (flock(file, LOCK_EX | LOCK_NB) == 0)
        return OK;
    return errno == EWOULDBLOCK ? ERR_LOCKED : error_of(errno);
}

static err real_range(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    unsigned how = 0;
    if (flags & IO_RANGE_START)
        how |= SYNC_FILE_RANGE_WRITE;
    if (flags & IO_RANGE_WAIT)
        how |= SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER;
    /* A filesystem may lack this call. That is no error, but a failed write is. */
    if (how && sync_file_range(file, (off_t)offset, (off_t)len, how) && errno != ENOSYS &&
        errno != EINVAL && errno != ESPIPE)
        return error_of(errno);
    if (flags & IO_RANGE_DROP)
        (void)posix_fadvise(file, (off_t)offset, (off_t)len, POSIX_FADV_DONTNEED);
    return OK;
}

static err real_free_space(void *ctx, int file, uint64_t *ret_bytes)
{
    struct io_disk disk;
    TRY(io_disk_of_file(file, &disk));
    *ret_bytes = disk.free_bytes;
    return OK;
}

const struct io_fs io_fs_real = {
    .open = real_open,
    .close = real_close,
    .read = real_read,
    .read_device = real_read_device,
    .peek_device = real_peek_device,
    .write = real_write,
    .sync_data = real_sync_data,
    .sync = real_sync,
    .sync_dir = real_sync,
    .rename = real_rename,
    .unlink = real_unlink,
    .rmdir = real_rmdir,
    .mkdir = real_mkdir,
    .list = real_list,
    .allocate = real_allocate,
    .truncate = real_truncate,
    .stat = real_stat,
    .map = real_map,
    .unmap = real_unmap,
    .lock = real_lock,
    .range = real_range,
    .free_space = real_free_space,
    .clock_ns = clock_mono_ns,
};

err io_map_path(const struct io_fs *fs, int dir, const char *path, struct bytes *ret_bytes)
{
    int file;
    TRY(io_open(fs, dir, path, IO_READ, 0, &file));
    struct io_stat stat;
    void *address = NULL;
    err e = io_stat(fs, file, &stat);
    if (err_ok(e) && stat.size_bytes == 0)
        e = ERR_CORRUPT;
    if (err_ok(e))
        e = io_map(fs, file, IO_MAP_READ, 0, (size_t)stat.size_bytes, &address);
    io_close(fs, file);
    TRY(e);
    *ret_bytes = bytes_of(address, (size_t)stat.size_bytes);
    return OK;
}
