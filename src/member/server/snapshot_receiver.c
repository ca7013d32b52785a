#include "server/snapshot_receiver.h"

#include "base/bug.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"
#include "io/bulk.h"
#include "io/dir.h"
#include "server/heap_policy.h"
#include "state/snapshot_stream.h"

#include <stdio.h>
#include <stdlib.h>

#define FILE_NAME  "received.tmp"
#define FULL_BYTES ((size_t)1 << 20)
/* The pause after a full disk grows with the bytes that were sent in vain. */
#define WASTED_BYTES_PER_MS 5000
#define PAUSE_MS_MAX        600000
#define GAIN_MIB_MIN        16 /* that ends the pause; less is the noise of a shared disk */

static struct metric save_seconds = {.name = "etcd_snap_db_save_total_duration_seconds",
                                     .help = "Duration of saving a received snapshot.",
                                     .kind = METRIC_HISTOGRAM,
                                     .bucket_start = 0.1,
                                     .bucket_factor = 2,
                                     .bucket_count = 10};
static struct metric sync_seconds = {.name = "etcd_snap_db_fsync_duration_seconds",
                                     .help = "Latency of fsync for a received snapshot.",
                                     .kind = METRIC_HISTOGRAM,
                                     .bucket_start = 0.001,
                                     .bucket_factor = 2,
                                     .bucket_count = 14};
static struct metric in_progress = {.name = "etcd_server_snapshot_apply_in_progress_total",
                                    .help = "Received snapshots that are being applied.",
                                    .kind = METRIC_GAUGE};

void snapshot_receiver_register_metrics(void)
{
    metric_register(&save_seconds);
    metric_register(&sync_seconds);
    metric_register(&in_progress);
}

/* A state that is being received. It is freed only when no worker uses it. */
struct incoming {
    struct snapshot_receiver *home;
    struct peer_snapshot_in *from; /* NULL: answered or gone */
    struct raft_message *message;
    const struct snapshot_receiver_config *config;
    struct storage_build_config build;
    char *path;
    struct io_bulk file;       /* .file < 0: not made yet, or removed */
    struct storage_build *fed; /* in place of the file, if a stream comes */
    bool is_whole;             /* the stream's last record has come */
    struct buf filling, writing;
    uint64_t written;
    uint64_t begin_ns;
    int64_t slack_mib; /* free space less the expected size, at the first bytes */
    int64_t slack_mib_min;
    bool ended;  /* all has come */
    bool staged; /* by the worker */
    struct io_job job;
    bool busy; /* the job is with a worker */
    err error;
    struct arena arena;
    const char *reason;
    atomic_bool given_up;
};

struct snapshot_receiver {
    struct snapshot_receiver_config config;
    struct snapshot_receiver_wire wire;
    char *parent;
    struct incoming *current;
    uint64_t pause_until_ms;
    int64_t full_slack_mib; /* the least since the snapshot that began the pause */
    bool taken;             /* a state is being recorded in the log; a restart follows */
    bool closes;            /* the workers take no more jobs */
};

/* ── Ends ───────────────────────────────────────────────────────────────────────────────────── */

static void file_drop(struct incoming *self)
{
    const struct io_fs *fs = self->build.fs;
    storage_build_free(TAKE(self->fed));
    if (self->file.file < 0)
        return;
    (void)io_unlink(fs, IO_CWD, self->path); /* else the next start does */
    io_bulk_give_back(fs, self->file.file);
    self->file.file = -1;
}

static void incoming_free(struct incoming *self)
{
    CHECK(!self->busy);
    file_drop(self);
    raft_message_free(self->message);
    buf_done(&self->filling);
    buf_done(&self->writing);
    arena_done(&self->arena);
    free(self->path);
    free(self);
}

static void post(struct incoming *self, void (*work)(struct io_job *),
                 void (*done)(struct io_job *))
{
    const struct snapshot_receiver_wire *wire = self->config->wire;
    self->busy = true;
    self->job = (struct io_job){.work = work, .done = done, .loop = self->config->loop};
    if (wire)
        wire->post(wire->ctx, &self->job);
    else
        io_workers_post(self->config->bulk, &self->job);
}

static void leave(struct incoming *self);

static void file_drop_work(struct io_job *job)
{
    file_drop(LIST_ENTRY(job, struct incoming, job));
}

static void drop_done(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    self->busy = false;
    leave(self);
}

/* Abandons the state. While a worker still uses its file, no other state is accepted, because the
 * next state would be written under the same name. */
static void leave(struct incoming *self)
{
    self->from = NULL;
    atomic_store(&self->given_up, true);
    if (BUG(snapshot_file_shared) && self->home->current == self)
        self->home->current = NULL;
    if (self->busy)
        return;
    /* That takes many syncs. If the sender has died, an election needs the core now. */
    if ((self->file.file >= 0 || self->fed) && !self->home->closes) {
        post(self, file_drop_work, drop_done);
        return;
    }
    if (self->home->current == self)
        self->home->current = NULL;
    if (!self->home->taken)
        heap_policy_usual();
    incoming_free(self);
}

static uint64_t now_ms(const struct snapshot_receiver *self)
{
    const struct snapshot_receiver_wire *wire = self->config.wire;
    return wire ? wire->now_ms(wire->ctx) : io_loop_now_ms(self->config.loop);
}

static void answer(struct incoming *self, err why)
{
    const struct snapshot_receiver_wire *wire = self->config->wire;
    (wire ? wire->answer : peers_snapshot_answer)(TAKE(self->from), why);
}

static void pause_if_full(const struct incoming *self, err why)
{
    struct snapshot_receiver *home = self->home;
    if (!err_is(why, ERR_DISK_FULL))
        return;
    bool was_tried = self->slack_mib >= self->slack_mib_min;
    uint64_t pause_ms = self->written / WASTED_BYTES_PER_MS;
    if (was_tried)
        home->pause_until_ms = now_ms(home) + (pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
    if (was_tried || self->slack_mib < home->full_slack_mib)
        home->full_slack_mib = self->slack_mib;
}

static void fail(struct incoming *self, err why)
{
    pause_if_full(self, why);
    if (self->from)
        answer(self, why);
    leave(self);
}

/* ── Staging ────────────────────────────────────────────────────────────────────────────────── */

static void stage_work(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    const struct raft_snapshot *snapshot = self->message->snapshot;
    struct bytes bytes = BYTES_NONE;
    struct staged_store staged = {.build = self->build,
                                  .settings = self->config->settings,
                                  .term = snapshot->term,
                                  .conf = &snapshot->conf_state,
                                  .v2_store = snapshot->data,
                                  .fed = TAKE(self->fed)};
    self->reason = "";
    self->error = staged.fed ? OK : io_map_path(self->build.fs, IO_CWD, self->path, &bytes);
    if (self->error.code)
        return;
    uint64_t from_ns = clock_mono_ns();
    self->error = staged_store_make(&staged, bytes, &self->arena, &self->reason);
    if (staged.fed)
        metric_observe_ns(&sync_seconds, clock_mono_ns() - from_ns);
    else
        io_unmap(self->build.fs, (void *)(uintptr_t)bytes.data, bytes.len);
    self->staged = err_ok(self->error);
    file_drop(self); /* on the worker, because this can be slow */
}

static void drop_work(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    const struct storage_build_config *build = &self->build;
    (void)storage_store_remove(build->fs, build->parent, build->index, STAGED_SUFFIX);
}

static void stage_done(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    struct snapshot_receiver *home = self->home;
    self->busy = false;
    if (atomic_load(&self->given_up)) { /* what was staged is removed by the next start */
        leave(self);
        return;
    }
    struct replica *replica = home->config.replica;
    replica_set_staging(replica, false);
    pause_if_full(self, self->error);
    const struct snapshot_receiver_wire *wire = self->config->wire;
    if (self->error.code && wire)
        wire->useless(wire->ctx, self->error, self->reason);
    else if (self->error.code)
        LOGW("cannot use the snapshot from the leader; discarding it",
             LOG_UINT("snapshot-index", self->build.index), LOG_STR("reason", self->reason),
             LOG_ERR(self->error), LOG_PROBLEM("snapshot-transfer"));
    bool taken = self->staged && (BUG(snapshot_recorded_early) ||
                                  replica_step_snapshot(replica, self->message, now_ms(home)));
    if (!taken)
        metric_set(&in_progress, 0); /* otherwise reset after the restart */
    core_wake(home->config.core);
    home->taken = taken;
    if (self->staged && !taken)
        post(self, drop_work, drop_done);
    else
        leave(self);
}

/* ── Receiving ──────────────────────────────────────────────────────────────────────────────── */

/* On the worker, because the member may have fallen behind through a disk that hangs. */
static err file_make(struct incoming *self)
{
    if (self->file.file >= 0)
        return OK;
    int file;
    TRY(io_open(self->build.fs, IO_CWD, self->path, IO_READ | IO_WRITE | IO_CREATE | IO_TRUNCATE,
                0600, &file));
    self->file.file = file;
    return OK;
}

/* Takes a stream's head off the first piece. */
static err write_begin(struct incoming *self, struct bytes *piece)
{
    bool is_stream = snapshot_stream_begins(*piece, &self->build.expected_bytes);
    uint64_t free_bytes = 0;
    (void)io_dir_free_space(self->build.fs, self->build.parent, &free_bytes);
    self->slack_mib = (int64_t)(free_bytes >> 20) - (int64_t)(self->build.expected_bytes >> 20);
    if (self->slack_mib < self->slack_mib_min)
        return ERR_DISK_FULL;
    if (!is_stream)
        return OK;
    *piece = bytes_skip(*piece, SNAPSHOT_STREAM_HEAD_BYTES);
    return storage_build_begin(&self->build, &self->fed);
}

static err write_piece(struct incoming *self, struct bytes piece)
{
    if (self->written == 0)
        TRY(write_begin(self, &piece));
    if (self->fed)
        return storage_build_feed(self->fed, piece, &self->is_whole);
    TRY(file_make(self));
    return io_bulk_write(self->build.fs, &self->file, piece, self->written);
}

static void write_work(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    self->error = write_piece(self, buf_bytes(&self->writing));
    self->written += self->writing.len;
    buf_clear(&self->writing);
}

static void sync_work(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    if (self->fed) { /* staging syncs it */
        self->error = self->is_whole ? OK : ERR_CORRUPT;
        return;
    }
    self->error = file_make(self); /* if no byte has come */
    if (self->error.code)
        return;
    uint64_t from_ns = clock_mono_ns();
    self->error = io_sync(self->build.fs, self->file.file);
    metric_observe_ns(&sync_seconds, clock_mono_ns() - from_ns);
}

/* Returns false if the transfer has ended, after which `self` may be gone. */
static bool finish_job(struct incoming *self)
{
    self->busy = false;
    if (atomic_load(&self->given_up))
        leave(self);
    else if (self->error.code)
        fail(self, self->error);
    else
        return true;
    return false;
}

static void sync_done(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    if (!finish_job(self))
        return;
    metric_observe_ns(&save_seconds, clock_mono_ns() - self->begin_ns);
    metric_set(&in_progress, 1);
    /* Before answering, because the leader may resume sending at once. */
    replica_set_staging(self->home->config.replica, true);
    answer(self, OK);
    if (BUG(snapshot_recorded_early))
        (void)replica_step_snapshot(self->home->config.replica, self->message, now_ms(self->home));
    post(self, stage_work, stage_done);
}

static void write_done(struct io_job *job);

static void write_next(struct incoming *self)
{
    if (self->busy)
        return;
    if (!self->ended && self->written + self->filling.len < SNAPSHOT_STREAM_HEAD_BYTES)
        return; /* its form is not known yet */
    if (self->filling.len) {
        struct buf empty = self->writing;
        self->writing = self->filling;
        self->filling = empty;
        post(self, write_work, write_done);
    } else if (self->ended) {
        post(self, sync_work, sync_done);
    }
}

static void write_done(struct io_job *job)
{
    struct incoming *self = LIST_ENTRY(job, struct incoming, job);
    if (!finish_job(self))
        return;
    write_next(self);
    const struct snapshot_receiver_wire *wire = self->config->wire;
    (wire ? wire->resume : peers_snapshot_resume)(self->from);
}

void *snapshot_receiver_begin(struct snapshot_receiver *self, const struct raft_message *message,
                              struct origin origin, const struct history *history,
                              struct peer_snapshot_in *from)
{
    const struct replica_view *view = replica_view_get(self->config.replica);
    /* Refuse a second copy. It would replace the accepted store and then be dropped as redundant,
     * leaving the log to name a store that does not exist. */
    if (self->current || (self->taken && !BUG(snapshot_taken_twice)))
        return NULL;
    /* Our answer to an installed snapshot may have been lost. Let raft answer again, or the leader
     * would resend the snapshot for ever. */
    if (message->snapshot->index <= view->applied_index) {
        (void)replica_step_snapshot(self->config.replica, message, now_ms(self));
        core_wake(self->config.core);
        return NULL;
    }
    replica_await_snapshot(self->config.replica, now_ms(self));
    core_wake(self->config.core);
    if (!self->config.wire)
        heap_policy_frugal();
    struct incoming *in = calloc(1, sizeof(*in));
    CHECK(in);
    in->home = self;
    in->begin_ns = clock_mono_ns();
    in->slack_mib_min =
        now_ms(self) < self->pause_until_ms ? self->full_slack_mib + GAIN_MIB_MIN : INT64_MIN;
    in->from = from;
    in->config = &self->config;
    in->build = self->config.build;
    in->build.index = message->snapshot->index;
    in->build.mark.origin = origin;
    in->build.history = *history;
    in->build.given_up = &in->given_up;
    in->build.suffix = STAGED_SUFFIX;
    in->build.without_index = true;
    in->message = raft_message_copy(message);
    arena_init(&in->arena, 4096);
    buf_init(&in->filling, 0);
    buf_init(&in->writing, 0);
    int n = asprintf(&in->path, "%s/" FILE_NAME, self->parent);
    CHECK(n > 0);
    in->file.file = -1;
    self->current = in;
    return in;
}

bool snapshot_receiver_piece(void *snapshot, struct bytes piece)
{
    struct incoming *self = snapshot;
    CHECK(err_ok(buf_append(&self->filling, piece))); /* pausing the sender bounds this buffer */
    write_next(self);
    return self->filling.len < FULL_BYTES;
}

void snapshot_receiver_end(void *snapshot)
{
    struct incoming *self = snapshot;
    self->ended = true;
    write_next(self);
}

void snapshot_receiver_cut(void *snapshot)
{
    leave(snapshot);
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

struct snapshot_receiver *snapshot_receiver_new(const struct snapshot_receiver_config *config)
{
    struct snapshot_receiver *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    if (config->wire) {
        self->wire = *config->wire;
        self->config.wire = &self->wire;
    }
    self->parent = strdup(config->build.parent);
    CHECK(self->parent);
    self->config.build.parent = self->parent;
    metric_set(&in_progress, 0); /* any received state is installed by now */
    heap_policy_usual();
    return self;
}

void snapshot_receiver_give_up(struct snapshot_receiver *self)
{
    if (!self)
        return;
    self->closes = true;
    if (self->current)
        atomic_store(&self->current->given_up, true);
}

void snapshot_receiver_free(struct snapshot_receiver *self)
{
    if (!self)
        return;
    self->closes = true;
    if (self->current)
        leave(self->current);
    free(self->parent);
    free(self);
}
