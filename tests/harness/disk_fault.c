/* A disk and a network that stall or fail on command, for one process that is started with this
 * library preloaded. The orders lie in a file that both sides map (DISK_FAULT names it); a test
 * writes them while the member runs, and reads back how many calls were met. Layout: `struct
 * orders`, which harness/faults.py writes with the same fields.
 *
 * Of calls that concern files only those on paths that contain `part` are touched. Two jobs:
 *   stall, fail   some kinds of calls on files, until told otherwise
 *   blow          one call of those that `fault_calls` names is struck: it fails (so often), takes
 *                 long, or the process is killed before or behind it; or a write is forgotten: it
 *                 succeeds and never reaches the disk, of which the next sync or wait for
 *                 write-back tells once. What the file is to be without it is the test's to bring
 *                 about, once the process has ended: orders.forgotten says where. With blow =
 *                 AT_NEW_STACK, it is the first call on a file from a call stack not seen before */
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { CALL_WRITE = 1, CALL_SYNC = 2, CALL_ALLOCATE = 4, CALL_FETCH = 8, CALL_EVICT = 16 };

/* What can be struck. Those on sockets come behind accept4. */
#define CALLS(X)       \
    X(openat64)        \
    X(pread64)         \
    X(pwritev64)       \
    X(fdatasync)       \
    X(fsync)           \
    X(sync_file_range) \
    X(fallocate64)     \
    X(ftruncate64)     \
    X(renameat)        \
    X(unlinkat)        \
    X(mkdirat)         \
    X(mmap64)          \
    X(fstat64)         \
    X(fstatfs64)       \
    X(fcntl64)         \
    X(accept4)         \
    X(socket)          \
    X(bind)            \
    X(listen)          \
    X(connect)         \
    X(recv)            \
    X(sendmsg)         \
    X(sendto)          \
    X(getsockopt)      \
    X(setsockopt)      \
    X(getsockname)     \
    X(getpeername)     \
    X(shutdown)

enum call {
    AT_NONE,
#define X(name) AT_##name,
    CALLS(X)
#undef X
};
extern const char fault_calls[];
const char fault_calls[] =
#define X(name) #name " "
    CALLS(X)
#undef X
    ;

#define AT_NEW_STACK 1000
#define STACKS_MAX   2048
#define STACK_DEPTH  8

enum how { FAILS = 1, IS_SLOW, KILLS_BEFORE, KILLS_BEHIND, IS_FORGOTTEN, IS_UNREADABLE };

struct forgotten {
    _Atomic uint32_t on, reported;
    uint64_t device, inode, from, to;
};

struct orders {
    _Atomic uint32_t stall;     /* calls that wait while this is set: a sum of CALL_… */
    _Atomic uint32_t fail;      /* calls that may fail: a sum of CALL_… */
    _Atomic uint32_t fail_with; /* errno */
    _Atomic int32_t spare;      /* so many of those still succeed */
    _Atomic uint32_t met;       /* calls on such files so far */
    _Atomic uint32_t stalled;   /* of them, waiting now */
    char part[64];
    _Atomic uint32_t blow;      /* at which call: its place in fault_calls, from 1; 0: none */
    _Atomic uint32_t blow_how;  /* enum how */
    _Atomic uint32_t blow_with; /* errno, milliseconds, or the offset of a mapped page */
    _Atomic int32_t blow_spare; /* so many calls go well before */
    _Atomic int32_t blow_count; /* so many are struck then */
    _Atomic uint32_t blow_struck;
    struct forgotten forgotten;
    _Atomic uint64_t stack;              /* the one that is being struck; 0: none yet */
    _Atomic uint64_t stacks[STACKS_MAX]; /* those seen, also by earlier processes */
};

static struct orders *orders;

__attribute__((constructor)) static void orders_map(void)
{
    const char *path = getenv("DISK_FAULT");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    if (fd < 0)
        return;
    void *at = mmap(NULL, sizeof(struct orders), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (at != MAP_FAILED)
        orders = at;
    close(fd);
}

static void *next(const char *name)
{
    void *call = dlsym(RTLD_NEXT, name);
    if (!call)
        abort();
    return call;
}
#define NEXT(name) ((__typeof__(&name))next(#name))

static int is_ours(int fd)
{
    char link[64], path[4096];
    (void)snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    ssize_t n = readlink(link, path, sizeof(path) - 1);
    if (n < 0)
        return 0;
    path[n] = '\0';
    return strstr(path, orders->part) != NULL;
}

static bool is_stalled(uint32_t call)
{
    return orders && (atomic_load(&orders->stall) & call);
}

static void wait_while_stalled(uint32_t call)
{
    const struct timespec pause = {.tv_nsec = 2000000};
    if (!is_stalled(call))
        return;
    atomic_fetch_add(&orders->stalled, 1);
    while (is_stalled(call))
        nanosleep(&pause, NULL);
    atomic_fetch_sub(&orders->stalled, 1);
}

/* While CALL_EVICT fails, each look finds an eighth of the pages missing, and others each time. */
static int look_with_evictions(void *start, size_t len, unsigned char *vec)
{
    uint64_t state = atomic_fetch_add(&orders->met, 1);
    int result = (int)syscall(SYS_mincore, start, len, vec);
    for (size_t page = 0; result == 0 && page * (size_t)getpagesize() < len; page++) {
        state = (state + 1) * UINT64_C(0x9e3779b97f4a7c15);
        vec[page] = state >> 61 ? vec[page] : 0;
    }
    return result;
}

/* While CALL_FETCH stalls or fails, no page of any file seems to be in memory. A request for a page
 * then hangs, or seems to be undone by an eviction at once. */
int mincore(void *start, size_t len, unsigned char *vec)
{
    if (orders && (atomic_load(&orders->fail) & CALL_EVICT))
        return look_with_evictions(start, len, vec);
    if (!orders || !((atomic_load(&orders->stall) | atomic_load(&orders->fail)) & CALL_FETCH))
        return (int)syscall(SYS_mincore, start, len, vec);
    size_t page_bytes = (size_t)getpagesize();
    memset(vec, 0, (len + page_bytes - 1) / page_bytes);
    return 0;
}

/* A file beside the orders stands in for /proc/meminfo, if it exists. */
FILE *fopen64(const char *filename, const char *modes)
{
    char other[4096];
    if (orders && strcmp(filename, "/proc/meminfo") == 0) {
        (void)snprintf(other, sizeof(other), "%s.meminfo", getenv("DISK_FAULT"));
        if (access(other, R_OK) == 0)
            return NEXT(fopen64)(other, modes);
    }
    return NEXT(fopen64)(filename, modes);
}

int madvise(void *addr, size_t len, int advice)
{
    if (advice == MADV_WILLNEED)
        wait_while_stalled(CALL_FETCH);
    return (int)syscall(SYS_madvise, addr, len, advice);
}

/* 0: go on; else the call fails with errno set. */
static int meet(int fd, uint32_t call)
{
    if (!orders || !((atomic_load(&orders->stall) | atomic_load(&orders->fail)) & call) ||
        !is_ours(fd))
        return 0;
    atomic_fetch_add(&orders->met, 1);
    wait_while_stalled(call);
    if (!(atomic_load(&orders->fail) & call) || atomic_fetch_sub(&orders->spare, 1) > 0)
        return 0;
    errno = (int)atomic_load(&orders->fail_with);
    return -1;
}

/* ---- blows ------------------------------------------------------------------------------------
 */

static void die(void)
{
    (void)kill(getpid(), SIGKILL);
    for (;;)
        (void)pause();
}

/* path: what a call names, relative to fd; or NULL. */
static bool concerns(enum call call, int fd, const char *path)
{
    if (call >= AT_accept4)
        return true;
    return path && (fd == AT_FDCWD || path[0] == '/') ? strstr(path, orders->part) != NULL
                                                      : is_ours(fd);
}

/* The first object is the program. Gives the range of its addresses. */
static int find_program(struct dl_phdr_info *object, size_t size, void *ctx)
{
    uintptr_t *range = ctx;
    range[0] = object->dlpi_addr;
    for (unsigned i = 0; i < object->dlpi_phnum; i++)
        if (object->dlpi_phdr[i].p_type == PT_LOAD)
            range[1] = range[0] + object->dlpi_phdr[i].p_vaddr + object->dlpi_phdr[i].p_memsz;
    return 1;
}

/* The same in each run of one program. */
static uint64_t stack_hash(void)
{
    void *frames[4 * STACK_DEPTH];
    uintptr_t range[2] = {0};
    uint64_t hash = 1;
    (void)dl_iterate_phdr(find_program, range);
    int count = backtrace(frames, 4 * STACK_DEPTH);
    for (int i = 0, depth = 0; i < count && depth < STACK_DEPTH; i++) {
        uintptr_t at = (uintptr_t)frames[i];
        if (at < range[0] || at >= range[1])
            continue;
        hash = (hash ^ (at - range[0])) * UINT64_C(1099511628211);
        depth++;
    }
    return hash | 1;
}

/* Chooses the first new stack after blow_spare others. */
static bool is_chosen_stack(enum call call, int fd, const char *path)
{
    bool is_of_descriptors = orders->blow_with == EMFILE || orders->blow_with == ENFILE;
    if (call >= AT_accept4 || (is_of_descriptors && call != AT_openat64) ||
        !concerns(call, fd, path))
        return false;
    uint64_t hash = stack_hash(), none = 0;
    if (atomic_load(&orders->stack))
        return atomic_load(&orders->stack) == hash;
    for (unsigned i = 0; i < STACKS_MAX; i++) {
        uint64_t seen = 0;
        if (atomic_compare_exchange_strong(&orders->stacks[i], &seen, hash))
            return atomic_fetch_sub(&orders->blow_spare, 1) <= 0 &&
                   atomic_compare_exchange_strong(&orders->stack, &none, hash);
        if (seen == hash)
            return false;
    }
    abort();
}

static bool is_chosen(enum call call, int fd, const char *path)
{
    uint32_t blow = orders ? atomic_load(&orders->blow) : AT_NONE;
    if (blow == AT_NEW_STACK)
        return is_chosen_stack(call, fd, path);
    return blow == call && concerns(call, fd, path) &&
           atomic_fetch_sub(&orders->blow_spare, 1) <= 0;
}

/* What befalls this call; 0: nothing. Where it fails errno is set. */
static enum how struck(enum call call, int fd, const char *path)
{
    if (!is_chosen(call, fd, path))
        return 0;
    if (atomic_fetch_sub(&orders->blow_count, 1) <= 0) {
        atomic_store(&orders->blow, AT_NONE);
        return 0;
    }
    atomic_fetch_add(&orders->blow_struck, 1);
    enum how how = (enum how)atomic_load(&orders->blow_how);
    uint32_t with = atomic_load(&orders->blow_with);
    if (how == KILLS_BEFORE)
        die();
    if (how == IS_SLOW) {
        const struct timespec wait = {.tv_sec = with / 1000, .tv_nsec = with % 1000 * 1000000L};
        nanosleep(&wait, NULL);
    }
    errno = (int)with;
    return how;
}

/* The call's value; failed: what it gives back then. */
#define STRIKE_AT(name, fd, path, failed, call)      \
    ({                                               \
        enum how how_ = struck(AT_##name, fd, path); \
        if (how_ == FAILS)                           \
            return failed;                           \
        __typeof__(call) value_ = call;              \
        if (how_ == KILLS_BEHIND)                    \
            die();                                   \
        value_;                                      \
    })
#define STRIKE(name, fd, failed, call) STRIKE_AT(name, fd, NULL, failed, call)

static int is_forgotten(int fd, struct forgotten *f)
{
    struct stat at;
    return atomic_load(&f->on) && NEXT(fstat64)(fd, (void *)&at) == 0 && at.st_dev == f->device &&
           at.st_ino == f->inode;
}

/* As the kernel does: pages that are written again are whole again. */
static void written(int fd, uint64_t from, uint64_t to)
{
    struct forgotten *f = &orders->forgotten;
    if (!is_forgotten(fd, f))
        return;
    from &= ~UINT64_C(4095);
    to = (to + 4095) & ~UINT64_C(4095);
    if (from <= f->from && to > f->from)
        f->from = to;
    else if (from > f->from && from < f->to)
        f->to = from;
    if (f->from >= f->to)
        atomic_store(&f->on, 0);
}

static void forget(int fd, uint64_t from, uint64_t to)
{
    struct forgotten *f = &orders->forgotten;
    struct stat at;
    if (NEXT(fstat64)(fd, (void *)&at) != 0)
        return;
    f->device = at.st_dev;
    f->inode = at.st_ino;
    f->from = from;
    f->to = to;
    atomic_store(&f->reported, 0);
    atomic_store(&f->on, 1);
}

/* Who asks first is reported, and nobody else. */
static int reports(int fd)
{
    if (!orders || !is_forgotten(fd, &orders->forgotten) ||
        atomic_exchange(&orders->forgotten.reported, 1))
        return 0;
    errno = EIO;
    return 1;
}

/* ---- calls on files ---------------------------------------------------------------------------
 */

ssize_t pwritev64(int fd, const struct iovec *iov, int count, off64_t offset)
{
    if (meet(fd, CALL_WRITE))
        return -1;
    uint64_t len = 0;
    for (int i = 0; i < count; i++)
        len += iov[i].iov_len;
    enum how how = struck(AT_pwritev64, fd, NULL);
    if (how == FAILS)
        return -1;
    ssize_t n = NEXT(pwritev64)(fd, iov, count, offset);
    if (how == KILLS_BEHIND)
        die();
    if (orders && how == IS_FORGOTTEN)
        forget(fd, (uint64_t)offset, (uint64_t)offset + len);
    else if (orders && atomic_load(&orders->forgotten.on))
        written(fd, (uint64_t)offset, (uint64_t)offset + len);
    return n;
}

int fdatasync(int fd)
{
    if (meet(fd, CALL_SYNC))
        return -1;
    int r = STRIKE(fdatasync, fd, -1, NEXT(fdatasync)(fd));
    return reports(fd) ? -1 : r;
}

int fsync(int fd)
{
    if (meet(fd, CALL_SYNC))
        return -1;
    int r = STRIKE(fsync, fd, -1, NEXT(fsync)(fd));
    return reports(fd) ? -1 : r;
}

int sync_file_range(int fd, off64_t offset, off64_t len, unsigned flags)
{
    int r = STRIKE(sync_file_range, fd, -1, NEXT(sync_file_range)(fd, offset, len, flags));
    bool waits = flags & (SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER);
    return waits && reports(fd) ? -1 : r;
}

int fallocate64(int fd, int mode, off64_t offset, off64_t len)
{
    if (meet(fd, CALL_ALLOCATE))
        return -1;
    return STRIKE(fallocate64, fd, -1, NEXT(fallocate64)(fd, mode, offset, len));
}

int openat64(int dir, const char *path, int flags, ...)
{
    va_list args;
    va_start(args, flags);
    mode_t mode = va_arg(args, mode_t);
    va_end(args);
    int (*call)(int, const char *, int, ...) = next("openat64");
    return STRIKE_AT(openat64, dir, path, -1, call(dir, path, flags, mode));
}

static ssize_t read_at(int fd, void *to, size_t len, off64_t offset)
{
    /* As a filesystem whose direct reads need this alignment. */
    const char *sector = getenv("DISK_SECTOR_BYTES");
    if (sector && (fcntl(fd, F_GETFL) & O_DIRECT) &&
        ((uintptr_t)to | len | (size_t)offset) % strtoul(sector, NULL, 10)) {
        errno = EINVAL;
        return -1;
    }
    return STRIKE(pread64, fd, -1, NEXT(pread64)(fd, to, len, offset));
}

ssize_t pread64(int fd, void *to, size_t len, off64_t offset)
{
    return read_at(fd, to, len, offset);
}

/* A fortified build calls this where it knows the size of the buffer. */
ssize_t __pread64_chk(int fd, void *to, size_t len, off64_t offset, size_t capacity);
ssize_t __pread64_chk(int fd, void *to, size_t len, off64_t offset, size_t capacity)
{
    if (len > capacity)
        abort();
    return read_at(fd, to, len, offset);
}

int ftruncate64(int fd, off64_t size)
{
    return STRIKE(ftruncate64, fd, -1, NEXT(ftruncate64)(fd, size));
}

int renameat(int from_dir, const char *from, int to_dir, const char *to)
{
    return STRIKE_AT(renameat, from_dir, from, -1, NEXT(renameat)(from_dir, from, to_dir, to));
}

int unlinkat(int dir, const char *path, int flags)
{
    return STRIKE_AT(unlinkat, dir, path, -1, NEXT(unlinkat)(dir, path, flags));
}

int mkdirat(int dir, const char *path, mode_t mode)
{
    return STRIKE_AT(mkdirat, dir, path, -1, NEXT(mkdirat)(dir, path, mode));
}

void *mmap64(void *at, size_t len, int protection, int flags, int fd, off64_t offset)
{
    void *(*call)(void *, size_t, int, int, int, off64_t) = next("mmap64");
    if (fd < 0)
        return call(at, len, protection, flags, fd, offset);
    enum how how = struck(AT_mmap64, fd, NULL);
    char *map = how == FAILS ? MAP_FAILED : call(at, len, protection, flags, fd, offset);
    if (how == KILLS_BEHIND)
        die();
    /* A page far behind the file's end raises SIGBUS, as an unreadable block does. */
    if (how == IS_UNREADABLE && map != MAP_FAILED && orders->blow_with < len)
        (void)call(map + orders->blow_with, 1, protection, flags | MAP_FIXED, fd, (off64_t)1 << 40);
    return map;
}

int fstat64(int fd, struct stat64 *to)
{
    return STRIKE(fstat64, fd, -1, NEXT(fstat64)(fd, to));
}

int fstatfs64(int fd, struct statfs64 *to)
{
    return STRIKE(fstatfs64, fd, -1, NEXT(fstatfs64)(fd, to));
}

int fcntl64(int fd, int command, ...)
{
    va_list args;
    va_start(args, command);
    void *what = va_arg(args, void *);
    va_end(args);
    int (*call)(int, int, ...) = next("fcntl64");
    return STRIKE(fcntl64, fd, -1, call(fd, command, what));
}

/* ---- calls on sockets -------------------------------------------------------------------------
 */

int accept4(int fd, struct sockaddr *from, socklen_t *len, int flags)
{
    return STRIKE(accept4, fd, -1, NEXT(accept4)(fd, from, len, flags));
}

int socket(int domain, int type, int protocol)
{
    return STRIKE(socket, -1, -1, NEXT(socket)(domain, type, protocol));
}

int bind(int fd, const struct sockaddr *to, socklen_t len)
{
    return STRIKE(bind, fd, -1, NEXT(bind)(fd, to, len));
}

int listen(int fd, int backlog)
{
    return STRIKE(listen, fd, -1, NEXT(listen)(fd, backlog));
}

int connect(int fd, const struct sockaddr *to, socklen_t len)
{
    return STRIKE(connect, fd, -1, NEXT(connect)(fd, to, len));
}

ssize_t recv(int fd, void *to, size_t len, int flags)
{
    return STRIKE(recv, fd, -1, NEXT(recv)(fd, to, len, flags));
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    return STRIKE(sendmsg, fd, -1, NEXT(sendmsg)(fd, message, flags));
}

ssize_t sendto(int fd, const void *what, size_t len, int flags, const struct sockaddr *to,
               socklen_t to_len)
{
    return STRIKE(sendto, fd, -1, NEXT(sendto)(fd, what, len, flags, to, to_len));
}

int getsockopt(int fd, int level, int name, void *value, socklen_t *len)
{
    return STRIKE(getsockopt, fd, -1, NEXT(getsockopt)(fd, level, name, value, len));
}

int setsockopt(int fd, int level, int name, const void *value, socklen_t len)
{
    return STRIKE(setsockopt, fd, -1, NEXT(setsockopt)(fd, level, name, value, len));
}

int getsockname(int fd, struct sockaddr *to, socklen_t *len)
{
    return STRIKE(getsockname, fd, -1, NEXT(getsockname)(fd, to, len));
}

int getpeername(int fd, struct sockaddr *to, socklen_t *len)
{
    return STRIKE(getpeername, fd, -1, NEXT(getpeername)(fd, to, len));
}

int shutdown(int fd, int how)
{
    return STRIKE(shutdown, fd, -1, NEXT(shutdown)(fd, how));
}
