#include "archive/catalog.h"

#include "base/array.h"
#include "base/clock.h"

#include <sys/param.h>

#define LEAD_SHARE 8 /* of the revisions between two bases; three hours, as a rule */
/* So many names in a row include every archiver's. A merged name counts as half of them. */
#define TRAIL_NAMES 64

/* ── Paths ──────────────────────────────────────────────────────────────────────────────────── */

/* It takes no object that a merged one replaces, because an archiver may be deleting those. */
struct archive_path archive_timeline_path(const struct archive_timeline *self, int64_t after,
                                          int64_t goal)
{
    struct archive_path path = archive_path_begin(after, goal);
    for (size_t i = archive_names_seek(&self->changes, after); i < self->changes.count; i++) {
        const struct archive_name *name = &self->changes.items[i];
        const struct archive_name *merged = archive_names_at(&self->merged, path.reached + 1);
        bool is_replaced = merged && merged->id != name->id && name->last > merged->after;
        if (!is_replaced && archive_path_offer(&path, name).code)
            break;
    }
    return path;
}

/* The first name that holds the revision; NULL. */
static const struct archive_name *holder_of(const struct archive_names *names, int64_t revision)
{
    for (size_t i = archive_names_seek(names, revision); i < names->count; i++)
        if (names->items[i].after < revision)
            return &names->items[i];
    return NULL;
}

/* ── Spans ──────────────────────────────────────────────────────────────────────────────────── */

static void span_add(struct archive_timeline *self, struct archive_span span)
{
    self->spans = array_grow(self->spans, self->span_count, &self->span_cap, sizeof(span));
    self->spans[self->span_count++] = span;
}

/* From the end of the last span, which can be restored, up to `last`. */
static void span_add_hole(struct archive_timeline *self, int64_t last, uint64_t last_ms)
{
    const struct archive_span *before = &self->spans[self->span_count - 1];
    int64_t first = before->last + 1;
    if (first > last)
        return;
    enum archive_span_kind kind =
        holder_of(&self->gaps, first) ? ARCHIVE_SPAN_GAP : ARCHIVE_SPAN_MISSING;
    span_add(self, (struct archive_span){kind, first, last, before->last_ms, last_ms});
}

static void span_add_from(struct archive_timeline *self, const struct archive_name *base)
{
    struct archive_span *before = self->span_count ? &self->spans[self->span_count - 1] : NULL;
    if (before && base->last <= before->last) {
        if (base->last == before->last && base->time_ms > before->last_ms)
            before->last_ms = base->time_ms;
        return;
    }
    AUTO(archive_path_done)
    struct archive_path path = archive_timeline_path(self, base->after, INT64_MAX);
    if (path.reached < base->last)
        return;
    uint64_t last_ms = path.names.count ? path.names.items[path.names.count - 1].time_ms : 0;
    if (before)
        span_add_hole(self, base->last - 1, base->time_ms);
    span_add(self,
             (struct archive_span){ARCHIVE_SPAN_RESTORABLE, base->last, path.reached, base->time_ms,
                                   last_ms > base->time_ms ? last_ms : base->time_ms});
}

static void find_spans(struct archive_timeline *self)
{
    const struct archive_names *const all[] = {&self->bases, &self->changes, &self->gaps};
    const struct archive_name *first = NULL, *last = NULL;
    for (size_t i = 0; i < COUNT(all); i++) {
        if (all[i]->count == 0)
            continue;
        const struct archive_name *low = all[i]->items, *high = low + all[i]->count - 1;
        first = first && first->after <= low->after ? first : low;
        last = last && last->last > high->last ? last : high;
        for (const struct archive_name *name = low; name <= high; name++) {
            if (!self->first_ms || name->time_ms < self->first_ms)
                self->first_ms = name->time_ms;
            self->last_ms = name->time_ms > self->last_ms ? name->time_ms : self->last_ms;
        }
    }
    self->span_count = 0;
    if (!first)
        return;
    if (self->is_cut)
        last = &self->changes.items[self->changes.count - 1];
    for (size_t i = self->first_base;
         i < self->bases.count && self->bases.items[i].last <= last->last; i++)
        span_add_from(self, &self->bases.items[i]);
    if (self->span_count)
        span_add_hole(self, last->last, last->time_ms);
    else
        span_add(self, (struct archive_span){ARCHIVE_SPAN_NO_BASE, first->after, last->last,
                                             first->time_ms, last->time_ms});
}

const struct archive_span *archive_timeline_span(const struct archive_timeline *self,
                                                 int64_t revision)
{
    for (size_t i = 0; i < self->span_count; i++)
        if (self->spans[i].first <= revision && revision <= self->spans[i].last)
            return &self->spans[i];
    return NULL;
}

static const struct archive_span *last_of_kind(const struct archive_timeline *self,
                                               enum archive_span_kind kind)
{
    for (size_t i = self->span_count; i-- > 0;)
        if (self->spans[i].kind == kind)
            return &self->spans[i];
    return NULL;
}

const struct archive_span *archive_timeline_newest(const struct archive_timeline *self)
{
    return last_of_kind(self, ARCHIVE_SPAN_RESTORABLE);
}

bool archive_timeline_has_fall(const struct archive_timeline *self)
{
    AUTO(archive_times_done) struct archive_times times = {0};
    archive_times_add_all(&times, &self->gaps, &self->changes, &self->bases);
    return archive_times_take_fall(&times, times.count) != 0;
}

/* ── Loading ────────────────────────────────────────────────────────────────────────────────── */

/* The base from which a restore to the horizon begins, or an earlier one if times fall. */
static size_t base_before(const struct archive_names *bases, struct archive_horizon horizon)
{
    bool is_by_time = horizon.time_ms != UINT64_MAX;
    size_t first = 0;
    for (size_t i = 1; i < bases->count; i++) {
        if (bases->items[i].last > horizon.revision || bases->items[i].time_ms > horizon.time_ms)
            break;
        if (is_by_time && bases->items[i].time_ms < bases->items[i - 1].time_ms)
            break;
        first = i;
    }
    return first;
}

static void find_merged(struct archive_timeline *self)
{
    self->merged.count = 0;
    for (size_t i = 0; i < self->changes.count; i++)
        if (archive_name_is_merged(&self->changes.items[i]))
            archive_names_add(&self->merged, &self->changes.items[i]);
}

static int64_t first_needed_revision(const struct archive_timeline *self)
{
    int64_t first = INT64_MAX;
    for (size_t i = self->first_base; i < self->bases.count; i++)
        first = MIN(first, self->bases.items[i].after);
    return first;
}

static bool begins_at_first_base(const struct archive_timeline *self)
{
    return self->spans[0].kind == ARCHIVE_SPAN_RESTORABLE &&
           self->spans[0].first == self->bases.items[self->first_base].last;
}

static err list_changes(struct archive_timeline *self, struct archive *archive, int64_t last)
{
    int64_t from = self->first_base ? first_needed_revision(self) : 0;
    self->changes.count = 0;
    TRY(archive_list_from(archive, self->number, ARCHIVE_CHANGES, from, &self->changes));
    while (self->changes.count && self->changes.items[self->changes.count - 1].last > last)
        self->changes.count--;
    find_merged(self);
    return OK;
}

/* The changes between the two bases around a horizon, and a few more on both sides. */
struct stretch {
    struct archive_timeline *timeline;
    int64_t from, until; /* INT64_MAX: there is no later base */
    uint64_t time_ms;    /* 0: the horizon is a revision */
    size_t trail;        /* names in a row that lie past both `until` and that time */
};

static err stretch_add(void *stretch, const struct archive_name *name)
{
    struct stretch *self = stretch;
    archive_names_add(&self->timeline->changes, name);
    if (name->last <= self->until || name->time_ms <= self->time_ms)
        self->trail = 0;
    else
        self->trail += archive_name_is_merged(name) ? TRAIL_NAMES / 2 : 1;
    self->timeline->is_cut = self->trail >= TRAIL_NAMES;
    return self->timeline->is_cut ? ARCHIVE_ENOUGH : OK;
}

static err stretch_list(struct stretch *self, struct archive *archive)
{
    struct archive_timeline *timeline = self->timeline;
    timeline->changes.count = self->trail = 0;
    timeline->is_cut = false;
    if (self->until == INT64_MAX)
        return archive_list_from(archive, timeline->number, ARCHIVE_CHANGES, self->from,
                                 &timeline->changes);
    return archive_walk_stretch(archive, timeline->number, self->from, self->until,
                                (self->until - self->from) / 2, stretch_add, self);
}

/* A clock that was set back causes a base, and then shows only in the changes before that base. So
 * the stretch of a moment begins at least an hour before its base, or at the base before. */
static err stretch_list_with_lead(struct stretch *self, struct archive *archive)
{
    const struct archive_names *changes = &self->timeline->changes;
    const struct archive_name *base = &self->timeline->bases.items[self->timeline->first_base];
    int64_t earliest = MIN(self->from, base[-1].after);
    self->from -= (self->from - earliest) / LEAD_SHARE;
    TRY(stretch_list(self, archive));
    if (changes->count && changes->items[0].time_ms + ARCHIVE_HOUR_MS < base->time_ms)
        return OK;
    self->from = earliest;
    return stretch_list(self, archive);
}

/* 0 if it cannot be read. */
static int64_t start_revision(const struct archive_timeline *self, struct archive *archive)
{
    const struct archive_name start = {self->number, ARCHIVE_START};
    struct archive_head head;
    return archive_get_head(archive, &start, &head).code ? 0 : MAX(head.position.revision, 0);
}

/* Fails also: ERR_AGAIN if the stretch leaves any doubt. */
static err load_stretch(struct archive_timeline *self, struct archive *archive,
                        struct archive_horizon horizon)
{
    bool is_by_time = horizon.time_ms != UINT64_MAX;
    struct stretch stretch = {self, .until = INT64_MAX,
                              .time_ms = is_by_time ? horizon.time_ms : 0};
    for (size_t i = self->bases.count; i-- > 0;) {
        const struct archive_name *base = &self->bases.items[i];
        if (base->last <= horizon.revision && base->time_ms <= horizon.time_ms)
            break;
        stretch.until = base->last;
    }
    /* The first base may have come late, so only the changes before it can tell. */
    bool may_precede_timeline = self->number > 1 && horizon.time_ms < self->bases.items[0].time_ms;
    /* Among merged names, a base that is dated up to an hour too early shows no fall. */
    if (is_by_time)
        horizon.time_ms -= MIN(horizon.time_ms, ARCHIVE_HOUR_MS);
    self->first_base = base_before(&self->bases, horizon);
    stretch.from = first_needed_revision(self);
    if (may_precede_timeline) {
        int64_t start = start_revision(self, archive);
        stretch.from = MIN(stretch.from, start);
    }
    TRY(is_by_time && self->first_base ? stretch_list_with_lead(&stretch, archive)
                                       : stretch_list(&stretch, archive));
    TRY(archive_list(archive, self->number, ARCHIVE_GAP, &self->gaps));
    find_merged(self);
    find_spans(self);
    bool has_doubt = !begins_at_first_base(self) || last_of_kind(self, ARCHIVE_SPAN_MISSING) ||
                     (is_by_time && archive_timeline_has_fall(self));
    return has_doubt ? ERR_AGAIN : OK;
}

bool archive_base_was_pruned(struct archive *archive, const struct archive_name *base,
                             struct archive_names *bases)
{
    struct archive_head head;
    if (!err_is(archive_get_head(archive, base, &head), ERR_NOT_FOUND))
        return false;
    uint64_t since_ms = clock_mono_ms();
    bool has_older;
    do {
        bases->count = 0;
        if (archive_list(archive, base->timeline, ARCHIVE_BASE, bases).code)
            return false;
        has_older = false;
        for (size_t i = 0; i < bases->count; i++)
            has_older |= bases->items[i].id == base->id || bases->items[i].last < base->last;
    } while (has_older && objects_await_listing(archive->objects, since_ms));
    return bases->count && !has_older;
}

/* A base that was listed before a pruning has a hole behind it. */
static void drop_pruned_bases(struct archive_timeline *self, struct archive *archive)
{
    AUTO(archive_names_done) struct archive_names left = {0};
    if (self->bases.count < 2 || !archive_base_was_pruned(archive, self->bases.items, &left))
        return;
    size_t count = 0;
    while (count + 1 < self->bases.count && self->bases.items[count].id != left.items[0].id &&
           self->bases.items[count].last <= left.items[0].last)
        count++;
    self->bases.count -= count;
    memmove(self->bases.items, self->bases.items + count, self->bases.count * sizeof(*left.items));
}

/* A late listing can cause a hole only among the newest objects. */
static bool has_young_hole(const struct archive_timeline *self)
{
    const struct archive_span *hole = last_of_kind(self, ARCHIVE_SPAN_MISSING);
    return hole && hole->last_ms + ARCHIVE_CLOCK_SLACK_MS > archive_now_ms();
}

/* A follower may be writing. It stores a base after its changes, and changes after their gap, so
 * the listings go the other way. A listing may also skip a new name and show a still newer one. So
 * if objects seem to be missing, all changes are listed again, as far as they went the first time.
 */
static err load_to_end(struct archive_timeline *self, struct archive *archive,
                       struct archive_horizon horizon)
{
    self->is_cut = false;
    self->gaps.count = 0;
    self->first_base = base_before(&self->bases, horizon);
    /* A clock that was set back just before a base shows only in the changes before it. */
    if (horizon.time_ms != UINT64_MAX && self->first_base)
        self->first_base--;
    TRY(list_changes(self, archive, INT64_MAX));
    TRY(archive_list(archive, self->number, ARCHIVE_GAP, &self->gaps));
    find_spans(self);
    bool needs_older_base = self->first_base && !begins_at_first_base(self);
    if (!needs_older_base && !last_of_kind(self, ARCHIVE_SPAN_MISSING))
        return OK;
    self->first_base = 0;
    int64_t last = self->spans[self->span_count - 1].last;
    if (last_of_kind(self, ARCHIVE_SPAN_MISSING))
        drop_pruned_bases(self, archive);
    uint64_t since_ms = clock_mono_ms();
    do {
        TRY(list_changes(self, archive, last));
        find_spans(self);
    } while (has_young_hole(self) && objects_await_listing(archive->objects, since_ms));
    return OK;
}

static err timeline_load(struct archive_timeline *self, struct archive *archive,
                         struct archive_horizon horizon)
{
    TRY(archive_list(archive, self->number, ARCHIVE_BASE, &self->bases));
    /* Each listing of a folder reads all its names, so a stretch would save nothing there. */
    bool tries_stretch = horizon.revision && !horizon.needs_ends && self->bases.count &&
                         objects_place_is_url(objects_place(archive->objects));
    err e = tries_stretch ? load_stretch(self, archive, horizon) : ERR_AGAIN;
    return err_is(e, ERR_AGAIN) ? load_to_end(self, archive, horizon) : e;
}

err archive_timeline_relist(struct archive_timeline *self, struct archive *archive, size_t base)
{
    self->first_base = base;
    return list_changes(self, archive, INT64_MAX);
}

void archive_timeline_forget(struct archive_timeline *self, uint64_t id)
{
    size_t count = 0;
    for (size_t i = 0; i < self->changes.count; i++)
        if (self->changes.items[i].id != id)
            self->changes.items[count++] = self->changes.items[i];
    self->changes.count = count;
    find_merged(self);
}

err archive_catalog_load(struct archive_catalog *self, struct archive *archive,
                         struct archive_horizon horizon)
{
    AUTO(archive_names_done) struct archive_names starts = {0};
    *self = (struct archive_catalog){0};
    TRY(archive_timelines(archive, &starts));
    if (starts.count == 0)
        return archive_fail(archive, ERR_NOT_FOUND, "there is no archive in %s",
                            objects_place(archive->objects));
    self->timelines = calloc(starts.count, sizeof(*self->timelines));
    CHECK(self->timelines);
    self->count = starts.count;
    for (size_t i = 0; i < starts.count; i++) {
        self->timelines[i].number = starts.items[i].timeline;
        TRY(timeline_load(&self->timelines[i], archive, horizon));
    }
    return OK;
}

int64_t archive_catalog_highest(const struct archive_catalog *self)
{
    int64_t highest = 0;
    for (size_t i = 0; i < self->count; i++) {
        const struct archive_timeline *timeline = &self->timelines[i];
        if (timeline->span_count)
            highest = MAX(highest, timeline->spans[timeline->span_count - 1].last);
        if (timeline->is_cut)
            highest = MAX(highest, timeline->bases.items[timeline->bases.count - 1].last);
    }
    return highest;
}

void archive_catalog_done(struct archive_catalog *self)
{
    for (size_t i = 0; i < self->count; i++) {
        archive_names_done(&self->timelines[i].bases);
        archive_names_done(&self->timelines[i].changes);
        archive_names_done(&self->timelines[i].gaps);
        archive_names_done(&self->timelines[i].merged);
        free(self->timelines[i].spans);
    }
    free(self->timelines);
}

/* ── Timelines ──────────────────────────────────────────────────────────────────────────────── */

const struct archive_timeline *archive_catalog_find(const struct archive_catalog *self,
                                                    int64_t number)
{
    for (size_t i = 0; i < self->count; i++)
        if (self->timelines[i].number == number)
            return &self->timelines[i];
    return NULL;
}
