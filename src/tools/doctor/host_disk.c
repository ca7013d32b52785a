#include "doctor/host_disk.h"

#include "base/clock.h"
#include "io/disk.h"
#include "server/member_report.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <unistd.h>

#define TRIAL_SYNCS       200u
#define TRIAL_BLOCK_BYTES 4096u
#define TRIAL_MS          2000u
#define SLOW_MS           10u
/* Without those that were put aside. */
#define STORES "member/store/????????????????"

static const char *log_folder(const struct config *config, struct arena *arena)
{
    return config->wal_dir[0] ? config->wal_dir
                              : arena_printf(arena, "%s/member/wal", config->data_dir);
}

/* ── Folders ────────────────────────────────────────────────────────────────────────────────── */

/* Only asks. To take the lock for a moment could make a starting member fail. */
static bool is_locked(const char *path)
{
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0)
        return false;
    bool locked = fcntl(file, F_OFD_GETLK, &whole) == 0 && whole.l_type != F_UNLCK;
    (void)close(file);
    return locked;
}

static void look_at(struct host_folders *self, const char *path, struct arena *arena)
{
    const char *suffix = strrchr(path, '.');
    if (suffix && strcmp(suffix, ".wal") == 0) {
        self->has_data = true;
        self->is_locked |= is_locked(path);
    }
    if (!self->blocked_path && access(path, R_OK | W_OK) != 0 && errno != ENOENT)
        self->blocked_path = arena_copy_str(arena, bytes_str(path));
}

static void look_below(struct host_folders *self, const char *folder, const char *pattern,
                       struct arena *arena)
{
    char *escaped = arena_alloc(arena, 2 * strlen(folder) + 1), *to = escaped;
    for (; *folder; folder++) {
        if (strchr("\\*?[", *folder))
            *to++ = '\\';
        *to++ = *folder;
    }
    glob_t found;
    if (glob(arena_printf(arena, "%s/%s", escaped, pattern), 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        look_at(self, found.gl_pathv[i], arena);
    globfree(&found);
}

struct host_folders host_disk_look(const struct config *config, struct arena *arena)
{
    struct host_folders self = {0};
    const char *log = log_folder(config, arena);
    const char *member = arena_printf(arena, "%s/member", config->data_dir);
    look_at(&self, io_disk_existing_path(member, arena), arena);
    look_at(&self, io_disk_existing_path(log, arena), arena);
    look_below(&self, log, "*.wal", arena);
    look_below(&self, config->data_dir, "member/store", arena);
    look_below(&self, config->data_dir, STORES, arena);
    look_below(&self, config->data_dir, STORES "/*", arena);
    return self;
}

/* ── The trial ──────────────────────────────────────────────────────────────────────────────── */

static err write_block(int file, unsigned number, uint8_t value)
{
    uint8_t block[TRIAL_BLOCK_BYTES];
    memset(block, value, sizeof(block));
    ssize_t wrote = pwrite(file, block, sizeof(block), (off_t)number * TRIAL_BLOCK_BYTES);
    return wrote < 0 ? err_from_errno(errno) : wrote < (ssize_t)sizeof(block) ? ERR_DISK_FULL : OK;
}

/* The log writes over zeros that are on the disk already, so the trial does the same. */
static err time_syncs(int file, Doctorpb__Syncs *syncs)
{
    for (unsigned i = 0; i < TRIAL_SYNCS; i++)
        TRY(write_block(file, i, 0));
    if (fsync(file) != 0)
        return err_from_errno(errno);
    uint64_t end_ms = clock_mono_ms() + TRIAL_MS;
    for (unsigned i = 0; i < TRIAL_SYNCS && clock_mono_ms() < end_ms; i++) {
        TRY(write_block(file, i, 1));
        uint64_t begin_ns = clock_mono_ns();
        if (fdatasync(file) != 0)
            return err_from_errno(errno);
        syncs->count++;
        syncs->slow_count += clock_mono_ns() - begin_ns > SLOW_MS * NS_PER_MS;
    }
    return OK;
}

err host_disk_try(const struct config *config, struct arena *arena, Doctorpb__Syncs **ret_syncs)
{
    const char *folder = io_disk_existing_path(log_folder(config, arena), arena);
    int file = open(folder, O_TMPFILE | O_WRONLY | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0)
        return errno == EOPNOTSUPP || errno == EISDIR ? ERR_UNSUPPORTED : err_from_errno(errno);
    Doctorpb__Syncs *syncs = REPORT_NEW(arena, Syncs, syncs);
    syncs->slow_ms = SLOW_MS;
    err e = time_syncs(file, syncs);
    (void)close(file);
    if (err_ok(e))
        *ret_syncs = syncs;
    return e;
}
