/* Maintenance.Snapshot: streams one moment of the store, as an etcd file, to a client that may be
 * slow.
 *
 *     worker: fix the moment, ──> worker: pages ──> front: chunks ──> digest, end
 *             measure                  ▲                 │
 *                                      └─ little is left ┘
 *
 * A worker reads the changes, in slices under one guard each, so that neither their size nor a cold
 * disk holds up the loop. Unsent output is bounded. Reading is paced (io/pace.h), which
 * leaves half a core to writers and to a receiver on the same machine.
 *
 * A client may pause for any time, with two exceptions. If all places are taken, a new client
 * displaces the one that has paused longest, if that was at least a minute. And a waiting
 * compaction breaks a pin that was idle for ten minutes (view_pin.h).
 *
 * Each message holds a chunk of 32 KiB and the bytes remaining. The last holds only the SHA-256. */
#include "api/maintenance.h"

#include "api/services.h"
#include "base/check.h"
#include "base/chronicle.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "io/pace.h"
#include "state/snapshot.h"
#include "wire/numbers.h"

#include <semaphore.h>
#include <stdlib.h>

#define CHUNK_BYTES   ((size_t)32 << 10)
#define PAGES_BYTES   ((size_t)256 << 10) /* made ahead by one job, */
#define GUARD_BYTES   ((size_t)64 << 10)  /* under one guard, */
#define GUARD_CHANGES 1000
#define JOB_NS        UINT64_C(2000000) /* and in this time at most */
#define PAUSE_MS      60000             /* after this pause, a client may lose its place */
#define SNAPSHOTS_MAX 8                 /* at a time, of the process */
#define HTTP2_CANCEL  8

static struct metric snapshot_seconds = {
    .name = "etcd_disk_backend_snapshot_duration_seconds",
    .help = "The latency distribution of backend snapshots.",
    .kind = METRIC_HISTOGRAM,
    .bucket_start = 0.01,
    .bucket_factor = 2,
    .bucket_count = 17,
};

static void register_metrics(void)
{
    metric_register(&snapshot_seconds);
}

/* The Snapshot calls of one front. */
struct snapshots {
    struct front *front;
    struct io_stage stage;
    struct mailbox results; /* calls that come back from workers */
    sem_t returned;         /* posted once for each result */
    unsigned at_worker, count;
    struct list served;
};

struct snapshot_call {
    struct snapshots *all;
    struct io_job job;
    struct mailbox_node node; /* all.results */
    struct front *front;
    struct request *request; /* NULL: its client is gone */
    struct mvcc_reader reader;
    struct snapshot_source *source;
    struct list served; /* all.served, by when their clients last took something */
    uint64_t moved_ms;  /* when the client last took bytes */
    struct io_pace pace;
    struct io_timer rest;
    struct buf pages;
    size_t sent;        /* of pages */
    uint64_t remaining; /* of the file, once measured */
    uint64_t begin_ns;
    bool measured;
    bool reported; /* the start has been logged */
    bool end;      /* `pages` includes the file's last page */
    bool at_worker;
    err error;
};

/* ── On the worker ──────────────────────────────────────────────────────────────────────────── */

static err snapshot_start(struct snapshot_call *self, const struct replica_view *view,
                          uint64_t now_ms)
{
    struct snapshot_moment moment = {.view = view->mvcc,
                                     .members = view->members,
                                     .index = view->applied_index,
                                     .term = view->applied_term,
                                     .reader = &self->reader,
                                     .is_backup = true};
    return snapshot_source_new(&moment, self->front->config.pins, now_ms, &self->source);
}

/* Sets *ret_done when this job has done enough. */
static err snapshot_slice(struct snapshot_call *self, const struct replica_view *view,
                          bool *ret_done)
{
    unsigned budget = GUARD_CHANGES;
    uint64_t now_ms = clock_mono_ms();
    *ret_done = false;
    if (!self->source)
        return snapshot_start(self, view, now_ms);
    if (!self->measured) {
        TRY(snapshot_source_measure(self->source, view->mvcc, now_ms, &budget, &self->measured));
        *ret_done = self->measured;
        return OK;
    }
    size_t enough = self->pages.len + GUARD_BYTES;
    if (enough > PAGES_BYTES)
        enough = PAGES_BYTES;
    TRY(snapshot_source_read(self->source, view->mvcc, now_ms, &budget, enough, &self->pages,
                             &self->end));
    *ret_done = self->end || self->pages.len >= PAGES_BYTES;
    return OK;
}

static void snapshot_work(struct io_job *job)
{
    struct snapshot_call *self = LIST_ENTRY(job, struct snapshot_call, job);
    struct front *front = self->front;
    uint64_t until_ns = clock_mono_ns() + JOB_NS;
    bool done;
    io_pace_begin(&self->pace);
    do {
        self->error = snapshot_slice(self, front_worker_guard_enter(front), &done);
        front_worker_guard_leave(front);
    } while (!done && !self->error.code && clock_mono_ns() < until_ns);
    io_pace_end(&self->pace);
    struct snapshots *all = self->all;
    mailbox_post(&all->results, &self->node);
    CHECK(sem_post(&all->returned) == 0);
}

/* ── On the front ───────────────────────────────────────────────────────────────────────────── */

static void snapshot_free(struct snapshot_call *self)
{
    self->all->count--;
    self->front->config.bounds->snapshot_count--;
    list_remove(&self->served);
    io_loop_timer_stop(self->front->config.loop, &self->rest);
    snapshot_source_free(self->source);
    buf_done(&self->pages);
    free(self);
}

static void snapshot_release(struct request *request)
{
    struct snapshot_call *self = request->data;
    self->request = NULL;
    if (!self->at_worker)
        snapshot_free(self); /* otherwise freed when the worker returns it */
}

static void snapshot_to_worker(struct snapshot_call *self)
{
    struct front *front = self->front;
    CHECK(self->request && !self->at_worker);
    self->at_worker = true;
    self->all->at_worker++;
    list_remove(&self->request->node);
    io_loop_timer_stop(front->config.loop, &self->rest);
    buf_consume(&self->pages, self->sent);
    self->sent = 0;
    self->job = (struct io_job){.work = snapshot_work};
    io_workers_post(front->config.workers, &self->job);
}

/* Asks the worker for the next pages, once the rest after the last job is over. */
static void snapshot_want(struct snapshot_call *self)
{
    uint64_t rest_ms = io_pace_rest_ms(&self->pace);
    if (!rest_ms) {
        snapshot_to_worker(self);
        return;
    }
    list_remove(&self->request->node);
    io_loop_timer_after(self->front->config.loop, &self->rest, rest_ms);
}

/* The client took something. */
static void snapshot_moved(struct snapshot_call *self)
{
    self->moved_ms = io_loop_now_ms(self->front->config.loop);
    list_remove(&self->served);
    list_push(&self->all->served, &self->served);
}

/* Cancels the call whose client has paused longest. Returns false if none has paused for
 * PAUSE_MS. */
static bool make_place(struct snapshots *all)
{
    uint64_t now_ms = io_loop_now_ms(all->front->config.loop);
    LIST_FOREACH (node, &all->served) {
        struct snapshot_call *self = LIST_ENTRY(node, struct snapshot_call, served);
        struct request *request = self->request;
        if (self->moved_ms + PAUSE_MS > now_ms)
            return false;
        if (self->at_worker || !request) /* it is the disk that is slow, or it is ending */
            continue;
        list_remove(node);
        if (request->call)
            rpc_call_reset(request->call, HTTP2_CANCEL);
        else if (request->exchange)
            http_exchange_abort(request->exchange);
        return true;
    }
    return false;
}

static void send_message(struct snapshot_call *self, struct bytes blob)
{
    uint8_t head[1 + VARINT_BYTES_MAX + 16], tail[16];
    struct bytes version = bytes_str(snapshot_source_version(self->source));
    uint8_t *at = wire_put_varint_field(head, SNAPSHOT_ANSWER_FIELD_REMAINING, self->remaining);
    at = wire_put_prefix(at, SNAPSHOT_ANSWER_FIELD_BLOB, blob.len);
    size_t tail_len =
        version.len
            ? (size_t)(wire_put_prefix(tail, SNAPSHOT_ANSWER_FIELD_VERSION, version.len) - tail)
            : 0;
    struct bytes parts[] = {bytes_of(head, (size_t)(at - head)), blob, bytes_of(tail, tail_len),
                            version};
    request_send(self->request, parts, 4);
    snapshot_moved(self);
}

static bool snapshot_finish(struct snapshot_call *self)
{
    uint8_t digest[SNAPSHOT_DIGEST_BYTES];
    snapshot_source_digest(self->source, digest);
    send_message(self, bytes_of(digest, sizeof(digest)));
    metric_observe_ns(&snapshot_seconds, clock_mono_ns() - self->begin_ns);
    CHRONICLE_UNLOGGED(CHRONICLE_BACKUP, LOG_INFO, "sent a snapshot to a client",
                       LOG_UINT("size-bytes", snapshot_source_bytes(self->source)),
                       LOG_BYTES("user", self->request->access.caller.name));
    request_finish(self->request);
    return false;
}

/* Returns false if no chunk is ready. Only the file's last chunk may be short. */
static bool send_chunk(struct snapshot_call *self)
{
    size_t left = self->pages.len - self->sent;
    if (left == 0 || (left < CHUNK_BYTES && !self->end))
        return false;
    size_t chunk = left < CHUNK_BYTES ? left : CHUNK_BYTES;
    CHECK(chunk <= self->remaining);
    self->remaining -= chunk;
    send_message(self, bytes_of(self->pages.data + self->sent, chunk));
    self->sent += chunk;
    return true;
}

/* The request's job. It queues all chunks that the call has space for, so that they share a system
 * call, and the worker makes the next pages meanwhile. Returns false at the end. */
static bool snapshot_send(struct request *request)
{
    struct snapshot_call *self = request->data;
    while (!self->at_worker && request_writable(request)) {
        if (send_chunk(self))
            continue;
        if (self->end)
            return snapshot_finish(self);
        snapshot_want(self);
        return true;
    }
    list_remove(&request->node); /* until it is back, or writable again */
    return true;
}

static void snapshot_came_back(struct snapshot_call *self)
{
    struct front *front = self->front;
    self->at_worker = false;
    self->all->at_worker--;
    if (!self->request) {
        snapshot_free(self);
        return;
    }
    if (self->request->state == REQUEST_ANSWERED)
        return; /* failed meanwhile: the server stops */
    /* The worker has fixed a later moment than the one at which the caller was checked. */
    if (err_ok(self->error) && !self->reported)
        self->error = access_recheck(self->request, front_view(front));
    if (self->error.code) {
        request_fail(self->request, self->error);
        return;
    }
    if (self->measured && !self->reported) {
        self->reported = true;
        self->remaining = snapshot_source_bytes(self->source);
        front->config.snapshot(self->remaining, snapshot_source_version(self->source));
    }
    front_add_job(self->request, snapshot_send);
}

static void snapshot_rested(void *ctx)
{
    struct snapshot_call *self = ctx;
    if (self->request && self->request->state != REQUEST_ANSWERED)
        front_add_job(self->request, snapshot_send);
}

void maintenance_snapshot(struct request *request, const ProtobufCMessage *message)
{
    struct front *front = request->front;
    struct snapshots *all = service_state(front, &snapshot_workers_service);
    /* A front cannot displace another front's client, so its first call always gets a place. */
    if (front->config.bounds->snapshot_count >= SNAPSHOTS_MAX && all->count > 0 &&
        !make_place(all)) {
        request_fail(request, ERR_REQUEST_TOO_MANY_REQUESTS);
        return;
    }
    struct snapshot_call *self = calloc(1, sizeof(*self));
    CHECK(self);
    all->count++;
    front->config.bounds->snapshot_count++;
    self->all = all;
    self->front = front;
    self->request = request;
    self->reader = request_reader(request);
    self->reader.is_snapshot = true;
    self->begin_ns = clock_mono_ns();
    list_init(&self->served);
    io_timer_init(&self->rest, snapshot_rested, self);
    request->data = self;
    request->release = snapshot_release;
    snapshot_moved(self);
    snapshot_to_worker(self);
}

static void take_results(struct snapshots *all)
{
    struct mailbox_node *next;
    for (struct mailbox_node *node = mailbox_take(&all->results); node; node = next) {
        next = node->next;
        /* Wait until the worker has left mailbox_post, so that the mailbox may be freed. */
        while (sem_wait(&all->returned) != 0)
            ;
        front_guard_enter(all->front);
        snapshot_came_back(LIST_ENTRY(node, struct snapshot_call, node));
        front_guard_leave(all->front);
    }
}

static bool run_results(void *ctx)
{
    take_results(ctx);
    return false;
}

static void *snapshots_open(struct front *front)
{
    struct snapshots *all = calloc(1, sizeof(*all));
    CHECK(all);
    all->front = front;
    list_init(&all->served);
    mailbox_init(&all->results, io_loop_wake_fn, front->config.loop);
    CHECK(sem_init(&all->returned, 0, 0) == 0);
    all->stage = (struct io_stage){
        .order = FRONT_STAGE_REPLIES, .run = run_results, .ctx = all, .inboxes = {&all->results}};
    io_loop_stage_add(front->config.loop, &all->stage);
    return all;
}

/* Waits for the calls that are still with workers. */
static void snapshots_close(void *state)
{
    struct snapshots *all = state;
    while (all->at_worker > 0) {
        while (sem_wait(&all->returned) != 0)
            ;
        CHECK(sem_post(&all->returned) == 0);
        take_results(all);
    }
    io_loop_stage_remove(all->front->config.loop, &all->stage);
    sem_destroy(&all->returned);
    free(all);
}

const struct service snapshot_workers_service = {
    .register_metrics = register_metrics,
    .open = snapshots_open,
    .close = snapshots_close,
};
