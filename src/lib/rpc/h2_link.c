#include "rpc/h2_link.h"

#include "base/check.h"

#include <sys/param.h>

/* The memory behind a data source, whatever its length: the call, and its owner's state. */
#define SOURCE_HOLDS_BYTES ((size_t)5 << 10)

static void count_source(struct h2_stream *self)
{
    bool has_source = self->outbox.source_bytes > 0;
    size_t growth = (size_t)(has_source - self->has_source) * SOURCE_HOLDS_BYTES; /* may wrap */
    self->has_source = has_source;
    self->link->sourced_bytes += growth;
    self->link->pool->unsent_bytes += growth;
}

#define TURN_BYTES 16384

void h2_link_init(struct h2_link *self, struct rpc_pool *pool, struct out *out,
                  const struct h2_link_ops *ops)
{
    *self = (struct h2_link){.pool = pool, .out = out, .ops = ops, .announce_streams = UINT32_MAX};
    list_init(&self->streams);
    list_init(&self->work);
    list_init(&self->next_round);
}

/* ---- callbacks -------------------------------------------------------------------------- */

static ssize_t read_callback(nghttp2_session *session, int32_t id, uint8_t *buf, size_t length,
                             uint32_t *flags, nghttp2_data_source *source, void *user_data)
{
    struct h2_stream *stream = source->ptr;
    if (outbox_broken(&stream->outbox)) {
        if (outbox_may_repeat(&stream->outbox))
            (void)nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_REFUSED_STREAM);
        return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    }
    size_t n = MIN(outbox_piece_bytes(&stream->outbox), length);
    if (n > 0 && stream->sent_round == stream->link->round && stream->link->stream_count > 1) {
        list_remove(&stream->turn);
        list_push(&stream->link->next_round, &stream->turn);
        return NGHTTP2_ERR_DEFERRED;
    }
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (n == stream->outbox.bytes && stream->finishing) {
        *flags |= NGHTTP2_DATA_FLAG_EOF;
        stream->ended = true;
        if (stream->with_trailers) {
            *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
            stream->link->ops->trailers(stream);
        }
    } else if (n == 0) {
        stream->deferred = true;
        return NGHTTP2_ERR_DEFERRED;
    }
    return (ssize_t)n;
}

/* Small messages share a turn. Otherwise a watch would get one event through for each full frame of
 * a list on the same connection. */
static void count_turn(struct h2_stream *stream, size_t frame_bytes)
{
    const struct outbox *outbox = &stream->outbox;
    stream->turn_bytes += (uint32_t)frame_bytes;
    if (outbox->bytes > 0 && !outbox->cut_bytes && stream->turn_bytes < TURN_BYTES)
        return;
    stream->turn_bytes = 0;
    stream->sent_round = stream->link->round;
    stream->link->round_turns++;
}

static int send_data_callback(nghttp2_session *session, nghttp2_frame *frame,
                              const uint8_t *framehd, size_t length, nghttp2_data_source *source,
                              void *user_data)
{
    struct h2_stream *stream = source->ptr;
    struct h2_link *link = user_data;
    CHECK(frame->data.padlen == 0);
    memcpy(out_reserve(link->out, H2_FRAME_HEAD_BYTES), framehd, H2_FRAME_HEAD_BYTES);
    size_t held = outbox_held(&stream->outbox);
    outbox_frame(&stream->outbox, link->out, length);
    h2_link_count_unsent(link, held, outbox_held(&stream->outbox));
    count_source(stream);
    link->sent_headers_or_data = true;
    link->data_sent_bytes += length;
    count_turn(stream, length);
    stream->progress_ms = pool_now_ms(link->pool);
    if (stream->blocked && stream->outbox.bytes <= out_call_unsent_bytes_max(link->out) / 2) {
        stream->blocked = false;
        stream->notify_writable = true;
        h2_stream_work(stream);
    }
    return link->out->bytes >= out_slice_bytes(link->out) ? NGHTTP2_ERR_PAUSE : 0;
}

static int on_stream_close(nghttp2_session *session, int32_t id, uint32_t error, void *user_data)
{
    struct h2_link *link = user_data;
    struct h2_stream *stream = nghttp2_session_get_stream_user_data(session, id);
    if (!stream)
        return 0;
    if (link->last_used == stream)
        link->last_used = NULL;
    stream->closed = true;
    stream->close_error = error;
    h2_stream_work(stream);
    return 0;
}

struct h2_stream *h2_link_find(struct h2_link *self, int32_t id)
{
    if (!self->last_used || self->last_used->id != id)
        self->last_used = nghttp2_session_get_stream_user_data(self->session, id);
    return self->last_used;
}

static int on_data_chunk_recv(nghttp2_session *session, uint8_t flags, int32_t id,
                              const uint8_t *data, size_t len, void *user_data)
{
    struct h2_link *link = user_data;
    h2_window_received(link, len);
    struct h2_stream *stream = h2_link_find(link, id);
    if (stream)
        h2_stream_fed(stream, bytes_of(data, len));
    return 0;
}

void h2_link_callbacks(nghttp2_session_callbacks *callbacks)
{
    nghttp2_session_callbacks_set_send_data_callback(callbacks, send_data_callback);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data_chunk_recv);
}

/* ---- output ----------------------------------------------------------------------------- */

#define FRAME_TYPE_AT       3
#define SETTINGS_ENTRY_SIZE 6

static void put_setting(struct h2_link *self, uint8_t id, uint32_t n)
{
    const uint8_t entry[SETTINGS_ENTRY_SIZE] = {
        0, id, (uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n};
    out_put(self->out, bytes_of(entry, sizeof(entry)));
}

/* Our SETTINGS say two things that nghttp2 must not know. Their last entry gets the announced
 * window (h2_window.c). The first ones gain MAX_CONCURRENT_STREAMS: nghttp2 would close the
 * connection of a client that exceeds it, but gRPC clients expect REFUSED_STREAM for just the extra
 * call. */
static void put_settings(struct h2_link *self, struct bytes frame)
{
    struct bytes entries = bytes_skip(frame, H2_FRAME_HEAD_BYTES);
    bool limits_streams = !self->settings_went && self->announce_streams != UINT32_MAX;
    CHECK(entries.len >= SETTINGS_ENTRY_SIZE && entries.len + SETTINGS_ENTRY_SIZE <= UINT8_MAX);
    uint8_t *head =
        memcpy(out_reserve(self->out, H2_FRAME_HEAD_BYTES), frame.data, H2_FRAME_HEAD_BYTES);
    if (limits_streams) {
        head[FRAME_TYPE_AT - 1] += SETTINGS_ENTRY_SIZE; /* the length's lowest byte */
        put_setting(self, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, self->announce_streams);
    }
    entries.len -= SETTINGS_ENTRY_SIZE;
    CHECK(entries.data[entries.len + 1] == NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE);
    out_put(self->out, entries);
    put_setting(self, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, self->window.stream_bytes);
    self->settings_went = true;
}

static bool has_window(const struct h2_link *self)
{
    return nghttp2_session_get_remote_window_size(self->session) > 0;
}

/* Returns whether a stream has waited for it. */
static bool begin_round(struct h2_link *self)
{
    bool has_waiting = !list_empty(&self->next_round);
    self->round++;
    self->round_turns = 0;
    for (struct list *node; (node = list_pop(&self->next_round));)
        (void)nghttp2_session_resume_data(self->session,
                                          LIST_ENTRY(node, struct h2_stream, turn)->id);
    return has_waiting;
}

bool h2_link_wants_write(const struct h2_link *self)
{
    return nghttp2_session_want_write(self->session) ||
           (!list_empty(&self->next_round) && has_window(self));
}

void h2_link_pump(struct h2_link *self)
{
    if (self->failed || self->pumping)
        return;
    self->pumping = true;
    while (self->out->bytes < out_slice_bytes(self->out)) {
        const uint8_t *data;
        ssize_t n = nghttp2_session_mem_send(self->session, &data);
        if (n < 0)
            self->failed = true;
        bool is_round_over =
            n == 0 && self->out->bytes < out_slice_bytes(self->out) && has_window(self);
        if (is_round_over && begin_round(self))
            continue;
        if (n <= 0)
            break;
        if (data[FRAME_TYPE_AT] == NGHTTP2_SETTINGS && n > H2_FRAME_HEAD_BYTES)
            put_settings(self, bytes_of(data, (size_t)n));
        else
            out_put(self->out, bytes_of(data, (size_t)n));
        if (data[FRAME_TYPE_AT] == NGHTTP2_HEADERS)
            self->sent_headers_or_data = true;
    }
    self->pumping = false;
}

/* ---- streams ---------------------------------------------------------------------------- */

/* A new stream joins a round only during its first turns. Older versions of nghttp2 prefer new
 * streams, so short calls that fill the link would otherwise starve watches and keep-alives. */
#define ROUND_OPEN_TURNS 64

void h2_stream_init(struct h2_stream *self, struct h2_link *link, int32_t id)
{
    uint32_t sent_round = link->round_turns < ROUND_OPEN_TURNS ? link->round - 1 : link->round;
    *self = (struct h2_stream){.link = link, .id = id, .sent_round = sent_round};
    link->stream_count++;
    list_init(&self->turn);
    list_init(&self->work);
    list_push(&link->streams, &self->node);
}

void h2_stream_done(struct h2_stream *self)
{
    struct h2_link *link = self->link;
    list_remove(&self->node);
    list_remove(&self->work);
    list_remove(&self->turn);
    link->stream_count--;
    if (link->last_used == self)
        link->last_used = NULL;
    h2_link_count_unsent(link, outbox_held(&self->outbox), 0);
    outbox_done(&self->outbox, link->pool);
    count_source(self);
    inbox_done(&self->inbox);
    self->awaits_message = false;
    self->head_bytes = 0;
    h2_stream_count_arriving(self);
}

nghttp2_data_provider h2_stream_provider(struct h2_stream *self)
{
    self->progress_ms = pool_now_ms(self->link->pool);
    return (nghttp2_data_provider){.source.ptr = self, .read_callback = read_callback};
}

void h2_stream_resume(struct h2_stream *self)
{
    if (!self->deferred || self->closed)
        return;
    self->deferred = false;
    self->progress_ms = pool_now_ms(self->link->pool);
    (void)nghttp2_session_resume_data(self->link->session, self->id);
}

void h2_stream_put(struct h2_stream *self, struct bytes piece)
{
    outbox_put(&self->outbox, self->link->pool, piece);
    h2_link_count_unsent(self->link, 0, piece.len);
    h2_stream_resume(self);
}

void h2_stream_put_message(struct h2_stream *self, const struct bytes *parts, unsigned part_count,
                           size_t len)
{
    size_t before = self->outbox.bytes;
    outbox_put_message(&self->outbox, self->link->pool, parts, part_count, len);
    h2_link_count_unsent(self->link, before, self->outbox.bytes);
    h2_stream_resume(self);
}

void h2_stream_put_source(struct h2_stream *self, const struct rpc_data_source *source)
{
    outbox_put_source(&self->outbox, self->link->pool, source);
    count_source(self);
    h2_stream_resume(self);
}

void h2_stream_reset(struct h2_stream *self, uint32_t http2_error)
{
    if (self->closed)
        return;
    h2_link_count_unsent(self->link, outbox_held(&self->outbox), 0);
    outbox_done(&self->outbox, self->link->pool);
    count_source(self);
    self->finishing = true;
    if (nghttp2_submit_rst_stream(self->link->session, NGHTTP2_FLAG_NONE, self->id, http2_error) !=
        0)
        self->link->failed = true;
}

bool h2_stream_writable(struct h2_stream *self)
{
    if (self->outbox.bytes < out_call_unsent_bytes_max(self->link->out))
        return true;
    self->blocked = true;
    return false;
}

void h2_stream_fed(struct h2_stream *self, struct bytes chunk)
{
    if (self->discard)
        return;
    inbox_feed(&self->inbox, chunk);
    h2_stream_work(self);
}
