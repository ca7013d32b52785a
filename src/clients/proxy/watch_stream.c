#include "proxy/watch_stream.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/map.h"
#include "conns/client_conns.h"
#include "etcdserverpb.pb-c.h"
#include "proxy/feed.h"
#include "proxy/namespace.h"
#include "wire/encode.h"

#include <stdlib.h>

#define WATCHERS_PER_STEP 64
/* A response without its reason and events. */
#define HEAD_BYTES_MAX (WIRE_HEADER_FIELD_BYTES_MAX + 6 * (1 + VARINT_BYTES_MAX))
/* Fragments may be so much longer than the longest request, as at a member. */
#define FRAGMENT_EXTRA_BYTES (512U << 10)

struct watch_streams {
    struct feeds feeds;
    struct list due; /* streams that have ended, or can take responses again */
};

/* It outlives its call, because its watchers are removed in slices. */
struct stream {
    struct proxy_context *proxy;
    struct rpc_call *rpc; /* NULL: closed */
    struct list node;     /* in watch_streams.due */
    struct feed_client client;
    struct list watchers;
    struct map by_id; /* those that are created */
    int64_t next_id;
    bool creating;
    size_t asking_count;       /* watchers that a progress request waits for */
    struct wire_header header; /* of the latest response */
};

struct watch_call {
    struct proxy_call call;
    struct stream *stream;
};

struct watcher {
    struct feed_reader reader;
    struct list node;
    int64_t id;
    int64_t through; /* it has been sent all events up to here */
    int64_t sent;    /* its client would begin again after this revision */
    bool created, fragments, notifies;
    bool owes_progress;
    int64_t previous_after; /* it is owed prev_kv for the revisions after this one */
};

static struct stream *stream_of(const struct watcher *self)
{
    return LIST_ENTRY(self->reader.client, struct stream, client);
}

static bool is_over(const struct stream *self)
{
    return !self->rpc || rpc_call_over(self->rpc);
}

static void touch(struct stream *self)
{
    if (list_empty(&self->node))
        list_push(&self->proxy->watches->due, &self->node);
    io_loop_wake(self->proxy->loop);
}

static void settle_reading(struct stream *self)
{
    if (is_over(self))
        touch(self);
    else if (self->creating || !rpc_call_writable(self->rpc))
        rpc_call_pause(self->rpc);
    else
        rpc_call_resume(self->rpc);
}

/* ---- responses -------------------------------------------------------------------------- */

/* Of reply->header only the revision counts. payload: where the events lie, if there are any. */
static void respond(struct stream *self, const struct watch_reply *reply, struct payload *payload)
{
    uint8_t head[HEAD_BYTES_MAX];
    self->header.revision = reply->header.revision;
    uint8_t *at = wire_put_header_field(head, &self->header);
    at = wire_put_varint_field(at, WATCH_FIELD_ID, (uint64_t)reply->id);
    at = wire_put_varint_field(at, WATCH_FIELD_CREATED, reply->created);
    at = wire_put_varint_field(at, WATCH_FIELD_CANCELED, reply->canceled);
    at = wire_put_varint_field(at, WATCH_FIELD_COMPACT_REVISION, (uint64_t)reply->compact_revision);
    at = wire_put_varint_field(at, WATCH_FIELD_FRAGMENT, reply->fragment);
    if (reply->cancel_reason.len)
        at = wire_put_prefix(at, WATCH_FIELD_CANCEL_REASON, reply->cancel_reason.len);
    struct bytes parts[] = {bytes_of(head, (size_t)(at - head)), reply->cancel_reason};
    if (reply->header.revision > self->proxy->newest_revision)
        self->proxy->newest_revision = reply->header.revision;
    if (payload)
        payload_send(payload, self->rpc, parts[0], reply->events);
    else
        rpc_call_send(self->rpc, parts, reply->cancel_reason.len ? 2 : 1);
}

/* As many events as stay below the limit, and one at least. */
static struct bytes first_fragment(struct bytes events, size_t limit)
{
    struct bytes rest = events;
    size_t len = 0;
    if (events.len < limit)
        return events;
    while (rest.len > 0) {
        (void)peek_event(&rest);
        if (len > 0 && events.len - rest.len >= limit)
            break;
        len = events.len - rest.len;
    }
    return bytes_of(events.data, len);
}

/* Sends the batch, or its first revisions. All fragments are queued at once, so nothing comes
 * between them. */
static void send_batch(struct watcher *self, const struct backlog_batch *batch)
{
    struct stream *stream = stream_of(self);
    size_t limit =
        stream->proxy->config.members.send_bytes_max + FRAGMENT_EXTRA_BYTES - HEAD_BYTES_MAX;
    struct watch_reply reply = {.header.revision = batch->last_revision, .id = self->id};
    struct bytes events = payload_bytes(batch->events);
    size_t capacity = payload_part_bytes_max(stream->rpc);
    if (batch->first_revision < self->reader.next)
        events = peek_events_from(events, self->reader.next);
    if (events.len > capacity)
        events = peek_events_within(events, capacity, &reply.header.revision);
    struct client_conn *conn = rpc_conn_ctx(rpc_call_conn(stream->rpc));
    bool may_wait = event_queue_accepts(conn);
    while (events.len > 0) {
        reply.events = self->fragments ? first_fragment(events, limit) : events;
        events = bytes_skip(events, reply.events.len);
        reply.fragment = events.len > 0;
        respond(stream, &reply, batch->events);
    }
    if (may_wait)
        event_queue_add(conn);
    self->through = self->sent = reply.header.revision;
    self->reader.next = reply.header.revision + 1;
}

static void answer_progress(struct stream *self)
{
    int64_t through = INT64_MAX, sent = 0;
    LIST_FOREACH (node, &self->watchers) {
        const struct watcher *watcher = LIST_ENTRY(node, struct watcher, node);
        if (watcher->created && watcher->through < through)
            through = watcher->through;
        if (watcher->created && watcher->sent > sent)
            sent = watcher->sent;
    }
    bool common = through >= sent && through > 0 && through < INT64_MAX;
    if (common)
        respond(self, &(struct watch_reply){.header.revision = through, .id = WATCH_ID_NONE}, NULL);
    LIST_FOREACH (node, &self->watchers) {
        struct watcher *watcher = LIST_ENTRY(node, struct watcher, node);
        if (watcher->created && common) {
            watcher->sent = through;
        } else if (watcher->created) {
            watcher->owes_progress = true;
            feed_reader_wake(&watcher->reader);
        }
    }
}

/* ---- watchers --------------------------------------------------------------------------- */

static void count_reported(struct stream *self)
{
    if (--self->asking_count == 0 && !is_over(self))
        answer_progress(self);
}

static void watcher_free(struct watcher *self)
{
    struct stream *stream = stream_of(self);
    feed_reader_remove(&self->reader);
    list_remove(&self->node);
    if (self->created)
        (void)map_remove(&stream->by_id, (uint64_t)self->id);
    else
        stream->creating = false;
    if (self->reader.asks)
        count_reported(stream);
    free(self);
    settle_reading(stream);
}

static void cancel(struct watcher *self, struct watch_reply reply)
{
    reply.id = self->created ? self->id : WATCH_ID_NONE;
    reply.created = !self->created;
    reply.canceled = true;
    respond(stream_of(self), &reply, NULL);
    watcher_free(self);
}

static void end_with_feed(struct watcher *self)
{
    const struct feed *feed = self->reader.feed;
    struct bytes text = payload_bytes(feed->end.text);
    if (feed->end.status == GRPC_OK) {
        cancel(self, (struct watch_reply){.header = feed->header, .cancel_reason = text});
    } else {
        rpc_call_finish(stream_of(self)->rpc, feed->end.status, text);
        watcher_free(self);
    }
}

static void answer_creation(struct watcher *self)
{
    struct stream *stream = stream_of(self);
    struct watch_reply reply = {.header.revision = self->reader.feed->created_revision};
    if (self->id != 0 && map_get(&stream->by_id, (uint64_t)self->id)) {
        reply.cancel_reason = bytes_str(err_text(ERR_WATCH_DUPLICATE_ID));
        cancel(self, reply);
        return;
    }
    if (self->id == 0) {
        while (map_get(&stream->by_id, (uint64_t)stream->next_id))
            stream->next_id++;
        self->id = stream->next_id++;
    }
    (void)map_put(&stream->by_id, (uint64_t)self->id, self);
    if (self->reader.next == 0)
        self->reader.next = reply.header.revision + 1;
    self->sent = self->reader.next > 0 ? self->reader.next - 1 : 0;
    self->created = reply.created = true;
    reply.id = self->id;
    respond(stream, &reply, NULL);
    stream->creating = false;
    settle_reading(stream);
    if (stream->asking_count > 0) {
        stream->asking_count++;
        feed_reader_ask(&self->reader);
    } else {
        feed_reader_wake(&self->reader);
    }
}

/* The watcher has been sent all events that its feed has got. */
static void report_progress(struct watcher *self)
{
    struct feed_reader *reader = &self->reader;
    const struct feed *feed = reader->feed;
    struct stream *stream = stream_of(self);
    /* The feed's member may be behind the one that this watcher was served by before. */
    bool known = feed->through > 0 && feed->through >= self->sent;
    self->owes_progress |= known && self->notifies && reader->notices != feed->notices;
    reader->notices = feed->notices;
    if (known)
        self->through = feed->through;
    if (known && self->owes_progress) {
        if (!rpc_call_writable(stream->rpc)) {
            feed_reader_block(reader);
            return;
        }
        respond(stream, &(struct watch_reply){.header.revision = self->through, .id = self->id},
                NULL);
        self->sent = self->through;
        self->owes_progress = false;
    }
    bool reported = known && reader->asks && reader->answers != feed->answers;
    reader->asks &= !reported;
    feed_reader_rest(reader);
    if (reported)
        count_reported(stream);
}

/* A member also cancels a watch at the compacted revision itself, if it lacks previous values. */
static bool is_compacted(const struct feed_reader *reader)
{
    const struct feed *feed = reader->feed;
    return feed->compact_revision &&
           (reader->next < feed->compact_revision || reader->next == feed->backlog.next);
}

/* The feed has resumed at the compacted revision, which this watcher did not ask for. */
static bool misses_previous(const struct watcher *self, const struct backlog_batch *batch)
{
    return batch->lacks_previous && batch->first_revision >= self->reader.next &&
           batch->first_revision > self->previous_after;
}

static void serve_created(struct watcher *self)
{
    struct feed_reader *reader = &self->reader;
    const struct feed *feed = reader->feed;
    const struct backlog_batch *batch = backlog_find(&feed->backlog, reader->next);
    if (batch && !rpc_call_writable(stream_of(self)->rpc)) {
        feed_reader_block(reader);
        return;
    }
    if (batch && misses_previous(self, batch)) {
        cancel(self, (struct watch_reply){.compact_revision = batch->first_revision});
        return;
    }
    if (batch)
        send_batch(self, batch);
    if (batch && backlog_find(&feed->backlog, reader->next)) {
        feed_reader_wake(reader);
        return;
    }
    if (reader->next < feed->backlog.next)
        reader->next = feed->backlog.next;
    if (feed->end.text)
        end_with_feed(self);
    else if (is_compacted(reader))
        cancel(self, (struct watch_reply){.compact_revision = feed->compact_revision});
    else
        report_progress(self);
}

static void serve(struct feed_reader *reader)
{
    struct watcher *self = LIST_ENTRY(reader, struct watcher, reader);
    stream_of(self)->header = reader->feed->header;
    if (is_over(stream_of(self)))
        watcher_free(self);
    else if (self->created)
        serve_created(self);
    else if (reader->feed->created_revision)
        answer_creation(self);
    else
        end_with_feed(self);
}

/* ---- requests --------------------------------------------------------------------------- */

/* The request without what may differ among the watchers of one feed. */
static struct bytes topic_of(const Etcdserverpb__WatchCreateRequest *create,
                             struct proxy_context *proxy)
{
    Etcdserverpb__WatchCreateRequest topic = *create;
    topic.start_revision = topic.watch_id = 0;
    topic.fragment = false;
    topic.progress_notify = true;
    namespace_enter(proxy->config.namespace, &topic.base, &proxy->scratch);
    return wire_encode_arena(&topic.base, &proxy->scratch);
}

static void take_create(struct stream *self, struct proxy_call *call,
                        const Etcdserverpb__WatchCreateRequest *create)
{
    struct bytes topic = topic_of(create, self->proxy);
    if (!proxy_call_may_send(call, topic.len))
        return;
    struct watcher *watcher = malloc(sizeof(*watcher));
    CHECK(watcher);
    *watcher =
        (struct watcher){.id = create->watch_id,
                         .fragments = create->fragment,
                         .notifies = create->progress_notify,
                         .previous_after = create->prev_kv ? create->start_revision : INT64_MAX};
    list_push(&self->watchers, &watcher->node);
    feed_reader_add(&self->proxy->watches->feeds, &watcher->reader, &self->client, call->caller,
                    topic, create->start_revision);
    self->creating = true;
}

static void take_cancel(struct stream *self, int64_t id)
{
    struct watcher *watcher = map_get(&self->by_id, (uint64_t)id);
    if (watcher)
        cancel(watcher, (struct watch_reply){.header.revision = self->proxy->newest_revision});
}

static void take_progress(struct stream *self)
{
    if (self->asking_count > 0)
        return; /* one answer serves both requests */
    LIST_FOREACH (node, &self->watchers) {
        feed_reader_ask(&LIST_ENTRY(node, struct watcher, node)->reader);
        self->asking_count++;
    }
}

static void on_request(struct proxy_call *call, struct bytes message)
{
    struct stream *self = ((struct watch_call *)call)->stream;
    const Etcdserverpb__WatchRequest *request = proxy_call_decode(call, message);
    unsigned kind = request ? request->request_union_case : 0;
    CHECK(!self->creating);
    if (kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST)
        take_create(self, call, request->create_request);
    else if (kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST)
        take_cancel(self, request->cancel_request->watch_id);
    else if (kind == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST)
        take_progress(self);
    settle_reading(self);
    io_loop_wake(self->proxy->loop);
}

/* ---- life ------------------------------------------------------------------------------- */

static void on_begin(struct proxy_call *call)
{
    struct stream *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct stream){.proxy = call->proxy, .rpc = call->rpc};
    list_init(&self->node);
    list_init(&self->client.blocked);
    list_init(&self->watchers);
    map_init(&self->by_id);
    ((struct watch_call *)call)->stream = self;
}

static void on_writable(struct proxy_call *call)
{
    struct stream *self = ((struct watch_call *)call)->stream;
    settle_reading(self);
    touch(self);
}

static void on_closed(struct proxy_call *call)
{
    struct stream *self = ((struct watch_call *)call)->stream;
    self->rpc = NULL;
    touch(self);
}

const struct proxy_call_kind watch_stream_kind = {
    .bytes = sizeof(struct watch_call),
    .begin = on_begin,
    .message = on_request,
    .writable = on_writable,
    .closed = on_closed,
};

/* The reader that the stream serves next, or NULL. */
static struct feed_reader *next_reader(struct stream *self)
{
    if (is_over(self) && !list_empty(&self->watchers))
        return &LIST_ENTRY(self->watchers.next, struct watcher, node)->reader;
    if (list_empty(&self->client.blocked) || !rpc_call_writable(self->rpc))
        return NULL;
    struct feed_reader *reader =
        LIST_ENTRY(self->client.blocked.next, struct feed_reader, turn_node);
    feed_reader_wake(reader);
    // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): watcher_free unlinks a watcher before it frees it
    return reader;
}

static void stream_step(struct stream *self)
{
    struct feed_reader *reader = NULL;
    for (int i = 0; i < WATCHERS_PER_STEP && (reader = next_reader(self)); i++)
        serve(reader);
    list_remove(&self->node);
    if (reader) {
        touch(self);
    } else if (!self->rpc) {
        CHECK(self->client.held_bytes == 0);
        map_done(&self->by_id);
        free(self);
    }
}

bool watch_streams_run(struct watch_streams *self)
{
    if (list_empty(&self->due) && list_empty(&self->feeds.due))
        return false;
    for (uint64_t end_ns = clock_mono_ns() + FRONT_SLICE_NS; clock_mono_ns() < end_ns;) {
        if (!list_empty(&self->due))
            stream_step(LIST_ENTRY(self->due.next, struct stream, node));
        if (!feeds_step(&self->feeds) && list_empty(&self->due))
            return false;
    }
    return true;
}

struct watch_streams *watch_streams_new(struct proxy_context *proxy)
{
    struct watch_streams *self = malloc(sizeof(*self));
    CHECK(self);
    self->feeds = (struct feeds){.loop = proxy->loop,
                                 .relay = proxy->relay,
                                 .namespace = proxy->config.namespace,
                                 .serve = serve};
    feeds_init(&self->feeds);
    list_init(&self->due);
    return self;
}

void watch_streams_free(struct watch_streams *self)
{
    while (watch_streams_run(self)) {
    }
    CHECK(!self->feeds.topics.root);
    free(self);
}
