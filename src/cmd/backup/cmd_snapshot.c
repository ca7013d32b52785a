/* Makes an ordinary snapshot out of an archive, and says what a restore from it will lack. */
#include "archive/image.h"
#include "backup/days.h"
#include "backup/snapshot_goal.h"
#include "base/units.h"
#include "etcdctl/snapshot_output.h"
#include "tool/progress.h"

#include <inttypes.h>

/* Clients may have seen revisions that never reached the archive. */
#define BUMP_MARGIN 1000000000

#define O struct snapshot_options
const struct flag snapshot_flags[] = {
    INT_FLAG(O, revision, "rev", "0", "revision to restore; 0 means the newest"),
    STRING_FLAG(O, time, "time", "", "moment to restore, such as 2026-03-01T14:30:00Z"),
    INT_FLAG(O, timeline, "timeline", "0", "timeline to restore, if several could be meant"),
    STRING_FLAG(O, lease_ttl, "unknown-lease-ttl", "1m", "TTL of leases whose own is not known"),
    {0},
};
#undef O

struct making {
    struct reading reading;
    struct snapshot_goal goal;
    struct snapshot_output output;
    struct archive_image image;
    int64_t unknown_ttl_s;
    uint64_t written_bytes;
};

/* ── The image ──────────────────────────────────────────────────────────────────────────────── */

/* Takes the newest base that can be used. An older one does as well if its changes reach so far. */
static int build_image(struct making *self)
{
    struct archive *archive = &self->reading.archive;
    const struct snapshot_goal *goal = &self->goal;
    for (size_t i = goal->timeline->bases.count; i-- > 0;) {
        const struct archive_name *base = &goal->timeline->bases.items[i];
        if (base->last > goal->revision || base->time_ms > goal->until_ms)
            continue;
        AUTO(archive_path_done)
        struct archive_path path =
            archive_timeline_path(goal->timeline, base->after, goal->revision);
        if (path.reached < goal->revision)
            continue;
        archive_image_done(&self->image);
        archive_image_init(&self->image, goal->revision);
        progress_step("Reading the base");
        err e = archive_image_load(&self->image, archive, base, self->output.folder);
        bool tries_another = archive_is_unusable(e);
        progress_step("Reading the changes");
        if (err_ok(e))
            e = archive_image_replay(&self->image, archive, &path, goal->until_ms);
        progress_end();
        if (!tries_another)
            return e.code ? ctl_fail(CTL_ERROR, "%s", archive->failure) : CTL_OK;
        (void)fprintf(stderr, "Warning: %s\n", archive->failure);
    }
    return ctl_fail(CTL_ERROR, "no intact base leads to revision %" PRId64, goal->revision);
}

static err write_piece(void *ctx, struct bytes piece)
{
    struct making *self = ctx;
    uint64_t offset = self->written_bytes;
    self->written_bytes += piece.len;
    return io_bulk_write(&io_fs_real, &self->output.file, piece, offset);
}

static int write_image(struct making *self)
{
    int64_t revision;
    progress_step("Writing");
    err e = archive_image_write(&self->image, self->unknown_ttl_s, write_piece, self);
    if (err_ok(e))
        e = snapshot_output_check(&self->output, self->written_bytes, self->reading.arena,
                                  &revision);
    if (err_ok(e))
        e = snapshot_output_publish(&self->output);
    progress_end();
    return e.code ? ctl_fail(CTL_ERROR, "cannot write %s: %s", self->output.path, err_text(e))
                  : CTL_OK;
}

/* ── The report ─────────────────────────────────────────────────────────────────────────────── */

static int64_t highest_revision(const struct archive_catalog *catalog)
{
    int64_t highest = 0;
    for (size_t i = 0; i < catalog->count; i++) {
        const struct archive_timeline *timeline = &catalog->timelines[i];
        if (timeline->span_count && timeline->spans[timeline->span_count - 1].last > highest)
            highest = timeline->spans[timeline->span_count - 1].last;
    }
    return highest;
}

static void tell_lacks(struct making *self)
{
    const struct archive_image *image = &self->image;
    const char *base_time = reading_time(&self->reading, image->base_name.time_ms);
    uint64_t base_auth = image->base_head.position.auth;
    uint64_t unknown_leases = archive_image_unknown_leases(image);
    (void)printf("A restore will lack:\n- the history before revision %" PRId64 ", and alarms\n",
                 image->goal);
    (void)printf("- leases without keys, except some from before %s\n", base_time);
    if (unknown_leases)
        (void)printf("- the TTL of %" PRIu64 " leases, which get %" PRId64 " seconds instead\n",
                     unknown_leases, self->unknown_ttl_s);
    if (base_auth == 0)
        (void)printf(
            "- any changes of users and roles after %s; this server does not tell of "
            "them\n",
            base_time);
    else if (image->auth > base_auth)
        (void)printf("- the changes of users and roles that were made after %s\n", base_time);
    if (image->misfit_revision)
        (void)printf("- at least one change before revision %" PRId64
                     ", which the server's watch has left out\n",
                     image->misfit_revision);
}

static void tell(struct making *self)
{
    const struct archive_image *image = &self->image;
    uint64_t behind =
        (uint64_t)(highest_revision(&self->reading.catalog) - archive_image_last_change(image));
    (void)printf("Snapshot saved at %s\n", self->output.path);
    (void)printf("Timeline %" PRIu32 ", revision %" PRId64 ": %" PRIu64 " keys and %zu leases\n",
                 self->goal.timeline->number, image->goal, image->key_count, image->leases.count);
    tell_lacks(self);
    (void)printf(
        "For clients with caches, such as Kubernetes, restore with --bump-revision %" PRIu64
        " --mark-compacted\n",
        behind + BUMP_MARGIN);
}

static int make(struct making *self, const char *path)
{
    err e = snapshot_output_open(&self->output, path, self->reading.arena);
    if (e.code)
        return ctl_fail(CTL_ERROR, "cannot open %s: %s", path,
                        err_is(e, ERR_USAGE) ? "not a plain file" : err_text(e));
    archive_image_init(&self->image, self->goal.revision);
    int code = build_image(self);
    if (!code)
        code = write_image(self);
    if (!code)
        tell(self);
    archive_image_done(&self->image);
    snapshot_output_done(&self->output);
    return code;
}

int backup_run_snapshot(struct ctl *ctl, const void *options_ptr, struct strings args)
{
    const struct snapshot_options *options = options_ptr;
    uint64_t ttl_ms;
    if (args.count != 2)
        return ctl_fail(CTL_BAD_ARGS, "snapshot expects two arguments <archive> <filename>");
    if (options->revision && *options->time)
        return ctl_fail(CTL_BAD_ARGS, "--rev and --time exclude each other");
    if (days_or_duration("--unknown-lease-ttl", options->lease_ttl, MS_PER_S, &ttl_ms))
        return CTL_BAD_ARGS;
    struct making self = {.unknown_ttl_s = (int64_t)(ttl_ms / MS_PER_S)};
    int code = reading_open(&self.reading, ctl, args.items[0]);
    if (!code)
        code = snapshot_goal_choose(&self.goal, &self.reading, options);
    if (!code)
        code = make(&self, args.items[1]);
    reading_done(&self.reading);
    return code;
}
