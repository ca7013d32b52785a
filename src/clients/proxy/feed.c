/* Each watch that the proxy holds at a member has its own stream. The watch can be paused, or
 * asked for progress, without affecting others. */
#include "base/check.h"
#include "base/list_append.h"
#include "etcdserverpb.pb-c.h"
#include "proxy/feed_internal.h"
#include "proxy/namespace.h"
#include "proxy/proxy_bounds.h"
#include "proxy/proxy_metrics.h"
#include "wire/numbers.h"

#include <stdlib.h>

#define REOPEN_MS    50
#define ASK_AGAIN_MS 250
#define NO_SPACE_MS  500
/* How far readers of one feed may drift apart. A single reader needs no such space. */
#define BACKLOG_BATCHES_MAX 1024

void feeds_init(struct feeds *self)
{
    list_init(&self->due);
}

/* ---- turns ------------------------------------------------------------------------------ */

void feed_touch(struct feed *self)
{
    list_remove(&self->turn_node);
    list_push(&self->topic->feeds->due, &self->turn_node);
}

static void wake_readers(struct feed *self)
{
    list_append_all(&self->due, &self->idle);
    list_append_all(&self->due, &self->asking);
    feed_touch(self);
}

static void wake_joining(struct feed *self)
{
    struct topic *topic = self->topic;
    if (topic->shared == self)
        list_append_all(&topic->feeds->due, &topic->joining);
}

bool feed_is_full(const struct feed *self)
{
    size_t bytes_max = self->reader_count > 1 ? proxy_bounds.backlog_bytes : RELAY_WINDOW_BYTES;
    return self->backlog.count >= BACKLOG_BATCHES_MAX ||
           self->backlog.bytes > (payload_memory_is_short() ? 0 : bytes_max);
}

/* ---- the watch at the member ------------------------------------------------------------ */

void feed_demote(struct feed *self)
{
    wake_joining(self);
    if (self->topic->shared == self)
        self->topic->shared = NULL;
    self->current = false;
    self->join_revision = 0;
}

static void forget_call(struct feed *self)
{
    if (TAKE(self->call))
        metric_add(&proxy_metrics.member_watches, -1);
    buf_done(&self->request);
    io_loop_timer_stop(self->topic->feeds->loop, &self->timer);
    feed_demote(self);
    self->open = false;
    self->through = 0;
}

void feed_close(struct feed *self)
{
    relay_call_abandon(self->call);
    forget_call(self);
}

static void end(struct feed *self, enum grpc_status status, struct bytes text)
{
    self->end = (struct feed_end){payload_new(text), status};
    feed_close(self);
    wake_readers(self);
}

static void take_created(struct feed *self)
{
    int64_t revision = self->header.revision;
    if (self->backlog.next == 0)
        backlog_reset(&self->backlog, revision + 1);
    if (self->created_revision == 0)
        self->created_revision = revision;
    self->open = true;
    self->current = self->backlog.next > revision;
    self->through = self->current ? revision : 0;
    self->wants_progress |= !self->current && self->topic->feed_count > 1;
    wake_readers(self);
}

/* A watch that has been in place is not given up because one member has no space for it. */
static bool seeks_space(const struct feed *self, struct bytes reason)
{
    return self->created_revision && client_error_is_crowded(reason);
}

static void take_canceled(struct feed *self, const struct watch_reply *reply)
{
    if (self->open && reply->compact_revision > 0 &&
        reply->compact_revision >= self->backlog.next) {
        self->compact_revision = reply->compact_revision;
        feed_close(self);
        wake_readers(self);
        return;
    }
    if (seeks_space(self, reply->cancel_reason)) {
        feed_close(self);
        feed_open(self, NO_SPACE_MS);
        return;
    }
    /* A watch that is opened again is refused if its token has run out meanwhile. Its clients then
     * need to begin again, with a new token, as if their own member had gone. */
    bool reopened = reply->created && self->created_revision;
    end(self, reopened ? GRPC_UNAVAILABLE : GRPC_OK, reply->cancel_reason);
}

static void take_events(struct feed *self, const struct watch_reply *reply)
{
    struct bytes events = reply->events;
    int64_t first = reply->first_revision;
    /* etcd may send a watch of a future revision what comes before it. */
    if (first < self->backlog.next) {
        first = self->backlog.next;
        events = peek_events_from(events, first);
    }
    if (events.len == 0)
        return;
    backlog_append(&self->backlog,
                   (struct backlog_batch){payload_new(events), first, reply->last_revision,
                                          peek_lacks_previous(events, self->start_revision)});
    self->through = reply->last_revision;
    if (self->reader_count > 1)
        metric_add(&proxy_metrics.events_coalescing, (int64_t)self->reader_count - 1);
    if (feed_is_full(self))
        relay_call_set_paused(self->call, true);
    wake_readers(self);
}

static void take_progress(struct feed *self, const struct watch_reply *reply)
{
    self->current = true;
    if (reply->header.revision > self->through)
        self->through = reply->header.revision;
    if (reply->id == WATCH_ID_NONE) {
        self->answers++;
        list_append_all(&self->due, &self->asking);
        feed_touch(self);
    } else {
        self->notices++;
        wake_readers(self);
    }
}

static err take_message(struct feed *self, struct bytes message)
{
    AUTO(arena_done) struct arena arena;
    struct watch_reply reply;
    arena_init(&arena, 4096);
    TRY(namespace_leave(self->topic->feeds->namespace, &etcdserverpb__watch_response__descriptor,
                        &arena, &message));
    TRY(peek_watch_reply(message, &reply));
    self->header = reply.header;
    wake_joining(self);
    if (reply.canceled)
        take_canceled(self, &reply);
    else if (reply.created == self->open || reply.header.revision == 0)
        return ERR_SYNTAX;
    else if (reply.created)
        take_created(self);
    else if (reply.events.len)
        take_events(self, &reply);
    else
        take_progress(self, &reply);
    return OK;
}

static void on_message(void *ctx, struct bytes message)
{
    if (!err_ok(take_message(ctx, message)))
        end(ctx, GRPC_UNAVAILABLE,
            BYTES_LIT("grpc-proxy: a member sent a malformed watch response"));
}

/* If a watch is refused for want of a leader, the relay has asked all members. If an open one ends
 * so, only its own member has said it. */
static bool member_is_lost(const struct feed *self, enum grpc_status status, struct bytes text)
{
    if (status == GRPC_UNAVAILABLE)
        return self->open || !bytes_equal(text, bytes_str(err_text(ERR_NO_LEADER)));
    return status == GRPC_OK || status == GRPC_CANCELLED || status == GRPC_INTERNAL;
}

static void on_done(void *ctx, enum grpc_status status, struct bytes text)
{
    struct feed *self = ctx;
    /* Begin as late as possible, because earlier revisions may have been compacted. */
    if (self->through > 0 && self->through >= self->backlog.next)
        self->backlog.next = self->through + 1;
    bool lost = member_is_lost(self, status, text);
    forget_call(self);
    if (lost)
        feed_open(self, REOPEN_MS);
    else if (seeks_space(self, text))
        feed_open(self, NO_SPACE_MS);
    else
        end(self, status, text);
}

void feed_open(struct feed *self, uint64_t delay_ms)
{
    static const struct relay_handler handler = {.message = on_message, .done = on_done};
    const struct caller_entry *watch = &self->topic->watch;
    uint64_t start = (uint64_t)self->backlog.next;
    size_t create_bytes =
        watch->key.len + wire_varint_field_size(WATCH_CREATE_FIELD_START_REVISION, start);
    size_t bytes = wire_message_field_size(WATCH_REQUEST_FIELD_CREATE, create_bytes);
    CHECK(!self->call && err_ok(buf_reserve(&self->request, bytes)));
    uint8_t *at = wire_put_prefix(self->request.data, WATCH_REQUEST_FIELD_CREATE, create_bytes);
    at = mempcpy(at, watch->key.data, watch->key.len);
    (void)wire_put_varint_field(at, WATCH_CREATE_FIELD_START_REVISION, start);

    struct relay_request request = caller_request(watch->caller, bytes_str(client_watch_watch.path),
                                                  bytes_of(self->request.data, bytes));
    request.delay_ms = delay_ms;
    request.keep_open = request.lasting = request.repeatable = request.resumable = true;
    request.handler = &handler;
    request.ctx = self;
    self->start_revision = self->backlog.next;
    self->compact_revision = 0;
    self->call = relay_call_start(self->topic->feeds->relay, &request);
    relay_call_set_paused(self->call, self->holder != NULL);
    metric_add(&proxy_metrics.member_watches, 1);
}

static bool needs_progress(const struct feed *self)
{
    return self->topic->shared != self || !list_empty(&self->asking);
}

void feed_ask_progress(struct feed *self)
{
    static const uint8_t request[] = {WATCH_REQUEST_FIELD_PROGRESS << 3 | WIRE_BYTES, 0};
    if (!self->open || self->holder)
        return;
    if (self->wants_progress)
        relay_call_send(self->call, bytes_of(request, sizeof(request)));
    self->wants_progress = false;
    if (needs_progress(self) && !self->timer.deadline.armed)
        io_loop_timer_after(self->topic->feeds->loop, &self->timer, ASK_AGAIN_MS);
}

static void on_timer(void *ctx)
{
    struct feed *self = ctx;
    self->wants_progress |= needs_progress(self);
    feed_touch(self);
}

/* ---- life ------------------------------------------------------------------------------- */

struct feed *feed_new(struct topic *topic, int64_t next)
{
    struct feed *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->topic = topic;
    backlog_reset(&self->backlog, next);
    list_init(&self->turn_node);
    list_init(&self->readers);
    list_init(&self->due);
    list_init(&self->idle);
    list_init(&self->asking);
    io_timer_init(&self->timer, on_timer, self);
    topic->feed_count++;
    return self;
}

void feed_release(struct feed *self)
{
    if (!self->holder)
        return;
    TAKE(self->holder)->held_bytes -= self->held_bytes;
    metric_set(&proxy_metrics.slow_watches, --self->topic->feeds->held_count);
}

void feed_free(struct feed *self)
{
    struct topic *topic = self->topic;
    CHECK(self->reader_count == 0 && !self->holder);
    feed_close(self);
    backlog_reset(&self->backlog, 0);
    payload_unref(self->end.text);
    list_remove(&self->turn_node);
    if (topic->newest == self)
        topic->newest = NULL;
    free(self);
    if (--topic->feed_count == 0)
        caller_map_remove(&topic->feeds->topics, &topic->watch);
}

/* ---- readers ---------------------------------------------------------------------------- */

static void attach(struct feed_reader *self, struct feed *feed)
{
    self->feed = feed;
    self->answers = feed->answers;
    self->notices = feed->notices;
    list_push(&feed->readers, &self->node);
    metric_add(&proxy_metrics.watchers_coalescing, feed->reader_count++ > 0);
    feed->blocked_count += self->blocked;
    feed->wants_progress |= self->asks;
}

static void detach(struct feed_reader *self)
{
    struct feed *feed = self->feed;
    list_remove(&self->node);
    feed->blocked_count -= self->blocked;
    if (--feed->reader_count > 0)
        metric_add(&proxy_metrics.watchers_coalescing, -1);
    else
        feed_release(feed);
    feed_touch(feed);
}

static void put_on(struct feed_reader *self, struct list *list)
{
    self->feed->blocked_count -= self->blocked;
    self->blocked = list == &self->client->blocked;
    self->feed->blocked_count += self->blocked;
    list_remove(&self->turn_node);
    list_push(list, &self->turn_node);
}

static bool takes_new_reader(const struct feed *self, int64_t start_revision)
{
    return self && self->created_revision == 0 && self->call && !relay_call_is_sent(self->call) &&
           self->backlog.next == start_revision;
}

void feed_reader_add(struct feeds *feeds, struct feed_reader *reader, struct feed_client *client,
                     struct caller *caller, struct bytes watch, int64_t start_revision)
{
    struct topic *topic = caller_map_find(&feeds->topics, caller, watch);
    if (!topic) {
        topic = caller_map_add(&feeds->topics, caller, watch, sizeof(*topic));
        topic->feeds = feeds;
        list_init(&topic->joining);
    }
    if (!takes_new_reader(topic->newest, start_revision)) {
        topic->newest = feed_new(topic, start_revision);
        feed_open(topic->newest, 0);
    }
    *reader = (struct feed_reader){.client = client, .next = start_revision};
    attach(reader, topic->newest);
    list_push(&topic->newest->idle, &reader->turn_node);
}

void feed_reader_move(struct feed_reader *self, struct feed *to)
{
    CHECK(self->next >= to->backlog.first);
    detach(self);
    attach(self, to);
    if (!self->blocked)
        feed_reader_wake(self);
}

void feed_reader_remove(struct feed_reader *self)
{
    list_remove(&self->turn_node);
    detach(self);
}

void feed_reader_ask(struct feed_reader *self)
{
    self->asks = true;
    self->answers = self->feed->answers;
    self->feed->wants_progress = true;
    feed_reader_wake(self);
}

void feed_reader_wake(struct feed_reader *self)
{
    put_on(self, &self->feed->due);
    feed_touch(self->feed);
}

void feed_reader_rest(struct feed_reader *self)
{
    put_on(self, self->asks ? &self->feed->asking : &self->feed->idle);
}

void feed_reader_block(struct feed_reader *self)
{
    put_on(self, &self->client->blocked);
}
