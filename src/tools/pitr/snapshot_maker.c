#include "pitr/snapshot_maker.h"

#include "pitr/snapshot_users.h"
#include "state/default_bump.h"
#include "tool/progress.h"

#include <inttypes.h>

static struct archive_timeline *timeline_of(struct snapshot_maker *self)
{
    struct archive_timeline *all = self->source.catalog.timelines;
    return all + (self->goal.timeline - all);
}

static bool leads_to_goal(const struct snapshot_maker *self, const struct archive_name *base)
{
    const struct snapshot_goal *goal = &self->goal;
    AUTO(archive_path_done)
    struct archive_path path = archive_timeline_path(goal->timeline, base->after, goal->revision);
    return path.reached >= goal->revision;
}

/* Sets *ret_has_base also after a failure. */
static err build_from(struct snapshot_maker *self, const struct archive_name *base,
                      bool *ret_has_base)
{
    struct archive *archive = &self->source.archive;
    const struct snapshot_goal *goal = &self->goal;
    AUTO(archive_path_done)
    struct archive_path path = archive_timeline_path(goal->timeline, base->after, goal->revision);
    archive_image_done(&self->image);
    archive_image_init(&self->image, goal->revision);
    progress_step("Reading the base");
    err e = archive_image_load(&self->image, archive, base, self->output.folder);
    *ret_has_base = err_ok(e);
    progress_step("Reading the changes");
    if (err_ok(e))
        e = archive_image_replay(&self->image, archive, &path, goal->until_ms);
    progress_end();
    return e;
}

/* Whether the changes that failed have a replacement. They may have been merged since the listing.
 * Or a merged object is damaged, and its originals are still there. */
static bool finds_other_changes(struct snapshot_maker *self, size_t base)
{
    struct archive *archive = &self->source.archive;
    struct archive_timeline *timeline = timeline_of(self);
    int64_t after = timeline->bases.items[base].after, goal = self->goal.revision;
    struct archive_head head;
    bool has_merged = false;
    if (archive_timeline_relist(timeline, archive, base).code)
        return false;
    for (size_t i = timeline->merged.count; i-- > 0;) {
        const struct archive_name *merged = &timeline->merged.items[i];
        if (merged->last <= after || merged->after >= goal)
            continue;
        has_merged = true;
        if (archive_is_unusable(archive_get_head(archive, merged, &head))) {
            (void)fprintf(stderr, "Warning: %s\n", archive->failure);
            archive_timeline_forget(timeline, merged->id);
        }
    }
    return has_merged && leads_to_goal(self, &timeline->bases.items[base]);
}

/* Takes the newest base that can be used. An older one does as well if its changes reach so far. */
static int build_image(struct snapshot_maker *self)
{
    struct archive *archive = &self->source.archive;
    struct archive_timeline *timeline = timeline_of(self);
    bool is_fallback = false;
    for (size_t i = timeline->bases.count; i-- > 0;) {
        const struct archive_name *base = &timeline->bases.items[i];
        bool has_base;
        if (base->last > self->goal.revision || base->time_ms > self->goal.until_ms)
            continue;
        if (i < timeline->first_base && archive_timeline_relist(timeline, archive, 0).code)
            return ctl_fail(CTL_ERROR, "%s", archive->failure);
        if (!leads_to_goal(self, base))
            continue;
        err e = build_from(self, base, &has_base);
        bool tries_another = archive_is_unusable(e) && !has_base && !self->refuses_older_base;
        if (archive_is_unusable(e) && has_base && finds_other_changes(self, i))
            e = build_from(self, base, &has_base);
        if (err_ok(e) && is_fallback)
            (void)fprintf(stderr, "Warning: took the older base of %s\n",
                          open_archive_time(&self->source, base->time_ms));
        self->lacks_space = err_is(e, ERR_DISK_FULL);
        if (!tries_another)
            return e.code ? ctl_fail(CTL_ERROR, "%s", archive->failure) : CTL_OK;
        (void)fprintf(stderr, "Warning: %s\n", archive->failure);
        is_fallback = true;
    }
    return ctl_fail(CTL_ERROR, "no intact base leads to revision %" PRId64, self->goal.revision);
}

/* The timeline that may reach a higher revision than the goal, apart from the base's jump; NULL.
 * A forced start keeps the cluster's ID. A timeline that is far ahead has had a jump of its own. */
static const struct archive_node *find_hidden(const struct snapshot_maker *self)
{
    const struct archive_graph *graph = &self->source.graph;
    const struct archive_jump jump = self->image.jump;
    const struct revision_span since = {jump.to, self->goal.revision};
    for (size_t i = graph->count; self->goal.is_unnamed && jump.to && i-- > 0;) {
        const struct archive_node *other = &graph->nodes[i];
        int64_t ahead = other->restorable_revision - jump.from;
        if (other->owner.cluster_id == self->goal.answer.timeline->owner.cluster_id &&
            revision_jump_may_hide_fall(other->restorable_revision, since) &&
            ahead > since.last - since.first && ahead < BUMP_JUMP_MIN)
            return other;
    }
    return NULL;
}

/* The graph cannot see where a forced start's jump began, and the base shows only a lower bound. So
 * the other timeline's last keys decide whether writes were lost. A key that was deleted after that
 * timeline's end looks like a lost one. Leaves the goal's image. */
static int check_jump(struct snapshot_maker *self)
{
    const struct archive_node *other = find_hidden(self);
    if (!other)
        return CTL_OK;
    const struct archive_jump jump = self->image.jump;
    const struct snapshot_goal own = self->goal;
    self->goal.timeline = open_archive_of(&self->source, other);
    self->goal.revision = other->restorable_revision;
    bool is_lossless = build_image(self) == CTL_OK && archive_image_precedes(&self->image, jump);
    self->goal = own;
    if (is_lossless)
        return build_image(self);
    return ctl_fail(CTL_ERROR,
                    "timeline %" PRIu32 " is the newest, but timeline %" PRIu32
                    " may hold writes that a recovery has lost: choose one with --timeline",
                    own.timeline->number, other->owner.timeline);
}

static err write_piece(void *ctx, struct bytes piece)
{
    struct snapshot_maker *self = ctx;
    uint64_t offset = self->written_bytes;
    self->written_bytes += piece.len;
    return io_bulk_write(&io_fs_real, &self->output.file, piece, offset);
}

static int write_image(struct snapshot_maker *self)
{
    int64_t revision;
    progress_step("Writing");
    err e = archive_image_write(&self->image, self->unknown_ttl_s, write_piece, self);
    if (err_ok(e))
        e = snapshot_output_check(&self->output, self->written_bytes, self->source.arena,
                                  &revision);
    if (err_ok(e))
        e = snapshot_output_publish(&self->output);
    progress_end();
    self->lacks_space = err_is(e, ERR_DISK_FULL);
    return e.code ? ctl_fail(CTL_ERROR, "cannot write %s: %s", self->output.path, err_text(e))
                  : CTL_OK;
}

int snapshot_maker_run(struct snapshot_maker *self, const char *path,
                       void (*report)(struct snapshot_maker *self))
{
    err e = snapshot_output_open(&self->output, path, self->source.arena);
    if (e.code)
        return ctl_fail(CTL_ERROR, "cannot open %s: %s", path,
                        err_is(e, ERR_USAGE) ? "not a plain file" : err_text(e));
    archive_image_init(&self->image, self->goal.revision);
    int code = build_image(self);
    if (!code)
        code = check_jump(self);
    if (!code)
        code = snapshot_users_choose(self);
    if (!code)
        code = write_image(self);
    if (!code && report)
        report(self);
    archive_image_done(&self->image);
    snapshot_output_done(&self->output);
    return code;
}
