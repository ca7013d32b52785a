#include "archive/moment.h"

#include "archive/arrivals.h"
#include "base/map.h"

#include <stdlib.h>
#include <sys/param.h>

struct search {
    const struct archive_timeline *timeline;
    struct archive *archive;
    uint64_t time_ms;
    struct map tried, read;         /* IDs of objects */
    struct archive_names revisions; /* a name for each revision of each object that was read */
    struct archive_names changes;   /* those, and the names of the other objects; in order */
    bool is_late;                   /* the object that is being read */
};

static void search_done(struct search *self)
{
    map_done(&self->tried);
    map_done(&self->read);
    archive_names_done(&self->revisions);
    archive_names_done(&self->changes);
}

static bool holds(const struct archive_name *name, int64_t revision)
{
    return name->after < revision && revision <= name->last;
}

static void name_revision(void *search, int64_t revision, uint64_t time_ms, uint64_t digest)
{
    struct search *self = search;
    archive_names_add(&self->revisions,
                      &(struct archive_name){0, ARCHIVE_CHANGES, revision - 1, revision,
                                             MIN(time_ms, ARCHIVE_TIME_MS_MAX),
                                             .late = self->is_late});
}

static err read_object(struct search *self, const struct archive_name *name)
{
    const struct archive_hooks hooks = {.revision = name_revision, .ctx = self};
    size_t count = self->revisions.count;
    self->is_late = name->late;
    err e = archive_replay_one(self->archive, name, &hooks);
    if (e.code)
        self->revisions.count = count;
    else
        (void)map_put(&self->read, name->id, self);
    return e;
}

/* The object may be damaged, swept or encrypted with a retired key, and another may do. */
static err try_object(struct search *self, const struct archive_name *name)
{
    err e = map_put(&self->tried, name->id, self) ? OK : read_object(self, name);
    return err_is(e, ERR_UNREACHABLE) || err_is(e, ERR_CANCELED) ? e : OK;
}

/* Reads the objects that hold the revision or the next one. */
static err read_around(struct search *self, int64_t revision)
{
    const struct archive_names *all = &self->timeline->changes;
    for (size_t i = archive_names_seek(all, revision); i < all->count; i++)
        if (holds(&all->items[i], revision) || holds(&all->items[i], revision + 1))
            TRY(try_object(self, &all->items[i]));
    return OK;
}

/* If times fall, one stamp for an hour is too coarse to tell which clock was wrong. */
static err read_merged_hour(struct search *self)
{
    const struct archive_names *merged = &self->timeline->merged;
    for (size_t i = 0; i < merged->count; i++)
        if (archive_name_hour(&merged->items[i]) == self->time_ms / ARCHIVE_HOUR_MS)
            TRY(try_object(self, &merged->items[i]));
    return OK;
}

/* The order of a listing. */
static int compare_names(const void *a, const void *b)
{
    const struct archive_name *left = a, *right = b;
    if (left->last != right->last)
        return left->last < right->last ? -1 : 1;
    if (left->after != right->after)
        return left->after < right->after ? -1 : 1;
    return (left->time_ms > right->time_ms) - (left->time_ms < right->time_ms);
}

/* By all that has been read so far. */
static struct archive_moment estimate(struct search *self)
{
    const struct archive_timeline *timeline = self->timeline;
    AUTO(archive_times_done) struct archive_times times = {0};
    self->changes.count = 0;
    for (size_t i = 0; i < timeline->changes.count; i++)
        if (!map_get(&self->read, timeline->changes.items[i].id))
            archive_names_add(&self->changes, &timeline->changes.items[i]);
    for (size_t i = 0; i < self->revisions.count; i++)
        archive_names_add(&self->changes, &self->revisions.items[i]);
    if (self->revisions.count)
        qsort(self->changes.items, self->changes.count, sizeof(*self->changes.items),
              compare_names);
    archive_times_add_all(&times, &timeline->gaps, &self->changes, &timeline->bases);
    return archive_times_find(&times, self->time_ms, archive_now_ms());
}

/* All zero if no name ends at the revision. */
static struct archive_arrival arrival_of(const struct search *self, int64_t revision)
{
    const struct archive_name *names = self->changes.items;
    struct archive_arrival arrival = {0};
    for (size_t i = archive_names_seek(&self->changes, revision);
         i < self->changes.count && names[i].last == revision; i++)
        if (holds(&names[i], revision))
            archive_arrival_note(&arrival, names[i].time_ms, names[i].late);
    return arrival;
}

/* Within a merged object, only its witness (archive/merge.h) still shows the other clock. */
static uint64_t find_dispute_ms(const struct search *self, int64_t revision)
{
    const struct archive_name *merged = archive_names_at(&self->timeline->merged, revision);
    const struct archive_arrival own = arrival_of(self, revision);
    uint64_t dispute_ms = archive_arrival_dispute_ms(own);
    if (merged && map_get(&self->read, merged->id))
        for (int64_t other = merged->after + 1; other <= merged->last; other++) {
            uint64_t other_ms = archive_arrival_dispute_ms(arrival_of(self, other));
            dispute_ms = MAX(dispute_ms, other_ms);
        }
    return dispute_ms > ARCHIVE_SKEW_MS && own.first_ms + dispute_ms > self->time_ms ? dispute_ms
                                                                                     : 0;
}

/* The moment may lie anywhere in the next object, so one of its copies must have been read. */
static err check_next(struct search *self, struct archive_moment *moment)
{
    const struct archive_names *all = &self->timeline->changes;
    const struct archive_name *next = NULL;
    bool is_read = false, is_late = true;
    for (size_t i = archive_names_seek(all, moment->low); i < all->count; i++) {
        if (!holds(&all->items[i], moment->low + 1))
            continue;
        next = &all->items[i];
        is_read |= map_get(&self->read, next->id) != NULL;
        is_late &= next->late;
    }
    moment->next_is_late = next && is_late;
    return next && !is_read && moment->low == moment->high ? read_object(self, next) : OK;
}

err archive_moment_find(const struct archive_timeline *timeline, struct archive *archive,
                        uint64_t time_ms, struct archive_moment *ret_moment)
{
    AUTO(search_done) struct search self = {timeline, archive, time_ms};
    struct archive_moment moment;
    size_t read_count;
    if (archive_timeline_has_fall(timeline))
        TRY(read_merged_hour(&self));
    do {
        read_count = self.read.count;
        moment = estimate(&self);
        TRY(read_around(&self, moment.low));
        TRY(read_around(&self, moment.high));
        TRY(check_next(&self, &moment));
    } while (self.read.count > read_count);
    moment.dispute_ms = find_dispute_ms(&self, moment.low);
    *ret_moment = moment;
    return OK;
}
