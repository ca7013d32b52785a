#include "storage/storage.h"

#include "base/check.h"
#include "base/clock.h"
#include "io/background.h"
#include "storage/storage_internal.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define STOP_CHECKPOINT_MS 300
#define RETRY_MS           200
#define REST_NS_MAX        (UINT64_C(16) * 1000 * 1000) /* however slow the disk is */
#define SECOND_NS          UINT64_C(1000000000)
/* Writers wait for the core's and the log's threads, but for this one only if the tail is full. On
 * two cores it should yield to them. */
#define STORE_NICE 5

/* ── The core's side ────────────────────────────────────────────────────────────────────────── */

static void post(struct storage_store *self, enum store_job_kind kind,
                 const struct mvcc_frame *frame)
{
    struct store_job *job = malloc(sizeof(*job) + frame->conf_state.len);
    CHECK(job != NULL);
    job->kind = kind;
    job->frame = *frame;
    if (frame->conf_state.len)
        memcpy(job->conf_state, frame->conf_state.data, frame->conf_state.len);
    job->frame.conf_state.data = job->conf_state;
    mailbox_post(&self->jobs, &job->node);
}

void storage_store_flush(struct storage_store *self, const struct mvcc_frame *frame)
{
    CHECK(frame->conf_state.len <= MVCC_FRAME_CONF_STATE_BYTES);
    post(self, STORE_FLUSH, frame);
}

void storage_store_spill(struct storage_store *self, uint64_t seq)
{
    post(self, STORE_SPILL, &(struct mvcc_frame){.seq = seq});
}

void storage_store_sync(struct storage_store *self)
{
    post(self, STORE_SYNC, &(struct mvcc_frame){0});
}

void storage_store_defragment(struct storage_store *self)
{
    post(self, STORE_DEFRAGMENT, &(struct mvcc_frame){0});
}

void storage_store_scrub(struct storage_store *self, bool may_mend)
{
    post(self, may_mend ? STORE_SCRUB_AND_MEND : STORE_SCRUB, &(struct mvcc_frame){0});
}

void storage_store_swept(struct storage_store *self, uint64_t floor_seq)
{
    post(self, STORE_SWEPT, &(struct mvcc_frame){.seq = floor_seq});
}

void storage_store_buckets_swept(struct storage_store *self, uint64_t floor_seq)
{
    post(self, STORE_BUCKETS_SWEPT, &(struct mvcc_frame){.seq = floor_seq});
}

void storage_store_settle(struct storage_store *self, struct storage_store_reply *reply,
                          struct storage_store_status *ret_status)
{
    struct store_reply *full = LIST_ENTRY(reply, struct store_reply, base);
    for (unsigned i = 0; i < full->install_count; i++) {
        const struct store_install *install = &full->installs[i];
        revlog_install(self->log, install->first, install->last, &install->segment, 1);
    }
    /* A reader must find in the segments what leaves the tail (revlog.h). */
    DCHECK(revlog_written_seq(self->log) >= full->status.written_seq);
    tail_trim(self->tail, full->status.written_seq);
    *ret_status = full->status;
    free(full->installs);
    free(full);
}

/* ── The store's side ───────────────────────────────────────────────────────────────────────── */

static void want_frame(struct storage_store *self, const struct mvcc_frame *frame)
{
    if (frame->seq < self->want_seq) {
        /* A later entry is being spilled: this frame was asked for before that began. */
        CHECK(frame->index <= (self->has_want ? self->want.index : self->frame.index));
        return;
    }
    store_conf_state_set(&self->want, frame);
    self->has_want = true;
    self->want_seq = frame->seq;
}

/* True: there was something. */
static bool take_jobs(struct storage_store *self)
{
    struct mailbox_node *node = mailbox_take(&self->jobs);
    bool any = node != NULL;
    while (node) {
        struct store_job *job = LIST_ENTRY(node, struct store_job, node);
        node = node->next;
        switch (job->kind) {
        case STORE_FLUSH:
            want_frame(self, &job->frame);
            break;
        case STORE_SPILL:
            if (job->frame.seq > self->want_seq)
                self->want_seq = job->frame.seq;
            break;
        case STORE_SYNC:
            self->want_sync = true;
            break;
        case STORE_DEFRAGMENT:
            self->defragment.wanted = true;
            break;
        case STORE_SCRUB:
        case STORE_SCRUB_AND_MEND:
            self->scrub.wanted = true;
            self->scrub.may_mend = job->kind == STORE_SCRUB_AND_MEND;
            break;
        case STORE_BUCKETS_SWEPT:
            self->bucket_floor = job->frame.seq;
            self->clean.due = true;
            break;
        case STORE_SWEPT:
            if (job->frame.seq > self->floor)
                self->floor = job->frame.seq;
            self->clean.due = true;
            break;
        }
        free(job);
    }
    return any;
}

bool storage_store_begin(struct storage_store *self)
{
    bool any = take_jobs(self);
    if (store_files_reclaim(self))
        any = true;
    if (self->disk_full)
        store_unlinked_close_all(self);
    if (!store_wants_write(self))
        return any || self->want_sync || self->defragment.wanted;
    uint64_t from_ns = store_now_ns(self);
    uint64_t before = self->written_seq, index_before = self->frame.index;
    bool full_before = self->disk_full;
    bool fits = store_write(self);
    bool moved = self->written_seq != before || self->frame.index != index_before ||
                 self->disk_full != full_before;
    if (moved) {
        store_reply(self);
        store_note_commit(store_now_ns(self) - from_ns);
    }
    return any || fits || moved;
}

void storage_store_finish(struct storage_store *self)
{
    bool behind = store_wants_write(self); /* the rest comes with the next begin */
    if (self->want_sync && !behind) {
        store_sync_now(self);
        store_reply(self)->status.synced = true;
        self->want_sync = false;
    }
    if (store_defragment_may_begin(self))
        store_defragment_begin(self);
    if (self->scrub.wanted) {
        self->scrub.wanted = false;
        store_scrub_slice(self, &store_reply(self)->status.scrub);
        store_reply(self)->status.scrubbed = true;
    }
    if (self->disk_full != self->disk_full_reported)
        store_reply(self);
    struct store_reply *reply = self->reply;
    if (!reply)
        return;
    /* The core trims the tail and releases the log on the strength of these. */
    CHECK(self->synced_seq <= self->frame.seq && self->frame.seq <= self->written_seq);
    DCHECK(self->synced_index <= self->frame.index);
    self->reply = NULL;
    self->disk_full_reported = self->disk_full;
    reply->status.written_seq = self->written_seq;
    reply->status.written_index = self->frame.index;
    reply->status.synced_seq = self->synced_seq;
    reply->status.synced_index = self->synced_index;
    reply->status.disk_full = self->disk_full;
    (void)io_free_space(self->fs, self->dir, &reply->status.disk_free_bytes);
    store_note_free_space(reply->status.disk_free_bytes);
    mailbox_post(self->config.completions, &reply->base.node);
}

bool storage_store_work(struct storage_store *self)
{
    if (self->clean.borrows && store_clean_work(self))
        return true;
    if (store_unlinked_free_piece(self) || store_spare_make(self))
        return true;
    if (store_checkpoint_work(self))
        return true;
    return store_clean_work(self);
}

/* A write that waits for space leaves no idle moment, and only cleaning can make that space. This
 * cleans one segment at most, because the core must then let go of it. */
static void clean_for_space(struct storage_store *self)
{
    while (store_clean_work(self))
        store_unlinked_close_all(self);
}

void storage_store_keep_up(struct storage_store *self)
{
    if (self->disk_full && store_wants_write(self))
        clean_for_space(self);
    store_checkpoint_keep_up(self);
    uint64_t slices = store_clean_slices_owed(self);
    if (self->disk_full)
        return;
    while (slices-- && storage_store_work(self))
        storage_store_finish(self);
}

/* ── The thread ─────────────────────────────────────────────────────────────────────────────── */

void store_wake(void *ctx)
{
    struct storage_store *self = ctx;
    CHECK(sem_post(&self->wake) == 0);
}

static void sleep_until_woken(struct storage_store *self, bool retry)
{
    if (!mailbox_sleep(&self->jobs))
        return;
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    /* Wake up again to retry after a full disk, or to continue work that waits for another
     * thread or for the end of a rest. */
    bool again = retry || self->rest_to_ns || self->checkpoint.step != CHECKPOINT_IDLE ||
                 self->clean.step != CLEAN_IDLE || self->clean.retry_ns ||
                 self->spare_count < STORE_SPARES;
    uint64_t now_ns = clock_mono_ns(), wait_ns = RETRY_MS * UINT64_C(1000000);
    if (self->rest_to_ns > now_ns)
        wait_ns = self->rest_to_ns - now_ns;
    until.tv_sec += (time_t)((until.tv_nsec + wait_ns) / SECOND_NS);
    until.tv_nsec = (long)((until.tv_nsec + wait_ns) % SECOND_NS);
    int r;
    do
        r = again ? sem_clockwait(&self->wake, CLOCK_MONOTONIC, &until) : sem_wait(&self->wake);
    while (r != 0 && errno == EINTR);
    mailbox_awake(&self->jobs);
}

/* Finishes the checkpoint in progress, and writes another if the next start would replay much. */
static void checkpoint_at_stop(struct storage_store *self)
{
    uint64_t until_ns = store_now_ns(self) + (STOP_CHECKPOINT_MS + self->stop_extra_ms) * 1000000;
    do
        self->checkpoint.wanted = store_checkpoint_saves_time(self);
    while (store_now_ns(self) < until_ns && store_checkpoint_work(self));
    store_checkpoint_abandon(self);
}

static uint64_t rest_ns_after(uint64_t worked_ns)
{
    return worked_ns < REST_NS_MAX ? worked_ns : REST_NS_MAX;
}

/* Does a slice of background work, then rests for as long as it took. That leaves half of the
 * disk's time and of a core to others. The preload does not rest, because an API server's first
 * list goes from member to member, and would wait for each disk in turn. */
static bool work(struct storage_store *self)
{
    uint64_t from_ns = clock_mono_ns();
    if (from_ns < self->rest_to_ns)
        return false;
    self->rest_to_ns = 0;
    if (!storage_store_work(self))
        return store_preload(self);
    storage_store_finish(self);
    uint64_t now_ns = clock_mono_ns();
    self->rest_to_ns = now_ns + rest_ns_after(now_ns - from_ns);
    return true;
}

/* A mass deletion is gigabytes of tombstones. At full speed they exhaust what a virtual disk
 * allows, and the disk then throttles the log as well. */
static void rest_if_unhurried(struct storage_store *self, uint64_t from_ns)
{
    if (!self->is_unhurried)
        return;
    self->is_unhurried = false;
    const struct timespec rest = {.tv_nsec = (long)rest_ns_after(clock_mono_ns() - from_ns)};
    (void)nanosleep(&rest, NULL);
}

static void *run(void *arg)
{
    struct storage_store *self = arg;
    io_background_enter(STORE_NICE);
    for (;;) {
        bool stopping = atomic_load(&self->stop);
        uint64_t from_ns = clock_mono_ns();
        bool any = storage_store_begin(self);
        storage_store_finish(self);
        if (stopping && !any)
            break;
        if (stopping)
            continue;
        storage_store_keep_up(self);
        storage_store_finish(self);
        rest_if_unhurried(self, from_ns);
        /* A slice after each write, so that steady load starves neither spares nor cleaning; none
         * while more waits to be written. */
        bool behind = store_wants_write(self);
        bool worked = !behind && work(self);
        if (!any && !worked)
            sleep_until_woken(self, behind);
    }
    store_sync_now(self);
    store_frame_again(self);
    store_clean_abandon(self);
    checkpoint_at_stop(self);
    store_reply(self);
    storage_store_finish(self);
    return NULL;
}

err storage_store_complete(struct storage_store *self)
{
    CHECK(!self->started);
    while (storage_store_begin(self) || store_wants_write(self)) {
        storage_store_finish(self);
        if (self->disk_full && store_wants_write(self))
            return ERR_DISK_FULL;
    }
    store_sync_now(self);
    store_frame_again(self);
    self->checkpoint.wanted = true;
    while (store_checkpoint_work(self))
        ;
    bool full = self->disk_full;
    store_checkpoint_abandon(self);
    store_reply(self);
    storage_store_finish(self);
    return full ? ERR_DISK_FULL : OK;
}

err storage_store_start(struct storage_store *self)
{
    CHECK(self->tail != NULL && !self->started);
    self->started = true; /* first, because the thread reads it */
    if (pthread_create(&self->thread, NULL, run, self) != 0) {
        self->started = false;
        return ERR_LIMIT;
    }
    (void)pthread_setname_np(self->thread, "store");
    return OK;
}

void storage_store_extend_stop(struct storage_store *self, uint64_t extra_ms)
{
    self->stop_extra_ms = extra_ms;
}

void storage_store_stop(struct storage_store *self)
{
    if (!self->started)
        return;
    atomic_store(&self->stop, true);
    store_wake(self);
    CHECK(pthread_join(self->thread, NULL) == 0);
    self->started = false;
}

void storage_store_set_source(struct storage_store *self, const struct checkpoint_source *source)
{
    self->source = source;
}

void storage_store_loaded(struct storage_store *self, struct tail *tail)
{
    CHECK(tail_last(tail) == self->written_seq);
    self->tail = tail;
    revlog_set_tail(self->log, tail);
    if (self->has_reader) {
        checkpoint_reader_done(&self->reader);
        store_unmap(self, bytes_of(self->reader_map, self->reader_map_bytes));
        self->has_reader = false;
    }
}

/* ── Birth and death: see recovery.c for the former ───────────────────────────────────────── */

static void jobs_drop(struct storage_store *self)
{
    struct mailbox_node *node = mailbox_take(&self->jobs);
    while (node) {
        struct store_job *job = LIST_ENTRY(node, struct store_job, node);
        node = node->next;
        free(job);
    }
}

void storage_store_free(struct storage_store *self)
{
    if (!self)
        return;
    CHECK(!self->started);
    store_clean_abandon(self);
    store_checkpoint_abandon(self);
    jobs_drop(self);
    (void)store_files_reclaim(self);
    store_clean_inputs_free(self);
    store_unlinked_close_all(self);
    if (self->has_reader) {
        checkpoint_reader_done(&self->reader);
        store_unmap(self, bytes_of(self->reader_map, self->reader_map_bytes));
    }
    if (self->is_open)
        segment_writer_done(&self->writer);
    if (self->open_file.file >= 0)
        io_close(self->fs, self->open_file.file);
    if (self->dir >= 0)
        io_close(self->fs, self->dir);
    free((void *)(uintptr_t)self->frame.conf_state.data);
    free((void *)(uintptr_t)self->want.conf_state.data);
    free(self->segments);
    store_found_done(&self->unprepared.found);
    free(self->dir_name);
    sem_destroy(&self->wake);
    free(self);
}

struct storage_store_activity storage_store_activity(const struct storage_store *self)
{
    return (struct storage_store_activity){
        .frame_index = self->frame.index,
        .synced_seq = self->synced_seq,
        .floor = self->floor,
        .bucket_floor = self->bucket_floor,
        .checkpoint_seq = self->checkpoint_seqs[0],
        .older_checkpoint_seq = self->checkpoint_seqs[1],
        .wants_write = store_wants_write(self),
        .checkpointing = self->checkpoint.step != CHECKPOINT_IDLE,
        .cleaning = self->clean.step != CLEAN_IDLE,
        .copying = self->clean.step == CLEAN_COPY,
        .carrying = self->clean.step == CLEAN_CARRY,
        .result = self->clean.step != CLEAN_IDLE ? cleaning_run_name(&self->clean.run)
                                                 : (struct segment_name){0},
        .planned_gain_bytes = self->clean.plan.gain_bytes,
    };
}
