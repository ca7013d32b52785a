/* What the threads of `etcd-backup follow` share.
 *
 *     watcher ── objects and marks ──> queue ──> writer ── the stored mark ──> keeper ──> pruner
 *     follow_watch.c                   follow.c                       follow_keep.c  follow_prune.c
 *
 * The watcher turns events into objects, and the writer stores them in order. The keeper checks
 * that they restore the present, and takes bases. The pruner deletes what the retention no longer
 * needs. So neither a slow target nor a base delays the watch, and no deletion delays a base. If
 * the queue is full, the watcher stops reading, and the cluster's history is the buffer.
 *
 * The driller (follow_drill.c) restores the archive, and the keeper calls it healthy only then.
 * The merger (follow_merge.c) replaces the small objects of past hours with few large ones.
 *
 * Thread: any. */
#pragma once

#include "archive/archive.h"
#include "archiver/follow_link.h"
#include "base/list.h"
#include "base/metrics.h"
#include "tool/ctl.h"

#include <pthread.h>

#define FOLLOW_WAIT_MS       100 /* until a waiting thread looks at the others again */
#define FOLLOW_YIELDING_NICE 10  /* of all threads except the watcher and the writer */

enum follow_drill_outcome {
    FOLLOW_DRILL_FAILED,
    FOLLOW_DRILL_PASSED,
    FOLLOW_DRILL_SKIPPED, /* this host lacks the disk space or the memory */
};

struct follow_drill_order {
    uint32_t timeline;
    bool is_of_past; /* of an older moment, and not of the present */
};

struct follow_drill_result {
    enum follow_drill_outcome outcome;
    char text[ARCHIVE_FAILURE_BYTES];
};

/* What the driller tells the keeper. The keeper begins a new *epoch* when earlier drills no longer
 * prove anything: with a new run, with other keys, and after a repair. */
struct follow_drill_report {
    uint64_t epoch;
    uint64_t broken_base_id; /* a restore from this base meets an unusable object; 0: none */
    bool has_passed;         /* the drill, or the reading back in the place of a skipped one */
    struct follow_drill_result result;
};

struct follow_write {
    uint64_t bytes;
    uint64_t data_bytes; /* in the member's store */
    bool has_new_changes;
};

struct follow_settings {
    const char *place;
    const char *state_dir; /* "": none */
    const struct ctl_options *connection;
    uint64_t interval_ms, base_interval_ms, check_interval_ms;
    uint64_t drill_interval_ms; /* 0: no drills */
    /* Returns early once *stop is set. */
    struct follow_drill_result (*drill)(void *ctx, struct follow_drill_order order,
                                        const atomic_bool *stop);
    void *drill_ctx;
    /* Why a member's disk cannot take that object, or NULL. */
    const char *(*space_refusal)(const char *folder, const struct follow_write *write,
                                 struct arena *arena);
    uint64_t keep_ms;      /* 0: as the root record says */
    bool is_keep_doubtful; /* it counts only if it is in force already; else nothing is deleted */
    /* For `etcd-backup base`: takes a base at once, begins no timeline, and does not prune. */
    bool is_for_one_base;
};

/* How far the watcher has come. A *run* is a stretch of one timeline without a gap. */
struct follow_mark {
    uint64_t run; /* counts them in this process, from 1 */
    uint32_t timeline;
    int64_t run_after; /* the run's changes begin after this revision */
    struct archive_position position;
    /* The position holds every change that the cluster had made by this monotonic time. */
    uint64_t current_ms;
    uint64_t changed_ms; /* when the position's newest change arrived; may be after current_ms */
    uint64_t history_id; /* of the timeline; 0: not known */
};

struct follow {
    struct follow_settings settings;
    atomic_bool stopping;         /* all threads end, except the writer */
    atomic_bool abandoning;       /* the writer ends too */
    atomic_bool wants_note;       /* the keeper asks the watcher */
    atomic_bool wants_pruning;    /* the keeper asks the pruner */
    atomic_bool has_spent_claims; /* for the pruner to delete */
    atomic_bool wants_check;      /* the driller asks the keeper */
    _Atomic uint32_t voters;      /* the watcher's last link_voters */
    _Atomic uint64_t drill_epoch; /* the keeper's; 0 while its check fails, as a drill then would */
    atomic_bool has_taken_base;   /* in this process, and a check has followed */
    atomic_bool lacks_v2;         /* as the watcher's link says; a base does not help */
    atomic_bool lacks_keys;       /* the keeper has found that another follower encrypts */
    /* It has another cluster's changes (archive/fork.h). The watcher leaves it, and the writer
     * drops what is queued for it: the next timeline's base has those changes. 0: none. */
    _Atomic uint32_t forked_timeline;

    pthread_mutex_t lock; /* of all below */
    pthread_cond_t changed;
    struct archive_identity identity; /* set by the watcher before it queues anything */
    struct link_size size;            /* by the watcher's last probe */
    struct list queue;
    size_t queued_bytes;
    struct follow_mark queued; /* the newest */
    struct follow_mark stored; /* all objects before this mark are in the archive */
    uint64_t based_run;        /* the run that the last check could restore; 0: none */
    struct follow_drill_report drill_report;
};

void follow_init(struct follow *self, const struct follow_settings *settings);
void follow_done(struct follow *self);
/* Sets `stopping` or `abandoning`. */
void follow_end(struct follow *self, atomic_bool *flag);
/* Returns early, and false, if the flag is set. */
bool follow_rest(struct follow *self, uint64_t ms, const atomic_bool *flag);

void follow_set_identity(struct follow *self, struct archive_identity identity);
/* Opens a thread's handle, and binds it to that identity. Fails also: ERR_ACCESS if `lacks_keys`.
 */
err follow_open_archive(struct follow *self, struct archive *archive);
void follow_set_size(struct follow *self, struct link_size size);
/* As archive_put. For a folder on a member's disk, ERR_DISK_FULL comes at the member's reserve. */
err follow_put(struct follow *self, struct archive *archive, const struct archive_name *name,
               struct bytes object);

/* An archive_writer's `emit`. It never refuses: the watcher asks follow_has_space. */
err follow_enqueue(void *follow, const struct archive_name *name, struct bytes object);
/* The mark becomes the stored one once everything that is queued has been written. */
void follow_enqueue_mark(struct follow *self, const struct follow_mark *mark);
/* After the watcher has ended and the queue has drained: a note with the time at which the cluster
 * was last seen. An idle cluster leaves no other object, and may be restored before the next
 * archiver starts. */
void follow_enqueue_last_sight(struct follow *self);
bool follow_has_space(struct follow *self);
/* Whether the queue is empty, or becomes so within that time. */
bool follow_drains(struct follow *self, uint64_t ms);
struct follow_mark follow_queued(struct follow *self);
struct follow_mark follow_stored(struct follow *self);
/* The archive ages unless the stored mark is of this run. */
void follow_set_based(struct follow *self, uint64_t run);
bool follow_is_based(struct follow *self);
void follow_set_drill_report(struct follow *self, const struct follow_drill_report *report);
struct follow_drill_report follow_drill_report(struct follow *self);

/* Counts each failure, and logs it unless the same was logged within a minute. */
struct follow_complaints {
    char text[ARCHIVE_FAILURE_BYTES];
    uint64_t logged_ms;
};
void follow_complain(struct follow_complaints *self, struct metric *counter, const char *message,
                     const char *text);

/* The same for the archive's failure, unless `e` is OK or comes from a stop. Returns `e`. */
err follow_complain_of_archive(struct follow_complaints *self, err e, const char *message,
                               const struct archive *archive);

/* The threads; each takes a struct follow. */
void *follow_watcher_main(void *follow);
void *follow_writer_main(void *follow);
void *follow_keeper_main(void *follow);
void *follow_pruner_main(void *follow);
void *follow_merger_main(void *follow);
void *follow_driller_main(void *follow);
