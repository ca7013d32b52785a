#include "backup/snapshot_goal.h"

#include "archive/moment.h"
#include "backup/moment.h"
#include "base/log.h"
#include "base/units.h"

#include <inttypes.h>
#include <sys/param.h>

/* Within this time, an idle cluster's follower has noticed a later timeline and written a note. */
#define NOTICE_MS 60000

static bool is_allowed(const struct archive_timeline *timeline,
                       const struct snapshot_options *options)
{
    return options->timeline == 0 || options->timeline == timeline->number;
}

static int refuse_span(struct reading *reading, const struct archive_timeline *timeline,
                       const struct archive_span *span)
{
    const char *hole = reading_hole(reading, timeline, span);
    if (span == timeline->spans)
        return ctl_fail(CTL_ERROR, "%s", hole);
    return ctl_fail(CTL_ERROR, "%s. Revision %" PRId64 " is the last before them", hole,
                    span[-1].last);
}

static int choose_by_revision(struct snapshot_goal *self, struct reading *reading,
                              const struct snapshot_options *options)
{
    const struct archive_span *found = NULL;
    for (size_t i = 0; i < reading->catalog.count; i++) {
        const struct archive_timeline *timeline = &reading->catalog.timelines[i];
        const struct archive_span *span = archive_timeline_span(timeline, options->revision);
        if (!span || !is_allowed(timeline, options))
            continue;
        if (found)
            return ctl_fail(CTL_ERROR,
                            "timelines %" PRIu32 " and %" PRIu32 " both have a revision %" PRId64
                            ": choose one with --timeline",
                            self->timeline->number, timeline->number, options->revision);
        found = span;
        self->timeline = timeline;
    }
    if (!found)
        return ctl_fail(CTL_ERROR, "the archive has no revision %" PRId64 "; see etcd-backup list",
                        options->revision);
    self->revision = options->revision;
    return found->kind == ARCHIVE_SPAN_RESTORABLE ? CTL_OK
                                                  : refuse_span(reading, self->timeline, found);
}

/* The last timeline before this one that is of another cluster or history; NULL. One that its own
 * follower has left for this one, or that was undone before, does not count. With counts_copies,
 * any of the same history does: after copied or reverted disks, either may be the original's. */
static const struct archive_timeline *
other_cluster(struct reading *reading, const struct archive_timeline *timeline, bool counts_copies)
{
    struct archive_root_row own = reading_owner(reading, timeline);
    const uint64_t begun_ms = timeline->first_ms;
    while (timeline > reading->catalog.timelines) {
        const struct archive_root_row earlier = reading_owner(reading, --timeline);
        if (timeline->undone_ms && timeline->undone_ms <= begun_ms)
            continue;
        bool differs = archive_owners_differ(earlier, own);
        bool is_copy =
            counts_copies && !differs && own.history_id && earlier.history_id == own.history_id;
        if (!is_copy && (!differs || earlier.timeline == own.predecessor))
            own = earlier;
        else if (timeline->span_count)
            return timeline;
    }
    return NULL;
}

int snapshot_goal_choose_timeline(struct snapshot_goal *self, struct reading *reading,
                                  int64_t number)
{
    const struct archive_catalog *catalog = &reading->catalog;
    const struct archive_timeline *named = archive_catalog_find(catalog, number);
    if (named && named->span_count)
        self->timeline = named;
    if (number || !(self->timeline = archive_catalog_timeline_at(catalog, self->until_ms)))
        return CTL_OK;
    const struct archive_timeline *rival =
        archive_catalog_rival(catalog, self->timeline, self->until_ms);
    const struct archive_timeline *other = other_cluster(reading, self->timeline, true);
    /* A damaged object also splits one history, so a possible copy only gets the warning. */
    if (!rival && archive_now_ms() < self->timeline->first_ms + NOTICE_MS)
        rival = other_cluster(reading, self->timeline, false);
    if (rival)
        return ctl_fail(CTL_ERROR,
                        "%s and %s may both cover that moment: choose one with --timeline [%s]",
                        reading_timeline(reading, rival), reading_timeline(reading, self->timeline),
                        PROBLEM_ID("archive-timeline"));
    if (other)
        (void)fprintf(stderr, "Warning: this is %s. The archive also has %s, which ends at %s.\n",
                      reading_timeline(reading, self->timeline), reading_timeline(reading, other),
                      reading_time(reading, other->last_ms));
    return CTL_OK;
}

/* A cluster that was restored to an earlier revision does not. */
static bool begins_after(struct reading *reading, const struct archive_timeline *timeline,
                         const struct archive_timeline *earlier)
{
    const struct archive_name start = {timeline->number, ARCHIVE_START};
    struct archive_head head;
    return archive_get_head(&reading->archive, &start, &head).code ||
           head.position.revision >= earlier->spans[earlier->span_count - 1].last;
}

/* The timeline that the cluster had left again by `until_ms`; NULL. It is later than the goal's if
 * the archiver went back to the old timeline, and earlier if the archiver began a new one. */
static const struct archive_timeline *find_undone(const struct snapshot_goal *self,
                                                  struct reading *reading)
{
    const struct archive_catalog *catalog = &reading->catalog;
    const struct archive_timeline *other, *between = NULL;
    for (other = catalog->timelines + catalog->count - 1; other > self->timeline; other--)
        if (other->undone_ms && other->undone_ms <= self->until_ms)
            return other;
    const struct archive_root_row own = reading_owner(reading, self->timeline);
    while (other > catalog->timelines) {
        if (!(--other)->span_count)
            continue;
        /* A history ID that is not known, as with etcd, differs from none. */
        const struct archive_root_row earlier = reading_owner(reading, other);
        if (archive_owners_differ(earlier, own))
            between = between ? between : other;
        else if (between && archive_owners_differ(earlier, reading_owner(reading, between)) &&
                 begins_after(reading, self->timeline, other))
            return between;
    }
    return NULL;
}

static void warn_of_return(struct reading *reading, const struct archive_timeline *timeline,
                           const struct archive_timeline *undone)
{
    (void)fprintf(stderr,
                  "Warning: %s continues the data that %s had replaced. Unless you have undone "
                  "that restore, the archiver follows a replaced host.\n",
                  reading_timeline(reading, timeline), reading_timeline(reading, undone));
}

void snapshot_goal_warn_of_return(const struct snapshot_goal *self, struct reading *reading)
{
    const struct archive_timeline *undone = find_undone(self, reading);
    if (undone)
        warn_of_return(reading, self->timeline, undone);
}

/* Scripts rely on getting the newest timeline, so a return in that one only gets the warning. */
static int check_return(const struct snapshot_goal *self, struct reading *reading)
{
    const struct archive_timeline *undone = find_undone(self, reading);
    if (!undone)
        return CTL_OK;
    if (undone < self->timeline) {
        warn_of_return(reading, self->timeline, undone);
        return CTL_OK;
    }
    return ctl_fail(CTL_ERROR,
                    "%s continues the data that %s had replaced. Either that restore was undone, "
                    "or a replaced host has woken up: choose one with --timeline [%s]",
                    reading_timeline(reading, self->timeline), reading_timeline(reading, undone),
                    PROBLEM_ID("archive-timeline"));
}

static void warn_of_end(struct reading *reading, const struct archive_span *span)
{
    (void)fprintf(stderr,
                  "Warning: the timeline ends at %s. If the cluster changed after that, the "
                  "snapshot lacks those changes.\n",
                  reading_time(reading, span->last_ms));
}

static bool is_past(const struct snapshot_goal *self, const struct archive_span *span)
{
    return self->revision == span->last && self->until_ms > span->last_ms;
}

const struct archive_span *snapshot_goal_span(const struct snapshot_goal *self)
{
    const struct archive_timeline *timeline = self->timeline;
    const struct archive_span *span = archive_timeline_span(timeline, self->revision);
    if (!span || (span == timeline->spans && self->until_ms < span->first_ms))
        return NULL;
    if (span->kind != ARCHIVE_SPAN_RESTORABLE)
        return span;
    if (self->until_ms < span->first_ms)
        return span - 1;
    return is_past(self, span) && span + 1 < timeline->spans + timeline->span_count ? span + 1
                                                                                    : span;
}

static int choose_by_time(struct snapshot_goal *self, struct reading *reading,
                          const struct snapshot_options *options)
{
    if (snapshot_goal_choose_timeline(self, reading, options->timeline))
        return CTL_ERROR;
    const struct archive_timeline *timeline = self->timeline;
    if (timeline && !options->timeline && check_return(self, reading))
        return CTL_ERROR;
    struct archive_moment moment = {0};
    if (timeline && archive_moment_find(timeline, &reading->archive, self->until_ms, &moment).code)
        return ctl_fail(CTL_ERROR, "%s", reading->archive.failure);
    if (moment.low && moment.low < moment.high)
        return ctl_fail(
            CTL_ERROR,
            "a clock was wrong around that time, so it means some revision from %" PRId64
            " to %" PRId64 ": choose one with --rev",
            moment.low, moment.high);
    self->revision = moment.low;
    const struct archive_span *span = timeline ? snapshot_goal_span(self) : NULL;
    if (!span)
        return ctl_fail(CTL_ERROR, "the archive begins after that time; see etcd-backup list");
    if (span->kind != ARCHIVE_SPAN_RESTORABLE ||
        span != archive_timeline_span(timeline, self->revision))
        return refuse_span(reading, timeline, span);
    if (is_past(self, span))
        warn_of_end(reading, span);
    if (moment.dispute_ms)
        (void)fprintf(
            stderr,
            "Warning: the archivers' clocks differed by %" PRIu64
            " seconds, and this snapshot follows the earlier one. "
            "If that clock was behind, the snapshot is too new: use --time %s instead.\n",
            (moment.dispute_ms + MS_PER_S / 2) / MS_PER_S,
            reading_time(reading, self->until_ms - MIN(moment.dispute_ms, self->until_ms)));
    if (moment.next_is_late)
        (void)fputs(
            "Warning: the next changes arrived late. The snapshot lacks them, although "
            "some may have been made before that time.\n",
            stderr);
    return CTL_OK;
}

/* When another timeline took its place; 0: none has. */
static uint64_t replaced_ms(const struct archive_catalog *catalog,
                            const struct archive_timeline *timeline)
{
    if (timeline->undone_ms)
        return timeline->undone_ms;
    while (++timeline < catalog->timelines + catalog->count)
        if (timeline->span_count && !timeline->undone_ms)
            return timeline->first_ms;
    return 0;
}

/* After a wrong restore, the newest timeline holds only that mistake. */
static void name_replaced(struct reading *reading, const struct archive_timeline *chosen)
{
    for (size_t i = reading->catalog.count; i-- > 0;) {
        const struct archive_timeline *other = &reading->catalog.timelines[i];
        const struct archive_span *span = archive_timeline_newest(other);
        uint64_t at_ms = replaced_ms(&reading->catalog, other);
        if (other == chosen || !span ||
            at_ms <= archive_root_kept_from_ms(&reading->root, other->number, archive_now_ms()))
            continue;
        (void)fprintf(stderr,
                      "Warning: timeline %" PRIu32
                      " was replaced at %s, as happens in a restore. "
                      "For the data from before, up to revision %" PRId64
                      ", use --timeline=%" PRIu32 "\n",
                      other->number, reading_time(reading, at_ms), span->last, other->number);
    }
}

static int choose_newest(struct snapshot_goal *self, struct reading *reading,
                         const struct snapshot_options *options)
{
    if (snapshot_goal_choose_timeline(self, reading, options->timeline))
        return CTL_ERROR;
    const struct archive_timeline *timeline = self->timeline;
    if (!timeline)
        return ctl_fail(CTL_ERROR, "there is nothing to restore; see etcd-backup list");
    if (!options->timeline) {
        name_replaced(reading, timeline);
        if (check_return(self, reading))
            return CTL_ERROR;
    }
    const struct archive_span *span = archive_timeline_newest(timeline);
    const struct archive_span *last = &timeline->spans[timeline->span_count - 1];
    if (span != last)
        return refuse_span(reading, timeline, last);
    /* A cluster that has lost its data is archived like any other. */
    for (size_t i = 0; i < reading->catalog.count; i++) {
        const struct archive_timeline *other = &reading->catalog.timelines[i];
        const struct archive_span *its = archive_timeline_newest(other);
        if (is_allowed(other, options) && its && its->last > span->last)
            return ctl_fail(CTL_ERROR,
                            "timeline %" PRIu32 " is the newest, but timeline %" PRIu32
                            " reaches a higher revision: choose one with --timeline",
                            timeline->number, other->number);
    }
    self->revision = span->last;
    warn_of_end(reading, span);
    return CTL_OK;
}

int snapshot_goal_choose(struct snapshot_goal *self, struct reading *reading,
                         const struct snapshot_options *options)
{
    if (options->revision)
        return choose_by_revision(self, reading, options);
    return strcmp(options->time, MOMENT_LATEST) != 0 ? choose_by_time(self, reading, options)
                                                     : choose_newest(self, reading, options);
}
