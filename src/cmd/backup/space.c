#include "backup/space.h"

#include "backup/settings.h"
#include "backup/step.h"
#include "base/check.h"
#include "base/size.h"
#include "config/service_settings.h"
#include "storage/disk_need.h"

#include <libgen.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define USUAL_MEMBER_DIR "/var/lib/etcd/member"
#define GUARD_PAUSE_MS   10
/* Beside a second store, a member needs the next segments of its two logs. */
#define GROWTH_BYTES (UINT64_C(128) << 20)

struct disk {
    struct stat file;
    struct statfs system;
};

static bool disk_read(struct disk *self, const char *folder)
{
    char copy[PATH_MAX], *path = copy;
    (void)snprintf(copy, sizeof(copy), "%s", folder);
    while (stat(path, &self->file) != 0) {
        if (strcmp(path, ".") == 0 || strcmp(path, "/") == 0)
            return false;
        path = dirname(path);
    }
    return statfs(path, &self->system) == 0 && self->system.f_blocks > 0;
}

static uint64_t disk_free_bytes(const struct disk *self)
{
    return (uint64_t)self->system.f_bavail * (uint64_t)self->system.f_frsize;
}

/* The subvolumes of a Btrfs share its space, but each has a device number of its own. */
static bool disk_holds(const struct disk *self, const char *path)
{
    struct disk other;
    if (access(path, F_OK) != 0 || !disk_read(&other, path))
        return false;
    return other.file.st_dev == self->file.st_dev ||
           (self->system.f_type == BTRFS_SUPER_MAGIC && other.system.f_type == BTRFS_SUPER_MAGIC &&
            other.system.f_blocks == self->system.f_blocks);
}

/* A host that only keeps backups has the package's settings too, but no folder `member`. */
static bool is_shared(const char *folder, struct arena *arena)
{
    static atomic_bool has_warned;
    const char *named = setting_or("BACKUP_MEMBER_DIR", NULL), *reason;
    struct service_settings settings;
    struct service_member member;
    struct disk disk;
    if (!disk_read(&disk, folder))
        return false;
    if (named && access(named, F_OK) != 0)
        return atomic_exchange(&has_warned, true) ||
               backup_say(true,
                          "BACKUP_MEMBER_DIR: cannot find %s, so every disk counts as the member's",
                          named);
    if (named)
        return disk_holds(&disk, named);
    if (disk_holds(&disk, USUAL_MEMBER_DIR))
        return true;
    if (service_settings_read(&settings, (struct service_choice){.any_unit = true}, arena, &reason)
            .code ||
        service_settings_member(&settings, arena, &member, &reason).code)
        return false;
    const char *home = *member.data_dir != '/' && settings.home ? settings.home : "";
    const char *data_dir =
        *member.data_dir ? member.data_dir
                         : arena_printf(arena, "%s.etcd", *member.name ? member.name : "default");
    return disk_holds(&disk, arena_printf(arena, "%s/%s/member", home, data_dir)) ||
           disk_holds(&disk, member.wal_dir);
}

/* A status does not tell the number of changes, so this takes the most that a member may ask for.
 * The second estimate is larger for an etcd whose file has many free pages. */
static uint64_t reserve_of(struct link_size size)
{
    uint64_t by_data = storage_disk_need(size.used_bytes, 0, true);
    uint64_t by_file = storage_disk_need(size.store_bytes, 0, false);
    return (by_data > by_file ? by_data : by_file) + GROWTH_BYTES;
}

struct space space_of(const char *folder, struct link_size size, bool is_always_shared,
                      struct arena *arena)
{
    bool has_reserve = is_always_shared || is_shared(folder, arena);
    return (struct space){folder, has_reserve ? reserve_of(size) : 0};
}

uint64_t space_lack(const struct space *self, uint64_t bytes)
{
    struct disk disk;
    if (!self->reserve_bytes || !disk_read(&disk, self->folder))
        return 0;
    uint64_t need_bytes = self->reserve_bytes + bytes;
    return need_bytes > disk_free_bytes(&disk) ? need_bytes - disk_free_bytes(&disk) : 0;
}

bool space_admits(const struct space *self, uint64_t bytes)
{
    char lack[SIZE_TEXT_MAX], reserve[SIZE_TEXT_MAX];
    uint64_t lack_bytes = space_lack(self, bytes);
    if (!lack_bytes)
        return true;
    size_text(lack_bytes, lack);
    size_text(self->reserve_bytes, reserve);
    return backup_say(false,
                      "not enough disk space in %s: at least %s are missing, because %s stay free "
                      "for a member; free some, or choose another disk",
                      self->folder, lack, reserve);
}

uint64_t space_reserve_at_risk(const char *folder, struct link_size size, uint64_t bytes)
{
    const struct space space = {folder, reserve_of(size)};
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    return space_lack(&space, bytes) && is_shared(folder, &arena) ? space.reserve_bytes : 0;
}

/* Without the pages of files, which the kernel can drop. */
static uint64_t resident_bytes(void)
{
    char line[128] = "";
    FILE *file = fopen("/proc/self/statm", "re");
    if (!file)
        return 0;
    char *rest = fgets(line, sizeof(line), file) ? strchr(line, ' ') : NULL;
    (void)fclose(file);
    if (!rest)
        return 0;
    uint64_t pages = strtoull(rest, &rest, 10), file_pages = strtoull(rest, NULL, 10);
    return (pages - file_pages) * (uint64_t)sysconf(_SC_PAGESIZE);
}

static bool has_memory(const struct space_guard *self)
{
    char limit[SIZE_TEXT_MAX];
    struct disk disk;
    if (!self->memory_bytes_max)
        return true;
    uint64_t bytes = resident_bytes();
    if (disk_read(&disk, self->space.folder) && disk.system.f_type == TMPFS_MAGIC &&
        disk_free_bytes(&disk) < self->first_free_bytes)
        bytes += self->first_free_bytes - disk_free_bytes(&disk);
    size_text(self->memory_bytes_max, limit);
    return bytes <= self->memory_bytes_max ||
           backup_say(false, "not enough memory: only %s can be spared", limit);
}

static void *guard_main(void *guard)
{
    struct space_guard *self = guard;
    while (atomic_load(&self->is_running)) {
        if (!space_admits(&self->space, 0) || !has_memory(self))
            step_abandon(STEP_LACKS_SPACE);
        (void)poll(NULL, 0, GUARD_PAUSE_MS);
    }
    return NULL;
}

void space_guard_start(struct space_guard *self)
{
    struct disk disk;
    if (!self->space.reserve_bytes && !self->memory_bytes_max)
        return;
    self->first_free_bytes = disk_read(&disk, self->space.folder) ? disk_free_bytes(&disk) : 0;
    atomic_store(&self->is_running, true);
    CHECK(pthread_create(&self->thread, NULL, guard_main, self) == 0);
}

void space_guard_done(struct space_guard *self)
{
    if (atomic_exchange(&self->is_running, false))
        CHECK(pthread_join(self->thread, NULL) == 0);
}
