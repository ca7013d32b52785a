/* The keeper: takes a base when one is due, and prunes.
 *
 * A snapshot goes straight to the archive, so it needs no disk. Its revision is not known then, but
 * lies between the probes before the call and after its first piece. The base is finished only when
 * the watcher has stored the changes up to the second probe, and has found the cluster on the same
 * run after it. So a base is never one of another history than the changes around it. */
#include "archive/prune.h"
#include "archive/writer.h"
#include "backup/follow.h"
#include "backup/follow_link.h"
#include "backup/follow_metrics.h"
#include "backup/follow_resume.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "etcdctl/snapshot_digest.h"
#include "etcdserverpb.pb-c.h"
#include "io/background.h"

#define MINUTE_MS         ((uint64_t)60 * MS_PER_S)
#define AUTH_BASE_MS      (10 * MINUTE_MS) /* between bases for changes of users */
#define LOOK_MS           (10 * MINUTE_MS) /* between looks at the archive */
#define STALL_MS          (10 * MINUTE_MS)
#define RETRY_MS_MIN      500
#define RETRY_MS_MAX      (5 * MINUTE_MS)
#define WAIT_MS           100
#define YIELDING_NICE     10
#define ARENA_BLOCK_BYTES 1024

struct keeper {
    struct follow *follow;
    struct archive archive;
    struct follow_complaints complaints;
    struct follow_mark mark;  /* when the present look began */
    struct archive_name base; /* the newest of the run; timeline 0: none */
    uint64_t base_auth;
};

/* ── Taking a base ──────────────────────────────────────────────────────────────────────────── */

struct taking {
    struct keeper *keeper;
    struct link link;
    struct arena arena; /* of the call */
    struct archive_writer writer;
    struct snapshot_digest digest;
    uint64_t heard_ms;
    bool is_received;
    bool is_finishing; /* the base may exist, so its parts must stay */
    err stored;
};

static err store(void *ctx, const struct archive_name *name, struct bytes object)
{
    struct taking *self = ctx;
    TRY(archive_put(&self->keeper->archive, name, object));
    metric_add(&follow_metrics.written_bytes, (int64_t)object.len);
    return OK;
}

static void on_piece(void *ctx, const ProtobufCMessage *message)
{
    struct taking *self = ctx;
    const Etcdserverpb__SnapshotResponse *piece = (const void *)message;
    struct bytes blob = bytes_of(piece->blob.data, piece->blob.len);
    if (self->stored.code)
        return;
    snapshot_digest_take(&self->digest, blob);
    self->stored = archive_writer_append(&self->writer, blob);
    self->heard_ms = clock_mono_ms();
}

static void on_done(void *ctx, const struct client_result *result)
{
    struct taking *self = ctx;
    self->is_received = true;
    if (result->status != GRPC_OK)
        (void)link_fail_call(&self->link, "get a snapshot", result);
}

/* ERR_CANCELED if the base is no longer wanted. */
static err check_going_on(struct taking *self)
{
    struct follow *follow = self->keeper->follow;
    TRY(self->stored);
    if (atomic_load(&follow->stopping) || follow_stored(follow).run != self->keeper->mark.run)
        return ERR_CANCELED;
    return self->link.failure[0] ? ERR_UNREACHABLE : OK;
}

static err receive(struct taking *self, bool only_first_piece)
{
    while (!self->is_received && !(only_first_piece && self->digest.bytes)) {
        if (clock_mono_ms() - self->heard_ms > STALL_MS)
            return link_fail(&self->link, "the member does not send its snapshot");
        io_loop_run_once(self->link.ctl.loop, WAIT_MS);
        TRY(check_going_on(self));
    }
    return check_going_on(self);
}

static err check_probe(struct taking *self, const struct link_probe *probe)
{
    const char *doubt = follow_resume_doubt(&self->keeper->mark.position, probe);
    return doubt ? link_fail(&self->link, "%s", doubt) : OK;
}

static err await_watcher(struct taking *self, const struct link_probe *after)
{
    struct follow *follow = self->keeper->follow;
    while (true) {
        struct follow_mark mark = follow_stored(follow);
        TRY(check_going_on(self));
        if (mark.position.revision >= after->revision && mark.current_ms > after->asked_ms)
            return OK;
        (void)follow_rest(follow, WAIT_MS, &follow->stopping);
    }
}

static void start_snapshot(struct taking *self)
{
    Etcdserverpb__SnapshotRequest message = ETCDSERVERPB__SNAPSHOT_REQUEST__INIT;
    struct client_request request =
        link_request(&self->link, &client_maintenance_snapshot, &message.base, &self->arena);
    request.timeout_ms = CLIENT_NO_TIMEOUT;
    request.has_leader = false; /* an election need not end it */
    request.piece = on_piece;
    request.pieces_pass = true;
    request.done = on_done;
    request.ctx = self;
    self->heard_ms = clock_mono_ms();
    (void)client_call_start(self->link.ctl.client, &request);
}

static err taking_run(struct taking *self)
{
    struct keeper *keeper = self->keeper;
    struct archive_name *name = &self->writer.name;
    struct link_probe before, after;
    uint64_t auth;
    TRY(link_open(&self->link, keeper->follow->settings.connection, &before));
    TRY(check_probe(self, &before));
    TRY(link_auth(&self->link, &auth));
    archive_writer_begin(&self->writer, keeper->mark.timeline, ARCHIVE_BASE, before.revision);
    start_snapshot(self);
    TRY(receive(self, true));
    TRY(link_probe(&self->link, &after));
    TRY(check_probe(self, &after));
    name->last = after.revision;
    name->time_ms = archive_now_ms();
    TRY(receive(self, false));
    if (name->last < name->after || !snapshot_digest_is_there(&self->digest) ||
        !snapshot_digest_is_right(&self->digest))
        return link_fail(&self->link, "the member's snapshot is damaged");
    TRY(await_watcher(self, &after));

    const struct archive_position position = {.cluster_id = after.cluster_id,
                                              .revision = after.revision,
                                              .index = after.index,
                                              .auth = auth};
    self->is_finishing = true;
    TRY(archive_writer_finish(&self->writer, &position, 0));
    keeper->base = *name;
    keeper->base_auth = auth;
    return OK;
}

/* Pruning deletes those that cannot be deleted now. */
static void delete_parts(struct taking *self)
{
    for (uint32_t i = 0; i < self->writer.parts; i++) {
        struct archive_name part = archive_part_name(&self->writer.name, self->writer.begun_ms, i);
        if (archive_delete(&self->keeper->archive, &part).code)
            return;
    }
}

static err take_base(struct keeper *keeper)
{
    struct taking self = {.keeper = keeper, .writer = {.emit = store, .ctx = &self}};
    arena_init(&self.arena, ARENA_BLOCK_BYTES);
    CHECK(snapshot_digest_init(&self.digest));
    err e = taking_run(&self);
    bool by_cluster = self.link.failure[0] && !self.stored.code;
    if (err_ok(e))
        LOGI("took a base", LOG_UINT("timeline", keeper->base.timeline),
             LOG_INT("revision", keeper->base.last), LOG_UINT("bytes", self.digest.bytes));
    else if (!err_is(e, ERR_CANCELED))
        follow_complain(&keeper->complaints,
                        by_cluster ? &follow_metrics.cluster_errors : &follow_metrics.target_errors,
                        "cannot take a base",
                        by_cluster ? self.link.failure : keeper->archive.failure);
    link_done(&self.link);
    if (e.code && !self.is_finishing)
        delete_parts(&self);
    snapshot_digest_done(&self.digest);
    archive_writer_done(&self.writer);
    arena_done(&self.arena);
    return e;
}

/* ── Looking at the archive ─────────────────────────────────────────────────────────────────── */

static err note_base(void *ctx, const struct archive_name *name)
{
    struct keeper *self = ctx;
    if (name->after >= self->mark.run_after && name->time_ms >= self->base.time_ms &&
        name->time_ms <= archive_now_ms() + ARCHIVE_CLOCK_SLACK_MS)
        self->base = *name;
    return OK;
}

/* Another follower's base counts too, and one that was deleted no longer does. */
static err find_base(struct keeper *self)
{
    struct archive_head head = {0};
    AUTO(buf_done) struct buf content = {0};
    self->base = (struct archive_name){0};
    TRY(archive_open(&self->archive));
    TRY(archive_walk(&self->archive, self->mark.timeline, ARCHIVE_BASE, 0, note_base, self));
    err e = self->base.timeline ? archive_get(&self->archive, &self->base, &content, &head) : OK;
    self->base_auth = head.position.auth;
    if (e.code)
        self->base = (struct archive_name){0};
    return archive_is_unusable(e) ? OK : e;
}

static bool base_is_due(const struct keeper *self)
{
    uint64_t now_ms = archive_now_ms();
    uint64_t age_ms = now_ms > self->base.time_ms ? now_ms - self->base.time_ms : 0;
    return !self->base.timeline || age_ms >= self->follow->settings.base_interval_ms ||
           (self->mark.position.auth > self->base_auth && age_ms >= AUTH_BASE_MS);
}

static void publish_base(const struct keeper *self)
{
    metric_set(&follow_metrics.base_time, (int64_t)(self->base.time_ms / MS_PER_S));
    follow_set_based(self->follow, self->base.timeline ? self->mark.run : 0);
}

static void complain_of_archive(struct keeper *self, err e, const char *message)
{
    if (e.code && !err_is(e, ERR_CANCELED))
        follow_complain(&self->complaints, &follow_metrics.target_errors, message,
                        self->archive.failure);
}

static void prune(struct keeper *self)
{
    uint64_t now_ms = archive_now_ms(), keep_ms = self->follow->settings.keep_ms, deleted = 0;
    AUTO(archive_names_done) struct archive_names starts = {0};
    if (keep_ms == 0 || keep_ms > now_ms)
        return;
    complain_of_archive(self, archive_timelines(&self->archive, &starts), "cannot prune");
    for (size_t i = 0; i < starts.count; i++) {
        err e = archive_prune(&self->archive, starts.items[i].timeline, now_ms - keep_ms,
                              &self->follow->stopping, &deleted);
        complain_of_archive(self, e, "cannot prune");
    }
    if (deleted)
        LOGI("pruned the archive", LOG_UINT("objects", deleted));
}

static err look(struct keeper *self)
{
    err e = find_base(self);
    complain_of_archive(self, e, "cannot look for a base");
    TRY(e);
    publish_base(self);
    /* Also if the base has failed: pruning may make room for it. */
    e = base_is_due(self) ? take_base(self) : OK;
    publish_base(self);
    prune(self);
    return e;
}

void *follow_keeper_main(void *follow)
{
    struct keeper self = {.follow = follow};
    uint64_t looked_ms = 0, retry_ms = 0;
    io_background_enter(YIELDING_NICE);
    archive_init(&self.archive, self.follow->settings.place,
                 &(struct objects_settings){.for_writing = true, .stop = &self.follow->stopping});
    while (follow_rest(self.follow, WAIT_MS, &self.follow->stopping)) {
        uint64_t run = self.mark.run, since_ms = clock_mono_ms() - looked_ms;
        self.mark = follow_stored(self.follow);
        if (self.mark.run != run)
            retry_ms = 0;
        else if (!run ||
                 (retry_ms ? since_ms < retry_ms : since_ms < LOOK_MS && !base_is_due(&self)))
            continue;
        retry_ms = err_ok(look(&self)) ? 0 : retry_ms ? 2 * retry_ms : RETRY_MS_MIN;
        retry_ms = retry_ms < RETRY_MS_MAX ? retry_ms : RETRY_MS_MAX;
        looked_ms = clock_mono_ms();
    }
    archive_done(&self.archive);
    return NULL;
}
