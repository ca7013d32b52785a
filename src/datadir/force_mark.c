#include "datadir/force_mark.h"

#include "base/bug.h"
#include "datadir/force_new.h"

#define MARK_NAME "forced"

static const char *mark_path(struct boot *boot, const struct boot_config *config)
{
    return arena_printf(&boot->arena, "%s/member/" MARK_NAME, config->settings.data_dir);
}

err force_mark_check(struct boot *boot, const struct boot_config *config, const char **ret_reason)
{
    const char *path = mark_path(boot, config);
    int file;
    err e = io_open(config->fs, IO_CWD, path, IO_READ, 0, &file);
    if (err_is(e, ERR_NOT_FOUND))
        return OK;
    if (e.code)
        return boot_refuse(boot, ret_reason, e, "--force-new-cluster: cannot read", path);
    io_close(config->fs, file);
    bool has_others;
    e = force_new_finds_other_voters(boot, &has_others);
    if (e.code)
        return boot_refuse(boot, ret_reason, e,
                           "--force-new-cluster: cannot read the write-ahead log in",
                           boot->log_dir);
    if (!has_others || BUG(forces_again))
        return OK;
    *ret_reason = arena_printf(
        &boot->arena,
        "--force-new-cluster (ETCD_FORCE_NEW_CLUSTER) is still set from the last start, and the "
        "cluster has gained members since; forcing again would drop them and the writes that only "
        "they have. Remove the setting and start again. If the majority is really lost once more, "
        "delete %s and start with the setting",
        path);
    return ERR_USAGE;
}

static err mark_write(const struct io_fs *fs, int dir)
{
    int file;
    TRY(io_open(fs, dir, MARK_NAME, IO_WRITE | IO_CREATE, 0600, &file));
    err e = io_sync(fs, file);
    io_close(fs, file);
    return e.code ? e : io_sync_dir(fs, dir);
}

static err mark_remove(const struct io_fs *fs, int dir)
{
    err e = io_unlink(fs, dir, MARK_NAME);
    if (err_is(e, ERR_NOT_FOUND))
        return OK;
    return e.code ? e : io_sync_dir(fs, dir);
}

err force_mark_set(struct boot *boot, const struct boot_config *config, bool forced,
                   const char **ret_reason)
{
    const char *parent = arena_printf(&boot->arena, "%s/member", config->settings.data_dir);
    int dir;
    err e = io_open(config->fs, IO_CWD, parent, IO_READ | IO_DIRECTORY, 0, &dir);
    if (err_ok(e)) {
        e = forced ? mark_write(config->fs, dir) : mark_remove(config->fs, dir);
        io_close(config->fs, dir);
    }
    return e.code
               ? boot_refuse(boot, ret_reason, e, "cannot write or remove", mark_path(boot, config))
               : OK;
}
