#include "server/member_files.h"

#include "base/err_system.h"
#include "base/log.h"
#include "base/pages.h"
#include "datadir/remedy.h"
#include "server/supervisor.h"

#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#define START_TRIES    5
#define START_PAUSE_NS 50000000

static thread_local bool is_starting;

void member_files_set_starting(bool starting)
{
    is_starting = starting;
}

/* Whether to repeat a call that has ended with e. name: of the file, or NULL. */
static bool repeats(err e, const char *call, const char *name, unsigned *tries)
{
    if (!is_starting || !err_is_system(e) || !err_may_pass(e))
        return false;
    if (++*tries < START_TRIES) {
        (void)nanosleep(&(struct timespec){.tv_nsec = START_PAUSE_NS}, NULL);
        return true;
    }
    char reason[PATH_MAX + 256];
    (void)snprintf(reason, sizeof(reason), "cannot %s %s: %s; %s", call,
                   name ? name : "a file of the data directory", err_text(e), remedy_of(e));
    LOGF("failed to start etcd", LOG_STR("error", reason), LOG_PROBLEM("start"));
    supervisor_exit(PROBLEM_ID("start"), reason, NULL);
}

#define RETURN_REPEATED(what, name, call)       \
    do {                                        \
        unsigned tries = 0;                     \
        err e;                                  \
        do                                      \
            e = io_fs_real.call;                \
        while (repeats(e, what, name, &tries)); \
        return e;                               \
    } while (0)

static err sure_open(void *ctx, int dir, const char *name, unsigned flags, unsigned mode,
                     int *ret_file)
{
    RETURN_REPEATED("open", name, open(ctx, dir, name, flags, mode, ret_file));
}

static err sure_read(void *ctx, int file, void *to, size_t len, uint64_t offset, size_t *ret_len)
{
    RETURN_REPEATED("read", NULL, read(ctx, file, to, len, offset, ret_len));
}

static err sure_list(void *ctx, int dir, struct io_names *ret_names)
{
    RETURN_REPEATED("list", "a folder of the data directory", list(ctx, dir, ret_names));
}

static err sure_stat(void *ctx, int file, struct io_stat *ret_stat)
{
    RETURN_REPEATED("stat", NULL, stat(ctx, file, ret_stat));
}

static err sure_map(void *ctx, int file, unsigned flags, uint64_t offset, size_t len,
                    void **ret_address)
{
    RETURN_REPEATED("map", NULL, map(ctx, file, flags, offset, len, ret_address));
}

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
    TRY(sure_map(ctx, file, flags, offset, len, ret_address));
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
    fs.open = sure_open;
    fs.read = sure_read;
    fs.list = sure_list;
    fs.stat = sure_stat;
    fs.map = sure_map;
    if (config->unsafe_no_fsync) {
        fs.sync = fs.sync_data = fs.sync_dir = skip_sync;
        fs.range = skip_pacing;
    }
    if (config->memory_mlock)
        fs.map = map_locked;
    return fs;
}
