/* Objects go before those that they need: bases, gaps, changes, parts. So an archive has no holes
 * while it is pruned, or if a run is interrupted.
 *
 * Before pruning, the newer base is read back against its checksums, but its pages are not
 * walked. The walk needs the whole file on a disk. `verify` does it. */
#include "archive/prune.h"

#include "archive/read.h"
#include "archive/replay.h"
#include "base/map.h"

/* Parts whose owner has not appeared within this time belong to a follower that was killed. */
#define ORPHAN_AGE_MS ARCHIVE_DAY_MS
#define SLACK_SHARE   8 /* of the revisions that stay; about a day, as a rule */

struct pruning {
    struct archive *archive;
    uint32_t timeline;
    uint64_t cutoff_ms;
    const atomic_bool *stop;
    uint64_t *deleted;
    struct archive_names bases;
    struct archive_names batch; /* waits for its deletion */
    const struct archive_name *keeper;
    int64_t floor; /* changes up to this revision are not needed */
    bool has_work;
    struct map dead;    /* the IDs of parts whose owner is deleted */
    struct map orphans; /* the IDs of old parts whose owner the walks have not met */
    struct map seen;    /* the IDs of all parts */
};

static err check_stop(struct pruning *self)
{
    return atomic_load(self->stop) ? archive_fail(self->archive, ERR_CANCELED, "stopped") : OK;
}

static err delete_batch(struct pruning *self)
{
    TRY(check_stop(self));
    TRY(archive_delete(self->archive, self->batch.items, self->batch.count));
    *self->deleted += self->batch.count;
    self->batch.count = 0;
    return OK;
}

/* A batch has no order, so it holds objects of one kind only. */
static err delete_object(struct pruning *self, const struct archive_name *name)
{
    if (self->batch.count == ARCHIVE_DELETIONS_MAX ||
        (self->batch.count && self->batch.items[0].kind != name->kind))
        TRY(delete_batch(self));
    archive_names_add(&self->batch, name);
    (void)map_remove(&self->orphans, name->id);
    if (map_get(&self->seen, name->id))
        (void)map_put(&self->dead, name->id, self);
    return OK;
}

/* ── Bases ──────────────────────────────────────────────────────────────────────────────────── */

static bool is_obsolete(const struct pruning *self, const struct archive_name *base)
{
    return base < self->keeper;
}

/* The order of the bases is sure, and their times are not. One that is dated too early must not
 * push out those before it, and one that is dated in the future must not hold all later changes. */
static void choose_keeper(struct pruning *self)
{
    uint64_t future_ms = archive_now_ms() + ARCHIVE_CLOCK_SLACK_MS;
    for (size_t i = 0; i < self->bases.count; i++) {
        const struct archive_name *base = &self->bases.items[i];
        if (self->keeper && base->time_ms < self->keeper->time_ms)
            continue;
        if (base->time_ms <= self->cutoff_ms)
            self->keeper = base;
        else if (base->time_ms <= future_ms)
            break;
    }
    self->floor = INT64_MAX;
    for (size_t i = 0; self->keeper && i < self->bases.count; i++) {
        const struct archive_name *base = &self->bases.items[i];
        /* The object that ends at `after` stays: a follower may have to resume from it. */
        if (is_obsolete(self, base))
            self->has_work = true;
        else if (base->after - 1 < self->floor)
            self->floor = base->after - 1;
    }
}

/* For a `visit` that has enough soon after the keeper. */
static err walk_changes(struct pruning *self, int64_t from,
                        err (*visit)(void *ctx, const struct archive_name *name), void *ctx)
{
    int64_t until = self->keeper->last;
    int64_t slack = (self->bases.items[self->bases.count - 1].last - until) / SLACK_SHARE;
    if (!slack)
        return archive_walk(self->archive, self->timeline, ARCHIVE_CHANGES, from, visit, ctx);
    return archive_walk_stretch(self->archive, self->timeline, from, until, slack, visit, ctx);
}

static err note_oldest_changes(void *ctx, const struct archive_name *name)
{
    struct pruning *self = ctx;
    self->has_work |= name->last <= self->floor;
    return ARCHIVE_ENOUGH;
}

static err on_keeper_content(void *ctx, const struct archive_name *name, struct bytes piece)
{
    return check_stop(ctx);
}

static err verify_keeper(struct pruning *self)
{
    const struct archive_name *keeper = self->keeper;
    const struct archive_visitor visitor = {.content = on_keeper_content, .ctx = self};
    uint64_t auth;
    AUTO(archive_path_done)
    struct archive_path path = archive_path_begin(keeper->after, keeper->last);
    TRY(archive_read(self->archive, keeper, 1, &visitor));
    TRY(walk_changes(self, keeper->after, archive_path_offer, &path));
    return archive_replay(self->archive, &path, UINT64_MAX, &(struct archive_hooks){0}, &auth);
}

static err prune_bases(struct pruning *self)
{
    for (size_t i = 0; i < self->bases.count; i++) {
        const struct archive_name *base = &self->bases.items[i];
        if (is_obsolete(self, base))
            TRY(delete_object(self, base));
        else
            (void)map_remove(&self->orphans, base->id);
    }
    return OK;
}

/* ── Changes, gaps and parts ────────────────────────────────────────────────────────────────── */

static err note_part(void *ctx, const struct archive_name *part)
{
    struct pruning *self = ctx;
    (void)map_put(&self->seen, part->id, self);
    if (part->after <= self->keeper->after && part->time_ms + ORPHAN_AGE_MS < self->keeper->time_ms)
        (void)map_put(&self->orphans, part->id, self);
    return OK;
}

static err prune_range(void *ctx, const struct archive_name *name)
{
    struct pruning *self = ctx;
    if (name->last <= self->floor)
        return delete_object(self, name);
    (void)map_remove(&self->orphans, name->id);
    return self->orphans.count ? check_stop(self) : ARCHIVE_ENOUGH;
}

static err prune_part(void *ctx, const struct archive_name *part)
{
    struct pruning *self = ctx;
    bool is_dead = map_get(&self->dead, part->id) || map_get(&self->orphans, part->id);
    return is_dead ? delete_object(self, part) : OK;
}

static err find_work(struct pruning *self, uint64_t last_keeper_id)
{
    TRY(archive_list(self->archive, self->timeline, ARCHIVE_BASE, &self->bases));
    choose_keeper(self);
    if (self->keeper && !self->has_work && self->keeper->id != last_keeper_id)
        TRY(walk_changes(self, 0, note_oldest_changes, self));
    return OK;
}

err archive_prune_is_due(struct archive *archive, uint32_t timeline, uint64_t cutoff_ms,
                         uint64_t *keeper_id, bool *ret_is_due)
{
    struct pruning self = {archive, timeline, cutoff_ms};
    err e = find_work(&self, *keeper_id);
    *keeper_id = err_ok(e) && self.keeper && !self.has_work ? self.keeper->id : 0;
    if (err_ok(e))
        *ret_is_due = self.has_work;
    archive_names_done(&self.bases);
    return e;
}

static err prune(struct pruning *self, uint64_t last_keeper_id)
{
    TRY(find_work(self, last_keeper_id));
    if (!self->has_work)
        return OK;
    TRY(verify_keeper(self));
    TRY(archive_walk(self->archive, self->timeline, ARCHIVE_PART, 0, note_part, self));
    TRY(prune_bases(self));
    TRY(archive_walk(self->archive, self->timeline, ARCHIVE_GAP, 0, prune_range, self));
    TRY(walk_changes(self, 0, prune_range, self));
    TRY(archive_walk(self->archive, self->timeline, ARCHIVE_PART, 0, prune_part, self));
    return delete_batch(self);
}

err archive_prune(struct archive *archive, uint32_t timeline, uint64_t cutoff_ms,
                  const atomic_bool *stop, uint64_t *keeper_id, uint64_t *deleted)
{
    struct pruning self = {archive, timeline, cutoff_ms, stop};
    self.deleted = deleted;
    err e = prune(&self, *keeper_id);
    *keeper_id = err_ok(e) && self.keeper ? self.keeper->id : 0;
    map_done(&self.dead);
    map_done(&self.orphans);
    map_done(&self.seen);
    archive_names_done(&self.bases);
    archive_names_done(&self.batch);
    return e;
}

/* ── The cutoff ─────────────────────────────────────────────────────────────────────────────── */

uint64_t archive_prune_cutoff_ms(const struct archive_names *bases, uint64_t now_ms,
                                 uint64_t keep_ms, uint64_t base_interval_ms)
{
    /* Earlier bases may have been taken at the default interval. */
    uint64_t interval_ms = base_interval_ms > ARCHIVE_DAY_MS ? base_interval_ms : ARCHIVE_DAY_MS;
    uint64_t at_ms = now_ms, age_ms = 0, pause_counts_ms = 0;
    for (size_t i = bases->count; i-- > 0;) {
        if (bases->items[i].time_ms > at_ms)
            continue;
        uint64_t step_ms = at_ms - bases->items[i].time_ms;
        at_ms -= step_ms;
        if (step_ms > interval_ms + interval_ms / 2) {
            step_ms = pause_counts_ms;
            pause_counts_ms = interval_ms;
        }
        age_ms += step_ms;
        if (age_ms >= keep_ms)
            return at_ms;
    }
    return 0;
}
