#include "server/member_files.h"

#include "base/log.h"
#include "base/pages.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/mman.h>

static err skip_sync(void *ctx, int file)
{
    return OK;
}

/* Pacing waits for the disk only to keep syncs short. */
static err skip_pacing(void *ctx, int file, unsigned flags, uint64_t offset, uint64_t len)
{
    return OK;
}

/* The store's files are the ones that are mapped for random access.
 * A store that outgrows the limit does so on all members at the same time, so a failure must not
 * end the process. */
static err map_locked(void *ctx, int file, unsigned flags, uint64_t offset, size_t len,
                      void **ret_address)
{
    static atomic_bool has_failed;
    TRY(io_fs_real.map(ctx, file, flags, offset, len, ret_address));
    if (!(flags & IO_MAP_RANDOM))
        return OK;
    pages_request(bytes_of(*ret_address, len));
    if (mlock2(*ret_address, len, 0) != 0 && !atomic_exchange(&has_failed, true))
        LOGE(
            "--memory-mlock cannot lock all of the store; raise the limit (ulimit -l, "
            "LimitMEMLOCK)",
            LOG_UINT("bytes", len), LOG_STR("error", strerror(errno)), LOG_PROBLEM("memory-lock"));
    return OK;
}

struct io_fs member_files(const struct config *config)
{
    struct io_fs fs = io_fs_real;
    if (config->unsafe_no_fsync) {
        fs.sync = fs.sync_data = fs.sync_dir = skip_sync;
        fs.range = skip_pacing;
    }
    if (config->memory_mlock)
        fs.map = map_locked;
    return fs;
}
