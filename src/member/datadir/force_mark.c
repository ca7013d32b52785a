#include "datadir/force_mark.h"

#include "base/bug.h"
#include "io/marker.h"

#define MARK_NAME "forced"

err force_mark_check(struct boot *boot, const struct boot_config *config, const char **ret_reason)
{
    const char *path = arena_printf(&boot->arena, "%s/" MARK_NAME, boot->member_dir);
    err e = marker_find(config->fs, boot->member_dir, MARK_NAME);
    if (err_is(e, ERR_NOT_FOUND))
        return OK;
    if (e.code)
        return boot_refuse(boot, ret_reason, e, "--force-new-cluster: cannot read", path);
    if (BUG(forces_again))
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

err force_mark_set(struct boot *boot, const struct boot_config *config, bool forced,
                   const char **ret_reason)
{
    const char *dir = boot->member_dir;
    err e = forced ? marker_write(config->fs, dir, MARK_NAME, BYTES_NONE)
                   : marker_remove(config->fs, dir, MARK_NAME);
    return e.code ? boot_refuse(boot, ret_reason, e, "cannot update " MARK_NAME " in", dir) : OK;
}
