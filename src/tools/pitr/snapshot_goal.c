#include "pitr/snapshot_goal.h"

#include "archive/moment.h"
#include "base/log.h"
#include "base/units.h"

#include <inttypes.h>
#include <sys/param.h>

static bool is_allowed(const struct archive_timeline *timeline,
                       const struct snapshot_request *request)
{
    return request->timeline == 0 || request->timeline == timeline->number;
}

static int refuse_span(struct open_archive *source, const struct archive_timeline *timeline,
                       const struct archive_span *span)
{
    const char *hole = open_archive_hole(source, timeline, span);
    if (span == timeline->spans)
        return ctl_fail(CTL_ERROR, "%s", hole);
    return ctl_fail(CTL_ERROR, "%s. Revision %" PRId64 " is the last before them", hole,
                    span[-1].last);
}

static int choose_by_revision(struct snapshot_goal *self, struct open_archive *source,
                              const struct snapshot_request *request)
{
    const struct archive_span *found = NULL;
    for (size_t i = 0; i < source->catalog.count; i++) {
        const struct archive_timeline *timeline = &source->catalog.timelines[i];
        const struct archive_span *span = archive_timeline_span(timeline, request->revision);
        if (!span || !is_allowed(timeline, request))
            continue;
        if (found)
            return ctl_fail(CTL_ERROR,
                            "timelines %" PRIu32 " and %" PRIu32 " both have a revision %" PRId64
                            ": choose one with --timeline",
                            self->timeline->number, timeline->number, request->revision);
        found = span;
        self->timeline = timeline;
    }
    if (!found)
        return ctl_fail(CTL_ERROR, "the archive has no revision %" PRId64 "; see etcd-backup list",
                        request->revision);
    self->revision = request->revision;
    return found->kind == ARCHIVE_SPAN_RESTORABLE ? CTL_OK
                                                  : refuse_span(source, self->timeline, found);
}

static const char *name_of(struct open_archive *source, const struct archive_node *node)
{
    return open_archive_timeline(source, open_archive_of(source, node));
}

/* A line for each candidate, with the flags that take it. */
static const char *candidates_of(const struct snapshot_goal *self, struct open_archive *source)
{
    const char *text = "";
    for (size_t i = 0; i < source->graph.count; i++) {
        const struct archive_node *node = &source->graph.nodes[i];
        const struct archive_timeline *timeline = open_archive_of(source, node);
        const struct archive_span *span = timeline->spans;
        if (!timeline->span_count || !archive_answer_allows(&self->answer, node, self->until_ms))
            continue;
        text = arena_printf(source->arena, "%s\n  --timeline=%" PRIu32, text, timeline->number);
        if (timeline->bases.count && self->until_ms < timeline->bases.items[0].time_ms)
            text = arena_printf(source->arena,
                                "%s --rev=%" PRId64 " in place of --time: its oldest state, of %s",
                                text, span->first, open_archive_time(source, span->first_ms));
        else if (node->last_ms < self->until_ms)
            text = arena_printf(source->arena, "%s: last seen at %s", text,
                                open_archive_time(source, node->last_ms));
        else
            text = arena_printf(source->arena, "%s: its state at that time", text);
    }
    return text;
}

int snapshot_goal_choose_timeline(struct snapshot_goal *self, struct open_archive *source,
                                  int64_t number)
{
    const struct archive_answer *answer = &self->answer;
    if (number) {
        const struct archive_timeline *named = archive_catalog_find(&source->catalog, number);
        self->timeline = named && named->span_count ? named : NULL;
        return CTL_OK;
    }
    if (open_archive_ask(source, self->until_ms, &self->answer))
        return CTL_ERROR;
    if (!answer->timeline)
        return CTL_OK;
    self->timeline = open_archive_of(source, answer->timeline);
    if (answer->doubt != ARCHIVE_SURE && answer->doubt != ARCHIVE_RETURNED)
        return ctl_fail(CTL_ERROR,
                        "%s and %s may both cover that moment: choose one with --timeline [%s]%s",
                        name_of(source, answer->other), name_of(source, answer->timeline),
                        PROBLEM_ID("archive-timeline"), candidates_of(self, source));
    if (answer->stranger)
        (void)fprintf(stderr, "Warning: this is %s. The archive also has %s, which ends at %s.\n",
                      name_of(source, answer->timeline), name_of(source, answer->stranger),
                      open_archive_time(source, answer->stranger->last_ms));
    return CTL_OK;
}

void snapshot_goal_warn_of_return(const struct archive_answer *answer, struct open_archive *source)
{
    if (answer->undone)
        (void)fprintf(stderr,
                      "Warning: %s continues the data that %s had replaced. Unless you have undone "
                      "that restore, the archiver follows a replaced host.\n",
                      name_of(source, answer->timeline), name_of(source, answer->undone));
}

static int check_return(const struct snapshot_goal *self, struct open_archive *source)
{
    const struct archive_answer *answer = &self->answer;
    if (answer->doubt == ARCHIVE_RETURNED)
        return ctl_fail(
            CTL_ERROR,
            "%s continues the data that %s had replaced. Either that restore was undone, "
            "or a replaced host has woken up: choose one with --timeline [%s]%s",
            name_of(source, answer->timeline), name_of(source, answer->other),
            PROBLEM_ID("archive-timeline"), candidates_of(self, source));
    snapshot_goal_warn_of_return(answer, source);
    return CTL_OK;
}

static void warn_of_end(struct open_archive *source, const struct archive_span *span)
{
    (void)fprintf(stderr,
                  "Warning: the timeline ends at %s. If the cluster changed after that, the "
                  "snapshot lacks those changes.\n",
                  open_archive_time(source, span->last_ms));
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

static int choose_by_time(struct snapshot_goal *self, struct open_archive *source,
                          const struct snapshot_request *request)
{
    if (snapshot_goal_choose_timeline(self, source, request->timeline))
        return CTL_ERROR;
    const struct archive_timeline *timeline = self->timeline;
    if (check_return(self, source))
        return CTL_ERROR;
    struct archive_moment moment = {0};
    if (timeline && archive_moment_find(timeline, &source->archive, self->until_ms, &moment).code)
        return ctl_fail(CTL_ERROR, "%s", source->archive.failure);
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
        return refuse_span(source, timeline, span);
    if (is_past(self, span))
        warn_of_end(source, span);
    if (moment.dispute_ms)
        (void)fprintf(
            stderr,
            "Warning: the archivers' clocks differed by %" PRIu64
            " seconds, and this snapshot follows the earlier one. "
            "If that clock was behind, the snapshot is too new: use --time %s instead.\n",
            (moment.dispute_ms + MS_PER_S / 2) / MS_PER_S,
            open_archive_time(source, self->until_ms - MIN(moment.dispute_ms, self->until_ms)));
    if (moment.next_is_late)
        (void)fputs(
            "Warning: the next changes arrived late. The snapshot lacks them, although "
            "some may have been made before that time.\n",
            stderr);
    return CTL_OK;
}

/* After a wrong restore, the newest timeline holds only that mistake. */
static void name_replaced(struct open_archive *source, const struct archive_node *chosen)
{
    for (size_t i = source->graph.count; i-- > 0;) {
        const struct archive_node *other = &source->graph.nodes[i];
        if (other == chosen || !other->restorable_revision ||
            other->replaced_ms <= other->kept_from_ms)
            continue;
        (void)fprintf(stderr,
                      "Warning: timeline %" PRIu32
                      " was replaced at %s, as happens in a restore. "
                      "For the data from before, up to revision %" PRId64
                      ", use --timeline=%" PRIu32 "\n",
                      other->owner.timeline, open_archive_time(source, other->replaced_ms),
                      other->restorable_revision, other->owner.timeline);
    }
}

static int choose_newest(struct snapshot_goal *self, struct open_archive *source,
                         const struct snapshot_request *request)
{
    if (snapshot_goal_choose_timeline(self, source, request->timeline))
        return CTL_ERROR;
    const struct archive_timeline *timeline = self->timeline;
    if (!timeline)
        return ctl_fail(CTL_ERROR, "there is nothing to restore; see etcd-backup list");
    name_replaced(source, self->answer.timeline);
    if (check_return(self, source))
        return CTL_ERROR;
    const struct archive_span *span = archive_timeline_newest(timeline);
    const struct archive_span *last = &timeline->spans[timeline->span_count - 1];
    if (span != last)
        return refuse_span(source, timeline, last);
    if (self->answer.higher)
        return ctl_fail(CTL_ERROR,
                        "timeline %" PRIu32 " is the newest, but timeline %" PRIu32
                        " reaches a higher revision%s: choose one with --timeline",
                        timeline->number, self->answer.higher->owner.timeline,
                        self->answer.higher->restorable_revision > span->last
                            ? ""
                            : ", apart from a restore's bump");
    self->revision = span->last;
    self->is_unnamed = !request->timeline;
    warn_of_end(source, span);
    return CTL_OK;
}

int snapshot_goal_choose(struct snapshot_goal *self, struct open_archive *source,
                         const struct snapshot_request *request)
{
    if (request->revision)
        return choose_by_revision(self, source, request);
    return self->until_ms != UINT64_MAX ? choose_by_time(self, source, request)
                                        : choose_newest(self, source, request);
}
