/* Choices, with their reasons:
 *  - The metrics come from this check, also after the archiver's own base. A write that has
 *    succeeded does not show that the object is still there.
 *  - The periodic check reads only new objects, and builds no image. Listing a day's objects
 *    transfers 25 MB. Loss and decay of older ones are left to the drills.
 *  - Old users or falling times do not let the archive age. All keys can still be restored, and
 *    the age's alert wakes somebody. */
#include "archive/health.h"

#include "archive/merge.h"
#include "archive/replay.h"
#include "archive/times.h"
#include "base/check.h"
#include "base/clock.h"

#include <inttypes.h>
#include <stdlib.h>

#define READING_MS    5000 /* in each check, for the changes and again for the parts */
#define STRETCH_NAMES 32
#define STAMPS_MAX    8192
#define FEW_NAMES     100 /* S3 sends about 330 bytes for each */

struct part {
    struct archive_name name; /* `stored_s` is that of the last listing */
    bool is_read, is_listed;
};

struct checking {
    struct archive_health *health;
    struct archive *archive;
    const struct archive_present *present;
    struct archive_name base;
    uint64_t base_ms;
    /* Holds only the stretch that is to be read. Its first name overlaps with the stretch before,
     * so that the replay compares their digests. */
    struct archive_path path;
    bool has_unread;
    size_t listed_count;
    uint64_t reads_until_ms; /* monotonic; 0 until the first read */
    int64_t stored_s;
    struct archive_times times;
    int64_t fall_revision;
    bool is_broken;
};

void archive_health_done(struct archive_health *self)
{
    MAP_FOREACH (slot, &self->parts)
        free(slot->value);
    map_done(&self->parts);
    *self = (struct archive_health){.scope = self->scope};
}

/* Notes whether a read has failed because of the object. */
static err check_read(struct checking *self, err e)
{
    self->is_broken = e.code && !err_is(e, ERR_UNREACHABLE) && !err_is(e, ERR_CANCELED);
    return e;
}

static bool may_read(struct checking *self)
{
    if (!self->reads_until_ms)
        self->reads_until_ms = clock_mono_ms() + READING_MS;
    return self->health->scope == ARCHIVE_SCOPE_READ_ALL || clock_mono_ms() < self->reads_until_ms;
}

/* ── Parts ──────────────────────────────────────────────────────────────────────────────────── */

/* IDs are random, so these sums differ. */
static uint64_t part_key(const struct archive_name *part)
{
    return part->id + part->number;
}

static void need_parts(void *health, const struct archive_name *owner,
                       const struct archive_head *head)
{
    struct archive_health *self = health;
    for (uint32_t i = 0; i < head->parts; i++) {
        struct part *part = malloc(sizeof(*part));
        CHECK(part);
        *part = (struct part){.name = archive_part_name(owner, head->begun_ms, i),
                              .is_read = owner->kind == ARCHIVE_CHANGES}; /* by the replay */
        free(map_put(&self->parts, part_key(&part->name), part));
    }
}

static err note_part(void *health, const struct archive_name *name)
{
    struct archive_health *self = health;
    struct part *part = map_get(&self->parts, part_key(name));
    if (part) {
        part->is_read &= !part->name.stored_s || part->name.stored_s == name->stored_s;
        part->is_listed = true;
        part->name.stored_s = name->stored_s;
    }
    return OK;
}

static err check_parts(struct checking *self)
{
    struct archive_health *health = self->health;
    int64_t from = INT64_MAX;
    bool lists = health->scope != ARCHIVE_SCOPE_NEW || health->parts.count <= FEW_NAMES;
    if (health->parts.count == 0)
        return OK;
    MAP_FOREACH (slot, &health->parts) {
        struct part *part = slot->value;
        part->is_listed = !lists;
        from = part->name.last < from ? part->name.last : from;
    }
    if (lists)
        TRY(archive_walk(self->archive, self->base.timeline, ARCHIVE_PART, from, note_part,
                         health));
    self->reads_until_ms = 0;
    MAP_FOREACH (slot, &health->parts) {
        struct part *part = slot->value;
        struct archive_head head;
        if (part->is_listed && (part->is_read || !may_read(self)))
            continue;
        TRY(check_read(self, archive_get_head(self->archive, &part->name, &head)));
        part->is_read = true;
    }
    return OK;
}

/* ── The base ───────────────────────────────────────────────────────────────────────────────── */

static err note_base(void *ctx, const struct archive_name *name)
{
    struct checking *self = ctx;
    if (name->after < self->present->run_after)
        return OK;
    self->base = *name;
    if (name->time_ms > self->base_ms && name->time_ms <= archive_now_ms() + ARCHIVE_CLOCK_SLACK_MS)
        self->base_ms = name->time_ms;
    return OK;
}

static err check_base(struct checking *self)
{
    struct archive_health *health = self->health;
    struct archive_head head;
    /* Earlier bases matter only after a wrong clock, or if this one is gone. Then the check finds
     * none, and is repeated. */
    bool is_latest = health->base.time_ms == health->base_ms && health->base_ms <= archive_now_ms();
    int64_t from = is_latest ? health->base.last : 0;
    TRY(archive_walk(self->archive, self->present->timeline, ARCHIVE_BASE, from, note_base, self));
    if (self->base.id != health->base.id || self->base.stored_s != health->base.stored_s)
        archive_health_done(health);
    health->base = self->base;
    health->base_ms = self->base_ms;
    if (!self->base.timeline || health->has_read_base)
        return OK;
    TRY(check_read(self, archive_get_head(self->archive, &self->base, &head)));
    need_parts(health, &self->base, &head);
    health->base_auth = head.position.auth;
    health->base_key = objects_last_key(self->archive->objects);
    health->has_read_base = true;
    return OK;
}

/* ── The changes ────────────────────────────────────────────────────────────────────────────── */

static void take_fall(struct checking *self, size_t count)
{
    int64_t revision = archive_times_take_fall(&self->times, count);
    self->fall_revision = self->fall_revision ? self->fall_revision : revision;
}

static err finish_stretch(struct checking *self)
{
    struct archive_names *names = &self->path.names;
    const struct archive_hooks hooks = {.object = need_parts, .ctx = self->health};
    uint64_t auth;
    if (names->count == 0)
        return OK;
    if (self->has_unread && may_read(self)) {
        struct archive_path stretch = self->path;
        stretch.after = names->items[0].after;
        stretch.goal = stretch.reached;
        err e = archive_replay(self->archive, &stretch, UINT64_MAX, &hooks, &auth);
        bool was_swept = err_is(e, ERR_NOT_FOUND) && /* since the listing */
                         names->items[0].time_ms + ARCHIVE_MERGE_AGE_MS < archive_now_ms();
        TRY(check_read(self, was_swept ? OK : e));
        self->health->read_revision = stretch.reached;
    }
    names->items[0] = names->items[names->count - 1];
    names->count = 1;
    return OK;
}

static err note_changes(void *ctx, const struct archive_name *name)
{
    struct checking *self = ctx;
    struct archive_health *health = self->health;
    self->listed_count++;
    /* Names beyond the goal count too: they show where another follower was quicker. */
    if (name->last > self->base.last)
        archive_times_add(&self->times, name);
    if (self->times.count == STAMPS_MAX)
        take_fall(self, STAMPS_MAX / 2);

    size_t count = self->path.names.count;
    if (archive_path_offer(&self->path, name).code || self->path.names.count == count)
        return OK;
    if (name->stored_s > health->stored_s && name->last <= health->read_revision &&
        !archive_name_is_merged(name))
        health->read_revision = name->last - 1;
    self->stored_s = name->stored_s > self->stored_s ? name->stored_s : self->stored_s;
    self->has_unread |= name->last > health->read_revision;
    return self->has_unread && self->path.names.count < STRETCH_NAMES ? OK : finish_stretch(self);
}

static err check_changes(struct checking *self)
{
    const struct archive_name *base = &self->base;
    int64_t revision = self->present->position.revision;
    struct archive_name *cursor = &self->health->cursor;
    /* Another follower may have taken a base since. */
    self->path = archive_path_begin(cursor->timeline ? cursor->after : base->after,
                                    base->last > revision ? base->last : revision);
    archive_times_add(&self->times, base);
    TRY(archive_walk(self->archive, base->timeline, ARCHIVE_CHANGES,
                     cursor->timeline ? cursor->last : base->after, note_changes, self));
    self->health->stored_s = self->stored_s;
    take_fall(self, self->times.count);
    TRY(check_read(self, archive_path_check(&self->path, self->archive)));
    TRY(finish_stretch(self));
    /* The cursor never passes a fault, so each check finds it again. */
    if (self->health->scope == ARCHIVE_SCOPE_NEW && !self->fall_revision &&
        self->path.names.count && (cursor->timeline || self->listed_count > FEW_NAMES))
        *cursor = self->path.names.items[0];
    return OK;
}

/* ── The verdict ────────────────────────────────────────────────────────────────────────────── */

static err check_objects(struct checking *self)
{
    TRY(archive_confirm(self->archive));
    TRY(check_base(self));
    if (!self->base.timeline)
        return OK;
    TRY(check_changes(self));
    return check_parts(self);
}

static enum archive_verdict check(struct checking *self)
{
    if (self->is_broken)
        return ARCHIVE_BROKEN;
    if (!self->base.timeline) {
        (void)archive_fail(self->archive, OK, "no base leads to the present");
        return ARCHIVE_BASELESS;
    }
    if (self->fall_revision) {
        (void)archive_fail(self->archive, OK,
                           "revision %" PRId64 " is dated before an earlier one: a clock was wrong",
                           self->fall_revision);
        return ARCHIVE_FALLING_TIMES;
    }
    if (self->present->position.auth > self->health->base_auth) {
        (void)archive_fail(self->archive, OK, "users or roles have changed since the last base");
        return ARCHIVE_OLD_USERS;
    }
    return ARCHIVE_HEALTHY;
}

static err check_once(struct archive_health *health, struct archive *archive,
                      const struct archive_present *present, enum archive_verdict *ret_verdict)
{
    struct checking self = {.health = health, .archive = archive, .present = present};
    err e = check_objects(&self);
    archive_path_done(&self.path);
    archive_times_done(&self.times);
    if (e.code && !self.is_broken)
        return e;
    *ret_verdict = check(&self);
    return OK;
}

err archive_health_check(struct archive_health *self, struct archive *archive,
                         const struct archive_present *present, enum archive_verdict *ret_verdict)
{
    enum archive_verdict verdict;
    uint64_t since_ms = clock_mono_ms();
    bool had_base =
        self->base.timeline == present->timeline && self->base.after >= present->run_after;
    TRY(check_once(self, archive, present, &verdict));
    /* A mount may have vanished meanwhile, or another follower may have replaced the base. */
    if (verdict == ARCHIVE_BROKEN || verdict == ARCHIVE_BASELESS)
        TRY(check_once(self, archive, present, &verdict));
    while (((verdict == ARCHIVE_BROKEN && !self->was_broken) ||
            (verdict == ARCHIVE_BASELESS && had_base)) &&
           !objects_lacks_keys(archive->objects) &&
           objects_await_listing(archive->objects, since_ms))
        TRY(check_once(self, archive, present, &verdict));
    self->was_broken = verdict == ARCHIVE_BROKEN;
    *ret_verdict = verdict;
    return OK;
}
