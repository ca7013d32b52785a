#include "etcdutl/etcdutl.h"

#include "offline/export.h"

#define O struct data_dir_options
const struct flag export_flags[] = {
    STRING_FLAG(O, data_dir, "data-dir", "", "the member's data directory (required)"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory of the write-ahead log, if outside the data directory"),
    BOOL_FLAG(O, remove_store, "remove-store", "remove Coracle's store afterwards"),
    STRING_FLAG(O, target, "target-version", "",
                "version X.Y of the etcd that will start; lowers the cluster version if necessary"),
    BOOL_FLAG(
        O, whole_cluster, "whole-cluster",
        "confirm that all members are stopped, and each is exported with this --target-version"),
    {0},
};
#undef O

int etcdutl_run_export(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct data_dir_options *options = opaque;
    const char *why = NULL;
    if (!*options->data_dir)
        return ctl_fail(CTL_ERROR, "required flag(s) \"data-dir\" not set");
    struct export_options export = {.data_dir = options->data_dir,
                                    .wal_dir = options->wal_dir,
                                    .remove_store = options->remove_store,
                                    .whole_cluster = options->whole_cluster};
    if (export_target_parse(options->target, &ctl->arena, &export.target, &why).code)
        return ctl_fail(CTL_BAD_ARGS, "%s", why);
    bool is_new;
    err e = export_run(&export, &ctl->arena, &is_new, &why);
    if (e.code)
        return ctl_fail(CTL_ERROR, "%s", why);
    (void)printf(is_new ? "Wrote %s/member/snap/db\n" : "%s is already exported\n",
                 options->data_dir);
    return CTL_OK;
}
