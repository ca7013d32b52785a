#include "job/space.h"

#include "base/check.h"
#include "base/err_system.h"
#include "base/log.h"
#include "base/size.h"
#include "config/service_settings.h"
#include "io/disk.h"
#include "io/resources.h"
#include "job/child_process.h"
#include "job/job.h"
#include "storage/disk_need.h"

#include <inttypes.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define USUAL_MEMBER_DIR "/var/lib/etcd/member"
#define GUARD_PAUSE_MS   10
#define RELEASE_S        40 /* Btrfs frees a removed file's blocks with its next commit */

/* The subvolumes of a Btrfs share its space, but each has a device number of its own. */
static bool is_same_disk(const char *path, const char *other_path)
{
    struct stat file, other_file;
    struct io_disk disk, other;
    if (stat(path, &file) != 0 || stat(other_path, &other_file) != 0)
        return false;
    return file.st_dev == other_file.st_dev ||
           (err_ok(io_disk_of_path(path, &disk)) && err_ok(io_disk_of_path(other_path, &other)) &&
            disk.type == BTRFS_SUPER_MAGIC && other.type == disk.type &&
            other.size_bytes == disk.size_bytes);
}

/* A host that only keeps backups has the package's settings too, but no folder `member`. */
static bool is_shared(const char *folder, struct arena *arena)
{
    static atomic_bool has_warned;
    const char *named = job_setting("BACKUP_MEMBER_DIR", NULL), *reason;
    struct service_settings settings;
    struct service_member member;
    folder = io_disk_existing_path(folder, arena);
    if (named && access(named, F_OK) != 0) {
        if (!atomic_exchange(&has_warned, true))
            job_say(0, "BACKUP_MEMBER_DIR: cannot find %s, so every disk counts as the member's",
                    named);
        return true;
    }
    if (named)
        return is_same_disk(folder, named);
    if (is_same_disk(folder, USUAL_MEMBER_DIR))
        return true;
    if (service_settings_read(&settings, (struct service_choice){.any_unit = true}, arena, &reason)
            .code ||
        service_settings_member(&settings, arena, &member, &reason).code)
        return false;
    const char *home = *member.data_dir != '/' && settings.home ? settings.home : "";
    const char *data_dir =
        *member.data_dir ? member.data_dir
                         : arena_printf(arena, "%s.etcd", *member.name ? member.name : "default");
    return is_same_disk(folder, arena_printf(arena, "%s/%s/member", home, data_dir)) ||
           is_same_disk(folder, member.wal_dir);
}

static struct space with_reserve(const char *folder, uint64_t data_bytes)
{
    return (struct space){folder, storage_disk_reserve(data_bytes), STORAGE_RESERVE_INODES};
}

struct space space_of(const char *folder, uint64_t data_bytes)
{
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    return is_shared(folder, &arena) ? with_reserve(folder, data_bytes) : (struct space){folder};
}

static struct io_disk disk_of(const struct space *self)
{
    struct io_disk disk;
    if (io_disk_of_path(self->folder, &disk).code)
        return (struct io_disk){.free_bytes = UINT64_MAX, .free_inodes = UINT64_MAX};
    return disk;
}

uint64_t space_lack(const struct space *self, uint64_t bytes)
{
    uint64_t need_bytes = self->reserve_bytes + bytes, free_bytes = disk_of(self).free_bytes;
    return need_bytes > free_bytes ? need_bytes - free_bytes : 0;
}

void space_await(const struct space *self, uint64_t bytes)
{
    for (unsigned i = 0; i < RELEASE_S && space_lack(self, bytes); i++)
        sleep(1);
}

/* Why one more file of that size does not fit, or NULL. The text does not change with the free
 * space, because an archiver logs each new text. */
static const char *refusal_of(const struct space *self, uint64_t bytes, struct arena *arena)
{
    char reserve[SIZE_TEXT_MAX];
    bool lacks_bytes = space_lack(self, bytes);
    if (!lacks_bytes && disk_of(self).free_inodes > self->reserve_inodes)
        return NULL;
    const char *text = arena_printf(arena, "not enough %s in %s",
                                    lacks_bytes ? "disk space" : "inodes", self->folder);
    if (!self->reserve_inodes)
        return text;
    size_text(self->reserve_bytes, reserve);
    return arena_printf(arena, "%s, because %s stay free for a member", text,
                        lacks_bytes ? reserve
                                    : arena_printf(arena, "%" PRIu64, self->reserve_inodes));
}

bool space_explains_failure(const struct space *self, uint64_t bytes)
{
    char lack[SIZE_TEXT_MAX] = "some";
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    const char *refusal = refusal_of(self, bytes, &arena);
    if (!refusal)
        return false;
    if (space_lack(self, bytes))
        size_text(space_lack(self, bytes), lack);
    job_say(0, "%s; free %s, or choose another disk [%s]", refusal, lack,
            PROBLEM_ID("backup-space"));
    return true;
}

bool space_admits(const struct space *self, uint64_t bytes)
{
    return !self->reserve_bytes || !space_explains_failure(self, bytes);
}

/* New changes are small and many. So they are the last backup to stop for bytes. They are the first
 * to stop for inodes, because the archive must write before it can delete. */
const char *space_refusal_of_object(const char *folder, const struct follow_write *write,
                                    struct arena *arena)
{
    const struct space space =
        write->has_new_changes
            ? (struct space){folder, storage_disk_reserve(0) / 4 * 3, 2 * STORAGE_RESERVE_INODES}
            : with_reserve(folder, write->data_bytes);
    const char *refusal = refusal_of(&space, write->bytes, arena);
    return refusal && is_shared(folder, arena) ? refusal : NULL;
}

static bool has_memory(const struct space_guard *self)
{
    char limit[SIZE_TEXT_MAX];
    if (!self->memory_bytes_max)
        return true;
    uint64_t bytes = io_resources_own_memory().anonymous_bytes;
    const struct io_disk disk = disk_of(&self->space);
    if (disk.type == TMPFS_MAGIC && disk.free_bytes < self->first_free_bytes)
        bytes += self->first_free_bytes - disk.free_bytes;
    size_text(self->memory_bytes_max, limit);
    if (bytes > self->memory_bytes_max)
        return job_say(false, "not enough memory: only %s can be spared", limit);
    return true;
}

static void *guard_main(void *guard)
{
    struct space_guard *self = guard;
    while (atomic_load(&self->is_running)) {
        if (!space_admits(&self->space, 0) || !has_memory(self))
            child_process_abandon(CHILD_LACKS_SPACE);
        (void)poll(NULL, 0, GUARD_PAUSE_MS);
    }
    return NULL;
}

void space_guard_start(struct space_guard *self)
{
    if (!self->space.reserve_bytes && !self->memory_bytes_max)
        return;
    self->first_free_bytes = disk_of(&self->space).free_bytes;
    atomic_store(&self->is_running, true);
    err_exit_if(pthread_create(&self->thread, NULL, guard_main, self), "start a thread");
}

void space_guard_done(struct space_guard *self)
{
    if (atomic_exchange(&self->is_running, false))
        CHECK(pthread_join(self->thread, NULL) == 0);
}
