#include "drill/past.h"

#include "archive/moment.h"
#include "archive/past.h"
#include "base/seed.h"
#include "pitr/snapshot_maker.h"

#include <inttypes.h>
#include <sys/param.h>

/* Pruning or the sweep may delete what the first attempt has listed. */
#define ATTEMPTS 2

/* Sets the drill's moment, unless it has one that is still due. */
static err choose_moment(struct drill_notes *notes, struct archive *archive, uint32_t *ret_timeline)
{
    AUTO(archive_past_done) struct archive_past past = {0};
    AUTO(archive_root_done) struct archive_root root = {0};
    TRY(archive_open(archive));
    if (archive_root_load(&root, archive).code) /* a restore does not need it */
        root.count = 0;
    TRY(archive_past_load(&past, archive, &root, notes->timeline));
    uint64_t now_ms = archive_now_ms(), from_ms = now_ms;
    for (size_t i = 0; i < past.count; i++) {
        TRY(archive_period_check(&past.periods[i], archive));
        from_ms = MIN(from_ms, past.periods[i].from_ms);
    }
    if (notes->moment_ms < from_ms || notes->moment_ms > now_ms)
        notes->moment_ms = from_ms + seed_new() % (now_ms - from_ms + 1);
    *ret_timeline = notes->timeline;
    for (size_t i = past.count; i-- > 0;)
        if (past.periods[i].from_ms <= notes->moment_ms)
            *ret_timeline = past.periods[i].timeline;
    return OK;
}

static int pass_over(const char *why)
{
    (void)fprintf(stderr, "Skipped it, because %s\n", why);
    return CTL_OK;
}

static int restore(struct snapshot_maker *maker, uint32_t number, const char *snapshot)
{
    struct open_archive *source = &maker->source;
    struct snapshot_goal *goal = &maker->goal;
    struct archive_moment moment;
    (void)fprintf(stderr, "Restoring the older moment %s\n",
                  open_archive_time(source, goal->until_ms));
    if (snapshot_goal_choose_timeline(goal, source, number) || !goal->timeline ||
        !goal->timeline->bases.count)
        return ctl_fail(CTL_ERROR, "timeline %" PRIu32 " has no base", number);
    if (archive_moment_find(goal->timeline, &source->archive, goal->until_ms, &moment).code)
        return ctl_fail(CTL_ERROR, "%s", source->archive.failure);
    const struct archive_name *oldest = goal->timeline->bases.items;
    if (moment.low < moment.high)
        return pass_over("a clock was wrong then");
    if (goal->until_ms < oldest->time_ms || moment.low < oldest->last)
        return pass_over("it lies before the oldest base now");
    goal->revision = moment.low;
    const struct archive_span *span = snapshot_goal_span(goal);
    if (!span)
        return ctl_fail(CTL_ERROR, "the changes that its base needs are missing");
    if (span->kind == ARCHIVE_SPAN_GAP)
        return pass_over("it lies in a recorded gap");
    if (span->kind != ARCHIVE_SPAN_RESTORABLE)
        return ctl_fail(CTL_ERROR, "%s", open_archive_hole(source, goal->timeline, span));
    /* Only the revision of the next base is missing, so no span stands for the hole. */
    if (span != archive_timeline_span(goal->timeline, goal->revision))
        return pass_over("no revision is known for it");
    int code = snapshot_maker_run(maker, snapshot, NULL);
    if (!code)
        (void)fprintf(stderr, "Restored it as revision %" PRId64 " of timeline %" PRIu32 "\n",
                      goal->revision, number);
    return code;
}

static enum follow_drill_outcome attempt(const struct drill *drill, const char *snapshot,
                                         unsigned readers_max)
{
    AUTO(archive_done) struct archive archive;
    archive_init(&archive, drill->place, &(struct objects_settings){0});
    uint32_t timeline;
    if (choose_moment(drill->notes, &archive, &timeline).code) {
        (void)ctl_fail(CTL_ERROR, "%s", archive.failure);
        return FOLLOW_DRILL_FAILED;
    }
    struct snapshot_maker maker = {
        .goal.until_ms = drill->notes->moment_ms, .unknown_ttl_s = 1, .keeps_old_users = true};
    int code = open_archive_init(&maker.source, drill->ctl, drill->place,
                                 (struct archive_horizon){INT64_MAX, maker.goal.until_ms});
    maker.source.archive.readers = MIN(maker.source.archive.readers, readers_max);
    if (!code)
        code = restore(&maker, timeline, snapshot);
    open_archive_done(&maker.source);
    if (maker.lacks_space)
        return FOLLOW_DRILL_SKIPPED;
    return code ? FOLLOW_DRILL_FAILED : FOLLOW_DRILL_PASSED;
}

enum follow_drill_outcome drill_past_run(const struct drill *drill, const char *snapshot,
                                         unsigned readers_max)
{
    enum follow_drill_outcome outcome = FOLLOW_DRILL_FAILED;
    for (unsigned i = 0; i < ATTEMPTS && outcome == FOLLOW_DRILL_FAILED; i++)
        outcome = attempt(drill, snapshot, readers_max);
    return outcome;
}
