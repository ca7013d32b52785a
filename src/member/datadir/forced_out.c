#include "datadir/forced_out.h"

#include "datadir/remedy.h"
#include "io/marker.h"

/* The file is empty, so that a full disk takes it too. */
err forced_out_record(const struct io_fs *fs, const char *member_dir)
{
    return marker_write(fs, member_dir, FORCED_OUT_NAME, BYTES_NONE);
}

const char *forced_out_remedy(const char *member_dir, struct arena *arena)
{
    return arena_printf(
        arena,
        "keep the data directory, and save it with etcdutl snapshot salvage FILE --data-dir DIR "
        "before you add this host again. If the forcing was a mistake, stop all "
        "members of the new cluster, delete %s/" FORCED_OUT_NAME
        " on each old member, and start those",
        member_dir);
}

err forced_out_check(const struct io_fs *fs, const char *member_dir, struct arena *arena,
                     const char **ret_reason)
{
    err e = marker_find(fs, member_dir, FORCED_OUT_NAME);
    if (err_is(e, ERR_NOT_FOUND))
        return OK;
    if (e.code) {
        *ret_reason = arena_printf(arena, "cannot read %s/" FORCED_OUT_NAME ": %s; %s", member_dir,
                                   err_text(e), remedy_of(e));
        return e;
    }
    *ret_reason =
        arena_printf(arena, "a forced cluster goes on without this member, so it stays out; %s",
                     forced_out_remedy(member_dir, arena));
    return ERR_USAGE;
}
