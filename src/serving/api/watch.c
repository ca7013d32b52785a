/* The Watch service: clients' streams, at gRPC and at the gateway, and what a front needs to
 * serve them.
 *
 *     WatchRequest ─> watch_serve ─> hub (watch/watch.h) ─ deliveries ─> WatchResponse
 *
 * A stream holds at most the bytes that a call may have unsent (rpc/limits.h) and one response
 * more; then its watchers wait in the hub without any. Requests of a stream that does not take its
 * answers are not read. A stream ends only with Unavailable, which makes clients begin again.
 *
 * Thread: the front's.
 * See docs/reference/guarantees.md. */
#include "api/watch_internal.h"

#include "api/kv.h"
#include "api/services.h"
#include "api/tracing.h"
#include "auth/v2_keys.h"
#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "wire/encode.h"

#include <stdlib.h>
#include <sys/param.h>

/* ── Responses ──────────────────────────────────────────────────────────────────────────────── */

/* Delays a message until all fragments of a response are sent. A message between two fragments
 * would make the client drop the fragments that it has collected. */
static void hold_back(struct watch_client *self, const struct watch_head *head)
{
    self->held = array_grow(self->held, self->held_count, &self->held_cap, sizeof(*head));
    self->held[self->held_count++] = *head;
}

/* A message without events. */
static void send_head(struct watch_client *self, const struct watch_head *head,
                      enum watch_timing what)
{
    uint8_t bytes[WATCH_HEAD_BYTES_MAX];
    uint64_t begin_ns = clock_mono_ns();
    if (self->parts) {
        hold_back(self, head);
        return;
    }
    struct bytes part = bytes_of(bytes, watch_head_put(self->request, head, bytes));
    request_send(self->request, &part, 1);
    watch_metrics_took(what, clock_mono_ns() - begin_ns);
}

static void send_control(struct watch_client *self, const struct watch_head *head)
{
    if (head->canceled)
        span_end(map_remove(&self->spans, (uint64_t)head->watch_id));
    send_head(self, head, WATCH_TIMING_CONTROL);
}

/* Reads a stream's requests only while its client takes the responses. */
static void settle_reading(struct watch_client *self)
{
    bool pause = self->parts || !request_writable(self->request);
    if (self->request->state != REQUEST_OPEN || pause == self->paused)
        return;
    self->paused = pause;
    request_set_paused(self->request, pause);
}

static int64_t current_revision(const struct watch_client *self)
{
    return front_view(self->request->front)->mvcc->revision;
}

/* The size limit of one fragment. */
static size_t part_limit(const struct watch_client *self)
{
    return self->request->front->config.max_request_bytes + (512 << 10) - WATCH_HEAD_BYTES_MAX;
}

static bool goes_in_parts(const struct watch_client *self, const struct watch_delivery *delivery)
{
    if (delivery->count <= 1)
        return false;
    if ((delivery->flags & WATCH_FRAGMENT) && delivery->bytes >= part_limit(self))
        return true;
    return !self->request->call && delivery->bytes > WATCH_EVENTS_BYTES_MAX &&
           delivery->bytes <= GATEWAY_ANSWER_BYTES_MAX;
}

static void work_begin(struct watch_client *self)
{
    struct watch_front *watch = self->owner.watch;
    list_remove(&self->owner.busy_node);
    list_push(&watch->busy, &self->owner.busy_node);
    watch_front_wake(watch);
}

/* ── Permissions that are withdrawn ──────────────────────────────────────────────────────────── */

/* Clients compare the whole text, to decide whether to log in again. */
static const char *refusal_text(err why)
{
    if (err_is(why, ERR_PERMISSION_DENIED))
        return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
    if (err_is(why, ERR_INVALID_AUTH_TOKEN))
        return "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    if (err_is(why, ERR_USER_EMPTY))
        return "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    if (err_is(why, ERR_AUTH_OLD_REVISION))
        return "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old";
    return err_text(why);
}

static err check_again(const struct watch_client *self, const struct mvcc_span *span)
{
    const struct replica_view *view = front_view(self->request->front);
    if (view->auth_standing.serves_nobody)
        return ERR_AUTH_STATE_INCOMPLETE;
    /* The stream ends, and the watchers that its client resumes are narrowed or refused. */
    if (v2_fence_skips_keys(self->request, view) ||
        (v2_keys_overlap(span) && access_waiting_caller(self->request, view).is_fenced))
        return ERR_USER_EMPTY;
    if (auth_view_stamp(&view->auth) == self->first_stamp)
        return OK;
    struct auth_caller caller = access_waiting_caller(self->request, view);
    return auth_decide_read(&view->auth, &caller, span);
}

/* The stream began while no token could be had. A client with a password logs in and resumes after
 * a broken stream, but gives up a watcher that is cancelled. */
static void end_for_login(struct request *request)
{
    request_fail_text(request, GRPC_UNAVAILABLE,
                      BYTES_LIT("etcdserver: authentication has been enabled"));
}

static void review_begin(struct watch_owner *owner)
{
    struct watch_client *self = (struct watch_client *)owner;
    self->reviews = true;
    self->review_place = 0;
    work_begin(self);
}

/* A check of permissions may search every role of the user. */
static unsigned check_cost(const struct watch_client *self)
{
    const struct replica_view *view = front_view(self->request->front);
    const struct auth_user *user = auth_user_find(&view->auth, self->request->access.caller.name);
    return user && user->role_count ? user->role_count : 1;
}

/* Cancels the watchers that are no longer permitted. No event depends on this being quick or
 * complete: each delivery is checked too, and one that is refused starts a review. */
static void review_run(struct watch_client *self, unsigned *budget)
{
    struct watch_hub *hub = self->owner.watch->hub;
    for (unsigned cost = check_cost(self); *budget; *budget -= MIN(cost, *budget)) {
        struct watch_head head = {.revision = current_revision(self), .canceled = true};
        struct mvcc_span span;
        uint32_t next = self->review_place;
        if (!watch_stream_step(hub, self->owner.stream, &next, &head.watch_id, &span)) {
            self->reviews = false;
            watch_stream_ready(hub, self->owner.stream);
            watch_front_wake(self->owner.watch);
            return;
        }
        err e = span.key.len ? check_again(self, &span) : OK;
        if (err_is(e, ERR_USER_EMPTY) || access_login_may_help(self->request, e)) {
            self->reviews = false;
            end_for_login(self->request);
            return;
        }
        if (e.code && watch_cancel(hub, self->owner.stream, head.watch_id)) {
            head.reason = refusal_text(e);
            send_control(self, &head); /* another watcher may have moved to this place */
        } else {
            self->review_place = next;
        }
    }
}

/* ── Deliveries ──────────────────────────────────────────────────────────────────────────────── */

static bool client_deliver(void *owner, const struct watch_delivery *delivery)
{
    struct watch_client *self = owner;
    struct request *request = self->request;
    struct watch_front *watch = self->owner.watch;
    if (request->state != REQUEST_OPEN || self->parts || !request_writable(request))
        return false;
    if (check_again(self, &delivery->reader.span).code) {
        if (!self->reviews)
            review_begin(&self->owner);
        return false;
    }
    if (goes_in_parts(self, delivery)) {
        self->parts = watch_parts_new(request, delivery, part_limit(self));
        settle_reading(self);
        work_begin(self);
    } else if (delivery->events.len == 0) {
        watch_send_large(request, delivery);
    } else {
        uint8_t bytes[WATCH_HEAD_BYTES_MAX];
        struct watch_head head = {.revision = delivery->revision, .watch_id = delivery->watch_id};
        struct bytes parts[] = {bytes_of(bytes, watch_head_put(request, &head, bytes)),
                                delivery->events};
        bool may_wait = request->conn && event_queue_accepts(&request->conn->base);
        request_send(request, parts, 2);
        if (may_wait)
            event_queue_add(&request->conn->base);
    }
    watch->sent_responses++;
    watch->sent_events += delivery->count;
    return true;
}

static bool client_compacted(void *owner, int64_t watch_id, int64_t compact_revision)
{
    struct watch_client *self = owner;
    if (self->request->state != REQUEST_OPEN || self->parts || !request_writable(self->request))
        return false;
    send_control(self, &(struct watch_head){.watch_id = watch_id,
                                            .canceled = true,
                                            .compact_revision = compact_revision});
    return true;
}

static void client_progress(void *owner, int64_t watch_id, int64_t revision)
{
    const struct watch_head head = {.revision = revision, .watch_id = watch_id};
    send_head(owner, &head, WATCH_TIMING_PROGRESS);
}

static const struct watch_ops client_ops = {client_deliver, client_compacted, client_progress};

/* ── Work in slices ─────────────────────────────────────────────────────────────────────────── */

static void parts_done(struct watch_client *self)
{
    struct front *front = self->request->front;
    watch_parts_free(self->parts, front);
    self->parts = NULL;
    for (unsigned i = 0; i < self->held_count; i++)
        send_control(self, &self->held[i]);
    free(self->held);
    self->held = NULL;
    self->held_count = self->held_cap = 0;
    settle_reading(self);
    if (self->owner.stream)
        watch_stream_ready(watch_front_of(front)->hub, self->owner.stream);
}

static bool client_work(struct watch_owner *owner, unsigned *budget)
{
    struct watch_client *self = LIST_ENTRY(owner, struct watch_client, owner);
    if (!self->owner.stream || self->request->state != REQUEST_OPEN) {
        watch_parts_free(TAKE(self->parts), self->request->front); /* others may wait for it */
        return true;
    }
    if (self->parts) {
        bool waits, done;
        err e = watch_parts_run(self->parts, self->request, budget, &waits, &done);
        if (e.code) {
            watch_parts_free(TAKE(self->parts), self->request->front);
            call_metrics_stream_failed(self->request->method, true);
            request_fail(self->request, err_is(e, ERR_CORRUPT) ? e : ERR_UNHEALTHY);
        } else if (done) {
            parts_done(self);
        }
        return e.code || waits || (done && !self->notifies && !self->reviews);
    }
    if (self->reviews) {
        if (!request_writable(self->request))
            return true;
        review_run(self, budget);
        return !self->reviews && !self->notifies;
    }
    if (!request_writable(self->request)) {
        self->notifies = true; /* until on_writable */
        return true;
    }
    self->notifies = !watch_stream_notify(self->owner.watch->hub, self->owner.stream,
                                          &self->notify_place, budget);
    return !self->notifies;
}

static void notify_timer(void *ctx)
{
    struct watch_client *self = ctx;
    io_loop_timer_after(self->request->front->config.loop, &self->timer, self->notify_ms);
    if (!self->notifies)
        self->notify_place = 0;
    self->notifies = true;
    work_begin(self);
}

/* Adds up to a tenth at random, so that the streams do not all send progress at once. */
static void notify_arm(struct watch_client *self)
{
    struct front *front = self->request->front;
    if (self->notify_ms)
        return;
    uint64_t interval_ms = front->config.watch_progress_ms;
    self->notify_ms = interval_ms + prng_below(&watch_front_of(front)->prng, interval_ms / 10 + 1);
    io_loop_timer_after(front->config.loop, &self->timer, self->notify_ms);
}

/* ── Life of a stream ───────────────────────────────────────────────────────────────────────── */

static void client_release(struct request *request)
{
    struct watch_client *self = request->data;
    io_loop_timer_stop(request->front->config.loop, &self->timer);
    list_remove(&self->owner.busy_node);
    watch_parts_free(self->parts, request->front);
    free(self->held);
    MAP_FOREACH (slot, &self->spans)
        span_end(slot->value);
    map_done(&self->spans);
    watch_owner_done(&self->owner, watch_front_of(request->front));
    free(self);
}

/* The parts of a response are read from the store. */
static bool client_outlives_store(const struct request *request)
{
    const struct watch_client *self = request->data;
    return !self->parts;
}

/* After Unavailable, etcd's Go client resumes its watches without a word, at this member if it
 * knows no other. That suits a stream that has only shared the hub with a reader of damaged bytes.
 * A stream that may need these bytes would resume for ever, so it gets DataLoss, which is shown. */
static void client_lost(struct watch_owner *owner, err why, bool was_behind)
{
    struct request *request = ((struct watch_client *)owner)->request;
    call_metrics_stream_failed(request->method, true);
    if (!err_is(why, ERR_CORRUPT))
        request_fail(request, ERR_UNHEALTHY);
    else if (was_behind)
        request_fail(request, why);
    else
        request_fail_text(request, GRPC_UNAVAILABLE, bytes_str(err_text(why)));
}

static void client_writable(struct request *request)
{
    struct watch_client *self = request->data;
    settle_reading(self);
    if (!self->owner.stream)
        return;
    if (!self->parts)
        watch_stream_ready(watch_front_of(request->front)->hub, self->owner.stream);
    if (self->parts || self->notifies || self->reviews)
        work_begin(self);
    watch_front_wake(watch_front_of(request->front));
}

static void client_half_closed(struct request *request)
{
    (void)request; /* the client still receives events */
}

static struct watch_client *client_new(struct request *request)
{
    struct watch_client *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->request = request;
    self->owner.request = request;
    self->owner.ops = &client_ops;
    self->owner.lost = client_lost;
    list_init(&self->owner.busy_node);
    io_timer_init(&self->timer, notify_timer, self);
    self->owner.work = client_work;
    self->owner.auth_changed = review_begin;
    self->first_stamp = auth_view_stamp(&front_view(request->front)->auth);
    watch_owner_init(&self->owner, watch_front_of(request->front));
    request->data = self;
    request->release = client_release;
    request->outlives_store = client_outlives_store;
    request->on_writable = client_writable;
    request->on_half_closed = client_half_closed;
    if (request->call)
        rpc_call_headers(request->call);
    return self;
}

/* ── Requests ───────────────────────────────────────────────────────────────────────────────── */

static unsigned flags_of(const Etcdserverpb__WatchCreateRequest *create)
{
    unsigned flags = (create->prev_kv ? WATCH_PREV_KV : 0) |
                     (create->fragment ? WATCH_FRAGMENT : 0) |
                     (create->progress_notify ? WATCH_NOTIFY : 0);
    for (size_t i = 0; i < create->n_filters; i++) {
        int filter = (int)create->filters[i];
        if (filter == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NOPUT)
            flags |= WATCH_NO_PUT;
        else if (filter == ETCDSERVERPB__WATCH_CREATE_REQUEST__FILTER_TYPE__NODELETE)
            flags |= WATCH_NO_DELETE;
    }
    return flags;
}

static void trace_watch(struct watch_client *self, const Etcdserverpb__WatchCreateRequest *create,
                        int64_t id)
{
    struct span *span = tracing_begin_watch(self->request->trace.call, create);
    if (span)
        span_end(map_put(&self->spans, (uint64_t)id, span));
}

static void serve_create(struct watch_client *self, const Etcdserverpb__WatchCreateRequest *create,
                         err refused)
{
    struct front *front = self->request->front;
    struct watch_spec spec = {.key = bytes_of_field(create->key),
                              .range_end = bytes_of_field(create->range_end),
                              .start_revision = create->start_revision,
                              .id = create->watch_id,
                              .flags = flags_of(create)};
    struct watch_head head = {.revision = current_revision(self), .created = true};
    err e = create->start_revision < 0 ? ERR_COMPACTED : refused; /* in the order of etcd */
    if (err_ok(e) && !watch_front_has_space(watch_front_of(front), self->owner.stream,
                                            spec.key.len + spec.range_end.len))
        e = ERR_REQUEST_TOO_MANY_REQUESTS;
    if (err_ok(e))
        e = watch_create(watch_front_of(front)->hub, self->owner.stream, &spec,
                         front_view(front)->mvcc, &head.watch_id);
    if (e.code) {
        head.watch_id = WATCH_ID_ALL;
        head.canceled = true;
        head.reason = refusal_text(e);
        self->request->tab.counts[TOP_ERRORS]++;
    } else {
        top_note_watch(self->request, spec.key);
        if (create->progress_notify)
            notify_arm(self);
    }
    if (self->request->trace.call)
        trace_watch(self, create, head.watch_id);
    send_control(self, &head);
}

static void serve_cancel(struct watch_client *self, int64_t id)
{
    if (!watch_cancel(self->owner.watch->hub, self->owner.stream, id))
        return;
    send_control(self, &(struct watch_head){
                           .revision = current_revision(self), .watch_id = id, .canceled = true});
}

/* etcd's Go client takes a new token only for a new stream. If this stream went on, all of the
 * client's further watchers would be refused, though its token has never expired. */
static bool needs_new_token(const struct request *request, const Etcdserverpb__WatchRequest *watch,
                            err refused)
{
    return request->access.token_has_ended && err_is(refused, ERR_INVALID_AUTH_TOKEN) &&
           watch->request_union_case == ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
}

/* A refusal concerns only the watcher that was to be created. The stream goes on, and a client
 * whose token has expired can still cancel watchers and ask for progress. */
static void serve_message(struct request *request, const ProtobufCMessage *message, err refused)
{
    const Etcdserverpb__WatchRequest *watch = (const void *)message;
    if (access_login_may_help(request, refused)) {
        end_for_login(request);
        return;
    }
    if (needs_new_token(request, watch, refused)) {
        request_fail_text(
            request, GRPC_UNAVAILABLE,
            BYTES_LIT("etcdserver: the member has installed a snapshot; log in again"));
        return;
    }
    err e = request_rest(request);
    if (e.code) {
        request_fail(request, e);
        return;
    }
    struct watch_client *self = request->data ? request->data : client_new(request);
    if (!self->owner.stream)
        return; /* it is ending */
    switch (watch->request_union_case) {
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST:
        serve_create(self, watch->create_request, refused);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CANCEL_REQUEST:
        serve_cancel(self, watch->cancel_request->watch_id);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST:
        watch_stream_ask_progress(watch_front_of(request->front)->hub, self->owner.stream);
        break;
    case ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION__NOT_SET:
    case _ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION__CASE_IS_INT_SIZE:
    default:
        break;
    }
    watch_front_wake(watch_front_of(request->front));
    request_forget_message(request);
    settle_reading(self);
}

static void watch_serve(struct request *request, const ProtobufCMessage *message)
{
    serve_message(request, message, OK);
}

static const struct method methods[] = {
    {.name = "Watch",
     METHOD_TYPES(etcdserverpb__watch_request, etcdserverpb__watch_response, AUTH_RULE_WATCH),
     .run = watch_serve,
     .refuse = serve_message,
     .gateway = "/v3/watch",
     .client_streams = true,
     .server_streams = true,
     .failure_label = "watch"},
    {0},
};

const struct service watch_service = {
    .name = "etcdserverpb.Watch",
    .methods = methods,
};
