#include "client/key_monitor.h"

#include "base/check.h"
#include "client/client_internal.h"
#include "client/watch.h"
#include "wire/binary.h"

#include <stdlib.h>

#define FIRST_PAUSE_MS 50
#define RETRY_MS       500
#define ARENA_BYTES    1024

struct client_key_monitor {
    struct client *client;
    struct client_key_monitor_request request;
    struct io_timer pause;
    struct client_call *read; /* under way, or NULL */
    struct arena arena;       /* of the read */
    struct client_watch_stream *stream;
    bool is_gone, is_freed;
};

static void report_gone(struct client_key_monitor *self)
{
    if (!self->is_gone)
        self->request.gone(self->request.ctx);
    self->is_gone = true;
}

static void retry(struct client_key_monitor *self)
{
    if (!self->is_gone)
        io_loop_timer_after(self->client->hub.loop, &self->pause, RETRY_MS);
}

static void on_events(void *ctx, const Etcdserverpb__WatchResponse *response)
{
    for (size_t i = 0; i < response->n_events; i++)
        if (response->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__DELETE)
            report_gone(ctx);
}

static void on_watch_ended(void *ctx, const struct client_result *result)
{
    retry(ctx);
}

static void watch_key(struct client_key_monitor *self, int64_t start_revision)
{
    const struct client_watch_request request = {.key = self->request.key,
                                                 .start_revision = start_revision,
                                                 .only_deletions = true,
                                                 .reported = on_events,
                                                 .ended = on_watch_ended,
                                                 .ctx = self};
    self->stream = client_watch_stream_new(self->client, true);
    (void)client_watch_start(self->stream, &request);
}

static void monitor_delete(struct client_key_monitor *self)
{
    arena_done(&self->arena);
    free(self);
}

static void on_read(void *ctx, const struct client_result *result)
{
    struct client_key_monitor *self = ctx;
    const Etcdserverpb__RangeResponse *response = (const void *)result->response;
    self->read = NULL;
    if (self->is_freed)
        monitor_delete(self);
    else if (result->status != GRPC_OK || !response->header)
        retry(self);
    else if (!response->n_kvs || response->kvs[0]->create_revision != self->request.create_revision)
        report_gone(self);
    else
        watch_key(self, response->header->revision + 1);
}

static void read_key(void *ctx)
{
    struct client_key_monitor *self = ctx;
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    range.key = field_of_bytes(self->request.key);
    range.keys_only = true;
    const struct client_request request = {.method = &client_kv_range,
                                           .message = &range.base,
                                           .timeout_ms = CLIENT_NO_TIMEOUT,
                                           .endpoint = CLIENT_ANY_ENDPOINT,
                                           .arena = &self->arena,
                                           .done = on_read,
                                           .ctx = self};
    client_watch_stream_free(TAKE(self->stream));
    arena_reset(&self->arena);
    self->read = client_call_start(self->client, &request);
}

struct client_key_monitor *client_key_monitor_new(struct client *client,
                                                  const struct client_key_monitor_request *request)
{
    struct client_key_monitor *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->client = client;
    self->request = *request;
    arena_init(&self->arena, ARENA_BYTES);
    io_timer_init(&self->pause, read_key, self);
    io_loop_timer_after(client->hub.loop, &self->pause, FIRST_PAUSE_MS);
    return self;
}

void client_key_monitor_free(struct client_key_monitor *self)
{
    if (!self)
        return;
    self->is_freed = true;
    io_loop_timer_stop(self->client->hub.loop, &self->pause);
    client_watch_stream_free(self->stream);
    if (self->read) /* on_read frees it */
        client_call_cancel(self->read);
    else
        monitor_delete(self);
}
