/* What the log's files share. Three owners of fields, never two at once:
 *     core     the core's thread
 *     log      the log's thread; before wal_log_start whoever opens
 *     worker   one job at a time, handed over by `spare_state`
 *
 * The spare's states, and who moves them. All of them but NONE own the name LOG_SPARE_NAME:
 *
 *     NONE      log: a quarter of the segment is used, or
 *               worker: a segment is no longer wanted         > MAKING
 *     MAKING    worker: zeroed and synced                     > READY, or where it finds none
 *                                                             > NO_ROOM
 *     NO_ROOM   log: a second later                           > NONE
 *     READY     log: a new segment is wanted                  > TAKEN
 *     TAKEN     log: it has the segment's name, durably       > NONE */
#pragma once

#include "wal/log.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

/* Never 0.tmp or 1.tmp: etcd uses a file of that name as its next segment without emptying it, and
 * records that we left in the file would make its log unreadable. etcd ignores other *.tmp files.
 */
#define LOG_SPARE_NAME  "spare.tmp"
#define LOG_NEXT_NAME   "next.tmp" /* a segment that is made while no spare is ready */
#define LOG_MENDED_NAME "mended.broken"
/* A segment's file is this much longer than where it is cut, so that the last batch fits. */
#define LOG_SLACK_BYTES(segment_bytes) ((segment_bytes) / 64)
/* The newest so many segments stay open and locked, which is all of a usual log. A log that is kept
 * for a joining member can have more segments than the process has descriptors. */
#define LOG_OPEN_SEGMENTS_MAX 40

enum log_spare_state {
    LOG_SPARE_NONE,
    LOG_SPARE_MAKING,
    LOG_SPARE_READY,
    LOG_SPARE_TAKEN,
    LOG_SPARE_NO_SPACE
};

/* A segment as the log's thread holds it. The file stays open to keep its lock. */
struct log_held {
    struct wal_name name;
    int file; /* -1: closed */
};

/* A mapped segment; entries lent from it count as its blob's references. */
struct log_map {
    struct raft_blob blob; /* the map itself is one reference */
    const struct io_fs *fs;
    void *address;
    size_t len;
    struct pages_memo *memo;
};

/* Brings the rest of a segment into the page cache. */
struct log_fetch {
    struct io_job job;
    atomic_bool runs;
    struct wal_name name;
    uint64_t offset, end;
    uint64_t index; /* the core's: the entry that waits for it; 0: none does any more */
};

/* A segment as the core knows it. */
struct log_segment {
    struct wal_name name;
    uint64_t bytes;
    struct log_map *map; /* NULL: not mapped */
};

/* What the core asks of the log's thread besides batches. */
enum log_order_kind { LOG_ORDER_RELEASE = 100, LOG_ORDER_STOP };

/* An order to remove the segments up to and including last_sequence. */
struct log_release {
    struct wal_log_reply order;
    struct io_job job;
    struct wal_log *log;
    uint64_t last_sequence;
    uint64_t turn;         /* how many releases came before this one */
    struct log_held *held; /* taken over from the log's thread */
    size_t held_count;
};

/* The worker's from wal_log_scrub until it posts the reply, and otherwise the core's. */
struct log_scrub {
    struct wal_log_reply reply;
    struct io_job job;
    bool runs; /* a round is under way, and has the replay */
    struct wal_replay replay;
    uint64_t last_sequence; /* of this round */
    struct wal_name name;   /* the segment that is being read */
    uint64_t offset, end;
    unsigned records, failed_reads;
    bool is_last;  /* it was the newest one when `end` was taken */
    bool in_zeros; /* behind its last record */
    err outcome;
    struct io_scrub_report report;
};

struct wal_log {
    struct wal_log_config config;
    char *dir_path;
    int dir;
    uint64_t space_bytes;     /* size of a fresh segment's file */
    struct wal_replay replay; /* metadata lives here */
    struct buf head_metadata; /* as the last segment's head has it, before all is read */

    /* log */
    struct mailbox inbox;
    struct wal_plan plan;
    struct wal_tail tail;
    struct log_held *held; /* oldest first; the last one is written to */
    size_t held_count, held_cap;
    uint64_t file_bytes; /* size of the file that is written to */
    uint64_t last_index; /* of the log as written: what the next segment is named after */
    struct mailbox_node *waiting, **waiting_end; /* taken, not yet written */
    struct mailbox_node *flying, **flying_end;   /* written, not yet finished */
    bool awaits_first_batch; /* the open segment is new, and the core does not know it yet */
    uint64_t zeroed_to;      /* zeros were written into the open segment up to here */
    bool sync_wanted;
    bool snapshot_flies; /* `flying` holds a snapshot record */
    uint64_t write_ns;   /* when its writing began */
    bool stop_ordered;
    bool write_full; /* the last write found no space, though its file was allocated */
    bool full_said;
    uint64_t retry_at_ns;
    struct wal_log_reply full_reply, space_reply;
    atomic_bool full_out, space_out; /* posted and not yet settled */

    /* log <-> worker */
    _Atomic int spare_state;
    pthread_mutex_t jobs_lock;
    pthread_cond_t jobs_ended;
    unsigned jobs_out;                 /* spare and releases that still run; under jobs_lock */
    uint64_t releases_posted;          /* the log thread's */
    uint64_t releases_unlinked;        /* under jobs_lock */
    _Atomic uint64_t mean_write_bytes; /* of the last few dozen writes */
    int spare_file;
    uint64_t spare_zeroed_to; /* as zeroed_to */
    struct io_job spare_job;

    /* Sequence numbers for wal_log_drop_begin. The core sets the first two, a worker the last. */
    _Atomic uint64_t drop_below; /* 0: nothing was ever to be dropped */
    _Atomic uint64_t damaged_sequence;
    _Atomic uint64_t removed_below; /* durably */

    /* core */
    struct wal_places places;
    struct log_segment *segments; /* oldest first, without a gap */
    size_t segment_count, segment_cap;
    uint64_t release_index; /* segments at or below wait for their lent entries */
    struct wal_fault read_fault;
    bool full;
    uint64_t out_count;                /* batches submitted and not yet settled */
    bool has_late;                     /* late_state is newer than all submitted states */
    struct raft_hard_state late_state; /* goes with the next batch, or is written at stop */

    struct log_scrub scrub;
    struct log_fetch fetch;
    _Atomic uint64_t free_bytes;

    pthread_t thread;
    bool thread_runs;
    sem_t wake;
};

/* name: of a file in the log's directory; NULL: the directory itself. */
__attribute__((noreturn)) void log_fatal(struct wal_log *self, const char *what, const char *name,
                                         err e);
/* The same for the segment that is written to. */
__attribute__((noreturn)) void log_fatal_open(struct wal_log *self, const char *what, err e);
uint64_t log_now_ns(struct wal_log *self);
void log_thread_wake(void *ctx);

/* log_files.c */
/* Whether `bytes` more fit into the open segment, growing its file where one batch is larger than
 * any segment. */
bool log_files_fit(const struct wal_log *self, uint64_t bytes);
err log_files_grow(struct wal_log *self, uint64_t bytes);
/* Closes the open segment, whose bytes are all synced, and opens the next one.
 * Fails: ERR_DISK_FULL, a lack of descriptors, nothing changed then; all else is fatal. */
err log_files_cut(struct wal_log *self);
/* Call before the plan is written. If small writes reach a part of the segment that was only
 * allocated, this writes zeros ahead of them. Fails: as io_write. */
err log_files_before_write(struct wal_log *self);
/* Call once the batches are reported. Writes a piece of the spare's zeros, if one is due. */
void log_files_after_sync(struct wal_log *self);
/* Starts to make a spare where one will be needed soon. */
void log_files_spare_want(struct wal_log *self);
/* Recycles or removes what an order names. Log's thread; done by a worker. */
void log_files_release(struct wal_log *self, struct log_release *release);
/* Around each job that uses our files. */
void log_job_begin(struct wal_log *self);
void log_job_end(struct wal_log *self);
/* Waits for these jobs. */
void log_files_done(struct wal_log *self);
void log_held_add(struct wal_log *self, struct wal_name name, int file);
void log_files_measure_disk(struct wal_log *self);
/* Zeroes [from, to) with real zeros, paced. */
err log_files_zero(const struct io_fs *fs, int file, uint64_t from, uint64_t to);

/* log_read.c */
void log_segment_add(struct wal_log *self, struct wal_name name, uint64_t bytes);
void log_read_settle(struct wal_log *self, const struct wal_log_batch *batch);
void log_read_done(struct wal_log *self);

/* log_scrub.c */
void log_scrub_settle(struct wal_log *log);
void log_scrub_done(struct log_scrub *self);
