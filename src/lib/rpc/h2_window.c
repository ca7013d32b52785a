/* Flow control for incoming data.
 *
 * nghttp2 tracks how much of each window is open, and we keep no copy. Windows grow by
 * WINDOW_UPDATE and shrink only by SETTINGS, so the peer always knows their size.
 *
 * A smaller window is announced to the peer, but hidden from nghttp2. .NET's client takes a
 * stream's credit first and sends later, even after it has acknowledged a smaller window. nghttp2
 * would reset those streams. */
#include "rpc/h2_link.h"

#include "base/array.h"
#include "base/check.h"

/* The stream window while a connection buffers too many incomplete messages. Small requests still
 * fit without a WINDOW_UPDATE. */
#define NARROW_WINDOW_BYTES 1024
/* A connection may always buffer this much, regardless of other connections. */
#define SHARE_BYTES_MIN ((size_t)64 << 10)
#define CALLS_BYTES_MIN ((size_t)1 << 20)
/* By so much all connections together may exceed the bound on old credit: .NET begins 100 calls of
 * 64 KiB before it has read our SETTINGS. */
#define OLD_CREDIT_BYTES ((size_t)8 << 20)

void h2_window_init(struct h2_link *self, const nghttp2_settings_entry *settings, size_t count,
                    uint32_t stream_bytes)
{
    nghttp2_settings_entry all[8];
    CHECK(count < COUNT(all));
    memcpy(all, settings, count * sizeof(all[0]));
    all[count] = (nghttp2_settings_entry){NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, stream_bytes};
    self->window = (struct h2_window){.full_bytes = stream_bytes, .stream_bytes = stream_bytes};
    CHECK(nghttp2_submit_settings(self->session, NGHTTP2_FLAG_NONE, all, count + 1) == 0);
    CHECK(nghttp2_session_set_local_window_size(self->session, NGHTTP2_FLAG_NONE, 0,
                                                RPC_CONNECTION_WINDOW_BYTES) == 0);
    self->window.settings_unacked = 1;
}

static void choose_stream_bytes(struct h2_window *self)
{
    self->stream_bytes = self->narrow     ? NARROW_WINDOW_BYTES
                         : self->is_small ? RPC_SMALL_WINDOW_BYTES
                                          : self->full_bytes;
}

static bool take_wide_place(struct rpc_pool *pool)
{
    if (pool->wide_conn_count >= pool->limits.wide_conns_max)
        return false;
    pool->wide_conn_count++;
    return true;
}

void h2_window_init_server(struct h2_link *self, const nghttp2_settings_entry *settings,
                           size_t count)
{
    self->pool->session_count++;
    h2_window_init(self, settings, count, (uint32_t)self->pool->limits.window_bytes);
    self->window.is_small = !take_wide_place(self->pool);
    choose_stream_bytes(&self->window);
}

void h2_window_done_server(struct h2_link *self)
{
    self->pool->session_count--;
    if (!self->window.is_small)
        self->pool->wide_conn_count--;
}

/* ---- one stream ------------------------------------------------------------------------- */

static bool shut(const struct h2_stream *self)
{
    return self->closed || self->remote_closed;
}

/* What nghttp2 would still accept. */
static int64_t accepted_bytes(const struct h2_stream *self)
{
    nghttp2_session *session = self->link->session;
    return (int64_t)nghttp2_session_get_stream_effective_local_window_size(session, self->id) -
           nghttp2_session_get_stream_effective_recv_data_length(session, self->id);
}

/* What the peer may still send; negative after the windows have become narrow. */
static int64_t open_bytes(const struct h2_stream *self)
{
    return accepted_bytes(self) - self->link->window.hidden_bytes;
}

static void open_to(struct h2_stream *self, int64_t bytes)
{
    int64_t more = bytes - open_bytes(self);
    if (more > 0 && nghttp2_submit_window_update(self->link->session, NGHTTP2_FLAG_NONE, self->id,
                                                 (int32_t)more) != 0)
        self->link->failed = true;
}

bool h2_window_is_ahead(const struct h2_link *self)
{
    return self->window.is_small && self->window.settings_unacked > 0;
}

bool h2_stream_expect(struct h2_stream *self)
{
    size_t total;
    size_t rest = inbox_rest(&self->inbox, &total);
    if (rest == 0 || shut(self))
        return true;
    if ((int64_t)rest <= open_bytes(self) && !h2_window_is_ahead(self->link))
        return true;
    if (total > self->link->window.stream_bytes && !self->inbox.granted)
        return false;
    open_to(self, (int64_t)rest);
    return true;
}

static void fill_up(struct h2_stream *self)
{
    self->consumed_bytes = 0;
    open_to(self, (int64_t)self->link->window.stream_bytes - (int64_t)inbox_waiting(&self->inbox));
}

void h2_stream_consumed(struct h2_stream *self, size_t n)
{
    const struct h2_window *window = &self->link->window;
    self->consumed_bytes += n;
    if (shut(self))
        return;
    /* Narrowing can close a window although the stream has consumed little. */
    if (self->consumed_bytes >= window->stream_bytes / 2 ||
        ((window->narrow || window->is_small) && open_bytes(self) < NARROW_WINDOW_BYTES / 2))
        fill_up(self);
}

/* ---- what has come in part -------------------------------------------------------------- */

/* What one call takes before its first message has come, beside its headers. */
#define CALL_BYTES 2048

void h2_stream_count_arriving(struct h2_stream *self)
{
    /* The handler accounts for the space that it has granted. */
    size_t unfinished = self->inbox.granted ? 0 : self->inbox.cap;
    size_t all = unfinished + self->head_bytes + (self->awaits_message ? CALL_BYTES : 0);
    self->link->window.unfinished_bytes += unfinished - self->unfinished_bytes;
    self->link->window.arriving_bytes += all - self->arriving_bytes;
    self->link->pool->arriving_bytes += all - self->arriving_bytes;
    self->unfinished_bytes = unfinished;
    self->arriving_bytes = all;
}

static size_t arriving_on_all_threads(const struct rpc_pool *pool)
{
    return pool->arriving_bytes + pool->arriving_elsewhere_bytes;
}

static size_t space_left(const struct rpc_pool *pool)
{
    size_t max = pool->limits.arriving_bytes_max, used = arriving_on_all_threads(pool);
    return used < max ? max - used : 0;
}

/* Whether the connection exceeds its share of the remaining space. Shares shrink as the space
 * fills, so that later connections still find some. */
static bool too_much(const struct h2_link *self)
{
    size_t share = space_left(self->pool) / 8;
    if (share < SHARE_BYTES_MIN)
        share = SHARE_BYTES_MIN;
    return self->window.unfinished_bytes > (self->window.narrow ? share / 2 : share);
}

bool h2_stream_takes_data(const struct h2_stream *self, size_t n)
{
    const struct h2_window *window = &self->link->window;
    int64_t left = accepted_bytes(self) - (int64_t)n;
    if (n == 0 || left >= window->hidden_bytes)
        return true;
    const struct rpc_pool *pool = self->link->pool;
    size_t max = pool->limits.arriving_bytes_max, used = arriving_on_all_threads(pool);
    return left >= 0 && (self->discard || used < max || used - max < OLD_CREDIT_BYTES);
}

/* ---- the connection --------------------------------------------------------------------- */

void h2_window_received(struct h2_link *self, size_t n)
{
    struct h2_window *window = &self->window;
    /* Until the peer has acknowledged narrow windows, the connection's own holds it back. */
    if (window->settings_unacked > 0 && too_much(self))
        window->owed_bytes += n;
    else if (nghttp2_session_consume_connection(self->session, n) != 0)
        self->failed = true;
}

void h2_window_settings_acked(struct h2_link *self)
{
    struct h2_window *window = &self->window;
    if (window->settings_unacked == 0 || --window->settings_unacked > 0)
        return;
    window->hidden_bytes = window->full_bytes - window->stream_bytes;
    size_t owed = window->owed_bytes;
    window->owed_bytes = 0;
    if (owed && nghttp2_session_consume_connection(self->session, owed) != 0)
        self->failed = true;
    if (!window->narrow && !window->is_small)
        return;
    /* The windows have shrunk, so streams with data in flight may need more space. */
    LIST_FOREACH (node, &self->streams) {
        struct h2_stream *stream = LIST_ENTRY(node, struct h2_stream, node);
        if (inbox_waiting(&stream->inbox) > 0)
            h2_stream_work(stream);
        else if (!shut(stream) && open_bytes(stream) < NARROW_WINDOW_BYTES / 2)
            fill_up(stream);
    }
}

void h2_window_check(struct h2_link *self)
{
    struct h2_window *window = &self->window;
    if (window->settings_unacked > 0)
        return;
    bool narrow = too_much(self);
    if (window->is_small && take_wide_place(self->pool))
        window->is_small = false;
    else if (narrow == window->narrow)
        return;
    window->narrow = narrow;
    choose_stream_bytes(window);
    const nghttp2_settings_entry setting = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                            window->full_bytes};
    if (nghttp2_submit_settings(self->session, NGHTTP2_FLAG_NONE, &setting, 1) != 0)
        self->failed = true;
    window->settings_unacked = 1;
}

bool h2_window_crowded(const struct h2_link *self)
{
    size_t held = self->window.arriving_bytes;
    return held > CALLS_BYTES_MIN && held > space_left(self->pool);
}
