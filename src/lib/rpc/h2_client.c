/* gRPC calls on the client's side of an HTTP/2 connection.
 * A call ends once, by whichever comes first: trailers, RST_STREAM, its deadline, cancelling, the
 * end of the connection. Its `closed` event is said in call_deliver, never from inside one of the
 * functions that cause it. */
#include "rpc/client_internal.h"

#include "base/check.h"
#include "base/number.h"
#include "base/percent.h"

#include <stdio.h>
#include <stdlib.h>

/* A server counts a call's time by its own clock, and may end the call a little before we would. */
#define DEADLINE_SLACK_MS 100

struct rpc_client_call {
    struct h2_stream stream; /* first */
    struct rpc_client *client;
    const struct rpc_client_call_handler *handler;
    void *ctx;
    struct pool_timer deadline;
    size_t head_bytes;
    unsigned http_status;
    nghttp2_rcbuf *text; /* grpc-message, encoded */
    bool has_status;
    unsigned status;
    bool content_ok; /* content-type is gRPC's */
    bool head_whole;
    bool head_reported;
    bool over; /* the end is known; only `closed` is still to be said */
    bool unprocessed;
    const char *reason; /* text of an end that is our own finding; NULL: the server's */
    char bad_text[128];
};

/* ---- ending ----------------------------------------------------------------------------- */

static void end(struct rpc_client_call *self, enum grpc_status status, const char *reason)
{
    if (self->over)
        return;
    self->over = true;
    self->has_status = true;
    self->status = status;
    self->reason = reason;
    self->stream.discard = true;
    pool_timer_clear(self->stream.link->pool, &self->deadline);
    h2_stream_work(&self->stream);
    client_touch(self->client);
}

static void end_and_reset(struct rpc_client_call *self, enum grpc_status status, const char *reason)
{
    bool over = self->over;
    end(self, status, reason);
    if (!over)
        h2_stream_reset(&self->stream, NGHTTP2_CANCEL);
}

static void deadline_fire(struct pool_timer *timer)
{
    struct rpc_client_call *self = LIST_ENTRY(timer, struct rpc_client_call, deadline);
    end_and_reset(self, GRPC_DEADLINE_EXCEEDED, err_text(ERR_CONTEXT_DEADLINE));
}

/* At a call's deadline, servers reset the stream with CANCEL or pass on the error of Go's context,
 * with one of three codes. */
static bool server_met_deadline(const struct rpc_client_call *self)
{
    const struct wheel_deadline *deadline = &self->deadline.deadline;
    if (!deadline->armed ||
        pool_now_ms(self->stream.link->pool) + DEADLINE_SLACK_MS < deadline->at_ms)
        return false;
    if (!self->has_status)
        return self->stream.close_error == NGHTTP2_CANCEL;
    if (self->status == GRPC_UNKNOWN && self->text)
        return bytes_equal(rcbuf_bytes(self->text), bytes_str(err_text(ERR_CONTEXT_DEADLINE)));
    return self->status == GRPC_CANCELLED || self->status == GRPC_DEADLINE_EXCEEDED;
}

/* True if nothing of the call has been sent. nghttp2 opens a stream when it sends the headers. */
static bool is_queued(const struct rpc_client_call *self)
{
    return !self->stream.closed &&
           !nghttp2_session_find_stream(self->stream.link->session, self->stream.id);
}

/* After GOAWAY, calls above the server's limit of streams can never be sent. nghttp2 would keep
 * them until an open call ends. */
static void refuse_queued(struct rpc_client *client)
{
    LIST_FOREACH (node, &client->link.streams) {
        struct rpc_client_call *call = LIST_ENTRY(node, struct rpc_client_call, stream.node);
        if (call->over || !is_queued(call))
            continue;
        call->unprocessed = true;
        end(call, GRPC_UNAVAILABLE, "the connection is draining");
    }
}

/* Derives the call's status from the way its stream closed. */
static void end_by_close(struct rpc_client_call *self)
{
    uint32_t error = self->stream.close_error;
    if (self->client->failed) {
        self->unprocessed |= is_queued(self);
        end(self, GRPC_UNAVAILABLE, "error reading from server: EOF");
    } else if (server_met_deadline(self)) {
        end(self, GRPC_DEADLINE_EXCEEDED, err_text(ERR_CONTEXT_DEADLINE));
    } else if (self->has_status) {
        end(self, (enum grpc_status)self->status, NULL);
    } else if (error == NGHTTP2_REFUSED_STREAM) {
        self->unprocessed = true;
        end(self, GRPC_UNAVAILABLE, "the stream was refused");
    } else if (error != NGHTTP2_NO_ERROR) {
        (void)snprintf(self->bad_text, sizeof(self->bad_text),
                       "stream terminated by RST_STREAM with error code: %s",
                       nghttp2_http2_strerror(error));
        end(self, grpc_status_of_http2_error(error), self->bad_text);
    } else if (self->head_whole && !self->content_ok) {
        (void)snprintf(self->bad_text, sizeof(self->bad_text),
                       "unexpected HTTP status code received from server: %u (%s)",
                       self->http_status, http_status_text(self->http_status));
        end(self, grpc_status_of_http_status(self->http_status), self->bad_text);
    } else {
        end(self, GRPC_INTERNAL, "server closed the stream without sending trailers");
    }
}

static void call_free(struct rpc_client_call *self)
{
    struct rpc_client *client = self->client;
    if (!self->stream.closed)
        (void)nghttp2_session_set_stream_user_data(client->link.session, self->stream.id, NULL);
    pool_timer_clear(client->link.pool, &self->deadline);
    if (self->text)
        nghttp2_rcbuf_decref(self->text);
    h2_stream_done(&self->stream);
    client->open_count--;
    pool_release(client->link.pool, self);
}

static void say_closed(struct rpc_client_call *self)
{
    struct rpc_pool *pool = self->client->link.pool;
    struct bytes text = BYTES_NONE;
    uint8_t *decoded = NULL;
    if (self->reason) {
        text = bytes_str(self->reason);
    } else if (self->text) {
        struct bytes encoded = rcbuf_bytes(self->text);
        decoded = pool_alloc(pool, encoded.len);
        text = bytes_of(decoded, percent_decode(encoded, decoded));
    }
    if (self->handler->closed)
        self->handler->closed(self->ctx, self, (enum grpc_status)self->status, text);
    pool_release(pool, decoded);
}

/* ---- callbacks -------------------------------------------------------------------------- */

static struct rpc_client_call *call_of(nghttp2_session *session, int32_t id)
{
    return nghttp2_session_get_stream_user_data(session, id);
}

static unsigned number_of(struct bytes digits)
{
    uint64_t n;
    return number_from_bytes(digits, 10, UINT16_MAX, &n) ? (unsigned)n : GRPC_UNKNOWN;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, nghttp2_rcbuf *name,
                     nghttp2_rcbuf *value, uint8_t flags, void *user_data)
{
    struct rpc_client_call *self = call_of(session, frame->hd.stream_id);
    if (!self)
        return 0;
    struct bytes key = rcbuf_bytes(name);
    struct bytes text = rcbuf_bytes(value);
    self->head_bytes += key.len + text.len + 32;
    if (self->head_bytes > self->client->link.pool->limits.header_list_bytes_max)
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    if (bytes_equal(key, BYTES_LIT(":status"))) {
        self->http_status = number_of(text);
    } else if (bytes_equal(key, BYTES_LIT("content-type"))) {
        self->content_ok = grpc_content_type_ok(text);
    } else if (bytes_equal(key, BYTES_LIT("grpc-encoding"))) {
        self->stream.inbox.gzip = bytes_equal(text, BYTES_LIT("gzip"));
    } else if (bytes_equal(key, BYTES_LIT("grpc-status")) && !self->over) {
        unsigned status = number_of(text);
        self->has_status = true;
        self->status = status <= GRPC_UNAUTHENTICATED ? status : GRPC_UNKNOWN;
    } else if (bytes_equal(key, BYTES_LIT("grpc-message")) && !self->text) {
        nghttp2_rcbuf_incref(value);
        self->text = value;
    }
    return 0;
}

static int on_frame_recv(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct rpc_client *client = user_data;
    struct rpc_client_call *call;
    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        call = call_of(session, frame->hd.stream_id);
        if (!call)
            return 0;
        call->head_whole = true;
        call->stream.remote_closed |= (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
        h2_stream_work(&call->stream);
        return 0;
    case NGHTTP2_DATA:
        call = call_of(session, frame->hd.stream_id);
        if (call && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) {
            call->stream.remote_closed = true;
            h2_stream_work(&call->stream);
        }
        return 0;
    case NGHTTP2_SETTINGS:
        if (frame->hd.flags & NGHTTP2_FLAG_ACK)
            h2_window_settings_acked(&client->link);
        else
            client->ready = true;
        return 0;
    case NGHTTP2_GOAWAY:
        client->going_away = client->goaway_came = true;
        return 0;
    default:
        return 0;
    }
}

/* A request that never left, for example because the session is closing. */
static int on_frame_not_send(nghttp2_session *session, const nghttp2_frame *frame, int error,
                             void *user_data)
{
    struct rpc_client_call *call;
    if (frame->hd.type != NGHTTP2_HEADERS || !(call = call_of(session, frame->hd.stream_id)))
        return 0;
    call->unprocessed = true;
    return 0;
}

static void callbacks_fill(nghttp2_session_callbacks *callbacks)
{
    h2_link_callbacks(callbacks);
    nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_recv);
    nghttp2_session_callbacks_set_on_frame_not_send_callback(callbacks, on_frame_not_send);
}

/* ---- the session ------------------------------------------------------------------------ */

#define STREAM_WINDOW_BYTES (1 << 20)

void h2_client_new(struct rpc_client *self, uint32_t window_bytes)
{
    struct rpc_pool *pool = self->link.pool;
    if (!pool->client_callbacks) {
        CHECK(nghttp2_session_callbacks_new(&pool->client_callbacks) == 0);
        callbacks_fill(pool->client_callbacks);
    }
    CHECK(nghttp2_session_client_new3(&self->link.session, pool->client_callbacks, self,
                                      pool->client_option, &pool->mem) == 0);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, (uint32_t)pool->limits.header_list_bytes_max},
    };
    h2_window_init(&self->link, settings, 2, window_bytes ? window_bytes : STREAM_WINDOW_BYTES);
}

void h2_client_cut(struct rpc_client *self)
{
    LIST_FOREACH (node, &self->link.streams) {
        struct rpc_client_call *call =
            (struct rpc_client_call *)LIST_ENTRY(node, struct h2_stream, node);
        end_by_close(call);
    }
    client_touch(self);
}

void h2_client_read(struct rpc_client *self, struct bytes in)
{
    ssize_t n = nghttp2_session_mem_recv(self->link.session, in.data, in.len);
    if (n < 0) {
        self->failed = true;
        h2_client_cut(self);
    }
}

/* ---- delivery --------------------------------------------------------------------------- */

static void admit_large(struct rpc_client_call *self)
{
    size_t bytes;
    (void)inbox_rest(&self->stream.inbox, &bytes);
    if (self->handler->large)
        self->handler->large(self->ctx, self, bytes);
    if (self->over)
        return;
    inbox_grant(&self->stream.inbox);
    h2_stream_expect(&self->stream);
}

static void deliver_messages(struct rpc_client_call *self)
{
    struct h2_stream *stream = &self->stream;
    while (!self->over && !stream->paused) {
        struct inbox_bad bad;
        enum inbox_result result = inbox_next(&stream->inbox, self->client->link.pool, &bad);
        if (result == INBOX_MESSAGE) {
            if (self->handler->message)
                self->handler->message(self->ctx, self, stream->inbox.message);
            h2_stream_consumed(stream, inbox_shown(&stream->inbox));
        } else if (result == INBOX_BAD) {
            memcpy(self->bad_text, bad.text, sizeof(bad.text));
            end_and_reset(self, bad.status, self->bad_text);
            return;
        } else {
            if (!h2_stream_expect(stream))
                admit_large(self);
            return;
        }
    }
}

static void call_deliver(struct rpc_client_call *self)
{
    struct h2_stream *stream = &self->stream;
    if (self->head_whole && !self->head_reported && !self->over &&
        !(self->has_status && stream->remote_closed)) {
        self->head_reported = true;
        if (self->handler->headers)
            self->handler->headers(self->ctx, self);
    }
    if (self->content_ok)
        deliver_messages(self);
    else if (self->head_whole)
        stream->discard = true;
    if (stream->notify_writable && !self->over && self->handler->writable) {
        stream->notify_writable = false;
        self->handler->writable(self->ctx, self);
    }
    /* The end waits until what came before it is delivered. */
    bool waits = stream->paused && inbox_waiting(&stream->inbox) > 0;
    if (!self->over && !waits && (stream->closed || stream->remote_closed)) {
        bool reset = !stream->closed;
        end_by_close(self);
        /* The server has finished, so drop what we have not sent yet. */
        if (reset)
            h2_stream_reset(stream, NGHTTP2_NO_ERROR);
    }
    if (stream->discard)
        inbox_done(&stream->inbox);
    else
        inbox_settle(&stream->inbox);
    h2_stream_count_arriving(stream);
    if (!self->over)
        return;
    say_closed(self);
    call_free(self);
}

static void report_news(struct rpc_client *self)
{
    if (self->ready && !self->reported_ready) {
        self->reported_ready = true;
        if (self->handler->ready)
            self->handler->ready(self->ctx, self);
    }
    if (self->goaway_came) {
        self->goaway_came = false;
        refuse_queued(self);
    }
    if (self->going_away && !self->reported_going_away) {
        self->reported_going_away = true;
        if (self->handler->going_away)
            self->handler->going_away(self->ctx, self);
    }
}

void h2_client_deliver(struct rpc_client *self)
{
    struct list batch;
    report_news(self);
    if (list_empty(&self->link.work))
        return;
    batch = self->link.work;
    batch.next->prev = batch.prev->next = &batch;
    list_init(&self->link.work);
    for (struct list *node; (node = list_pop(&batch));)
        call_deliver((struct rpc_client_call *)LIST_ENTRY(node, struct h2_stream, work));
}

bool h2_client_usable(const struct rpc_client *self)
{
    return client_is_open(self) && nghttp2_session_check_request_allowed(self->link.session);
}

void h2_client_free(struct rpc_client *self)
{
    h2_client_cut(self);
    while (!list_empty(&self->link.work))
        h2_client_deliver(self);
    nghttp2_session_del(self->link.session);
}

/* ---- calling ---------------------------------------------------------------------------- */

static size_t request_fields(struct rpc_client *client, const struct rpc_client_start *start,
                             nghttp2_nv *fields, char timeout[GRPC_TIMEOUT_TEXT_BYTES])
{
    const uint8_t named = NGHTTP2_NV_FLAG_NO_COPY_NAME;
    size_t n = 0;
    fields[n++] = (nghttp2_nv)H2_NV_STATIC(":method", "POST");
    fields[n++] = client->tls ? (nghttp2_nv)H2_NV_STATIC(":scheme", "https")
                              : (nghttp2_nv)H2_NV_STATIC(":scheme", "http");
    fields[n++] = h2_nv_bytes(BYTES_LIT(":path"), start->path, named);
    fields[n++] = h2_nv_bytes(BYTES_LIT(":authority"), client->authority, named);
    fields[n++] = (nghttp2_nv)H2_NV_STATIC("content-type", "application/grpc");
    if (client->user_agent.len)
        fields[n++] = h2_nv_bytes(BYTES_LIT("user-agent"), client->user_agent, named);
    fields[n++] = (nghttp2_nv)H2_NV_STATIC("te", "trailers");
    fields[n++] = (nghttp2_nv)H2_NV_STATIC("grpc-accept-encoding", "gzip");
    if (start->timeout_ms != UINT64_MAX) {
        grpc_timeout_format(start->timeout_ms, timeout);
        fields[n++] = h2_nv_bytes(BYTES_LIT("grpc-timeout"), bytes_str(timeout),
                                  named | NGHTTP2_NV_FLAG_NO_INDEX);
    }
    for (size_t i = 0; i < start->metadata_count; i++)
        fields[n++] = h2_nv_bytes(start->metadata[i].name, start->metadata[i].value, 0);
    return n;
}
#define REQUEST_FIELDS_MAX 9

err rpc_client_call_start(struct rpc_client *client, const struct rpc_client_start *start,
                          const struct rpc_client_call_handler *handler, void *ctx,
                          struct rpc_client_call **ret_call)
{
    struct rpc_pool *pool = client->link.pool;
    if (client->protocol != RPC_CLIENT_HTTP2 || !h2_client_usable(client))
        return ERR_CLOSED;
    struct rpc_client_call *self = POOL_NEW(pool, struct rpc_client_call);
    nghttp2_nv *fields =
        pool_alloc(pool, (REQUEST_FIELDS_MAX + start->metadata_count) * sizeof(*fields));
    char timeout[GRPC_TIMEOUT_TEXT_BYTES];
    size_t count = request_fields(client, start, fields, timeout);
    h2_stream_init(&self->stream, &client->link, 0);
    nghttp2_data_provider provider = h2_stream_provider(&self->stream);
    int32_t id =
        nghttp2_submit_request(client->link.session, NULL, fields, count, &provider, &self->stream);
    pool_release(pool, fields);
    if (id < 0) {
        h2_stream_done(&self->stream);
        pool_release(pool, self);
        return ERR_CLOSED;
    }
    client->going_away = id == INT32_MAX; /* the last ID (RFC 9113, 5.1.1) */
    self->stream.id = id;
    self->client = client;
    self->handler = handler;
    self->ctx = ctx;
    pool_timer_init(&self->deadline, deadline_fire);
    if (start->timeout_ms != UINT64_MAX)
        pool_timer_set(pool, &self->deadline, pool_now_ms(pool) + start->timeout_ms);
    client->open_count++;
    /* Idle time is no silence. Silence goes on, though, if earlier calls have ended unanswered:
     * else short calls would keep a connection to a hung server for ever. */
    if (client->open_count == 1 && !client->awaits_input)
        client->last_read_ms = pool_now_ms(pool);
    client->awaits_input = true;
    if (client->ping_interval_ms)
        client_timer_by(client, client->last_read_ms + client->ping_interval_ms);
    client_touch(client);
    *ret_call = self;
    return OK;
}

void rpc_client_call_send(struct rpc_client_call *self, const struct bytes *parts,
                          unsigned part_count, bool last)
{
    if (self->over || self->stream.finishing)
        return;
    self->stream.finishing = last;
    h2_stream_put_message(&self->stream, parts, part_count, parts_len(parts, part_count));
    client_touch(self->client);
}

void rpc_client_call_half_close(struct rpc_client_call *self)
{
    if (self->over || self->stream.finishing)
        return;
    self->stream.finishing = true;
    h2_stream_resume(&self->stream);
    client_touch(self->client);
}

void rpc_client_call_cancel(struct rpc_client_call *self)
{
    end_and_reset(self, GRPC_CANCELLED, "context canceled");
}

void *rpc_client_call_take(struct rpc_client_call *self, struct bytes *ret_message)
{
    return inbox_take(&self->stream.inbox, ret_message);
}

void rpc_client_call_pause(struct rpc_client_call *self)
{
    self->stream.paused = true;
}

void rpc_client_call_resume(struct rpc_client_call *self)
{
    if (!self->stream.paused)
        return;
    self->stream.paused = false;
    h2_stream_work(&self->stream);
    client_touch(self->client);
}

size_t rpc_client_call_unsent_bytes(const struct rpc_client_call *self)
{
    return self->stream.outbox.bytes;
}

bool rpc_client_call_unprocessed(const struct rpc_client_call *self)
{
    return self->unprocessed;
}

bool rpc_client_call_has_server_status(const struct rpc_client_call *self)
{
    return !self->reason;
}
