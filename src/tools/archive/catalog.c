#include "archive/catalog.h"

#include "base/array.h"

/* ── Paths ──────────────────────────────────────────────────────────────────────────────────── */

/* The index of the first name whose `last` is at least the revision. */
static size_t seek(const struct archive_names *names, int64_t revision)
{
    size_t low = 0, high = names->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (names->items[middle].last < revision)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct archive_path archive_timeline_path(const struct archive_timeline *self, int64_t after,
                                          int64_t goal)
{
    struct archive_path path = archive_path_begin(after, goal);
    for (size_t i = seek(&self->changes, after); i < self->changes.count; i++)
        if (archive_path_offer(&path, &self->changes.items[i]).code)
            break;
    return path;
}

/* The first name that holds the revision; NULL. */
static const struct archive_name *holder_of(const struct archive_names *names, int64_t revision)
{
    for (size_t i = seek(names, revision); i < names->count; i++)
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
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++) {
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
    for (size_t i = 0; i < self->bases.count; i++)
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

/* ── Loading ────────────────────────────────────────────────────────────────────────────────── */

/* A follower may be writing. It stores a base after its changes, and changes after their gap, so
 * the listings go the other way. A listing may also skip a new name and show a still newer one. So
 * if objects seem to be missing, the changes are listed again, as far as they went the first time.
 */
static err timeline_load(struct archive_timeline *self, struct archive *archive)
{
    TRY(archive_list(archive, self->number, ARCHIVE_BASE, &self->bases));
    TRY(archive_list(archive, self->number, ARCHIVE_CHANGES, &self->changes));
    TRY(archive_list(archive, self->number, ARCHIVE_GAP, &self->gaps));
    find_spans(self);
    if (!last_of_kind(self, ARCHIVE_SPAN_MISSING) || self->changes.count == 0)
        return OK;
    int64_t last = self->spans[self->span_count - 1].last;
    self->changes.count = 0;
    TRY(archive_list(archive, self->number, ARCHIVE_CHANGES, &self->changes));
    self->changes.count = seek(&self->changes, last + 1);
    find_spans(self);
    return OK;
}

err archive_catalog_load(struct archive_catalog *self, struct archive *archive)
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
        TRY(timeline_load(&self->timelines[i], archive));
    }
    return OK;
}

void archive_catalog_done(struct archive_catalog *self)
{
    for (size_t i = 0; i < self->count; i++) {
        archive_names_done(&self->timelines[i].bases);
        archive_names_done(&self->timelines[i].changes);
        archive_names_done(&self->timelines[i].gaps);
        free(self->timelines[i].spans);
    }
    free(self->timelines);
}

/* ── Times ──────────────────────────────────────────────────────────────────────────────────── */

static void add_times(const struct archive_timeline *self, struct archive_times *times)
{
    enum { KINDS = 3 };
    const struct archive_names *const all[KINDS] = {&self->gaps, &self->changes, &self->bases};
    size_t taken[KINDS] = {0};
    while (true) {
        const struct archive_name *next = NULL;
        size_t kind = 0;
        for (size_t i = 0; i < KINDS; i++) {
            if (taken[i] < all[i]->count && (!next || all[i]->items[taken[i]].last < next->last)) {
                next = &all[i]->items[taken[i]];
                kind = i;
            }
        }
        if (!next)
            return;
        archive_times_add(times, next);
        taken[kind]++;
    }
}

/* A name has only the time of its last revision. The others are in the object. */
struct refining {
    struct archive_moment moment;
    uint64_t time_ms;
    bool has_passed;
};

static void refine(void *ctx, int64_t revision, uint64_t time_ms, uint64_t digest)
{
    struct refining *self = ctx;
    self->has_passed |= time_ms > self->time_ms;
    if (!self->has_passed && revision > self->moment.low && time_ms >= self->moment.floor_ms)
        self->moment.low = self->moment.high = revision;
}

err archive_timeline_moment(const struct archive_timeline *self, struct archive *archive,
                            uint64_t time_ms, struct archive_moment *ret_moment)
{
    AUTO(archive_times_done) struct archive_times times = {0};
    add_times(self, &times);
    struct refining refining = {archive_times_find(&times, time_ms, archive_now_ms()), time_ms};
    const struct archive_name *next = holder_of(&self->changes, refining.moment.low + 1);
    const struct archive_hooks hooks = {.revision = refine, .ctx = &refining};
    if (next && refining.moment.low == refining.moment.high)
        TRY(archive_replay_one(archive, next, &hooks));
    *ret_moment = refining.moment;
    ret_moment->next_is_late = next && next->late;
    return OK;
}

/* ── Timelines ──────────────────────────────────────────────────────────────────────────────── */

const struct archive_timeline *archive_catalog_timeline_at(const struct archive_catalog *self,
                                                           uint64_t time_ms)
{
    for (size_t i = self->count; i-- > 0;)
        if (self->timelines[i].span_count && self->timelines[i].first_ms <= time_ms)
            return &self->timelines[i];
    return NULL;
}

const struct archive_timeline *archive_catalog_rival(const struct archive_catalog *self,
                                                     const struct archive_timeline *timeline)
{
    for (const struct archive_timeline *other = self->timelines; other < timeline; other++)
        if (other->last_ms > timeline->first_ms)
            return other;
    return NULL;
}
