/* A watch: the background thread queues results, and the program takes them. Each watch has its own
 * stream, so that pausing one watch does not hold up the others. */
#include "library/library_internal.h"

#include "base/check.h"
#include "client/watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define QUEUE_BYTES_MAX ((size_t)1 << 20)
/* A key and the end of its range must fit into one message. */
#define KEY_BYTES_MAX      ((size_t)1000 << 10)
#define NO_LEADER_RETRY_MS 250
/* A member keeps unsent events for each paused stream, and holds back a connection's new calls if
 * they are too many. So further watches are cancelled there, and begin anew once they are read. */
#define PAUSED_STREAMS_MAX 8

struct coracle_watch {
    struct coracle *client;
    struct arena arena;

    /* The background thread's. */
    struct client_watch_stream *stream;
    struct client_watch_request request; /* start_revision follows what was queued */
    struct client_watch *watch;          /* the latest on the stream */
    bool stream_paused;
    struct io_timer retry;

    struct monitor monitor; /* guards the rest */
    struct list queue;
    size_t queued_bytes; /* since the queue was last empty */
    bool created, paused;
    enum coracle_status end;
    char end_text[LIBRARY_ERROR_BYTES];
};

/* ── On the background thread ───────────────────────────────────────────────────────────────── */

/* Passes this thread's last error on to the program. */
static void end_with(struct coracle_watch *self, enum coracle_status status)
{
    monitor_enter(&self->monitor);
    self->end = status;
    (void)snprintf(self->end_text, sizeof(self->end_text), "%s", coracle_error());
    monitor_leave(&self->monitor);
}

static void on_created(void *ctx, int64_t revision)
{
    struct coracle_watch *self = ctx;
    if (self->request.start_revision == 0)
        self->request.start_revision = revision + 1;
    self->request.resumes = true;
    monitor_enter(&self->monitor);
    self->created = true;
    monitor_leave(&self->monitor);
}

static void pause_watching(struct coracle_watch *self)
{
    if (self->client->paused_streams == PAUSED_STREAMS_MAX) {
        client_watch_cancel(self->watch);
        return;
    }
    self->client->paused_streams++;
    self->stream_paused = true;
    client_watch_stream_pause(self->stream);
}

static void enqueue(struct coracle_watch *self, const Etcdserverpb__WatchResponse *response)
{
    struct coracle_result *result =
        library_result_new(response->n_events, self->request.start_revision - 1);
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (!kv)
            continue;
        library_result_add(result, kv);
        result->revision = kv->mod_revision;
    }
    self->request.start_revision = result->revision + 1;
    monitor_enter(&self->monitor);
    list_push(&self->queue, &result->node);
    self->queued_bytes +=
        LIBRARY_ARENA_BYTES + result->arena.used_bytes + result->count * sizeof(result->entries[0]);
    bool pause = !self->paused && self->queued_bytes >= QUEUE_BYTES_MAX;
    self->paused |= pause;
    monitor_leave(&self->monitor);
    if (pause)
        pause_watching(self);
}

static void on_report(void *ctx, const Etcdserverpb__WatchResponse *response)
{
    struct coracle_watch *self = ctx;
    if (response->compact_revision) {
        end_with(self, library_fail(CORACLE_COMPACTED, "revisions before %" PRId64 " are compacted",
                                    response->compact_revision));
    } else if (response->canceled || response->created) {
        struct client_result refusal = {.status = GRPC_CANCELLED,
                                        .text = bytes_str(response->cancel_reason)};
        if (client_error_is_crowded(refusal.text))
            refusal.status = GRPC_RESOURCE_EXHAUSTED;
        end_with(self, library_status(&refusal));
    } else if (response->n_events) {
        enqueue(self, response);
    } else if (response->header && response->header->revision >= self->request.start_revision) {
        /* Progress: without it, a quiet watch would resume at a revision that is long compacted. */
        self->request.start_revision = response->header->revision + 1;
    }
}

static void on_ended(void *ctx, const struct client_result *result)
{
    struct coracle_watch *self = ctx;
    if (result && result->status == GRPC_UNAVAILABLE)
        io_loop_timer_after(self->client->loop, &self->retry, NO_LEADER_RETRY_MS);
    else if (result)
        end_with(self, library_status(result));
}

static void start(void *ctx)
{
    struct coracle_watch *self = ctx;
    if (!self->stream)
        self->stream = client_watch_stream_new(self->client->client, true);
    self->watch = client_watch_start(self->stream, &self->request);
}

static void resume(void *ctx)
{
    struct coracle_watch *self = ctx;
    monitor_enter(&self->monitor);
    self->paused = false;
    monitor_leave(&self->monitor);
    if (!self->stream_paused) {
        start(self);
        return;
    }
    self->client->paused_streams--;
    self->stream_paused = false;
    client_watch_stream_resume(self->stream);
}

static void stop(void *ctx)
{
    struct coracle_watch *self = ctx;
    io_loop_timer_stop(self->client->loop, &self->retry);
    self->client->paused_streams -= self->stream_paused;
    client_watch_stream_free(self->stream);
}

/* ── On the program's thread ────────────────────────────────────────────────────────────────── */

/* Inside the monitor, after a wait that brought nothing. */
static enum coracle_status wait_failed(const struct coracle_watch *self, const char *timeout_text)
{
    return self->end ? library_fail(self->end, "%s", self->end_text)
                     : library_fail(CORACLE_TIMEOUT, "%s", timeout_text);
}

static enum coracle_status wait_until_created(struct coracle_watch *self)
{
    uint64_t deadline_ms = monitor_deadline(self->client->request_timeout_ms);
    monitor_enter(&self->monitor);
    while (!self->created && !self->end && monitor_wait(&self->monitor, deadline_ms)) {
    }
    enum coracle_status status =
        self->created ? CORACLE_OK : wait_failed(self, "no member accepted the watch in time");
    monitor_leave(&self->monitor);
    return status;
}

enum coracle_status coracle_watch_open(struct coracle *client, struct coracle_bytes key,
                                       enum coracle_match match, int64_t start_revision,
                                       struct coracle_watch **ret_watch)
{
    if (key.size > KEY_BYTES_MAX)
        return library_fail(CORACLE_INVALID, "the key is too long");
    if (start_revision < 0)
        return library_fail(CORACLE_INVALID, "the start revision is negative");
    struct coracle_watch *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->client = client;
    arena_init(&self->arena, LIBRARY_ARENA_BYTES);
    io_timer_init(&self->retry, start, self);
    monitor_init(&self->monitor);
    list_init(&self->queue);
    ProtobufCBinaryData first, end;
    library_span(&self->arena, key, match, &first, &end);
    self->request = (struct client_watch_request){
        .key = bytes_of(first.data, first.len),
        .range_end = bytes_of(end.data, end.len),
        .start_revision = start_revision,
        .progress_notify = true,
        .reported = on_report,
        .created = on_created,
        .ended = on_ended,
        .ctx = self,
    };
    library_run(client, start, self);
    enum coracle_status status = wait_until_created(self);
    if (status == CORACLE_OK)
        *ret_watch = self;
    else
        coracle_watch_close(self);
    return status;
}

enum coracle_status coracle_watch_next(struct coracle_watch *watch, int64_t timeout_ms,
                                       struct coracle_result **ret_result)
{
    uint64_t deadline_ms = monitor_deadline(timeout_ms);
    monitor_enter(&watch->monitor);
    while (list_empty(&watch->queue) && !watch->end && monitor_wait(&watch->monitor, deadline_ms)) {
    }
    struct list *node = list_pop(&watch->queue);
    enum coracle_status status = node ? CORACLE_OK : wait_failed(watch, "nothing changed in time");
    if (list_empty(&watch->queue))
        watch->queued_bytes = 0;
    bool drained = watch->paused && list_empty(&watch->queue);
    monitor_leave(&watch->monitor);
    if (drained)
        library_run(watch->client, resume, watch);
    if (node)
        *ret_result = LIST_ENTRY(node, struct coracle_result, node);
    return status;
}

void coracle_watch_close(struct coracle_watch *watch)
{
    if (!watch)
        return;
    library_run(watch->client, stop, watch);
    for (struct list *node; (node = list_pop(&watch->queue));)
        coracle_result_free(LIST_ENTRY(node, struct coracle_result, node));
    monitor_done(&watch->monitor);
    arena_done(&watch->arena);
    free(watch);
}
