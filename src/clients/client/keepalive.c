#include "client/keepalive.h"

#include "base/check.h"
#include "base/clock.h"
#include "client/client_internal.h"

#include <stdlib.h>

#define RETRY_MS    100
#define ARENA_BYTES 1024

struct stream {
    struct client_keepalive *owner;
    int endpoint;             /* or CLIENT_ANY_ENDPOINT */
    struct client_call *call; /* NULL: none is open or opening */
    struct arena arena;       /* of the call */
    uint64_t asked_ms;        /* when its unanswered request was sent; 0 if there is none */
};

struct client_keepalive {
    struct client *client;
    struct client_keepalive_request request;
    uint64_t ttl_ms, safe_until_ms;
    bool over; /* lost, or being freed */
    bool freed;
    struct io_timer next;    /* the next request */
    struct io_timer overdue; /* without an answer all endpoints are asked then */
    struct io_timer end;     /* without an answer it is lost then */
    unsigned call_count, stream_count;
    /* For any endpoint, then one for each. */
    struct stream streams[] __attribute__((counted_by(stream_count)));
};

static void stream_open(struct stream *self, uint64_t delay_ms);

static bool stream_is_open(const struct stream *self)
{
    return self->call && self->call->rpc && !self->call->cancelled;
}

static void cancel_streams(struct client_keepalive *self, const struct stream *except)
{
    for (unsigned i = 0; i < self->stream_count; i++) {
        struct stream *stream = &self->streams[i];
        if (stream != except && stream->call && !stream->call->cancelled)
            client_call_cancel(stream->call);
    }
}

static void lose(void *ctx)
{
    struct client_keepalive *self = ctx;
    if (self->over)
        return;
    self->over = true;
    cancel_streams(self, NULL);
    self->request.lost(self->request.ctx);
}

static void renew(void *ctx)
{
    struct stream *stream = ctx;
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    request.id = stream->owner->request.lease;
    stream->asked_ms = clock_mono_ms();
    client_call_send(stream->call, &request.base);
}

static void on_next(void *ctx)
{
    struct client_keepalive *self = ctx;
    for (unsigned i = 0; i < self->stream_count; i++)
        if (stream_is_open(&self->streams[i]) && !self->streams[i].asked_ms)
            renew(&self->streams[i]);
    io_loop_timer_after(self->client->hub.loop, &self->overdue, self->ttl_ms / 6);
}

static void on_overdue(void *ctx)
{
    struct client_keepalive *self = ctx;
    const struct stream *any = &self->streams[0];
    if (self->over || self->client->conn_count == 1)
        return;
    for (unsigned i = 0; i < self->client->conn_count; i++) {
        struct stream *stream = &self->streams[1 + i];
        if (!stream->call && !(stream_is_open(any) && any->call->endpoint == i))
            stream_open(stream, 0);
    }
    io_loop_timer_after(self->client->hub.loop, &self->overdue, RETRY_MS);
}

static void on_response(void *ctx, const ProtobufCMessage *message)
{
    struct stream *stream = ctx;
    struct client_keepalive *self = stream->owner;
    const Etcdserverpb__LeaseKeepAliveResponse *response =
        (const Etcdserverpb__LeaseKeepAliveResponse *)message;
    struct io_loop *loop = self->client->hub.loop;
    if (self->over || response->id != self->request.lease)
        return;
    if (response->ttl <= 0) {
        lose(self);
        return;
    }
    cancel_streams(self, stream);
    self->ttl_ms = response->ttl > INT64_MAX / 1000 ? INT64_MAX : (uint64_t)response->ttl * 1000;
    io_loop_timer_stop(loop, &self->overdue);
    io_loop_timer_at(loop, &self->next, stream->asked_ms + self->ttl_ms / 3);
    self->safe_until_ms = stream->asked_ms + self->ttl_ms;
    stream->asked_ms = 0;
    io_loop_timer_after(loop, &self->end, self->ttl_ms);
    if (self->request.renewed)
        self->request.renewed(self->request.ctx, response);
}

static void keepalive_delete(struct client_keepalive *self)
{
    struct io_loop *loop = self->client->hub.loop;
    io_loop_timer_stop(loop, &self->next);
    io_loop_timer_stop(loop, &self->overdue);
    io_loop_timer_stop(loop, &self->end);
    free(self);
}

static void on_done(void *ctx, const struct client_result *result)
{
    struct stream *stream = ctx;
    struct client_keepalive *self = stream->owner;
    bool all_refuse =
        result->tls_failed && stream->endpoint == CLIENT_ANY_ENDPOINT && !stream->call->cancelled;
    stream->call = NULL;
    if (all_refuse && self->request.refused) {
        self->over = true;
        cancel_streams(self, NULL);
        self->request.refused(self->request.ctx, result);
    }
    arena_done(&stream->arena);
    if (--self->call_count > 0)
        return;
    if (self->freed)
        keepalive_delete(self);
    else if (!self->over && !self->client->closing)
        stream_open(&self->streams[0], RETRY_MS);
}

static void stream_open(struct stream *self, uint64_t delay_ms)
{
    arena_init(&self->arena, ARENA_BYTES);
    const struct client_request request = {
        .method = &client_lease_keep_alive,
        .timeout_ms = CLIENT_NO_TIMEOUT,
        .delay_ms = delay_ms,
        .endpoint = self->endpoint,
        .arena = &self->arena,
        .piece = on_response,
        .opened = renew,
        .done = on_done,
        .ctx = self,
    };
    self->call = client_call_start(self->owner->client, &request);
    self->owner->call_count++;
}

struct client_keepalive *client_keepalive_new(struct client *client,
                                              const struct client_keepalive_request *request)
{
    unsigned count = 1 + client->conn_count;
    struct client_keepalive *self = calloc(1, sizeof(*self) + count * sizeof(self->streams[0]));
    CHECK(self);
    self->client = client;
    self->request = *request;
    self->stream_count = count;
    for (unsigned i = 0; i < count; i++)
        self->streams[i] =
            (struct stream){.owner = self, .endpoint = i ? (int)i - 1 : CLIENT_ANY_ENDPOINT};
    io_timer_init(&self->next, on_next, self);
    io_timer_init(&self->overdue, on_overdue, self);
    io_timer_init(&self->end, lose, self);
    io_loop_timer_after(client->hub.loop, &self->overdue, request->patience_ms / 6);
    io_loop_timer_after(client->hub.loop, &self->end, request->patience_ms);
    stream_open(&self->streams[0], 0);
    return self;
}

uint64_t client_keepalive_safe_until_ms(const struct client_keepalive *self)
{
    return self->safe_until_ms;
}

void client_keepalive_free(struct client_keepalive *self)
{
    if (!self)
        return;
    self->over = true;
    self->freed = true;
    if (self->call_count > 0) /* the last on_done frees it */
        cancel_streams(self, NULL);
    else
        keepalive_delete(self);
}
