/* The driller: has the archive restored in each of the keeper's epochs, and after each interval.
 *
 * If a drill cannot run or keeps failing, the driller reads back all that a restore needs. That
 * takes no disk and little memory, and tells the keeper whether a new base would help. Where no
 * drill can run, it also decides whether the archive is healthy.
 *
 * After the present, a drill restores an older moment. No new base can bring a lost past back, so
 * that result goes to a metric of its own, and not to the keeper. */
#include "archive/health.h"
#include "archiver/follow.h"
#include "archiver/follow_metrics.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/seed.h"
#include "io/background.h"

#define RETRY_MS_MIN 1000
#define RETRY_GROWTH 4 /* each attempt may read the whole cluster and a base */
#define BEHIND_MS    30000

struct driller {
    struct follow *follow;
    struct archive archive;
    struct follow_complaints complaints;
    struct follow_drill_report report;
    unsigned failures; /* in a row */
    uint64_t pause_ms, next_ms;
};

static err read_back(struct driller *self)
{
    const struct follow_mark mark = follow_stored(self->follow);
    const struct archive_present present = {mark.timeline, mark.run_after, mark.position};
    AUTO(archive_health_done) struct archive_health health = {.scope = ARCHIVE_SCOPE_READ_ALL};
    enum archive_verdict verdict;
    TRY(follow_open_archive(self->follow, &self->archive));
    TRY(archive_health_check(&health, &self->archive, &present, &verdict));
    if (objects_lacks_keys(self->archive.objects)) {
        atomic_store(&self->follow->lacks_keys, true);
        return ERR_ACCESS;
    }
    if (verdict == ARCHIVE_BROKEN) {
        self->report.broken_base_id = health.base.id;
        memcpy(self->report.result.text, self->archive.failure, ARCHIVE_FAILURE_BYTES);
    }
    return OK;
}

static bool reads_back(struct driller *self)
{
    return err_ok(follow_complain_of_archive(&self->complaints, read_back(self),
                                             "cannot read the archive back", &self->archive)) &&
           !self->report.broken_base_id;
}

static void announce(const struct follow_drill_result *result)
{
    if (result->outcome == FOLLOW_DRILL_PASSED) {
        LOGI("a drill has passed", LOG_STR("result", result->text));
        metric_add(&follow_metrics.passed_drills, 1);
    } else if (result->outcome == FOLLOW_DRILL_SKIPPED) {
        LOGW("skipped a drill; verifying the archive's objects without a test restore",
             LOG_STR("reason", result->text), LOG_PROBLEM("drill-skipped"));
    } else {
        LOGE("a drill has failed; the archive may not be restorable",
             LOG_STR("error", result->text), LOG_PROBLEM("drill-failed"));
        metric_add(&follow_metrics.failed_drills, 1);
    }
    metric_set(&follow_metrics.drill_skipped, result->outcome == FOLLOW_DRILL_SKIPPED);
}

static void drill_past(struct follow *follow, uint32_t timeline)
{
    const struct follow_drill_order order = {timeline, .is_of_past = true};
    const struct follow_drill_result result =
        follow->settings.drill(follow->settings.drill_ctx, order, &follow->stopping);
    if (atomic_load(&follow->stopping))
        return;
    if (result.outcome == FOLLOW_DRILL_SKIPPED) {
        LOGI("skipped the drill of an older moment", LOG_STR("reason", result.text));
        return;
    }
    metric_set(&follow_metrics.past_drill_failed, result.outcome == FOLLOW_DRILL_FAILED);
    if (result.outcome == FOLLOW_DRILL_PASSED)
        LOGI("drilled an older moment", LOG_STR("result", result.text));
    else
        LOGE("cannot restore an older moment; run etcd-backup verify",
             LOG_STR("error", result.text), LOG_PROBLEM("archive-past"));
}

static void drill(struct driller *self, uint64_t epoch, uint32_t timeline)
{
    struct follow *follow = self->follow;
    const struct follow_settings *settings = &follow->settings;
    if (epoch != self->report.epoch)
        self->failures = 0;
    self->report = (struct follow_drill_report){
        .epoch = epoch,
        .result = settings->drill(settings->drill_ctx, (struct follow_drill_order){timeline},
                                  &follow->stopping)};
    if (atomic_load(&follow->stopping))
        return;
    announce(&self->report.result);
    enum follow_drill_outcome outcome = self->report.result.outcome;
    self->report.has_passed =
        outcome == FOLLOW_DRILL_SKIPPED ? reads_back(self) : outcome == FOLLOW_DRILL_PASSED;
    follow_set_drill_report(follow, &self->report);

    self->failures = self->report.has_passed ? 0 : self->failures + 1;
    self->pause_ms = self->failures == 1 ? RETRY_MS_MIN : RETRY_GROWTH * self->pause_ms;
    bool rests_fully = !self->failures || self->pause_ms >= settings->drill_interval_ms;
    if (rests_fully)
        self->pause_ms = settings->drill_interval_ms;
    /* An election can cause one failure, and reading a day's objects would delay the retry. */
    if (outcome == FOLLOW_DRILL_FAILED && (rests_fully || self->failures == 2) && !reads_back(self))
        follow_set_drill_report(follow, &self->report);
    /* Archivers that began together must not load the disks of all members at once. */
    self->next_ms = clock_mono_ms() + self->pause_ms - seed_new() % (self->pause_ms / 8 + 1);
    if (outcome == FOLLOW_DRILL_PASSED)
        drill_past(follow, timeline);
}

void *follow_driller_main(void *follow)
{
    struct driller self = {.follow = follow};
    const struct follow_settings *settings = &self.follow->settings;
    if (!settings->drill_interval_ms)
        return NULL;
    io_background_enter(FOLLOW_YIELDING_NICE);
    archive_init(&self.archive, settings->place,
                 &(struct objects_settings){.stop = &self.follow->stopping});
    while (follow_rest(self.follow, FOLLOW_WAIT_MS, &self.follow->stopping)) {
        uint64_t epoch = atomic_load(&self.follow->drill_epoch);
        const struct follow_mark mark = follow_stored(self.follow);
        uint64_t now_ms = clock_mono_ms();
        /* Failures during an outage would only lengthen the pause after it. */
        bool is_current = now_ms - mark.current_ms < 2 * settings->interval_ms + BEHIND_MS;
        if (epoch && is_current && (epoch != self.report.epoch || now_ms >= self.next_ms))
            drill(&self, epoch, mark.timeline);
    }
    archive_done(&self.archive);
    return NULL;
}
