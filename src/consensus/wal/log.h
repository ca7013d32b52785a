/* The write-ahead log's thread: writes batches and reports when they are durable.
 *
 *     core                              log thread                          a worker
 *     submit(batch) ── mailbox ───────> begin: takes all that waits,
 *                                       one pwritev
 *     settle(batch) <── completions ─── finish: one fdatasync, posts ─────> zeroes spares
 *
 * Group commit: while one sync runs, batches gather; the next begin takes all of them. No timer
 * delays a batch. Completions come back in the order of submission, each once.
 *
 * A batch that holds only a state that needs no sync (the commit index has moved) is not worth
 * waking the log's thread. If nothing is under way it completes at once, and its state is written
 * with the next batch or at stop. If a crash loses that state, raft learns the commit index again.
 *
 * On the disk (format: wal/format.h), in the log's directory:
 *     %016x-%016x.wal   segments; each holds whole batches; the newest ones are open and locked
 *     spare.tmp         the spare: zeroed and synced before it gets a segment's name, so that no
 *                       old frame ever lies behind a tail; zeroed anew at each start
 *     *.broken          what a start has cut off, and the last damaged segment; kept for people
 * A segment gets its name only when its head (crc, metadata, state) is in it and synced, and is
 * written to only when that name is.
 *
 * Failure. A failed write, a short write or a failed sync ends the process through `fatal`, because
 * the log's contents are unknown until the device is read again. A full disk is only an event
 * (WAL_LOG_FULL): the rest of the open segment remains for raft's own records. If that is used
 * up too, or the filesystem needs new space to overwrite a block, batches wait until there is
 * space.
 *
 * The simulator calls wal_log_begin and wal_log_finish itself, with its own files and time
 * between them, instead of starting the thread.
 *
 * Threads: `core` marks the calls of the core's thread; before wal_log_start any one thread. */
#pragma once

#include "base/mailbox.h"
#include "io/scrub.h"
#include "io/worker.h"
#include "raft/storage.h"
#include "wal/replay.h"

struct wal_log;

enum wal_log_reply_kind {
    WAL_LOG_DONE,     /* the reply is the head of a batch */
    WAL_LOG_FULL,     /* no spare segment could be made; comes once until WAL_LOG_SPACE */
    WAL_LOG_SPACE,    /* the disk has space again */
    WAL_LOG_SCRUBBED, /* answers wal_log_scrub */
};

/* An item of the completions' mailbox. All but DONE stay the log's property. Every reply must be
 * passed to wal_log_settle. */
struct wal_log_reply {
    struct mailbox_node node;
    enum wal_log_reply_kind kind;
};

/* One append of raft's: made and freed by the core, lent to the log from submit until it comes
 * back. The entries' blobs are referenced by the batch until it is freed. */
struct wal_log_batch {
    struct wal_log_reply reply;
    /* In: set before submit. */
    uint64_t id; /* the core's own, ascending */
    uint64_t term;
    bool must_sync; /* the completion vouches for the disk */
    bool has_state;
    bool has_snapshot; /* the store holds it; where the log does not, entries go on behind it */
    bool installs;     /* its snapshot replaces the log: entries go on behind it */
    struct raft_hard_state state;
    struct wal_snapshot snapshot; /* conf_state bytes are borrowed until it comes back */
    size_t entry_count;
    struct raft_entry *entries; /* lies in the batch */
    void *owner;                /* the core's own */
    /* Out: filled when it comes back. */
    uint64_t last_index, last_term; /* of its last entry; 0 where it has none */
    uint64_t duration_ns;           /* from submit to durable */
    uint64_t sync_ns;         /* of the fdatasync; 0 except in the first batch that it served */
    struct wal_place *places; /* one an entry; lies in the batch */
    struct wal_name segment;  /* where it lies */
    uint64_t end_offset;      /* of the segment, behind it; 0: written with the next one */
    uint64_t submitted_ns;
};

/* Space for entries_max entries. Never fails: the core's credits bound it. */
struct wal_log_batch *wal_log_batch_new(size_t entries_max);
/* Adds an entry and takes a reference to its blob. Core. */
void wal_log_batch_add(struct wal_log_batch *self, const struct raft_entry *entry);
/* Gives the references back. Core. NULL is fine. */
void wal_log_batch_free(struct wal_log_batch *self);

struct wal_log_config {
    const struct io_fs *fs;
    const char *dir;             /* the log's directory; copied */
    uint64_t segment_bytes;      /* 0: WAL_SEGMENT_BYTES */
    uint64_t batch_bytes_max;    /* how much one write takes at most; 0: 8 MiB */
    uint32_t idle_mark_ms;       /* a mark after so long without a batch; 0: 100 */
    struct mailbox *completions; /* the core's */
    struct io_workers *workers;  /* for spare segments; NULL: they are made in wal_log_begin */
    /* Ends the process. what: the call that failed. Any thread; must not return. */
    void (*fatal)(void *ctx, const char *what, const char *file, err e);
    void *fatal_ctx;
    uint64_t (*now_ns)(void *ctx); /* NULL: clock_mono_ns */
    void *now_ctx;
};

/* The first contents of a new member's log. They appear atomically. */
struct wal_log_bootstrap {
    struct bytes metadata; /* etcdserverpb.Metadata bytes */
    const struct raft_entry *entries;
    size_t entry_count;
    struct raft_hard_state state;
    const struct wal_snapshot *snapshot; /* of a store beside it, behind which the log begins, with
                                          * no entries then; NULL: none */
};

/* Whether there is a log (a directory with a segment in it). Fails: ERR_ACCESS, ERR_IO. */
err wal_log_exists(const struct io_fs *fs, const char *dir, bool *ret_exists);
/* Makes dir if it is missing, and gives the first segment its name once it is synced.
 * Fails: ERR_EXISTS there is a log; ERR_DISK_FULL; ERR_ACCESS; ERR_IO. */
err wal_log_create(const struct wal_log_config *config, const struct wal_log_bootstrap *bootstrap);
/* Whether the directory holds no more than wal_log_create, finished or not, leaves there for
 * this bootstrap. False if a member has written to that log, or if it cannot be read. */
bool wal_log_is_unused(const struct wal_log_config *config,
                       const struct wal_log_bootstrap *bootstrap);

/* What a log held when it was opened. */
struct wal_log_recovery {
    struct bytes metadata; /* lives as long as the log */
    struct raft_hard_state state;
    struct wal_snapshot snapshot; /* S: newest record at or below the state's commit */
    uint64_t first_index;         /* last_index + 1 where there are no entries */
    uint64_t last_index, last_term;
    uint64_t restored_index; /* as wal_replay_restored_index; entries begin after it */
    struct wal_fault cut;    /* of a torn tail; `what` is NULL if nothing is cut */
    uint64_t cut_bytes;
};

/* Locks a log and gives its metadata, which opening the store needs. The metadata comes from the
 * last segment's head, not yet compared with the others, and lives as long as the log. It is
 * BYTES_NONE if that head cannot be read.
 * Fails: ERR_NOT_FOUND no log; ERR_LOCKED another process has it; ERR_ACCESS; ERR_IO. */
err wal_log_lock(const struct wal_log_config *config, struct wal_log **ret_log,
                 struct bytes *ret_metadata);
/* Reads a locked log, on any one thread; changes nothing on the disk, so that a refusal
 * (wal/start.h) leaves all evidence. ret_fault is filled on ERR_CORRUPT, and on ERR_IO if the
 * device has not returned some bytes. Entries and terms can be read from now on. After a failure
 * only wal_log_free is legal. Fails: ERR_CORRUPT; the errors of io/file.h. */
err wal_log_read(struct wal_log *self, struct wal_log_recovery *ret_recovery,
                 struct wal_fault *ret_fault);
/* wal_log_lock, then wal_log_read. */
err wal_log_open(const struct wal_log_config *config, struct wal_log **ret_log,
                 struct wal_log_recovery *ret_recovery, struct wal_fault *ret_fault);
/* Cuts the torn tail (a copy is kept as NAME.broken), zeroes to the segment's end and syncs;
 * makes the spare anew. From now on batches may be submitted.
 * Fails: ERR_DISK_FULL, ERR_IO. */
err wal_log_prepare(struct wal_log *self);
/* Starts the log's thread. Fails: ERR_LIMIT. */
err wal_log_start(struct wal_log *self);
/* Finishes what was submitted, writes a mark, syncs, joins the thread. Completions still come. */
void wal_log_stop(struct wal_log *self);
/* Call wal_log_stop first if the thread was started. No entry that was read from the log may
 * still be referenced. NULL is fine. */
void wal_log_free(struct wal_log *self);

/* Core. Never waits; the batch must not be touched until it comes back. */
void wal_log_submit(struct wal_log *self, struct wal_log_batch *batch);
/* Core: call first for each reply taken from the completions. Makes the batch's entries readable.
 * If the batch holds a snapshot that the log did not contain, that snapshot replaces the log. */
void wal_log_settle(struct wal_log *self, struct wal_log_reply *reply);
/* Core: whether batches may wait for space: between WAL_LOG_FULL and WAL_LOG_SPACE. */
bool wal_log_is_full(const struct wal_log *self);

/* Old entries by place, from mapped segments; each read is verified against checksum, index and
 * term. These are raft_storage's functions for the durable log (raft/storage.h); entries comes
 * with one reference each. Core.
 * entries fails: ERR_COMPACTED_LOG; ERR_CORRUPT (wal_log_read_fault says where);
 * ERR_LIMIT, ERR_IO the segment cannot be mapped. */
err wal_log_entries(struct wal_log *self, uint64_t lo, uint64_t hi, uint64_t max_bytes,
                    size_t capacity, struct raft_entry *ret_entries, size_t *ret_count);
/* Whether such a read would find its pages in memory. If not, a worker brings them in. Core. */
bool wal_log_prefetch(struct wal_log *self, uint64_t lo, uint64_t max_bytes);
err wal_log_term(const struct wal_log *self, uint64_t index, uint64_t *ret_term);
uint64_t wal_log_first_index(const struct wal_log *self);
uint64_t wal_log_last_index(const struct wal_log *self);
/* Lasts until its segment is released. */
struct wal_fault wal_log_read_fault(const struct wal_log *self);
/* Bytes of the segments that are still there. Core. */
uint64_t wal_log_bytes(const struct wal_log *self);
/* Free space on the log's disk when the open segment was begun; 0 if it is not known. Any thread.
 */
uint64_t wal_log_free_bytes(const struct wal_log *self);
/* The oldest entry such that it and all later ones lie in the newest `bytes` of the log. Closed
 * segments count as a whole. For the cap on retention. Core. */
uint64_t wal_log_first_within(const struct wal_log *self, uint64_t bytes);

/* Core: entries up to index (at most that of the newest durable snapshot record) are no longer
 * needed. Segments without later entries are recycled or deleted as soon as no entry read from them
 * is referenced. */
void wal_log_release(struct wal_log *self, uint64_t index);

/* Core: begins to get rid of a damaged segment. The next batch opens a new segment, whose head has
 * the metadata and the state from memory. All earlier ones can then be released, and the damaged
 * one is not recycled. Fails: ERR_NOT_FOUND if the newest segment was deleted. Somebody may be
 * emptying the directory then, and no file must be made in it. */
err wal_log_drop_begin(struct wal_log *self, struct wal_name damaged);
/* Core: call until it returns 0, which says that those segments are durably gone. Before that, it
 * returns the index that must be released, or UINT64_MAX while the new segment has no batch. */
uint64_t wal_log_drop_step(struct wal_log *self);

/* Core: has a worker check the next slice of the log as the device has it. A WAL_LOG_SCRUBBED
 * answers, and once that is settled the report can be read and the next slice asked for. A round
 * ends at the first damage. */
void wal_log_scrub(struct wal_log *self);
const struct io_scrub_report *wal_log_scrub_report(const struct wal_log *self);
/* Core, between two slices: how many the round still takes, or else the next one will. */
uint64_t wal_log_scrub_slices(const struct wal_log *self);

/* The log's two steps, on its thread or the simulator's.
 * begin writes the waiting batches, at most batch_bytes_max. It returns false if there are none or
 * the disk is full. finish syncs if a batch asks for that, and posts the completions. */
bool wal_log_begin(struct wal_log *self);
void wal_log_finish(struct wal_log *self);
/* Writes a mark after the last synced batch, if there is none yet. The thread does this after
 * idle_mark_ms. */
void wal_log_mark(struct wal_log *self);

/* Writes one batch while the log's thread does not run. On return the batch is durable and freed. A
 * full disk is fatal. */
void wal_log_write_now(struct wal_log *self, struct wal_log_batch *batch,
                       struct mailbox *completions);

/* Registers etcd_disk_wal_fsync_duration_seconds, etcd_disk_wal_write_duration_seconds and
 * etcd_disk_wal_write_bytes_total. Once, before threads start. */
void wal_log_register_metrics(void);

/* What the log is doing, for a caller that runs its steps. Thread: the log's. */
struct wal_log_activity {
    bool waiting; /* batches were taken but are not written yet, as on a full disk */
    bool synced;  /* everything that was written is durable */
    struct raft_hard_state state; /* the newest that was written */
};
struct wal_log_activity wal_log_activity(const struct wal_log *self);
