#include "server/member_files.h"

#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/mman.h>

/* The kernel cuts a longer request to the device's read-ahead, which is this much by default. */
#define LOAD_BYTES ((size_t)128 << 10)
/* The default quota. Loading all of a larger store would make its start take minutes. */
#define LOAD_TOTAL_BYTES_MAX (UINT64_C(2) << 30)

static err skip_sync(void *ctx, int file)
{
    return OK;
}

/* Pacing waits for the disk only to keep syncs short. */
static err skip_pacing(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    return OK;
}

/* The store's files are the ones that are mapped for random access. Asks the kernel to load them in
 * large pieces, as etcd loads its file. After a reboot the first list would otherwise read them
 * page by page on the loop, and heartbeats would wait for seconds. */
static err map_loaded(void *ctx, int file, unsigned flags, uint64_t offset, size_t len,
                      void **ret_address)
{
    static _Atomic uint64_t loaded_bytes;
    uint64_t from, to = offset;
    TRY(io_fs_real.map(ctx, file, flags, offset, len, ret_address));
    if (!(flags & IO_MAP_RANDOM) || loaded_bytes >= LOAD_TOTAL_BYTES_MAX)
        return OK;
    while (err_ok(io_data_run(&io_fs_real, file, to, &from, &to)) && from < to) {
        loaded_bytes += to - from;
        for (; from < to; from += LOAD_BYTES)
            (void)readahead(file, (off_t)from, to - from < LOAD_BYTES ? to - from : LOAD_BYTES);
    }
    return OK;
}

/* A store that outgrows the limit does so on all members at the same time, so a failure must not
 * end the process. */
static err map_locked(void *ctx, int file, unsigned flags, uint64_t offset, size_t len,
                      void **ret_address)
{
    static atomic_bool has_failed;
    TRY(map_loaded(ctx, file, flags, offset, len, ret_address));
    if ((flags & IO_MAP_RANDOM) && mlock2(*ret_address, len, 0) != 0 &&
        !atomic_exchange(&has_failed, true))
        LOGE(
            "--memory-mlock cannot lock all of the store; raise the limit (ulimit -l, "
            "LimitMEMLOCK)",
            LOG_UINT("bytes", len), LOG_STR("error", strerror(errno)));
    return OK;
}

struct io_fs member_files(const struct config *config)
{
    struct io_fs fs = io_fs_real;
    if (config->unsafe_no_fsync) {
        fs.sync = fs.sync_data = fs.sync_dir = skip_sync;
        fs.range = skip_pacing;
    }
    fs.map = config->memory_mlock ? map_locked : map_loaded;
    return fs;
}
