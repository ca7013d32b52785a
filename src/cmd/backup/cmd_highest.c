/* For each place that the settings name, a line with its highest revision, a tab, and the place.
 * `etcd force` reads them, and stops waiting after a while, so the nearest place comes first. */
#include "backup/backup.h"
#include "io/dir.h"
#include "job/job.h"
#include "nightly/nightly.h"
#include "offline/snapshot_file.h"
#include "pitr/open_archive.h"

#include <inttypes.h>
#include <sys/param.h>

static int print_place(int64_t revision, const char *place)
{
    if (revision)
        (void)printf("%" PRId64 "\t%s\n", revision, place);
    (void)fflush(stdout);
    return CTL_OK;
}

/* Of any host, because several may share the folder. */
static int print_snapshots(const char *folder, struct arena *arena)
{
    AUTO(io_names_done) struct io_names names = {0};
    int64_t highest = 0;
    int dir;
    err e = io_open(&io_fs_real, IO_CWD, folder, IO_READ | IO_DIRECTORY | IO_FOLLOW, 0, &dir);
    if (err_ok(e)) {
        e = io_list(&io_fs_real, dir, &names);
        io_close(&io_fs_real, dir);
    }
    if (e.code && !err_is(e, ERR_NOT_FOUND))
        return job_say(CTL_ERROR, "cannot list %s: %s", folder, err_text(e));
    for (size_t i = 0; i < names.count; i++) {
        AUTO(snapshot_file_close) struct snapshot_file file = {0};
        const char *name = names.names[i].text, *unused;
        int64_t revision;
        if (bytes_has_prefix(bytes_str(name), BYTES_LIT("etcd-snapshot-")) &&
            err_ok(snapshot_file_glance(&file, arena_printf(arena, "%s/%s", folder, name), arena,
                                        &unused)) &&
            err_ok(snapshot_file_revision(&file, &revision)))
            highest = MAX(highest, revision);
    }
    return print_place(highest, folder);
}

static int print_archive(struct ctl *ctl, const char *place)
{
    struct open_archive source;
    int code =
        open_archive_init(&source, ctl, place, (struct archive_horizon){INT64_MAX, UINT64_MAX});
    if (!code)
        code = print_place(archive_catalog_highest(&source.catalog), place);
    open_archive_done(&source);
    return code;
}

static int print_copies(const char *place, struct arena *arena)
{
    AUTO(objects_freep) struct objects *objects = objects_new(place, &(struct objects_settings){0});
    const struct nightly_copy *copies;
    size_t count;
    int64_t highest = 0;
    if (nightly_list_copies(objects, arena, &copies, &count).code)
        return job_say(CTL_ERROR, "%s", objects_failure(objects));
    for (size_t i = 0; i < count; i++)
        highest = MAX(highest, copies[i].revision);
    return print_place(highest, place);
}

int backup_run_highest(struct ctl *ctl, const void *options, struct strings args)
{
    const char *archive = job_setting("BACKUP_ARCHIVE", NULL);
    const char *copies = job_setting("BACKUP_COPY_TO", NULL);
    bool has_failed = print_snapshots(job_setting("BACKUP_DIR", NIGHTLY_DEFAULT_DIR), &ctl->arena);
    has_failed |= archive && print_archive(ctl, archive);
    has_failed |= copies && print_copies(copies, &ctl->arena);
    return has_failed ? CTL_ERROR : CTL_OK;
}
