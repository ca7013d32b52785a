/* The keeper: asks archive/health.h whether the archive restores the present, publishes the answer,
 * and takes a base if the answer or the base's age calls for one. It never trusts what it has
 * written: only the next check shows that a base has helped. */
#include "archive/fork.h"
#include "archive/health.h"
#include "archiver/follow_bases.h"
#include "archiver/follow_metrics.h"
#include "base/clock.h"
#include "base/log.h"
#include "io/background.h"

#define MINUTE_MS     ((uint64_t)60 * MS_PER_S)
#define RETRY_MS_MIN  500
#define CLAIM_POLL_MS 1000
#define RETRY_MS_MAX  (5 * MINUTE_MS)
/* Bases outside the schedule: so many at once, and then one in each period. Otherwise users that
 * change all the time, or a target that loses every object, would cause one base after another. */
#define EXTRA_BASES          6
#define EXTRA_BASE_PERIOD_MS (10 * MINUTE_MS)
/* A base that is due may take a quarter of its interval, and at least so long. */
#define BASE_PATIENCE_MS_MIN ARCHIVE_HOUR_MS
#define REREAD_BASE_MS       (6 * ARCHIVE_HOUR_MS) /* without drills */

struct retry {
    uint64_t pause_ms; /* 0: the last attempt has succeeded */
    uint64_t at_ms;
};

/* A counter of the cluster, as the archive held it at a monotonic time. If the cluster's own is
 * still lower after that time, another cluster has written it. */
struct sighting {
    uint64_t value, at_ms;
};

struct keeper {
    struct follow *follow;
    struct archive archive;
    struct follow_complaints complaints;
    struct archive_health health;
    struct follow_mark mark; /* at the last check */
    enum archive_verdict verdict;
    struct retry check, base;
    bool is_run_based; /* a base of this run was found or taken */
    /* By these monotonic times, a period has passed for each extra base. Changes of users or keys,
     * and those of voters, have allowances of their own, so that they never delay a repair. */
    uint64_t users_paid_ms, voters_paid_ms, repairs_paid_ms;
    uint32_t voters; /* that the base with the following ID has; 0: not known */
    uint64_t voters_base_id;
    uint64_t rival_base_id; /* the last one that a note has answered */
    struct archive_fork fork;
    struct sighting seen_revision;
    uint64_t reread_period; /* in which the base was last read */
    bool is_overdue;
    struct archive_claim claim;
    struct objects_keys keys; /* at the last check */
    /* The last writing key with which a base was found. One base for each key is enough, or two
     * archivers in the middle of a rotation would replace each other's bases for ever. */
    uint64_t based_key;
    uint64_t epoch; /* see struct follow_drill_report */
};

static void retry_plan(struct retry *self, err e, uint64_t pause_ms_max)
{
    uint64_t pause_ms = self->pause_ms ? 2 * self->pause_ms : RETRY_MS_MIN;
    self->pause_ms = err_ok(e) ? 0 : pause_ms < pause_ms_max ? pause_ms : pause_ms_max;
    self->at_ms = clock_mono_ms() + self->pause_ms;
}

/* A sighting stays until the cluster has reached it. */
static void sighting_renew(struct sighting *self, uint64_t value, uint64_t own)
{
    if (self->value <= own)
        *self = (struct sighting){value, clock_mono_ms()};
}

static bool sighting_is_foreign(const struct sighting *self, uint64_t own, uint64_t own_at_ms)
{
    return own && own < self->value && own_at_ms > self->at_ms;
}

/* ── Checks ─────────────────────────────────────────────────────────────────────────────────── */

/* If another cluster has begun a later timeline, a restore must see that this one has not ended.
 * An idle cluster writes nothing, so a note answers each of the other's bases. */
static err answer_rival(struct keeper *self)
{
    AUTO(archive_names_done) struct archive_names starts = {0};
    AUTO(archive_names_done) struct archive_names bases = {0};
    TRY(archive_timelines(&self->archive, &starts));
    uint32_t newest = starts.count ? starts.items[starts.count - 1].timeline : 0;
    if (newest > self->mark.timeline)
        TRY(archive_list(&self->archive, newest, ARCHIVE_BASE, &bases));
    const struct archive_name *base = bases.count ? &bases.items[bases.count - 1] : NULL;
    if (!base || base->id == self->rival_base_id || base->time_ms >= archive_now_ms())
        return OK;
    self->epoch += !self->rival_base_id; /* a copy may have written here before it left */
    self->rival_base_id = base->id;
    atomic_store(&self->follow->wants_note, true);
    LOGW("another archiver has begun a later timeline: two clusters may share this archive",
         LOG_UINT("timeline", newest), LOG_PROBLEM("archive-timeline"));
    return OK;
}

/* Finds a copy of the cluster that the writer has not met: one that wrote at the same moment, or
 * while this cluster is idle. Users prove nothing: members of one cluster can differ in them. */
static void look_for_fork(struct keeper *self)
{
    const struct follow_mark *mark = &self->mark;
    const size_t holders_min = 2; /* one is the mark's own */
    (void)err_ok(archive_fork_check(&self->fork, &self->archive, mark->timeline, &mark->position,
                                    holders_min));
    sighting_renew(&self->seen_revision, (uint64_t)self->fork.reached,
                   (uint64_t)mark->position.revision);
}

static void heed_fork(struct keeper *self, const struct follow_mark *mark)
{
    const struct archive_position *own = &mark->position;
    if (mark->run == self->mark.run &&
        (self->fork.differs ||
         sighting_is_foreign(&self->seen_revision, (uint64_t)own->revision, mark->current_ms)))
        atomic_store(&self->follow->forked_timeline, mark->timeline);
}

/* No listing shows that an object has decayed, and without drills nothing else reads the base. */
static void plan_reread(struct keeper *self)
{
    uint64_t period = archive_now_ms() / REREAD_BASE_MS;
    if (!self->follow->settings.drill_interval_ms && period != self->reread_period)
        self->health.has_read_base = false;
    self->reread_period = period;
}

static void check_base_age(struct keeper *self)
{
    uint64_t interval_ms = self->follow->settings.base_interval_ms, base_ms = self->health.base_ms;
    uint64_t patience_ms =
        interval_ms / 4 > BASE_PATIENCE_MS_MIN ? interval_ms / 4 : BASE_PATIENCE_MS_MIN;
    bool is_overdue = base_ms && archive_now_ms() > base_ms + interval_ms + patience_ms;
    if (is_overdue && !self->is_overdue)
        LOGW("the next base is overdue; restores take longer until a base snapshot succeeds",
             LOG_UINT("age-seconds", (archive_now_ms() - base_ms) / MS_PER_S),
             LOG_PROBLEM("archive-unhealthy"));
    self->is_overdue = is_overdue;
}

/* What was read with other keys may be unreadable now. */
static err read_keys(struct keeper *self)
{
    uint64_t before = self->keys.reading;
    TRY(archive_from_objects(&self->archive, objects_keys(self->archive.objects, &self->keys)));
    if (self->keys.reading != before) {
        archive_health_done(&self->health);
        self->epoch++;
    }
    return OK;
}

static void heed_drill(struct keeper *self, bool has_new_base)
{
    const struct follow_drill_report report = follow_drill_report(self->follow);
    if (report.epoch != self->epoch)
        return;
    if (has_new_base && report.result.outcome == FOLLOW_DRILL_FAILED) {
        self->epoch++; /* the base may have helped */
    } else if (report.broken_base_id && report.broken_base_id == self->health.base.id) {
        self->verdict = ARCHIVE_BROKEN;
        (void)archive_fail(&self->archive, OK, "%s", report.result.text);
    }
}

static bool is_drilled(const struct keeper *self)
{
    const struct follow_drill_report report = follow_drill_report(self->follow);
    return !self->follow->settings.drill_interval_ms ||
           (report.epoch == self->epoch && report.has_passed);
}

static err ask_health(struct keeper *self)
{
    const struct archive_present present = {self->mark.timeline, self->mark.run_after,
                                            self->mark.position};
    enum archive_verdict before = self->verdict;
    uint64_t base_id_before = self->health.base.id;
    TRY(follow_open_archive(self->follow, &self->archive));
    TRY(read_keys(self));
    plan_reread(self);
    TRY(archive_health_check(&self->health, &self->archive, &present, &self->verdict));
    if (atomic_load(&self->follow->stopping)) /* the check has not waited for a late listing */
        return ERR_CANCELED;
    /* That is no damage, and a base would store every secret in plain text. */
    if (objects_lacks_keys(self->archive.objects)) {
        atomic_store(&self->follow->lacks_keys, true);
        return ERR_ACCESS;
    }
    heed_drill(self, self->health.base.id != base_id_before);
    self->epoch += before == ARCHIVE_BROKEN && self->verdict != ARCHIVE_BROKEN;
    if (self->health.base_key == self->keys.writing)
        self->based_key = self->keys.writing;
    self->is_run_based |= self->verdict != ARCHIVE_BASELESS;
    if (self->verdict != before && self->verdict == ARCHIVE_OLD_USERS) {
        LOGI("the archive needs a base", LOG_STR("reason", self->archive.failure));
    } else if (self->verdict != before && self->verdict != ARCHIVE_HEALTHY) {
        metric_add(&follow_metrics.faults, 1);
        LOGE("the archive has a fault, and needs a base snapshot to be restorable again",
             LOG_STR("error", self->archive.failure), LOG_PROBLEM("archive-fault"));
    }
    check_base_age(self);
    look_for_fork(self);
    return answer_rival(self);
}

static void check(struct keeper *self)
{
    struct follow *follow = self->follow;
    uint64_t interval_ms = follow->settings.check_interval_ms, run = self->mark.run;
    self->mark = follow_stored(follow);
    if (self->mark.run != run) {
        self->verdict = ARCHIVE_BASELESS;
        self->is_run_based = false;
        self->epoch++;
        self->base = (struct retry){0};
        self->fork = (struct archive_fork){0};
        self->seen_revision = (struct sighting){0};
    }
    err e = follow_complain_of_archive(&self->complaints, ask_health(self),
                                       "cannot check the archive", &self->archive);
    retry_plan(&self->check, e, interval_ms);
    self->check.at_ms += err_ok(e) ? interval_ms : 0;

    bool has_keys =
        err_ok(e) && self->verdict != ARCHIVE_BASELESS && self->verdict != ARCHIVE_BROKEN;
    metric_set(&follow_metrics.base_time, (int64_t)(self->health.base_ms / MS_PER_S));
    bool has_passed =
        err_ok(e) && self->verdict == ARCHIVE_HEALTHY && !atomic_load(&follow->lacks_v2);
    atomic_store(&follow->drill_epoch, has_passed ? self->epoch : 0);
    follow_metrics_set_healthy(has_passed && is_drilled(self) && !self->is_overdue,
                               self->check.at_ms);
    follow_set_based(follow, has_keys ? self->mark.run : 0);
}

static void check_if_due(void *keeper)
{
    struct keeper *self = keeper;
    const struct follow_mark mark = follow_stored(self->follow);
    bool has_new_users =
        self->verdict == ARCHIVE_HEALTHY && mark.position.auth != self->mark.position.auth;
    heed_fork(self, &mark);
    if (atomic_exchange(&self->follow->wants_check, false))
        self->check.at_ms = 0;
    if (mark.run &&
        (mark.run != self->mark.run || has_new_users || clock_mono_ms() >= self->check.at_ms))
        check(self);
}

/* ── Bases ──────────────────────────────────────────────────────────────────────────────────── */

static bool has_new_key(const struct keeper *self)
{
    return self->keys.writing && self->keys.writing != self->based_key;
}

/* A restore takes the members from the base. Another archiver's is taken to have the present ones.
 */
static bool has_old_voters(struct keeper *self)
{
    const uint32_t voters = atomic_load(&self->follow->voters);
    if (!self->voters || self->voters_base_id != self->health.base.id) {
        self->voters = voters;
        self->voters_base_id = self->health.base.id;
    }
    return voters && voters != self->voters;
}

/* The allowance that the next base draws on; NULL if that base is no extra one. */
static uint64_t *allowance_of(struct keeper *self)
{
    if (!self->is_run_based)
        return NULL;
    if (self->verdict == ARCHIVE_HEALTHY)
        return has_new_key(self)      ? &self->users_paid_ms
               : has_old_voters(self) ? &self->voters_paid_ms
                                      : NULL;
    return self->verdict == ARCHIVE_OLD_USERS ? &self->users_paid_ms : &self->repairs_paid_ms;
}

static bool has_allowance(const uint64_t *paid_ms)
{
    return paid_ms && *paid_ms <= clock_mono_ms() + (EXTRA_BASES - 1) * EXTRA_BASE_PERIOD_MS;
}

static bool base_is_due(struct keeper *self)
{
    const struct follow_settings *settings = &self->follow->settings;
    if (!self->mark.run || self->check.pause_ms || clock_mono_ms() < self->base.at_ms)
        return false;
    if (settings->is_for_one_base)
        return !atomic_load(&self->follow->has_taken_base);
    return !self->is_run_based || has_allowance(allowance_of(self)) ||
           (self->verdict != ARCHIVE_BASELESS &&
            archive_now_ms() >= self->health.base_ms + settings->base_interval_ms);
}

/* After a failed base the archiver tries again without a claim, so that it holds up no other. */
static bool wins_base(struct keeper *self)
{
    const struct follow_settings *settings = &self->follow->settings;
    uint64_t patience_ms = settings->base_interval_ms < ARCHIVE_CLAIM_PATIENCE_MS
                               ? settings->base_interval_ms
                               : ARCHIVE_CLAIM_PATIENCE_MS;
    if (settings->is_for_one_base || self->base.pause_ms) {
        self->claim.is_own = false;
        return true;
    }
    if (!archive_claim_take(&self->claim, &self->archive, self->mark.timeline, self->health.base.id,
                            patience_ms)) {
        self->base.at_ms = clock_mono_ms() + CLAIM_POLL_MS;
        return false;
    }
    check(self); /* another archiver may just have finished, and deleted its claim */
    return base_is_due(self);
}

static void take_base(struct keeper *self)
{
    uint64_t *paid_ms = allowance_of(self), now_ms = clock_mono_ms();
    struct follow_base job = {.follow = self->follow,
                              .archive = &self->archive,
                              .complaints = &self->complaints,
                              .claim = &self->claim,
                              .mark = self->mark,
                              .meanwhile = check_if_due,
                              .ctx = self};
    bool is_extra = has_allowance(paid_ms);
    const uint32_t voters = atomic_load(&self->follow->voters);
    if (is_extra && self->verdict != ARCHIVE_FALLING_TIMES)
        job.replaced = self->health.base;
    err e = follow_base_take(&job);
    retry_plan(&self->base, e, RETRY_MS_MAX);
    if (err_ok(e)) {
        if (is_extra)
            *paid_ms = (*paid_ms > now_ms ? *paid_ms : now_ms) + EXTRA_BASE_PERIOD_MS;
        self->is_run_based = true;
        check(self);
        self->voters = voters;
        self->voters_base_id = self->health.base.id;
        atomic_store(&self->follow->has_taken_base, true);
        atomic_store(&self->follow->has_spent_claims, true);
    }
    /* Also if the base has failed: pruning may free disk space for it. */
    atomic_store(&self->follow->wants_pruning, true);
}

void *follow_keeper_main(void *follow)
{
    struct keeper self = {.follow = follow};
    self.health.scope =
        self.follow->settings.drill_interval_ms ? ARCHIVE_SCOPE_NEW : ARCHIVE_SCOPE_LIST_ALL;
    io_background_enter(FOLLOW_YIELDING_NICE);
    archive_init(&self.archive, self.follow->settings.place,
                 &(struct objects_settings){.stop = &self.follow->stopping});
    while (follow_rest(self.follow, FOLLOW_WAIT_MS, &self.follow->stopping)) {
        /* Another follower may have taken the base since the last check. */
        if (base_is_due(&self))
            self.check.at_ms = 0;
        check_if_due(&self);
        if (base_is_due(&self) && wins_base(&self))
            take_base(&self);
    }
    archive_health_done(&self.health);
    archive_done(&self.archive);
    return NULL;
}
