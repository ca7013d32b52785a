/* The merger: runs archive/merge.h over the follower's timeline and all earlier ones, at the start
 * and once an hour. It has its own thread, because taking over an old archive takes hours, and must
 * not delay pruning. */
#include "archive/merge.h"
#include "archiver/follow.h"
#include "archiver/follow_metrics.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/seed.h"
#include "io/background.h"

/* Each archiver has its own time within so long after the hour, so that the first does the work. */
#define SPREAD_MS 1800000
#define RETRY_MS  60000

struct merger {
    struct follow *follow;
    struct archive archive;
    struct archive_merger *works; /* one for each timeline */
    size_t work_count, work_cap;
    struct follow_complaints complaints;
    bool has_reported_unreadable, was_refused; /* in this run */
};

static err store(void *ctx, const struct archive_name *name, struct bytes object)
{
    struct merger *self = ctx;
    TRY(follow_put(self->follow, &self->archive, name, object));
    metric_add(&follow_metrics.written_bytes, (int64_t)object.len);
    return OK;
}

static void on_unreadable(void *ctx)
{
    struct merger *self = ctx;
    if (!self->has_reported_unreadable)
        LOGW("merging skips unreadable objects; etcd-backup verify names them all",
             LOG_STR("error", self->archive.failure), LOG_PROBLEM("archive-fault"));
    self->has_reported_unreadable = true;
}

static struct archive_merger *work_of(struct merger *self, uint32_t timeline)
{
    for (size_t i = 0; i < self->work_count; i++)
        if (self->works[i].timeline == timeline)
            return &self->works[i];
    self->works = array_grow(self->works, self->work_count, &self->work_cap, sizeof(*self->works));
    self->works[self->work_count] = (struct archive_merger){
        &self->archive, timeline, &self->follow->stopping, store, on_unreadable, self};
    return &self->works[self->work_count++];
}

static err merge_timeline(struct merger *self, uint32_t timeline)
{
    struct archive_merger *work = work_of(self, timeline);
    bool could_delete = !work->cannot_delete;
    err e = archive_merger_run(work);
    if (work->written_count || work->deleted_count)
        LOGI("merged old changes", LOG_UINT("timeline", timeline),
             LOG_UINT("written", work->written_count), LOG_UINT("deleted", work->deleted_count));
    if (work->cannot_delete && could_delete)
        LOGI("old changes are not merged while the storage refuses deletions",
             LOG_STR("reason", self->archive.failure));
    self->was_refused |= work->cannot_delete;
    return work->cannot_delete ? OK : e;
}

static err run_once(struct merger *self, uint32_t own)
{
    AUTO(archive_names_done) struct archive_names starts = {0};
    self->has_reported_unreadable = self->was_refused = false;
    TRY(follow_open_archive(self->follow, &self->archive));
    TRY(archive_timelines(&self->archive, &starts));
    for (size_t i = starts.count; i-- > 0;)
        if (starts.items[i].timeline <= own)
            TRY(merge_timeline(self, starts.items[i].timeline));
    metric_set(&follow_metrics.merge_refused, self->was_refused);
    metric_add(&follow_metrics.merges, 1);
    return OK;
}

void *follow_merger_main(void *follow)
{
    struct merger self = {.follow = follow};
    const atomic_bool *stop = &self.follow->stopping;
    uint64_t delay_ms = seed_new() % SPREAD_MS, last_hour = 0, retry_ms = 0;
    if (self.follow->settings.is_for_one_base)
        return NULL;
    io_background_enter(FOLLOW_YIELDING_NICE);
    archive_init(&self.archive, self.follow->settings.place,
                 &(struct objects_settings){.stop = stop});
    while (follow_rest(self.follow, FOLLOW_WAIT_MS, stop)) {
        /* Not the stored mark: a full target stores nothing until it is swept. */
        uint32_t timeline = follow_queued(self.follow).timeline;
        uint64_t hour = (archive_now_ms() - delay_ms) / ARCHIVE_HOUR_MS;
        if (!timeline || (hour == last_hour && clock_mono_ms() < retry_ms))
            continue;
        err e = follow_complain_of_archive(&self.complaints, run_once(&self, timeline),
                                           "cannot merge old changes", &self.archive);
        metric_set(&follow_metrics.merge_failed, e.code != 0);
        /* Any other failure is likely to last, and each attempt reads an hour's objects. */
        bool may_pass = err_is(e, ERR_UNREACHABLE) || err_is(e, ERR_AGAIN);
        retry_ms = may_pass ? clock_mono_ms() + RETRY_MS : UINT64_MAX;
        last_hour = hour;
    }
    free(self.works);
    archive_done(&self.archive);
    return NULL;
}
