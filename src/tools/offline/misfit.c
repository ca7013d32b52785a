#include "offline/misfit.h"

#include "io/path.h"
#include "offline/set_aside.h"
#include "wal/log.h"

#include <libgen.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC_BYTES     8
#define ENCRYPTED_MAGIC "\211ENCRYPT" /* objects/cipher.c */
#define ARCHIVED_MAGIC  "CORACLEA"    /* archive/object.h */

static bool begins_with(const char *path, const char magic[static MAGIC_BYTES])
{
    char head[MAGIC_BYTES];
    struct stat info;
    size_t len = 0;
    int file;
    if (stat(path, &info) != 0 || !S_ISREG(info.st_mode) ||
        io_open(&io_fs_real, IO_CWD, path, IO_READ | IO_FOLLOW, 0, &file).code)
        return false;
    err e = io_read(&io_fs_real, file, head, sizeof(head), 0, &len);
    io_close(&io_fs_real, file);
    return err_ok(e) && len == sizeof(head) && memcmp(head, magic, sizeof(head)) == 0;
}

bool misfit_is_encrypted(const char *file)
{
    return begins_with(file, ENCRYPTED_MAGIC);
}

static bool holds(const char *folder, const char *name, struct arena *arena)
{
    return access(arena_printf(arena, "%s/%s", folder, name), F_OK) == 0;
}

static const char *describe_member(const char *path, struct arena *arena)
{
    const char *member =
        holds(path, "member", arena) ? arena_printf(arena, "%s/member", path) : path;
    const char *copy = set_aside_log_copy(member, arena);
    if (holds(member, "store", arena))
        return arena_printf(arena,
                            "a member's data, and no snapshot; make one with `etcdutl snapshot "
                            "salvage FILE --data-dir %s%s%s`",
                            path, holds(member, "wal", arena) ? "" : " --wal-dir ",
                            holds(member, "wal", arena) ? ""
                            : *copy                     ? copy
                                                        : "WAL_DIR");
    if (holds(member, "snap/db", arena))
        return arena_printf(arena,
                            "etcd's data; start etcd or Coracle on a copy of it and run `etcdctl "
                            "snapshot save`, or restore %s/snap/db with --skip-hash-check, which "
                            "lacks the v2 keys and perhaps the newest writes",
                            member);
    return NULL;
}

static const char *describe_kept(const char *path, struct arena *arena)
{
    struct set_aside_list kept;
    char *plain = arena_printf(arena, "%s", io_path_plain(path, arena));
    const char *name = strrchr(plain, '/');
    if (strcmp(name ? name + 1 : plain, SET_ASIDE_FOLDER) != 0 ||
        set_aside_list(dirname(plain), arena, &kept).code || !kept.newest)
        return NULL;
    return arena_printf(arena,
                        "where restores keep the data that they replace. The newest is %s: %s",
                        kept.newest, describe_member(kept.newest, arena) ?: "it cannot be read");
}

const char *misfit_describe(const char *path, struct arena *arena)
{
    bool is_log = false;
    if (misfit_is_encrypted(path))
        return MISFIT_ENCRYPTED;
    if (begins_with(path, ARCHIVED_MAGIC))
        return "a part of an archive; make a snapshot with `etcd-backup snapshot ARCHIVE FILE`";
    if (holds(path, "timelines", arena))
        return arena_printf(
            arena, "an archive; make a snapshot with `etcd-backup snapshot %s FILE`", path);
    if (err_ok(wal_log_exists(&io_fs_real, path, &is_log)) && is_log)
        return "a write-ahead log; give it to `etcdutl snapshot salvage` as --wal-dir, and the "
               "member's data as --data-dir";
    return describe_member(path, arena) ?: describe_kept(path, arena);
}
