/* What the threads of `etcd-backup follow` share.
 *
 *     watcher ── objects and marks ──> queue ──> writer ── the stored mark ──> keeper
 *     follow_watch.c                   follow.c                                follow_bases.c
 *
 * The watcher turns events into objects, the writer stores them in order, and the keeper takes
 * bases and prunes. So neither a slow target nor a base delays the watch. If the queue is full, the
 * watcher stops reading, and the cluster's history is the buffer.
 *
 * Thread: any. */
#pragma once

#include "archive/archive.h"
#include "base/list.h"
#include "base/metrics.h"
#include "tool/ctl.h"

#include <pthread.h>

struct follow_settings {
    const char *place;
    const struct ctl_options *connection;
    uint64_t interval_ms, base_interval_ms;
    uint64_t keep_ms; /* 0: for ever */
};

/* How far the watcher has come. A *run* is a stretch of one timeline without a gap. */
struct follow_mark {
    uint64_t run; /* counts them in this process, from 1 */
    uint32_t timeline;
    int64_t run_after; /* the run's changes begin after this revision */
    struct archive_position position;
    /* The position holds every change that the cluster had made by this monotonic time. */
    uint64_t current_ms;
};

struct follow {
    struct follow_settings settings;
    atomic_bool stopping;   /* the watcher and the keeper end */
    atomic_bool abandoning; /* the writer ends too */

    pthread_mutex_t lock; /* of all below */
    pthread_cond_t changed;
    struct list queue;
    size_t queued_bytes;
    struct follow_mark stored; /* all objects before this mark are in the archive */
    uint64_t based_run;        /* the newest run that is known to have a base */
};

void follow_init(struct follow *self, const struct follow_settings *settings);
void follow_done(struct follow *self);
/* Sets `stopping` or `abandoning`. */
void follow_end(struct follow *self, atomic_bool *flag);
/* Returns early, and false, if the flag is set. */
bool follow_rest(struct follow *self, uint64_t ms, const atomic_bool *flag);

/* An archive_writer's `emit`. It never refuses: the watcher asks follow_has_room. */
MUST err follow_enqueue(void *follow, const struct archive_name *name, struct bytes object);
/* The mark becomes the stored one once everything that is queued has been written. */
void follow_enqueue_mark(struct follow *self, const struct follow_mark *mark);
bool follow_has_room(struct follow *self);
/* Whether the queue is empty, or becomes so within that time. */
bool follow_drains(struct follow *self, uint64_t ms);
struct follow_mark follow_stored(struct follow *self);
/* Changes without a base restore nothing, so the archive ages until the stored run has one. */
void follow_set_based(struct follow *self, uint64_t run);

/* Counts each failure, and logs it unless the same was logged within a minute. */
struct follow_complaints {
    char text[ARCHIVE_FAILURE_BYTES];
    uint64_t logged_ms;
};
void follow_complain(struct follow_complaints *self, struct metric *counter, const char *message,
                     const char *text);

/* The threads; each takes a struct follow. */
void *follow_watcher_main(void *follow);
void *follow_writer_main(void *follow);
void *follow_keeper_main(void *follow);
