/* The watcher: one watch on all keys, whose events become objects of changes.
 *
 * A watch begins at the position's own revision, the *anchor*. Its events are not archived again,
 * but compared with the position's digest. Until they agree, nothing is written or called current.
 *
 * Events go into a *batch*. It is sealed as an object after each interval, or once it is large, but
 * only between two revisions. While the writer is busy the batch grows on, so a slow target gets
 * fewer objects.
 *
 * Each second the archiver reads the revision linearizably. The age counts from the last such
 * read whose revision is stored. An idle cluster then looks fresh, and a cut-off member or a
 * stalled watch does not. Progress notifications of etcd 3.4 can overtake events. */
#include "archive/changes.h"
#include "archiver/follow_leases.h"
#include "archiver/follow_metrics.h"
#include "archiver/follow_resume.h"
#include "base/clock.h"
#include "base/log.h"
#include "etcdserverpb.pb-c.h"

#define BATCH_BYTES       (ARCHIVE_CONTENT_BYTES_MAX / 2)
#define TICKS_PER_AUTH    10    /* while no key changes; etcd sends that question through raft */
#define STALL_MS          30000 /* a watch that owes events and sends none is given up */
#define LATE_MS           3000
#define RETRY_MS_MIN      100
#define RETRY_MS_MAX      2000
#define ARENA_BLOCK_BYTES 1024

#define WHOLE_BYTES_MAX   (8 << 20)
#define FRAGMENT_STALL_MS 5000
#define LARGE_DELIVERY_MS 60000

/* How large responses come. Fragments bound the follower's memory, so Coracle is always asked for
 * them. But etcd's time for a fragment grows with the square of its events: a deletion of 100,000
 * keys takes it minutes. So a watch at etcd takes each of these ways only if the one before fails.
 */
enum delivery {
    DELIVERY_WHOLE,     /* up to WHOLE_BYTES_MAX */
    DELIVERY_FRAGMENTS, /* while each comes within FRAGMENT_STALL_MS, as those of large values do */
    DELIVERY_UNBOUNDED,
};

/* What outlives a link. */
struct watcher {
    struct follow *follow;
    struct follow_resume resume;
    struct follow_leases leases;
    struct archive_writer batch; /* name.last is the revision in progress */
    struct buf record;
    enum delivery delivery;
};

struct watch {
    struct watcher *watcher;
    struct follow_mark *mark;
    struct link link;
    struct client_call *call; /* NULL once it is done */
    struct arena arena;       /* of the call */
    bool is_coracle, is_open, is_paused, is_sealing;
    bool has_ended;   /* further events are ignored */
    bool in_fragment; /* the revision in progress may have more events */
    bool in_anchor;   /* events of the anchor may still come */
    bool is_verified;
    bool needs_note; /* the position has news, even if no change comes */
    uint64_t digest; /* of the revision in progress */
    uint64_t heard_ms;
    struct link_probe first;   /* the probe at the watch's start */
    struct link_probe newest;  /* probe */
    struct link_probe awaited; /* the oldest probe whose revision is not sealed yet */
};

/* ── The batch ──────────────────────────────────────────────────────────────────────────────── */

static void batch_begin(struct watch *self)
{
    archive_writer_begin(&self->watcher->batch, self->mark->timeline, ARCHIVE_CHANGES,
                         self->mark->position.revision);
}

static bool batch_is_large(const struct watch *self)
{
    const struct archive_writer *batch = &self->watcher->batch;
    return batch->parts || batch->content.len >= BATCH_BYTES ||
           follow_leases_are_many(&self->watcher->leases);
}

static void pause_if_needed(struct watch *self)
{
    bool pauses = self->is_sealing || !follow_has_space(self->watcher->follow) ||
                  (!self->in_fragment && batch_is_large(self));
    if (!self->call || !self->is_open || pauses == self->is_paused)
        return;
    self->is_paused = pauses;
    self->heard_ms = clock_mono_ms();
    (pauses ? client_call_pause : client_call_resume)(self->call);
}

static void publish_mark(struct watch *self)
{
    struct follow_mark *mark = self->mark;
    if (!self->is_verified)
        return;
    if (!mark->history_id)
        mark->history_id = self->newest.history_id;
    if (mark->position.revision >= self->awaited.revision) {
        bool has_all = mark->position.revision >= self->newest.revision;
        mark->current_ms = has_all ? self->newest.asked_ms : self->awaited.asked_ms;
        self->awaited = self->newest;
    }
    follow_enqueue_mark(self->watcher->follow, mark);
}

static err batch_seal(struct watch *self)
{
    struct watcher *watcher = self->watcher;
    struct archive_writer *batch = &watcher->batch;
    if (!self->is_verified || self->in_fragment)
        return OK;
    self->is_sealing = true;
    if (watcher->leases.wanted.count && !self->link.failure[0]) {
        pause_if_needed(self);
        follow_leases_ask(&watcher->leases, &self->link);
    }
    self->is_sealing = false;
    TRY(follow_leases_write(&watcher->leases, batch));
    if (batch->content.len == 0 && !self->needs_note)
        return OK;

    struct archive_position position = self->mark->position;
    if (batch->name.last > position.revision) {
        position.revision = batch->name.last;
        position.digest = self->digest;
    } else {
        batch->name.time_ms = archive_now_ms();
    }
    TRY(archive_writer_finish(batch, &position, self->mark->position.digest));
    self->mark->position = position;
    self->needs_note = false;
    batch_begin(self);
    publish_mark(self);
    return OK;
}

/* ── Events ─────────────────────────────────────────────────────────────────────────────────── */

static void diverge(struct watch *self, const char *why)
{
    follow_resume_leave(&self->watcher->resume, why);
    self->is_verified = false;
    self->has_ended = true;
}

/* An anchor's digest is not known at the beginning of a run, and stays so if its revision has no
 * events: that of an empty store, or one that a restore has bumped. */
static void anchor_end(struct watch *self)
{
    struct archive_position *position = &self->mark->position;
    self->in_anchor = false;
    if (position->digest && position->digest != self->digest) {
        diverge(self, "the last archived revision has other changes");
        return;
    }
    self->needs_note |= position->digest != self->digest;
    position->digest = self->digest;
    self->is_verified = true;
}

static err revision_begin(struct watch *self, int64_t revision)
{
    struct watcher *watcher = self->watcher;
    struct archive_name *name = &watcher->batch.name;
    if (revision - 1 != name->last) {
        self->in_fragment = false;
        watcher->resume.has_gap = revision > name->last;
        return link_fail(&self->link, "the watch has skipped or repeated a revision");
    }
    uint64_t trusted_ms = 2 * watcher->follow->settings.interval_ms + LATE_MS;
    bool is_behind =
        !self->mark->current_ms || clock_mono_ms() - self->mark->current_ms > trusted_ms;
    name->late |= is_behind && revision <= self->newest.revision;
    name->last = revision;
    self->in_fragment = true;
    name->time_ms = archive_now_ms();
    self->mark->changed_ms = clock_mono_ms();
    self->digest = 0;
    archive_record_revision(name->time_ms, &watcher->record);
    return archive_writer_append(&watcher->batch, buf_bytes(&watcher->record));
}

static err take_event(struct watch *self, const Mvccpb__Event *event)
{
    struct watcher *watcher = self->watcher;
    const Mvccpb__KeyValue *kv = event->kv;
    if (!kv || kv->key.len == 0 || kv->mod_revision < 1 || kv->mod_revision == INT64_MAX)
        return link_fail(&self->link, "the watch has sent an invalid event");
    bool is_next = kv->mod_revision != watcher->batch.name.last;
    if (is_next && self->in_anchor)
        anchor_end(self);
    if (self->has_ended)
        return OK;
    if (!is_next && !self->in_anchor && !self->in_fragment)
        return link_fail(&self->link, "the watch has split a revision");
    if (is_next)
        TRY(revision_begin(self, kv->mod_revision));
    self->in_fragment = true;

    const struct wire_kv change = link_kv(kv);
    bool deleted = event->type == MVCCPB__EVENT__EVENT_TYPE__DELETE;
    archive_record_change(&change, deleted, &watcher->record);
    self->digest = archive_digest_add(self->digest, buf_bytes(&watcher->record));
    if (self->in_anchor)
        return OK;
    if (kv->lease && !deleted)
        follow_leases_want(&watcher->leases, kv->lease);
    return archive_writer_append(&watcher->batch, buf_bytes(&watcher->record));
}

static err take_response(struct watch *self, const Etcdserverpb__WatchResponse *response)
{
    if (response->compact_revision > 0) {
        self->watcher->resume.has_gap = self->has_ended = true;
        return OK;
    }
    if (response->canceled)
        return link_fail(&self->link, "the watch was canceled: %s", response->cancel_reason);
    if (response->header && response->header->cluster_id != self->mark->position.cluster_id)
        return link_fail(&self->link, "the watch has reached another cluster");
    for (size_t i = 0; i < response->n_events && !self->has_ended; i++)
        TRY(take_event(self, response->events[i]));
    if (response->n_events == 0 || response->fragment || self->has_ended)
        return OK;
    self->in_fragment = false;
    if (self->in_anchor)
        anchor_end(self);
    return OK;
}

static void on_response(void *ctx, const ProtobufCMessage *message)
{
    struct watch *self = ctx;
    if (self->has_ended)
        return;
    self->heard_ms = clock_mono_ms();
    err e = take_response(self, (const Etcdserverpb__WatchResponse *)message);
    if (e.code) {
        (void)link_fail(&self->link, "cannot archive a revision: %s", err_text(e));
        self->has_ended = true;
    }
    pause_if_needed(self);
}

static void on_opened(void *ctx)
{
    static uint8_t all_keys[1];
    struct watch *self = ctx;
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    create.key = create.range_end = (ProtobufCBinaryData){.len = 1, .data = all_keys};
    create.start_revision = self->mark->position.revision;
    create.fragment = self->is_coracle || self->watcher->delivery == DELIVERY_FRAGMENTS;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    self->is_open = true;
    client_call_send(self->call, &request.base);
    pause_if_needed(self);
}

static void on_done(void *ctx, const struct client_result *result)
{
    struct watch *self = ctx;
    if (result->status == GRPC_RESOURCE_EXHAUSTED && self->watcher->delivery == DELIVERY_WHOLE)
        self->watcher->delivery = DELIVERY_FRAGMENTS;
    else if (!self->has_ended)
        (void)link_fail_call(&self->link, "watch", result);
    self->has_ended = true;
    self->call = NULL;
}

/* ── A link's life ──────────────────────────────────────────────────────────────────────────── */

/* Ends the watch if the next one is to take another way. */
static void reconsider_delivery(struct watch *self)
{
    enum delivery *delivery = &self->watcher->delivery, before = *delivery;
    uint64_t now_ms = clock_mono_ms();
    bool is_past_large = self->mark->position.revision > self->first.revision && !self->in_fragment;
    if (before == DELIVERY_FRAGMENTS && now_ms - self->heard_ms >= FRAGMENT_STALL_MS)
        *delivery = DELIVERY_UNBOUNDED;
    else if (is_past_large && now_ms - self->first.asked_ms >= LARGE_DELIVERY_MS)
        *delivery = DELIVERY_WHOLE;
    self->has_ended = *delivery != before;
}

static err check_progress(struct watch *self)
{
    bool owes = !self->is_verified || self->watcher->batch.name.last < self->awaited.revision;
    if (!owes || self->is_paused)
        self->heard_ms = clock_mono_ms();
    if (!self->is_coracle)
        reconsider_delivery(self);
    if (self->has_ended || clock_mono_ms() - self->heard_ms < STALL_MS)
        return OK;
    /* If later revisions exist, their events will decide, and a new timeline would lose them. */
    bool is_idle = self->newest.revision == self->mark->position.revision;
    if (self->is_verified || !self->is_open || !is_idle)
        return link_fail(&self->link, "the watch does not send its events");
    diverge(self, "the last archived revision has no changes");
    return OK;
}

static void note_v2(struct watch *self)
{
    bool lacks = self->link.lacks_v2;
    if (!atomic_exchange(&self->watcher->follow->lacks_v2, lacks) && lacks)
        LOGE("the archive lacks data", LOG_STR("error", LINK_LACKS_V2), LOG_PROBLEM("v2-backup"));
}

static err tick(struct watch *self, bool asks_auth)
{
    const struct follow_mark before = *self->mark;
    struct link_probe probe;
    uint64_t auth = before.position.auth;
    bool wants_note = atomic_load(&self->watcher->follow->wants_note); /* before the probe */
    if (asks_auth)
        TRY(link_auth(&self->link, &auth));
    TRY(link_probe(&self->link, &probe));
    note_v2(self);
    const char *doubt = follow_resume_doubt(&before, &probe);
    if (doubt) { /* a proxy can carry a watch from one cluster over to the next */
        self->is_verified = false;
        return link_fail(&self->link, "%s", doubt);
    }
    self->newest = probe;
    follow_set_size(self->watcher->follow, probe.size);
    self->needs_note |= auth != before.position.auth || wants_note;
    if (wants_note)
        atomic_store(&self->watcher->follow->wants_note, false);
    self->mark->position.auth = auth;
    self->mark->position.index = probe.index;
    publish_mark(self);
    return self->has_ended ? OK : check_progress(self);
}

static err watch_loop(struct watch *self)
{
    struct follow *follow = self->watcher->follow;
    uint64_t tick_ms = 0, ticks = 0;
    int64_t asked_revision = 0;
    bool is_due = false;
    while (!self->has_ended && !atomic_load(&follow->stopping)) {
        uint64_t now_ms = clock_mono_ms();
        if (self->mark->timeline == atomic_load(&follow->forked_timeline)) {
            diverge(self,
                    "the timeline has changes that this cluster has not made: a copy of the "
                    "cluster writes to the same archive");
            break;
        }
        bool ticks_now = now_ms >= tick_ms;
        is_due |= ticks_now;
        /* The seal comes first: a probe takes long if the cluster is lost. */
        bool seals =
            batch_is_large(self) ? follow_has_space(follow) : is_due && follow_drains(follow, 0);
        if (seals && !self->in_fragment) {
            TRY(batch_seal(self));
            is_due = false;
        }
        pause_if_needed(self);
        if (ticks_now) {
            tick_ms = now_ms + follow->settings.interval_ms;
            /* A restore must know whether users had changed before these revisions. */
            bool has_sealed = self->mark->position.revision != asked_revision;
            asked_revision = self->mark->position.revision;
            bool asks_all = ticks++ % TICKS_PER_AUTH == 0;
            TRY(tick(self, asks_all || has_sealed));
            if (asks_all && !self->has_ended)
                atomic_store(&follow->voters, link_voters(&self->link));
        } else {
            io_loop_run_once(
                self->link.ctl.loop,
                (uint32_t)(tick_ms - now_ms < FOLLOW_WAIT_MS ? tick_ms - now_ms : FOLLOW_WAIT_MS));
        }
    }
    return OK;
}

static err watch_run(struct watch *self)
{
    struct watcher *watcher = self->watcher;
    struct ctl_options connection = *watcher->follow->settings.connection;
    if (watcher->delivery == DELIVERY_WHOLE && !connection.receive_bytes_max)
        connection.receive_bytes_max = WHOLE_BYTES_MAX;
    TRY(link_open(&self->link, &connection, &self->newest));
    note_v2(self);
    follow_set_size(watcher->follow, self->newest.size);
    self->is_coracle = link_is_coracle(&self->link);
    TRY(follow_resume_settle(&watcher->resume, &self->link, &self->newest));
    self->first = self->awaited = self->newest;
    self->in_anchor = true;
    self->is_verified = self->mark->position.digest == 0;
    self->heard_ms = clock_mono_ms();
    batch_begin(self);

    struct client_request request = link_request(&self->link, &client_watch_watch, NULL, NULL);
    request.timeout_ms = CLIENT_NO_TIMEOUT;
    request.arena = &self->arena;
    request.opened = on_opened;
    request.piece = on_response;
    request.done = on_done;
    request.ctx = self;
    self->call = client_call_start(self->link.ctl.client, &request);
    err e = watch_loop(self);
    self->has_ended = true;
    /* If the cluster is lost, these are its last changes. */
    err sealed = batch_seal(self);
    e = e.code ? e : sealed;
    if (e.code || self->link.failure[0])
        return link_fail(&self->link, "cannot archive a revision: %s", err_text(e));
    return OK;
}

/* Returns whether the archive has become more current. */
static bool watch_once(struct watcher *watcher, struct follow_complaints *complaints)
{
    struct watch self = {.watcher = watcher, .mark = &watcher->resume.mark};
    uint64_t begin_ms = clock_mono_ms();
    arena_init(&self.arena, ARENA_BLOCK_BYTES);
    err e = watch_run(&self);
    if (e.code && self.link.failure[0])
        follow_complain(complaints, &follow_metrics.cluster_errors, "cannot follow the cluster",
                        self.link.failure);
    else
        (void)follow_complain_of_archive(complaints, e, "cannot use the archive",
                                         &watcher->resume.archive);
    if (self.link.lacks_v2) /* also if the probe has failed for that reason */
        atomic_store(&watcher->follow->lacks_v2, true);
    link_done(&self.link);
    arena_done(&self.arena);
    return self.mark->current_ms > begin_ms + RETRY_MS_MAX;
}

void *follow_watcher_main(void *follow)
{
    struct watcher self = {.follow = follow, .batch = {.emit = follow_enqueue, .ctx = follow}};
    struct follow_complaints complaints = {0};
    follow_resume_init(&self.resume, self.follow);
    follow_leases_init(&self.leases);
    for (uint64_t rest_ms = 0; follow_rest(self.follow, rest_ms, &self.follow->stopping);) {
        if (follow_has_space(self.follow) && watch_once(&self, &complaints))
            rest_ms = 0;
        rest_ms = rest_ms == 0 ? RETRY_MS_MIN : 2 * rest_ms;
        rest_ms = rest_ms < RETRY_MS_MAX ? rest_ms : RETRY_MS_MAX;
    }
    buf_done(&self.record);
    archive_writer_done(&self.batch);
    follow_leases_done(&self.leases);
    follow_resume_done(&self.resume);
    return NULL;
}
