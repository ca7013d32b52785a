/* The pruner: records the timeline's history and retention, deletes what is older, and
 * publishes how far back the timeline reaches.
 *
 * A follower sets the retention only of the timeline that it writes. It prunes that timeline and
 * the earlier ones of its cluster, but none by less than its recorded retention. So a second
 * cluster cannot shorten the first one's backups, even if both have one ID. A restore changes the
 * ID, so it also prunes those that its cluster was restored from (archive/lineage.h). */
#include "archive/claim.h"
#include "archive/lineage.h"
#include "archive/past.h"
#include "archive/prune.h"
#include "archive/root.h"
#include "archiver/follow.h"
#include "archiver/follow_metrics.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/map.h"
#include "io/background.h"

#include <sys/param.h>

#define PERIOD_MS 600000
#define RETRY_MS  5000

struct pruner {
    struct follow *follow;
    struct archive archive;
    struct archive_root root;
    struct follow_complaints complaints;
    struct follow_mark mark;
    /* Each process records its setting once, or two followers would overrule each other for ever.
     */
    struct archive_root_row last_row;
    uint64_t longest_keep_ms;  /* that this process has seen recorded for that row's timeline */
    uint32_t highest_timeline; /* in the record, when this process came to that timeline */
    struct map keeper_ids;     /* timeline -> that of archive_prune, in place of a pointer */
    struct map ancestors;      /* two timelines -> whether the later was restored from the other */
    struct archive_past past;
    bool has_seen_base; /* in the last run */
};

static const struct archive_root_row *own_row(const struct pruner *self)
{
    return archive_root_find(&self->root, self->mark.timeline, self->mark.position.cluster_id);
}

static void log_retention(uint64_t keep_ms, uint64_t before_ms, bool was_asked)
{
    if (keep_ms < before_ms)
        LOGW("shortened the retention; older backups will be deleted",
             LOG_UINT("seconds", keep_ms / MS_PER_S), LOG_PROBLEM("archive-retention"));
    else if (keep_ms != ARCHIVE_KEEP_ALL)
        LOGI("the retention is recorded", LOG_UINT("seconds", keep_ms / MS_PER_S));
    else if (was_asked)
        LOGI("the retention is recorded", LOG_STR("keep", "all"));
    else
        LOGW("nothing is deleted until --keep sets a retention", LOG_PROBLEM("archive-retention"));
}

/* A copy of the cluster may have shortened the retention while it shared the timeline. Either
 * cluster's follower undoes that when it leaves, or the copy would prune the original for ever. */
static err restore_retention(struct pruner *self)
{
    uint32_t left = self->last_row.timeline;
    const struct archive_root_row *shared =
        archive_root_find(&self->root, left, self->last_row.cluster_id);
    if (left > atomic_load(&self->follow->forked_timeline) || !shared ||
        shared->keep_ms >= self->longest_keep_ms)
        return OK;
    struct archive_root_row row = *shared;
    row.keep_ms = self->longest_keep_ms;
    archive_root_set(&self->root, row);
    return archive_root_store(&self->root, &self->archive);
}

static err record_row(struct pruner *self)
{
    TRY(restore_retention(self));
    const struct archive_root_row *recorded = own_row(self);
    const struct archive_root_row fresh = {self->mark.timeline, self->mark.position.cluster_id,
                                           .predecessor = self->last_row.timeline};
    const struct archive_root_row before = recorded ? *recorded : fresh;
    bool has_expired = !recorded && self->last_row.timeline == fresh.timeline;
    struct archive_root_row row = has_expired ? self->last_row : before;
    if (has_expired)
        LOGW(
            "the root record was deleted, and is written again: remove the bucket's rule that "
            "expires objects",
            LOG_PROBLEM("archive-fault"));
    uint64_t asked_ms = self->follow->settings.keep_ms;
    const struct archive_root_row *in_force =
        recorded || !self->root.count ? &row : &self->root.rows[self->root.count - 1];
    if (self->follow->settings.is_keep_doubtful && in_force->keep_ms != asked_ms)
        asked_ms = ARCHIVE_KEEP_ALL;
    bool is_first = !recorded || self->last_row.timeline != row.timeline;
    if (is_first && asked_ms)
        row.keep_ms = asked_ms;
    if (!row.keep_ms)
        TRY(archive_root_default_keep(&self->root, &self->archive, row.timeline, &row.keep_ms));
    if (!row.history_id)
        row.history_id = self->mark.history_id;
    /* The archiver that was first may have been restarted, and this one has seen the restore. */
    if (!row.predecessor && self->highest_timeline < row.timeline)
        row.predecessor = self->last_row.timeline;
    if (row.keep_ms != before.keep_ms || row.history_id != before.history_id ||
        row.predecessor != before.predecessor) {
        archive_root_set(&self->root, row);
        TRY(archive_root_store(&self->root, &self->archive));
    }
    for (size_t i = 0; self->last_row.timeline != row.timeline && i < self->root.count; i++)
        self->highest_timeline = MAX(self->highest_timeline, self->root.rows[i].timeline);
    self->last_row = row;
    self->longest_keep_ms = MAX(is_first ? before.keep_ms : self->longest_keep_ms, row.keep_ms);
    if (is_first)
        log_retention(row.keep_ms, before.keep_ms, asked_ms != 0);
    return OK;
}

static bool is_own(const struct pruner *self, const struct archive_root_row *row)
{
    return row->cluster_id == self->mark.position.cluster_id &&
           row->timeline <= self->mark.timeline;
}

static err complain(struct pruner *self, err e)
{
    return follow_complain_of_archive(&self->complaints, e, "cannot prune", &self->archive);
}

/* The proof reads two bases, so it is sought only once, and only if there is something to delete.
 */
static err is_due_ancestor(struct pruner *self, uint32_t timeline, uint64_t cutoff_ms,
                           uint64_t *keeper_id, bool *ret_is_due)
{
    static bool answers[] = {false, true}; /* the map holds pointers */
    uint64_t pair = (uint64_t)self->mark.timeline << 32 | timeline;
    const bool *known = map_get(&self->ancestors, pair);
    *ret_is_due = known && *known;
    if (known)
        return OK;
    TRY(archive_prune_is_due(&self->archive, timeline, cutoff_ms, keeper_id, ret_is_due));
    if (!*ret_is_due)
        return OK;
    TRY(archive_lineage_check(&self->archive, timeline, self->mark.timeline,
                              &self->follow->stopping, ret_is_due));
    (void)map_put(&self->ancestors, pair, &answers[*ret_is_due]);
    return OK;
}

static void prune_timeline(struct pruner *self, const struct archive_root_row *row,
                           uint64_t cutoff_ms, uint64_t *deleted)
{
    uint64_t keeper_id = (uintptr_t)map_remove(&self->keeper_ids, row->timeline);
    bool is_due = true;
    err e = is_own(self, row)
                ? OK
                : is_due_ancestor(self, row->timeline, cutoff_ms, &keeper_id, &is_due);
    if (err_ok(e) && is_due)
        e = archive_prune(&self->archive, row->timeline, cutoff_ms, &self->follow->stopping,
                          &keeper_id, deleted);
    (void)complain(self, e);
    if (keeper_id)
        (void)map_put(&self->keeper_ids, row->timeline, (void *)(uintptr_t)keeper_id);
}

static err publish_reach(struct pruner *self)
{
    uint64_t oldest_ms = UINT64_MAX, lost_ms = 0;
    TRY(archive_past_load(&self->past, &self->archive, &self->root, self->mark.timeline));
    (void)follow_complain_of_archive(&self->complaints,
                                     archive_past_record(&self->past, &self->archive),
                                     "cannot write to the archive", &self->archive);
    for (size_t i = 0; i < self->past.count; i++) {
        oldest_ms = MIN(oldest_ms, self->past.periods[i].oldest_ms);
        lost_ms += self->past.periods[i].lost_ms;
    }
    self->has_seen_base = self->past.count && self->past.periods[0].timeline == self->mark.timeline;
    oldest_ms = oldest_ms == UINT64_MAX ? 0 : MIN(oldest_ms, archive_now_ms());
    metric_set(&follow_metrics.oldest_time, (int64_t)(oldest_ms / MS_PER_S));
    metric_set(&follow_metrics.lost, (int64_t)(lost_ms / MS_PER_S));
    return OK;
}

static err prune(struct pruner *self)
{
    const struct follow_settings *settings = &self->follow->settings;
    const struct archive_root_row *rows = self->root.rows, *end = rows + self->root.count;
    uint64_t keep_ms = MAX(own_row(self)->keep_ms, settings->keep_ms), deleted = 0;
    AUTO(archive_names_done) struct archive_names bases = {0};
    /* An archiver that lacks the right to delete breaks no promise either. */
    (void)err_ok(archive_past_withdraw(&self->archive, own_row(self)));
    for (const struct archive_root_row *row = rows; row < end; row++)
        if (is_own(self, row))
            TRY(archive_list(&self->archive, row->timeline, ARCHIVE_BASE, &bases));
    /* The proof of a restore needs a base of this timeline, which would be listed last. */
    bool can_prove = bases.count && bases.items[bases.count - 1].timeline == self->mark.timeline;
    for (const struct archive_root_row *row = rows; row < end; row++) {
        uint64_t cutoff_ms = archive_prune_cutoff_ms(
            &bases, archive_now_ms(), MAX(keep_ms, row->keep_ms), settings->base_interval_ms);
        if (cutoff_ms && (is_own(self, row) || (row->timeline < self->mark.timeline && can_prove)))
            prune_timeline(self, row, cutoff_ms, &deleted);
    }
    if (deleted)
        LOGI("pruned the archive", LOG_UINT("objects", deleted));
    TRY(publish_reach(self));
    metric_add(&follow_metrics.prunings, 1);
    return OK;
}

static err run_once(struct pruner *self)
{
    TRY(follow_open_archive(self->follow, &self->archive));
    TRY(archive_root_open(&self->root, &self->archive));
    err e = record_row(self);
    if (err_is(e, ERR_EXISTS)) { /* another follower was quicker */
        atomic_store(&self->follow->wants_pruning, true);
        return OK;
    }
    /* A full target cannot record the shorter retention that would free it. */
    if (own_row(self) && (err_ok(e) || self->follow->settings.keep_ms))
        TRY(prune(self));
    /* Claims that stay do no harm, and an archiver that keeps all may lack the right to delete. */
    if (err_ok(e) && atomic_exchange(&self->follow->has_spent_claims, false))
        (void)err_ok(archive_claims_delete(&self->archive));
    return e;
}

void *follow_pruner_main(void *follow)
{
    struct pruner self = {.follow = follow};
    uint64_t next_ms = 0;
    bool was_based = false;
    if (self.follow->settings.is_for_one_base)
        return NULL;
    io_background_enter(FOLLOW_YIELDING_NICE);
    archive_init(&self.archive, self.follow->settings.place,
                 &(struct objects_settings){.stop = &self.follow->stopping});
    while (follow_rest(self.follow, FOLLOW_WAIT_MS, &self.follow->stopping)) {
        const struct follow_mark before = self.mark;
        bool is_wanted = atomic_exchange(&self.follow->wants_pruning, false);
        /* Not the stored mark: a full target stores nothing until it is pruned. */
        self.mark = follow_queued(self.follow);
        is_wanted |=
            self.mark.timeline != before.timeline || self.mark.history_id != before.history_id;
        /* Another archiver may have taken the first base. */
        bool is_based = follow_is_based(self.follow);
        is_wanted |= is_based && !was_based && !self.has_seen_base;
        was_based = is_based;
        if (!self.mark.run || !(is_wanted || clock_mono_ms() >= next_ms))
            continue;
        err e = complain(&self, run_once(&self));
        next_ms = clock_mono_ms() + (e.code ? RETRY_MS : PERIOD_MS);
    }
    archive_past_done(&self.past);
    map_done(&self.keeper_ids);
    map_done(&self.ancestors);
    archive_root_done(&self.root);
    archive_done(&self.archive);
    return NULL;
}
