#include "archiver/follow.h"

#include "archive/fork.h"
#include "archive/writer.h"
#include "archiver/follow_metrics.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#define QUEUE_BYTES_MAX ((size_t)12 << 20)
#define RETRY_MS        500
#define IDLE_INTERVALS  10
#define COMPLAINT_MS    60000

struct queued {
    struct list node;
    struct archive_name name;
    struct follow_mark mark; /* run 0: none follows this object */
    size_t bytes;
    uint8_t object[];
};

static void lock(struct follow *self)
{
    CHECK(pthread_mutex_lock(&self->lock) == 0);
}

static void unlock(struct follow *self)
{
    CHECK(pthread_mutex_unlock(&self->lock) == 0);
}

static void unlock_changed(struct follow *self)
{
    CHECK(pthread_cond_broadcast(&self->changed) == 0);
    unlock(self);
}

/* Returns false once the monotonic time has come. */
static bool await_change(struct follow *self, uint64_t until_ms)
{
    const struct timespec until = {.tv_sec = (time_t)(until_ms / MS_PER_S),
                                   .tv_nsec = (long)(until_ms % MS_PER_S * NS_PER_MS)};
    return pthread_cond_timedwait(&self->changed, &self->lock, &until) == 0;
}

void follow_init(struct follow *self, const struct follow_settings *settings)
{
    pthread_condattr_t monotonic;
    *self = (struct follow){.settings = *settings, .lock = PTHREAD_MUTEX_INITIALIZER};
    CHECK(pthread_condattr_init(&monotonic) == 0 &&
          pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC) == 0 &&
          pthread_cond_init(&self->changed, &monotonic) == 0);
    (void)pthread_condattr_destroy(&monotonic);
    list_init(&self->queue);
}

void follow_done(struct follow *self)
{
    LIST_FOREACH_SAFE (node, after, &self->queue)
        free(LIST_ENTRY(node, struct queued, node));
    (void)pthread_cond_destroy(&self->changed);
    (void)pthread_mutex_destroy(&self->lock);
}

void follow_end(struct follow *self, atomic_bool *flag)
{
    lock(self);
    atomic_store(flag, true);
    unlock_changed(self);
}

bool follow_rest(struct follow *self, uint64_t ms, const atomic_bool *flag)
{
    uint64_t until_ms = clock_mono_ms() + ms;
    lock(self);
    while (!atomic_load(flag) && await_change(self, until_ms)) {
    }
    unlock(self);
    return !atomic_load(flag);
}

void follow_complain(struct follow_complaints *self, struct metric *counter, const char *message,
                     const char *text)
{
    metric_add(counter, 1);
    if (strcmp(self->text, text) == 0 && clock_mono_ms() - self->logged_ms < COMPLAINT_MS)
        return;
    (void)snprintf(self->text, sizeof(self->text), "%s", text);
    self->logged_ms = clock_mono_ms();
    LOGW(message, LOG_STR("error", text),
         LOG_PROBLEM(counter == &follow_metrics.cluster_errors ? "archive-cluster"
                                                               : "archive-storage"));
}

err follow_complain_of_archive(struct follow_complaints *self, err e, const char *message,
                               const struct archive *archive)
{
    if (e.code && !err_is(e, ERR_CANCELED))
        follow_complain(self, &follow_metrics.target_errors, message, archive->failure);
    return e;
}

void follow_set_identity(struct follow *self, struct archive_identity identity)
{
    lock(self);
    self->identity = identity;
    unlock(self);
}

err follow_open_archive(struct follow *self, struct archive *archive)
{
    lock(self);
    archive->identity = self->identity;
    unlock(self);
    CHECK(archive->identity.id);
    if (atomic_load(&self->lacks_keys))
        return archive_fail(archive, ERR_ACCESS,
                            "%s is encrypted; set BACKUP_KEY_FILE, and restart the archiver",
                            self->settings.place);
    return archive_open(archive);
}

void follow_set_size(struct follow *self, struct link_size size)
{
    lock(self);
    self->size = size;
    unlock(self);
}

static err put(struct follow *self, struct archive *archive, const struct archive_name *name,
               struct bytes object, bool has_new_changes)
{
    const char *place = self->settings.place;
    AUTO(arena_done) struct arena arena;
    arena_init(&arena, 0);
    lock(self);
    const struct follow_write write = {object.len, self->size.used_bytes, has_new_changes};
    unlock(self);
    const char *refusal =
        objects_place_is_url(place) ? NULL : self->settings.space_refusal(place, &write, &arena);
    if (refusal)
        return archive_fail(archive, ERR_DISK_FULL,
                            "%s; free some, lower --keep, or choose another disk", refusal);
    return archive_put(archive, name, object);
}

err follow_put(struct follow *self, struct archive *archive, const struct archive_name *name,
               struct bytes object)
{
    return put(self, archive, name, object, false);
}

/* ── Marks ──────────────────────────────────────────────────────────────────────────────────── */

static void update_metrics(const struct follow *self)
{
    if (self->stored.run != self->based_run ||
        self->stored.timeline == atomic_load(&self->forked_timeline))
        return;
    metric_set(&follow_metrics.revision, self->stored.position.revision);
    if (self->stored.current_ms)
        follow_metrics_set_current(self->stored.current_ms);
}

void follow_enqueue_mark(struct follow *self, const struct follow_mark *mark)
{
    lock(self);
    self->queued = *mark;
    if (list_empty(&self->queue)) {
        self->stored = *mark;
        update_metrics(self);
    } else {
        LIST_ENTRY(self->queue.prev, struct queued, node)->mark = *mark;
    }
    unlock(self);
}

struct follow_mark follow_queued(struct follow *self)
{
    lock(self);
    struct follow_mark mark = self->queued;
    unlock(self);
    return mark;
}

struct follow_mark follow_stored(struct follow *self)
{
    lock(self);
    struct follow_mark mark = self->stored;
    unlock(self);
    return mark;
}

void follow_set_based(struct follow *self, uint64_t run)
{
    lock(self);
    self->based_run = run;
    update_metrics(self);
    unlock(self);
}

bool follow_is_based(struct follow *self)
{
    lock(self);
    bool is_based = self->based_run && self->based_run == self->stored.run;
    unlock(self);
    return is_based;
}

void follow_set_drill_report(struct follow *self, const struct follow_drill_report *report)
{
    lock(self);
    self->drill_report = *report;
    unlock(self);
    atomic_store(&self->wants_check, true);
}

struct follow_drill_report follow_drill_report(struct follow *self)
{
    lock(self);
    struct follow_drill_report report = self->drill_report;
    unlock(self);
    return report;
}

/* ── The queue ──────────────────────────────────────────────────────────────────────────────── */

err follow_enqueue(void *follow, const struct archive_name *name, struct bytes object)
{
    struct follow *self = follow;
    struct queued *item = malloc(sizeof(*item) + object.len);
    CHECK(item);
    *item = (struct queued){.name = *name, .bytes = object.len};
    memcpy(item->object, object.data, object.len);
    lock(self);
    list_push(&self->queue, &item->node);
    self->queued_bytes += sizeof(*item) + item->bytes;
    unlock_changed(self);
    return OK;
}

void follow_enqueue_last_sight(struct follow *self)
{
    const struct follow_mark mark = follow_stored(self);
    AUTO(archive_writer_done) struct archive_writer note = {.emit = follow_enqueue, .ctx = self};
    /* A note that is dated before a change would put that change into earlier moments. */
    if (!mark.timeline || !mark.current_ms || mark.changed_ms > mark.current_ms)
        return;
    archive_writer_begin(&note, mark.timeline, ARCHIVE_CHANGES, mark.position.revision);
    note.name.id = ARCHIVE_ID_LAST_SIGHT;
    note.name.time_ms -= MIN(clock_mono_ms() - mark.current_ms, note.name.time_ms);
    (void)archive_writer_finish(&note, &mark.position, mark.position.digest);
}

bool follow_has_space(struct follow *self)
{
    lock(self);
    bool has_space = self->queued_bytes < QUEUE_BYTES_MAX;
    unlock(self);
    return has_space;
}

bool follow_drains(struct follow *self, uint64_t ms)
{
    uint64_t until_ms = clock_mono_ms() + ms;
    lock(self);
    while (ms && !list_empty(&self->queue) && await_change(self, until_ms)) {
    }
    bool is_empty = list_empty(&self->queue);
    unlock(self);
    return is_empty;
}

/* NULL: the writer is to end. */
static struct queued *await_first(struct follow *self)
{
    lock(self);
    while (list_empty(&self->queue) && !atomic_load(&self->abandoning))
        CHECK(pthread_cond_wait(&self->changed, &self->lock) == 0);
    struct queued *first =
        atomic_load(&self->abandoning) ? NULL : LIST_ENTRY(self->queue.next, struct queued, node);
    unlock(self);
    return first;
}

static void retire(struct follow *self, struct queued *first)
{
    lock(self);
    list_remove(&first->node);
    self->queued_bytes -= sizeof(*first) + first->bytes;
    if (first->mark.run) {
        self->stored = first->mark;
        update_metrics(self);
    }
    unlock_changed(self);
    free(first);
}

/* Where the writer has last stored a revision, and when that becomes a pause. */
struct activity {
    uint32_t timeline;
    uint64_t busy_until_ms;
};

/* A copy of the cluster can join its timeline only while that stands still. So the first object
 * after a pause is compared with the archive. A new timeline's start has no digest, so there the
 * revision before the object counts too. */
static bool meets_copy(struct archive *archive, const struct queued *item,
                       const struct activity *last, bool is_stored)
{
    const struct archive_name *name = &item->name;
    const struct bytes object = bytes_of(item->object, item->bytes);
    bool has_joined = name->timeline != last->timeline;
    if (name->kind != ARCHIVE_CHANGES || (!has_joined && clock_mono_ms() < last->busy_until_ms))
        return false;
    return archive_fork_contradicts(archive, name, object, name->after + 1, is_stored) ||
           (has_joined && name->after < name->last &&
            archive_fork_contradicts(archive, name, object, name->after, is_stored));
}

/* The cluster that writes second leaves. If two write at once, at least one sees the other's object
 * afterwards, and takes its own back: a restore could not choose between them. */
static err store(struct follow *self, struct archive *archive, const struct queued *item,
                 struct activity *last)
{
    const struct archive_name *name = &item->name;
    const struct bytes object = bytes_of(item->object, item->bytes);
    TRY(follow_open_archive(self, archive));
    if (meets_copy(archive, item, last, false))
        atomic_store(&self->forked_timeline, name->timeline);
    if (name->timeline == atomic_load(&self->forked_timeline))
        return OK;
    TRY(put(self, archive, name, object, true));
    metric_add(&follow_metrics.written_bytes, (int64_t)object.len);
    if (meets_copy(archive, item, last, true)) {
        atomic_store(&self->forked_timeline, name->timeline);
        (void)err_ok(archive_delete(archive, name, 1));
    } else if (name->after < name->last) {
        *last = (struct activity){name->timeline,
                                  clock_mono_ms() + IDLE_INTERVALS * self->settings.interval_ms};
    }
    return OK;
}

void *follow_writer_main(void *follow)
{
    struct follow *self = follow;
    struct follow_complaints complaints = {0};
    struct activity last = {0};
    AUTO(archive_done) struct archive archive;
    archive_init(&archive, self->settings.place,
                 &(struct objects_settings){.stop = &self->abandoning, .is_urgent = true});
    for (struct queued *first; (first = await_first(self));) {
        if (err_ok(store(self, &archive, first, &last))) {
            retire(self, first);
            continue;
        }
        follow_complain(&complaints, &follow_metrics.target_errors, "cannot write to the archive",
                        archive.failure);
        (void)follow_rest(self, RETRY_MS, &self->abandoning);
    }
    return NULL;
}
