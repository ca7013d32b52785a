#include "etcdutl/etcdutl.h"

#include "offline/identity.h"

#include <inttypes.h>
#include <stdio.h>

#define O struct data_dir_options
const struct flag identity_flags[] = {
    STRING_FLAG(
        O, data_dir, "data-dir", "",
        "the member's data directory, or a folder that a repair or a restore has kept (required)"),
    STRING_FLAG(O, wal_dir, "wal-dir", "",
                "directory of the write-ahead log, if outside the data directory"),
    {0},
};
#undef O

int etcdutl_run_identity(struct ctl *ctl, const void *opaque, struct strings args)
{
    const struct data_dir_options *options = opaque;
    struct identity found;
    int code = ctl_format_take(ctl);
    if (code)
        return code;
    if (ctl->format != FORMAT_SIMPLE)
        return ctl_format_unsupported(ctl);
    if (!*options->data_dir)
        return ctl_fail(CTL_ERROR, "required flag(s) \"data-dir\" not set");
    err e = identity_read(options->data_dir, options->wal_dir, &ctl->arena, &found);
    if (e.code)
        return ctl_fail(CTL_ERROR, "cannot read the write-ahead log of %s: %s", options->data_dir,
                        err_text(e));
    (void)printf("cluster=%" PRIx64 " history=%" PRIx64 " index=%" PRIu64 " member=%" PRIx64
                 " voters=%u term=%" PRIu64 " entry=%" PRIu64 "\n",
                 found.cluster_id, found.history_id, found.commit_index, found.member_id,
                 found.voters, found.last_term, found.last_index);
    return CTL_OK;
}
