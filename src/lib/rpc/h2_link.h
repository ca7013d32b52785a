/* The part of HTTP/2 that client and server share: an nghttp2 session that writes into an output
 * queue, and its streams.
 *
 * No handler ever runs inside a callback of nghttp2. A callback notes the event in the stream and
 * puts the stream on the work list, which the owner delivers afterwards.
 * DATA frames use NO_COPY, so nghttp2 never copies a body. It is told to pause when a slice is
 * full.
 *
 * As in etcd, a DATA frame never holds bytes of two messages, and only the frame size or a window
 * splits a message. gRPC does not promise that, but some clients parse each frame by itself.
 * Those that do not (grpc_agent_parses_streams) get packed frames. These take less CPU, and Rust's
 * h2 closes a connection on which too many small frames wait unread.
 *
 * Streams take turns: each sends about one full frame's bytes in a *round*. Newer versions of
 * nghttp2 would send the oldest stream to its end first, so a small answer would wait behind a
 * large one. Their own remedy, RFC 9218's priorities, serves only servers.
 *
 * Thread: the connection's.  Owns: the session. */
#pragma once

#include "rpc/inbox.h"
#include "rpc/outbox.h"

#define H2_FRAME_HEAD_BYTES 9

struct h2_stream;

struct h2_link_ops {
    /* Submits the trailers of a stream whose last DATA is being framed. */
    void (*trailers)(struct h2_stream *stream);
};

/* What the peer may send (h2_window.c). */
struct h2_window {
    uint32_t full_bytes;       /* of a stream, as nghttp2 knows it */
    uint32_t stream_bytes;     /* the same as last announced: less if it is narrow or small */
    uint32_t hidden_bytes;     /* their difference, as far as the peer has acknowledged it */
    unsigned settings_unacked; /* of ours */
    size_t owed_bytes;         /* of the connection's window, not given back yet */
    size_t unfinished_bytes; /* messages that have come in part, without those that were granted */
    size_t arriving_bytes;   /* the same, plus calls without a message and all calls' headers */
    bool narrow;
    bool is_small; /* a server's connection beyond limits.wide_conns_max */
};

struct h2_link {
    struct rpc_pool *pool;
    nghttp2_session *session;
    struct out *out;
    const struct h2_link_ops *ops;
    struct list streams;    /* all, h2_stream.node */
    struct list work;       /* those with something to tell, h2_stream.work */
    struct list next_round; /* those that wait for their next turn, h2_stream.turn */
    uint32_t round, round_turns, stream_count;
    size_t unsent_bytes;  /* held in outboxes */
    size_t sourced_bytes; /* held by the streams whose outboxes have data sources */
    struct h2_window window;
    uint32_t announce_streams; /* put into the first SETTINGS; UINT32_MAX: not */
    bool settings_went;        /* the first SETTINGS are in the output */
    uint64_t data_sent_bytes;
    bool sent_headers_or_data; /* since whoever looks cleared it (ping strikes) */
    bool pumping;
    bool failed;                 /* the session cannot go on */
    struct h2_stream *last_used; /* of the last DATA frame, saves a look-up; may be NULL */
};

struct h2_stream {
    struct list node;
    struct list work;
    struct list turn;
    struct h2_link *link;
    int32_t id;
    uint32_t sent_round; /* of its last finished turn */
    uint32_t turn_bytes; /* framed since then */
    struct outbox outbox;
    struct inbox inbox;
    size_t unfinished_bytes, arriving_bytes; /* counted in link->window */
    size_t consumed_bytes;                   /* delivered since the window was last filled up */
    size_t head_bytes;                       /* of its header list that are kept */
    uint64_t progress_ms;                    /* bytes were last framed, or first put */
    uint32_t close_error;                    /* of RST_STREAM or GOAWAY; valid when closed */
    bool deferred;                           /* nghttp2 waits for nghttp2_session_resume_data */
    bool finishing;                          /* nothing more will be put into the outbox */
    bool with_trailers;                      /* the end is trailers, not END_STREAM of DATA */
    bool ended;                              /* its last frame is framed */
    bool has_source;                         /* as link->sourced_bytes has counted it */
    bool blocked;                            /* was not writable */
    bool notify_writable;
    bool remote_closed;  /* END_STREAM came */
    bool closed;         /* nghttp2 has forgotten it */
    bool is_broken;      /* its client broke a rule of HTTP/2; RST_STREAM is submitted */
    bool awaits_message; /* a call whose first message has not come */
    bool paused;         /* no messages, by the handler's wish */
    bool waits_for_grant;
    bool discard; /* further input is dropped */
};

void h2_link_init(struct h2_link *self, struct rpc_pool *pool, struct out *out,
                  const struct h2_link_ops *ops);
/* The callbacks that both ends share. */
void h2_link_callbacks(nghttp2_session_callbacks *callbacks);
/* Frames what the windows allow into the output, up to a slice. */
void h2_link_pump(struct h2_link *self);
/* Whether h2_link_pump has something to frame. */
bool h2_link_wants_write(const struct h2_link *self);

/* What a stream's outbox holds has changed. */
static inline void h2_link_count_unsent(struct h2_link *self, size_t before, size_t after)
{
    self->unsent_bytes += after - before;
    self->pool->unsent_bytes += after - before;
}

void h2_stream_init(struct h2_stream *self, struct h2_link *link, int32_t id);
void h2_stream_done(struct h2_stream *self);
/* On the work list, once. */
static inline void h2_stream_work(struct h2_stream *self)
{
    if (self->work.next == &self->work)
        list_push(&self->link->work, &self->work);
}
nghttp2_data_provider h2_stream_provider(struct h2_stream *self);
/* After putting something into the outbox, or finishing. */
void h2_stream_resume(struct h2_stream *self);
void h2_stream_put(struct h2_stream *self, struct bytes piece);
void h2_stream_put_source(struct h2_stream *self, const struct rpc_data_source *source);
/* As outbox_put_message. */
void h2_stream_put_message(struct h2_stream *self, const struct bytes *parts, unsigned part_count,
                           size_t len);
/* Drops what no frame holds yet and sends RST_STREAM. */
void h2_stream_reset(struct h2_stream *self, uint32_t http2_error);
bool h2_stream_writable(struct h2_stream *self);
/* NULL if the stream is unknown. */
struct h2_stream *h2_link_find(struct h2_link *self, int32_t id);
/* A DATA chunk arrived. */
void h2_stream_fed(struct h2_stream *self, struct bytes chunk);

/* ---- h2_window.c: what the peer may send ------------------------------------------------- */

/* Sends the first SETTINGS, with the size of a stream's window, and opens the connection's. */
void h2_window_init(struct h2_link *self, const nghttp2_settings_entry *settings, size_t count,
                    uint32_t stream_bytes);
/* The same for a server, whose pool chooses the size. */
void h2_window_init_server(struct h2_link *self, const nghttp2_settings_entry *settings,
                           size_t count);
void h2_window_done_server(struct h2_link *self);
/* As rpc_conn_may_exceed_windows. */
bool h2_window_is_ahead(const struct h2_link *self);
/* Part of a message has arrived: opens the window for the rest. Returns false if the message is
 * longer than a window; reserve memory for it (inbox_grant) and call again. */
bool h2_stream_expect(struct h2_stream *self);
/* n wire bytes were delivered: the window opens again. */
void h2_stream_consumed(struct h2_stream *self, size_t n);
/* Whether a DATA frame of n bytes may come: within the window, or within an earlier and larger one
 * while there is memory for that. */
bool h2_stream_takes_data(const struct h2_stream *self, size_t n);
/* n bytes of DATA have come for a stream that is known. */
void h2_window_received(struct h2_link *self, size_t n);
void h2_window_settings_acked(struct h2_link *self);
/* Counts what the stream holds of messages that are not whole; after each change of its inbox. */
void h2_stream_count_arriving(struct h2_stream *self);
/* Once a pass: narrows the streams' windows if the connection holds too many unfinished bytes, or
 * widens them again. */
void h2_window_check(struct h2_link *self);
/* True if the connection's calls without a message hold more memory than is left for others.
 * Further calls are then refused. */
bool h2_window_crowded(const struct h2_link *self);

#define H2_NV(name_, value_, flags_)                                             \
    ((nghttp2_nv){(uint8_t *)(uintptr_t)(name_), (uint8_t *)(uintptr_t)(value_), \
                  sizeof(name_) - 1, sizeof(value_) - 1, (flags_)})
#define H2_NV_STATIC(name_, value_) \
    H2_NV(name_, value_, NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE)

static inline nghttp2_nv h2_nv_bytes(struct bytes name, struct bytes value, uint8_t flags)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name.data, (uint8_t *)(uintptr_t)value.data, name.len,
                        value.len, flags};
}

static inline struct bytes rcbuf_bytes(nghttp2_rcbuf *rcbuf)
{
    if (!rcbuf)
        return BYTES_NONE;
    nghttp2_vec vec = nghttp2_rcbuf_get_buf(rcbuf);
    return bytes_of(vec.base, vec.len);
}
