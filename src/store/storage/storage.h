/* The store's thread: writes changes from the tail into the revision log, manages and cleans its
 * segments, and writes checkpoints.
 *
 *     core                              store thread
 *     flush(frame) ─┬─ mailbox ───────> begin:  encodes and writes
 *     sync()       ─┘
 *     settle(reply) <── completions ─── finish: syncs if asked, posts
 *                                       work:   when idle, a spare segment, or a slice
 *                                               of a checkpoint or of a cleaning
 *
 * No client waits for this thread, because the write-ahead log has already made every change
 * durable. A flush is cumulative (the newest frame covers all before it) and is never refused.
 * Unwritten changes stay in the tail, and a full tail pauses apply.
 *
 * Cleaning and checkpoints run on this thread between flushes, in slices of 256 KiB. So all bulk
 * writing goes through one paced writer (io/bulk.h), and flushing, sealing and cleaning need no
 * lock. The space of deleted files is given back in slices too. After each slice the thread rests
 * for as long as the slice took. A flush waits for one slice at most, unless writes outrun
 * checkpoints or cleaning.
 *
 * In the store's directory:
 *     F-L-G.seg, F-L-G.row    segments and their rows (revlog/segment.h)
 *     F-L-G.dead              dead bits of a segment, made before tombstones are dropped behind it
 *     SEQ.checkpoint          the two newest (revlog/checkpoint.h)
 *     origin                  its log and what its data began with (origin_mark.h)
 *     spare-N.tmp             space taken ahead: two segments, the reserve of a full disk
 *     mended.damaged          the last checkpoint that the scrub found damaged, for people
 *     *.tmp                   unfinished; removed when the store is opened
 *
 * Failure. A failed write or sync ends the process through `fatal`. A full disk is no failure:
 * status.disk_full says that no spare could be made. Flushes continue in the reserve, and wait when
 * that is used up. Sealing and cleaning take the space of a spare if they find no other.
 *
 * The simulator calls the store's steps itself instead of starting the thread.
 *
 * Threads: the core's unless marked otherwise; before storage_store_start any one thread. */
#pragma once

#include "base/mailbox.h"
#include "io/scrub.h"
#include "revlog/checkpoint.h"
#include "revlog/frame.h"
#include "revlog/revlog.h"

struct storage_store;

struct storage_store_config {
    const struct io_fs *fs;
    const char *dir; /* the store's own: DATA/member/store/%016x; copied */
    struct segment_owner owner;
    struct epoch *epoch;
    struct mailbox *completions;            /* the core's */
    const struct checkpoint_source *source; /* borrowed; may be set later, before start */
    uint64_t seed;                          /* random: the nonces of segments come from it */
    uint64_t segment_bytes;                 /* 0: from 4 to 64 MiB, as the log grows */
    uint64_t checkpoint_bytes;              /* of new log, at least; 0: 16 MiB */
    bool read_only;                         /* until storage_store_prepare */
    /* If there is a checkpoint, storage_store_open calls this, and meanwhile checks the segments of
     * a large store on a second thread. An error fails the opening. May be NULL. */
    err (*load)(void *ctx, struct checkpoint_reader *checkpoint);
    void *load_ctx;
    /* Ends the process. what: the call that failed. Any thread; must not return. */
    void (*fatal)(void *ctx, const char *what, const char *file, err e);
    void *fatal_ctx;
    uint64_t (*now_ns)(void *ctx); /* NULL: clock_mono_ns */
    void *now_ctx;
};

/* What a store held when it was opened. */
struct storage_store_recovery {
    bool is_new;             /* no change and no frame yet */
    struct mvcc_frame frame; /* the newest; its ConfState lives as long as the store */
    struct revlog *log;      /* all segments installed; the caller's from here on */
    /* NULL without a usable one: then everything is replayed from seq 1. Lives until
     * storage_store_loaded. */
    struct checkpoint_reader *checkpoint;
    uint64_t replay_from;         /* checkpoint's seq + 1, or 1 */
    uint64_t cut_bytes;           /* torn ones behind the last frame, zeroed */
    unsigned checkpoints_refused; /* damaged ones, removed: the log has everything */
    unsigned rows_rebuilt;        /* row files that were damaged or lost, made out of segments */
    unsigned marks_refused;       /* damaged .dead files: what is dead may count as live again */
    char damaged[64];             /* the last file that was counted here */
};

/* As a fault's offset: the segment that begins with the fault's seq is missing. The fault's file is
 * a pattern of its name. */
#define STORAGE_STORE_MISSING UINT64_MAX

/* Opens the log in dir, which is made where it is missing, and gets it ready to append: the torn
 * rest is zeroed and synced. synced_seq: what must be there (0: nothing is known from elsewhere).
 * Fails: ERR_CORRUPT, ERR_MISMATCH (another store's files) with *ret_fault; ERR_DISK_FULL;
 * ERR_ACCESS; ERR_IO. A refusal because of bad bytes changes nothing on the disk. */
err storage_store_open(const struct storage_store_config *config, uint64_t synced_seq,
                       struct storage_store **ret_store,
                       struct storage_store_recovery *ret_recovery, struct revlog_fault *ret_fault);
/* Gets a store that was opened read_only ready to append; does nothing to any other. If the opening
 * has counted rows_rebuilt, those rows are only in memory: open the store for writing instead.
 * Fails: ERR_DISK_FULL; ERR_ACCESS; ERR_IO. */
err storage_store_prepare(struct storage_store *self);
/* Call when loading is done; frees the checkpoint. tail begins after the frame's seq, and is
 * borrowed until storage_store_free. */
void storage_store_loaded(struct storage_store *self, struct tail *tail);
/* Before start. */
void storage_store_set_source(struct storage_store *self, const struct checkpoint_source *source);
/* Before start. Near this size, cleaning works harder. */
void storage_store_set_quota(struct storage_store *self, uint64_t quota_bytes);
/* For tests that damage files, before start: cleaning saves dead bits, but replaces no segment. */
void storage_store_hold_cleaning(struct storage_store *self);
/* For tests of cold reads, before start: the thread reads no values into the page cache. */
void storage_store_skip_preload(struct storage_store *self);
/* Starts the thread. Fails: ERR_LIMIT. */
err storage_store_start(struct storage_store *self);
/* Writes and syncs what was submitted, spends up to 300 ms on a checkpoint, and
 * joins the thread. Completions still come. Nothing happens where it was not started. */
void storage_store_stop(struct storage_store *self);
/* Before stop: gives that checkpoint more time. */
void storage_store_extend_stop(struct storage_store *self, uint64_t extra_ms);
/* After stop (where it was started), revlog_free and a last epoch_reclaim or epoch_done: the log's
 * segments come back to be unmapped. NULL is legal. */
void storage_store_free(struct storage_store *self);

/* Write all changes up to frame->seq and close them by the frame. The frame is copied; its `synced`
 * is not looked at. The frame's entries must be durable in the write-ahead log. */
void storage_store_flush(struct storage_store *self, const struct mvcc_frame *frame);
/* Like flush, but in the middle of an entry. No frame is written, so a crash undoes these changes.
 * Until the entry's own flush, repeating the previous flush is legal and does nothing. */
void storage_store_spill(struct storage_store *self, uint64_t seq);
/* Asks to sync everything written so far, as is needed before a WAL snapshot record. A reply comes
 * even if nothing is new. */
void storage_store_sync(struct storage_store *self);
/* Seals what is written, and rewrites every segment that holds a dead value (defragment.c). A reply
 * with `defragmented` says that it has begun, a later one with `cleaned` that it has ended. Ask for
 * no other before. */
void storage_store_defragment(struct storage_store *self);
/* Checks the next slice of the store's files as the device has them (scrub.c). A reply with
 * `scrubbed` answers; ask for no other slice before. If may_mend, the store makes up for a damaged
 * checkpoint or .dead file by itself. */
void storage_store_scrub(struct storage_store *self, bool may_mend);
/* All rows up to floor_seq are marked as the compaction left them: cleaning may have work. */
void storage_store_swept(struct storage_store *self, uint64_t floor_seq);
/* The same for the rows of the small buckets alone. */
void storage_store_buckets_swept(struct storage_store *self, uint64_t floor_seq);

/* Comes out of the completions' mailbox; belongs to the store: storage_store_settle frees it. */
struct storage_store_reply {
    struct mailbox_node node;
};
/* What a reply says; all but the flags are cumulative. */
struct storage_store_status {
    uint64_t written_seq;
    uint64_t written_index;   /* of the newest frame that is written */
    uint64_t synced_seq;      /* closed by the newest frame that is durable */
    uint64_t synced_index;    /* of that frame */
    bool disk_full;           /* no space for a further segment: the reserve is in use */
    uint64_t disk_free_bytes; /* 0: none, or unknown */
    bool defragmented;        /* answers storage_store_defragment: begun */
    bool cleaned;             /* and ended, with: */
    err cleaning_result; /* ERR_DISK_FULL, ERR_CORRUPT or ERR_STOPPED if it could go no further */
    bool synced;         /* answers storage_store_sync */
    struct revlog_fault fault; /* bad bytes that cleaning met (seq 0: none): it goes no further */
    bool fault_is_unread;      /* the disk has failed to return them, and may do so later */
    bool scrubbed;             /* answers storage_store_scrub, with: */
    struct io_scrub_report scrub;
};
/* Core, for each reply, in order: publishes new segments, trims the tail, frees the reply. */
void storage_store_settle(struct storage_store *self, struct storage_store_reply *reply,
                          struct storage_store_status *ret_status);

/* The store's steps, on its thread or the simulator's.
 * begin writes everything that waits, and returns false if there was nothing. finish syncs if asked
 * to and posts the reply. work does one slice of background work, and returns false if there is
 * none. */
bool storage_store_begin(struct storage_store *self);
void storage_store_finish(struct storage_store *self);
bool storage_store_work(struct storage_store *self);
/* After a write: does the work that cannot wait for an idle moment, in proportion to the bytes that
 * were written. Otherwise steady writers would outrun cleaning and fill the disk, because the quota
 * does not count dead bytes. It also cleans while a write waits for space. Follow it with
 * storage_store_finish. */
void storage_store_keep_up(struct storage_store *self);

/* For a store that is built and not run: writes and syncs what was submitted, and a checkpoint, on
 * the calling thread. Completions still come. Fails: ERR_DISK_FULL. */
err storage_store_complete(struct storage_store *self);

/* Registers etcd_disk_backend_commit_duration_seconds and the like. Once, before threads start. */
void storage_store_register_metrics(void);

/* ── Directories of stores ────────────────────────────────────────────────────────────────────
 *
 *     DATA/member/store/%016x           a store, named by the applied index it began with
 *                       %016x.staged    one that was received or imported, whole and synced, until
 *                                       the log has its record
 *                       %016x.new       one that is being built (build.h)
 *                       %016x.aside     one that another etcd has left behind; kept for people
 *                       %016x.damaged   the last one that was replaced for damage; likewise
 *
 * Of the first the newest counts: a staged one gets its name only when the log has its record. */

#define STORAGE_STORE_NAME_BYTES 32
/* "%016x" and the suffix ("", ".staged", ".aside"). Returns name. */
const char *storage_store_name(uint64_t index, const char *suffix,
                               char name[STORAGE_STORE_NAME_BYTES]);
/* The newest store in parent whose index is <= covered_index. Fails: ERR_NOT_FOUND; ERR_IO. */
err storage_store_find(const struct io_fs *fs, const char *parent, uint64_t covered_index,
                       uint64_t *ret_index);
/* Whether there is a directory of this index and suffix. Fails: ERR_IO, ERR_ACCESS. */
err storage_store_there(const struct io_fs *fs, const char *parent, uint64_t index,
                        const char *suffix, bool *ret_there);
/* Durably gives a directory another suffix. An existing directory of that name is removed first.
 * Fails: ERR_NOT_FOUND; ERR_IO. */
err storage_store_rename(const struct io_fs *fs, const char *parent, uint64_t index,
                         const char *from, const char *to);
/* In a container image a rename takes many steps (io_dir_move). This completes one that was
 * interrupted, and so must come before any look at the stores. Fails: as files do. */
err storage_store_finish_moves(const struct io_fs *fs, const char *parent);
/* Fails: ERR_IO. Nothing if there is none. */
err storage_store_remove(const struct io_fs *fs, const char *parent, uint64_t index,
                         const char *suffix);
/* Removes every store that has this suffix. Fails: ERR_IO. */
err storage_store_remove_all(const struct io_fs *fs, const char *parent, const char *suffix);
/* Removes everything in parent except the store with this index and stores set aside: other stores,
 * staged and unfinished ones, and partly received files (*.tmp). None of them may be in progress.
 * Fails: ERR_IO. */
err storage_store_remove_others(const struct io_fs *fs, const char *parent, uint64_t index);

/* What the store is doing, for a caller that runs its steps. Thread: the store's. */
struct storage_store_activity {
    uint64_t frame_index; /* raft index of the newest frame written */
    uint64_t synced_seq, floor, bucket_floor;
    uint64_t checkpoint_seq, older_checkpoint_seq;
    bool wants_write; /* storage_store_begin has work */
    bool checkpointing;
    bool cleaning;
    bool copying;  /* the cleaning is copying live records */
    bool carrying; /* its result has replaced the inputs, and takes over their newest dead bits */
    /* While cleaning: the name of the result, and how many bytes the plan frees. */
    struct segment_name result;
    uint64_t planned_gain_bytes;
};
struct storage_store_activity storage_store_activity(const struct storage_store *self);
