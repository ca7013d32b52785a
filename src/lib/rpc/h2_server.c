/* The server's HTTP/2 session: limits on floods, shutdown and timeouts.
 *
 * An honest client must never hit a limit. Frames that cost no more than ordinary requests are
 * therefore not counted: PING, empty DATA, and calls that are opened and cancelled. A read takes at
 * most 16 KiB from a connection, and none is made while too many frames wait for its socket.
 * SETTINGS and PRIORITY are counted, because each may make nghttp2 visit every open stream.
 *
 * nghttp2 encodes the headers and trailers of every response. Writing ready-made trailers past
 * nghttp2 gains nothing measurable, and would depend on the state of its HPACK table. */
#include "rpc/conn_internal.h"

#include "base/check.h"

#include <sys/param.h>

/* How long a client has to learn of our GOAWAY before new streams are ignored. */
#define SHUTDOWN_NOTICE_MS 500
/* A connection without input for this long gives back the pages that it can. */
#define TRIM_AFTER_MS 5000
static const uint8_t shutdown_ping[8] = "goaway!";

/* ---- policing --------------------------------------------------------------------------- */

static void go_away(struct h2_server *self, uint32_t error, struct bytes why)
{
    nghttp2_session *session = self->link.session;
    if (nghttp2_submit_goaway(session, NGHTTP2_FLAG_NONE,
                              nghttp2_session_get_last_proc_stream_id(session), error, why.data,
                              why.len) != 0)
        self->link.failed = true;
    conn_close_soon(self->conn);
}

static void count_control(struct h2_server *self, uint32_t cost)
{
    const struct rpc_limits *limits = &self->conn->pool->limits;
    uint64_t now_ms = pool_now_ms(self->conn->pool);
    uint64_t earned = (now_ms - self->control_refill_ms) * limits->control_per_s / 1000;
    if (earned > 0) {
        uint64_t tokens = self->control_tokens + earned;
        self->control_tokens =
            tokens < limits->control_burst ? (uint32_t)tokens : limits->control_burst;
        self->control_refill_ms = now_ms;
    }
    if (self->control_tokens >= cost)
        self->control_tokens -= cost;
    else if (!self->conn->closing)
        go_away(self, NGHTTP2_ENHANCE_YOUR_CALM, BYTES_LIT("too_many_control_frames"));
}

static void final_goaway(struct h2_server *self)
{
    if (self->goaway_final)
        return;
    self->goaway_final = true;
    nghttp2_session *session = self->link.session;
    if (nghttp2_submit_goaway(session, NGHTTP2_FLAG_NONE,
                              nghttp2_session_get_last_proc_stream_id(session), NGHTTP2_NO_ERROR,
                              NULL, 0) != 0)
        self->link.failed = true;
}

/* ---- frames ----------------------------------------------------------------------------- */

static void stream_half_closed(struct h2_stream *stream)
{
    stream->remote_closed = true;
    h2_stream_work(stream);
}

/* nghttp2 goes on passing a stream's input until its RST_STREAM has been sent. A call that is reset
 * must not be applied, because its client may repeat it. */
static void stream_broke(struct h2_stream *stream)
{
    stream->is_broken = stream->discard = true;
    h2_stream_work(stream);
}

static int check_window(struct h2_server *self, const nghttp2_frame_hd *head)
{
    struct h2_stream *stream = h2_link_find(&self->link, head->stream_id);
    if (!stream || stream->is_broken || h2_stream_takes_data(stream, head->length))
        return 0;
    stream_broke(stream);
    return nghttp2_submit_rst_stream(self->link.session, NGHTTP2_FLAG_NONE, stream->id,
                                     NGHTTP2_FLOW_CONTROL_ERROR) == 0
               ? 0
               : NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* Newer versions of nghttp2 do not pass PRIORITY to on_frame_recv. */
static int on_begin_frame(nghttp2_session *session, const nghttp2_frame_hd *head, void *user_data)
{
    if (head->type == NGHTTP2_PRIORITY)
        count_control(user_data, 1);
    return head->type == NGHTTP2_DATA ? check_window(user_data, head) : 0;
}

static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int error,
                            void *user_data)
{
    struct h2_stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (stream)
        stream_broke(stream);
    return 0;
}

static int on_frame_recv(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    struct h2_server *self = user_data;
    bool end = frame->hd.flags & NGHTTP2_FLAG_END_STREAM;
    struct h2_stream *stream;
    /* Other types have no meaning here; nghttp2 does not show unknown ones. */
    switch (frame->hd.type) {
    case NGHTTP2_HEADERS:
        if (frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
            if (self->heading && self->heading->stream.id == frame->hd.stream_id) {
                self->heading->head_whole = true;
                h2_stream_work(&self->heading->stream);
            }
            self->heading = NULL;
        }
        stream = end ? nghttp2_session_get_stream_user_data(session, frame->hd.stream_id) : NULL;
        if (stream)
            stream_half_closed(stream);
        return 0;
    case NGHTTP2_DATA:
        stream = end ? h2_link_find(&self->link, frame->hd.stream_id) : NULL;
        if (stream)
            stream_half_closed(stream);
        return 0;
    case NGHTTP2_PING:
        if (!(frame->hd.flags & NGHTTP2_FLAG_ACK)) {
            if (!h2_pings_take(self, &frame->ping))
                go_away(self, NGHTTP2_ENHANCE_YOUR_CALM, BYTES_LIT("too_many_pings"));
        } else if (memcmp(frame->ping.opaque_data, shutdown_ping, sizeof(shutdown_ping)) == 0 &&
                   self->conn->shutdown) {
            final_goaway(self);
        }
        return 0;
    case NGHTTP2_SETTINGS:
        if (frame->hd.flags & NGHTTP2_FLAG_ACK)
            h2_window_settings_acked(&self->link);
        else
            count_control(self, 1 + self->conn->open_count / 1000);
        return 0;
    default:
        return 0;
    }
}

/* Once our side of a stream has ended, resets the stream if the client is still sending. This
 * cannot be done earlier, because nghttp2 drops a stream's queued frames on RST_STREAM. */
static int on_frame_send(nghttp2_session *session, const nghttp2_frame *frame, void *user_data)
{
    if (!(frame->hd.flags & NGHTTP2_FLAG_END_STREAM) ||
        (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA))
        return 0;
    struct h2_stream *stream = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (!stream || stream->remote_closed)
        return 0;
    return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, stream->id, NGHTTP2_NO_ERROR) == 0
               ? 0
               : NGHTTP2_ERR_CALLBACK_FAILURE;
}

static void callbacks_fill(nghttp2_session_callbacks *callbacks)
{
    h2_link_callbacks(callbacks);
    h2_head_callbacks(callbacks);
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_begin_frame);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame_recv);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_send);
}

/* ---- the session ------------------------------------------------------------------------ */

#define FRAME_BYTES_MAX 16384

static const struct h2_link_ops link_ops = {.trailers = call_submit_trailers};

void h2_server_new(struct rpc_conn *conn)
{
    struct rpc_pool *pool = conn->pool;
    const struct rpc_limits *limits = &pool->limits;
    struct h2_server *self = POOL_NEW(pool, struct h2_server);
    conn->h2 = self;
    self->conn = conn;
    self->control_tokens = limits->control_burst;
    self->control_refill_ms = pool_now_ms(pool);
    h2_link_init(&self->link, pool, &conn->out, &link_ops);
    self->link.announce_streams = limits->streams_announced;
    if (!pool->server_callbacks) {
        CHECK(nghttp2_session_callbacks_new(&pool->server_callbacks) == 0);
        callbacks_fill(pool->server_callbacks);
    }
    self->link.session = h2_memory_open(&self->memory, pool, self);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_FRAME_SIZE, FRAME_BYTES_MAX},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, (uint32_t)limits->header_list_bytes_max},
    };
    h2_window_init_server(&self->link, settings, 2);
    h2_strays_init(&self->strays);
    list_init(&self->held);
}

void h2_server_free(struct h2_server *self)
{
    for (struct list *head = &self->link.streams; !list_empty(head);) {
        struct h2_stream *stream = LIST_ENTRY(head->next, struct h2_stream, node);
        stream->closed = true;
        struct rpc_call *call = (struct rpc_call *)stream;
        if (call->kind == H2_CALL) {
            call_cancel(call, RPC_CANCEL_GONE, 0);
            call_deliver(call);
        } else {
            struct http_exchange *exchange = (struct http_exchange *)stream;
            exchange_gone(exchange);
            exchange_deliver(exchange);
        }
    }
    h2_window_done_server(&self->link);
    nghttp2_session_del(self->link.session);
    h2_memory_done(&self->memory);
    pool_release(self->conn->pool, self);
}

void h2_server_read(struct h2_server *self, struct bytes in)
{
    if (in.len == 0 || self->link.failed)
        return;
    self->ping_sent_ms = 0;
    self->trimmed = false;
    while (in.len > 0 && !self->link.failed) {
        struct bytes run = h2_strays_pass(&self->strays, &in);
        /* FLOODED, BAD_CLIENT_MAGIC and the like: nghttp2 allows no further use of the session. */
        if (run.len > 0 && nghttp2_session_mem_recv(self->link.session, run.data, run.len) < 0)
            self->conn->failed = self->link.failed = true;
    }
}

bool h2_server_wants_read(const struct h2_server *self)
{
    return nghttp2_session_get_outbound_queue_size(self->link.session) <
           self->conn->pool->limits.queued_frames_max;
}

/* ---- calls that wait for their client ---------------------------------------------------- */

/* What a connection may always leave unread. */

/* Limits the held calls released in one pass, so that their answers count before more are
 * released. */
#define RELEASED_MAX 64

void h2_server_release(struct h2_server *self)
{
    for (unsigned i = 0; i < RELEASED_MAX && h2_server_releases(self); i++) {
        struct rpc_call *call = LIST_ENTRY(list_pop(&self->held), struct rpc_call, held);
        call->released = true;
        call_deliver(call);
    }
}

bool h2_server_releases(const struct h2_server *self)
{
    return !list_empty(&self->held) && !self->conn->closing && !h2_server_full(self);
}

void h2_server_deliver(struct h2_server *self)
{
    struct list batch;
    if (list_empty(&self->link.work))
        return;
    /* Work that handlers add waits for the next output, so that this loop ends. */
    batch = self->link.work;
    batch.next->prev = batch.prev->next = &batch;
    list_init(&self->link.work);
    for (struct list *node; (node = list_pop(&batch));) {
        struct h2_stream *stream = LIST_ENTRY(node, struct h2_stream, work);
        struct rpc_call *call = (struct rpc_call *)stream;
        if (call->kind == H2_CALL)
            call_deliver(call);
        else
            exchange_deliver((struct http_exchange *)stream);
    }
}

void h2_server_shutdown(struct h2_server *self)
{
    if (nghttp2_submit_shutdown_notice(self->link.session) != 0 ||
        nghttp2_submit_ping(self->link.session, NGHTTP2_FLAG_NONE, shutdown_ping) != 0)
        self->link.failed = true;
    self->shutdown_ms = pool_now_ms(self->conn->pool);
    conn_timer_by(self->conn, self->shutdown_ms + SHUTDOWN_NOTICE_MS);
}

bool h2_server_finished(const struct h2_server *self)
{
    if (self->link.failed)
        return true;
    if (self->conn->shutdown && self->goaway_final && self->conn->open_count == 0)
        return true;
    return !nghttp2_session_want_read(self->link.session);
}

/* ---- time ------------------------------------------------------------------------------- */

uint64_t h2_server_due_ms(const struct h2_server *self)
{
    const struct rpc_conn *conn = self->conn;
    const struct rpc_limits *limits = &conn->pool->limits;
    uint64_t now_ms = pool_now_ms(conn->pool);
    uint64_t due_ms = UINT64_MAX;
    if (self->ping_sent_ms)
        due_ms = self->ping_sent_ms + limits->ping_timeout_ms;
    else if (limits->ping_interval_ms)
        due_ms = conn->last_read_ms + limits->ping_interval_ms;
    if (self->pings.held_until_ms)
        due_ms = MIN(due_ms, self->pings.held_until_ms);
    if (self->heading)
        due_ms = MIN(due_ms, self->heading_since_ms + limits->header_timeout_ms);
    if (conn->open_count > 0 && limits->stall_timeout_ms)
        due_ms = MIN(due_ms, now_ms + limits->stall_timeout_ms / 2 + 1);
    if (conn->shutdown && !self->goaway_final)
        due_ms = MIN(due_ms, self->shutdown_ms + SHUTDOWN_NOTICE_MS);
    if (!self->trimmed)
        due_ms = MIN(due_ms, conn->last_read_ms + TRIM_AFTER_MS);
    return due_ms;
}

/* Drops finished answers that a closed window has blocked for too long, to free their memory. */
static void drop_stalled(struct h2_server *self, uint64_t now_ms)
{
    uint32_t timeout_ms = self->conn->pool->limits.stall_timeout_ms;
    if (!timeout_ms || now_ms - self->stalls_checked_ms < timeout_ms / 4)
        return;
    self->stalls_checked_ms = now_ms;
    LIST_FOREACH_SAFE (node, after, &self->link.streams) {
        struct h2_stream *stream = LIST_ENTRY(node, struct h2_stream, node);
        if (!stream->finishing || stream->outbox.bytes == 0 || stream->closed ||
            now_ms - stream->progress_ms < timeout_ms)
            continue;
        struct rpc_call *call = (struct rpc_call *)stream;
        if (call->kind == H2_CALL)
            call_cancel(call, RPC_CANCEL_GONE,
                        call->must_not_repeat ? NGHTTP2_INTERNAL_ERROR : NGHTTP2_CANCEL);
        else
            h2_stream_reset(stream, NGHTTP2_CANCEL);
    }
}

void h2_server_tick(struct h2_server *self, uint64_t now_ms)
{
    struct rpc_conn *conn = self->conn;
    const struct rpc_limits *limits = &conn->pool->limits;
    if (self->ping_sent_ms && now_ms - self->ping_sent_ms >= limits->ping_timeout_ms) {
        conn->failed = true;
        return;
    }
    if (!self->ping_sent_ms && limits->ping_interval_ms &&
        now_ms - conn->last_read_ms >= limits->ping_interval_ms) {
        self->ping_sent_ms = now_ms;
        if (nghttp2_submit_ping(self->link.session, NGHTTP2_FLAG_NONE, NULL) != 0)
            self->link.failed = true;
    }
    if (self->heading && now_ms - self->heading_since_ms >= limits->header_timeout_ms)
        go_away(self, NGHTTP2_ENHANCE_YOUR_CALM, BYTES_LIT("header_timeout"));
    if (conn->shutdown && now_ms - self->shutdown_ms >= SHUTDOWN_NOTICE_MS)
        final_goaway(self);
    (void)h2_pings_release(self);
    drop_stalled(self, now_ms);
    if (!self->trimmed && now_ms - conn->last_read_ms >= TRIM_AFTER_MS) {
        self->trimmed = true;
        h2_memory_trim(&self->memory);
    }
}
