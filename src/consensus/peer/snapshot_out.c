/* Sends a state by POST /raft/snapshot. The body holds the length of a MsgSnap (8 bytes, big
 * endian), that message, and the bytes that peer_snapshot_body reads.
 *
 *     dial ─> fix the moment (worker) ─> head ─> [ read (worker) ─> send ─> pause ]… ─> answer
 *
 * etcd gives up on a body that is silent for 5 s, but a large state must be measured before its
 * first page can be written. So the last HELD_BYTES that are ready to be sent are always held back,
 * and a timer sends them one by one while nothing else is ready.
 *
 * The sender pauses between reads, to use at most half of a processor (io/pace.h).
 * It also waits for the socket, so it buffers only a chunk or two. A transfer is not freed while a
 * worker reads for it, even if its peer is gone. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "io/pace.h"
#include "raft/codec.h"

#include <stdlib.h>

/* After the last byte, the receiver must sync the file before it answers. */
#define ANSWER_TIMEOUT_MS 30000
/* Raft tries again at each answer to a heartbeat, but a hung or full disk may refuse for hours. */
#define REFUSED_PAUSE_MS  1000
#define HELD_BYTES        4096 /* enough for an hour */
#define DRIPS_PER_TIMEOUT 5

struct snapshot_out {
    struct peer *peer; /* NULL: given up, and only waited for by a worker */
    struct peer_conn *conn;
    size_t url_at;
    struct peer_snapshot_body body;
    struct raft_message *message; /* until its head is sent */
    uint64_t index;
    uint64_t bytes; /* of the state, sent */
    uint64_t begin_ns;

    struct io_job job;
    bool reading; /* the job is with a worker */
    bool as_stream;
    bool read_all;
    struct buf chunk;
    err read_error;
    struct io_pace pace;
    bool pausing;
    struct io_timer timer; /* until the next read, or the answer */
    struct buf held;
    struct io_timer drip;
};

static void notice(struct snapshot_out *self, enum peer_notice_kind kind, err why,
                   const char *detail)
{
    peers_notice(self->peer->peers, &(struct peer_notice){.kind = kind,
                                                          .peer = self->peer->id,
                                                          .direction = PEER_SENDING,
                                                          .index = self->index,
                                                          .bytes = self->bytes,
                                                          .error = why,
                                                          .detail = detail});
}

static void out_free(struct snapshot_out *self)
{
    self->body.free(self->body.ctx);
    raft_message_free(self->message);
    buf_done(&self->chunk);
    buf_done(&self->held);
    free(self);
}

/* Detaches the transfer from its peer. If a worker is using it, it is freed later. */
static void leave(struct snapshot_out *self, bool arrived)
{
    struct peer *peer = self->peer;
    peer_snapshot_metrics_end(&peer->metrics->snapshots_out, arrived,
                              clock_mono_ns() - self->begin_ns);
    io_loop_timer_stop(peer->peers->loop, &self->timer);
    io_loop_timer_stop(peer->peers->loop, &self->drip);
    peer_conn_close(TAKE(self->conn));
    peer->peers->snapshot_count--;
    peer->snapshot = NULL;
    self->peer = NULL;
    if (!self->reading)
        out_free(self);
}

static void end(struct snapshot_out *self, err why, const char *detail)
{
    struct peer *peer = self->peer;
    notice(self, err_ok(why) ? PEER_NOTICE_SNAPSHOT_SENT : PEER_NOTICE_SNAPSHOT_NOT_SENT, why,
           detail);
    if (err_ok(why))
        peer->report_snapshot_sent = true;
    else if (err_is(self->read_error, ERR_CORRUPT))
        peer->report_unreadable = true;
    else
        peer->report_snapshot_failed = true;
    /* A receiver that refuses in the middle of the body closes, and its answer is often lost. */
    if (err_is(why, ERR_REFUSED) || err_is(why, ERR_CLOSED))
        peer->snapshot_after_ms = io_loop_now_ms(peer->peers->loop) + REFUSED_PAUSE_MS;
    peers_reports_later(peer->peers);
    leave(self, err_ok(why));
}

void snapshot_out_cancel(struct peer *peer)
{
    if (peer->snapshot)
        leave(peer->snapshot, false);
}

void snapshot_out_close_outdated(struct peer *peer)
{
    if (peer->snapshot && peer_conn_is_outdated(peer, peer->snapshot->conn))
        end(peer->snapshot, ERR_UNREACHABLE, "the member's peer URL has changed");
}

/* ── Never silent ───────────────────────────────────────────────────────────────────────────── */

static void send_held(struct snapshot_out *self, size_t count)
{
    struct peers *peers = self->peer->peers;
    if (count) {
        peer_conn_send(self->conn, bytes_of(self->held.data, count));
        buf_consume(&self->held, count);
    }
    io_loop_timer_after(peers->loop, &self->drip, peers->read_timeout_ms / DRIPS_PER_TIMEOUT);
}

static void drip_fired(void *ctx)
{
    struct snapshot_out *self = ctx;
    if (self->held.len)
        send_held(self, peer_conn_has_space(self->conn) ? 1 : 0);
}

static void send_all_but_held(struct snapshot_out *self, struct bytes ready)
{
    if (ready.len == 0)
        return;
    size_t count = ready.len > HELD_BYTES ? ready.len - HELD_BYTES : 0;
    send_held(self, self->held.len);
    if (count)
        peer_conn_send(self->conn, bytes_of(ready.data, count));
    CHECK(err_ok(buf_append(&self->held, bytes_skip(ready, count))));
}

/* ── The moment ─────────────────────────────────────────────────────────────────────────────── */

static struct raft_snapshot *snapshot_of(struct snapshot_out *self)
{
    return (struct raft_snapshot *)(uintptr_t)self->message->snapshot; /* our own copy */
}

static void open_work(struct io_job *job)
{
    struct snapshot_out *self = LIST_ENTRY(job, struct snapshot_out, job);
    self->read_error = self->body.open(self->body.ctx, self->as_stream, snapshot_of(self));
}

static err head_send(struct snapshot_out *self)
{
    uint8_t length[8];
    struct buf head AUTO(buf_done);
    buf_init(&head, POST_BYTES_MAX);
    bytes_put_be64(length, raft_codec_message_size(self->message));
    TRY(buf_append(&head, bytes_of(length, sizeof(length))));
    TRY(raft_codec_message_encode(self->message, &head));
    send_all_but_held(self, buf_bytes(&head));
    raft_message_free(TAKE(self->message));
    return OK;
}

/* ── Reading and sending ────────────────────────────────────────────────────────────────────── */

static void read_work(struct io_job *job)
{
    struct snapshot_out *self = LIST_ENTRY(job, struct snapshot_out, job);
    io_pace_begin(&self->pace);
    bool last = false;
    buf_clear(&self->chunk);
    self->read_error = self->body.read(self->body.ctx, SNAPSHOT_CHUNK_BYTES, &self->chunk, &last);
    self->read_all = last;
    io_pace_end(&self->pace);
}

static void read_done(struct io_job *job);

static void post(struct snapshot_out *self, void (*work)(struct io_job *),
                 void (*done)(struct io_job *))
{
    self->reading = true;
    self->job = (struct io_job){.work = work, .done = done, .loop = self->peer->peers->loop};
    io_workers_post(self->peer->peers->bulk, &self->job);
}

static void read_next(struct snapshot_out *self)
{
    if (self->message || self->reading || self->pausing || self->read_all ||
        !peer_conn_has_space(self->conn))
        return;
    post(self, read_work, read_done);
}

static void open_done(struct io_job *job)
{
    struct snapshot_out *self = LIST_ENTRY(job, struct snapshot_out, job);
    self->reading = false;
    if (!self->peer) {
        out_free(self);
        return;
    }
    err e = self->read_error;
    if (err_ok(e)) {
        self->index = self->message->snapshot->index;
        notice(self, PEER_NOTICE_SNAPSHOT_SENDING, OK, NULL);
        e = head_send(self);
    }
    if (e.code)
        end(self, e,
            err_is(e, ERR_LIMIT) ? "etcd's v2 store is too large for one message; delete v2 keys"
                                 : "the state cannot be read");
    else
        read_next(self);
}

static void timer_fired(void *ctx)
{
    struct snapshot_out *self = ctx;
    self->pausing = false;
    if (self->read_all)
        end(self, ERR_TIMED_OUT, NULL);
    else
        read_next(self);
}

static void read_done(struct io_job *job)
{
    struct snapshot_out *self = LIST_ENTRY(job, struct snapshot_out, job);
    self->reading = false;
    if (!self->peer) {
        out_free(self);
        return;
    }
    if (self->read_error.code) {
        end(self, self->read_error, "the state cannot be read");
        return;
    }
    struct io_loop *loop = self->peer->peers->loop;
    self->bytes += self->chunk.len;
    send_all_but_held(self, buf_bytes(&self->chunk));
    if (self->read_all) {
        send_held(self, self->held.len);
        peer_conn_send_end(self->conn);
        io_loop_timer_after(loop, &self->timer, ANSWER_TIMEOUT_MS);
        return;
    }
    uint64_t rest_ms = io_pace_rest_ms(&self->pace);
    if (rest_ms) {
        self->pausing = true;
        io_loop_timer_after(loop, &self->timer, rest_ms);
    } else {
        read_next(self);
    }
}

/* ── The connection ─────────────────────────────────────────────────────────────────────────── */

static void on_opened(void *ctx, struct peer_conn *conn)
{
    struct snapshot_out *self = ctx;
    struct http_header headers[REQUEST_HEADERS_MAX];
    err e =
        peer_conn_fetch(conn, &(struct http_fetch_start){
                                  .method = BYTES_LIT("POST"),
                                  .target = BYTES_LIT("/raft/snapshot"),
                                  .headers = headers,
                                  .header_count = peer_request_headers(
                                      self->peer->peers, NULL, "application/octet-stream", headers),
                                  .body_length = HTTP_LENGTH_UNKNOWN,
                                  .timeout_ms = UINT64_MAX});
    CHECK(err_ok(e)); /* it has just been opened */
    self->as_stream = self->peer->takes_stream;
    post(self, open_work, open_done);
}

static void on_writable(void *ctx, struct peer_conn *conn)
{
    read_next(ctx);
}

static void on_fetched(void *ctx, struct peer_conn *conn, err result)
{
    struct snapshot_out *self = ctx;
    struct peer *peer = self->peer;
    unsigned status = peer_conn_status(conn);
    if (!err_ok(result)) {
        end(self, result, NULL);
        return;
    }
    if (status / 100 == 2 && self->read_all) {
        peer_works(peer);
        end(self, OK, NULL);
        return;
    }
    uint64_t theirs = 0;
    (void)id_parse(peer_conn_header(conn, "X-Etcd-Cluster-ID"), &theirs);
    peer_refused(peer, "snapshot", status, peer_conn_body(conn), theirs);
    end(self, ERR_REFUSED, NULL);
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct snapshot_out *self = ctx;
    self->conn = NULL;
    peer_url_failed(self->peer, self->url_at);
    end(self, why, NULL);
}

static const struct peer_conn_owner owner = {
    .opened = on_opened, .writable = on_writable, .fetched = on_fetched, .closed = on_closed};

/* ── All together ───────────────────────────────────────────────────────────────────────────── */

static bool may_begin(const struct peers *self, const struct peer *peer)
{
    return peer && !peer->snapshot && self->bulk && !self->shut_down &&
           self->snapshot_count < SNAPSHOTS_MAX &&
           io_loop_now_ms(self->loop) >= peer->snapshot_after_ms;
}

void peers_send_snapshot(struct peers *self, const struct raft_message *message,
                         const struct peer_snapshot_body *body)
{
    CHECK(message->type == RAFT_MSG_SNAP && message->snapshot);
    struct peer *peer = peers_find(self, message->to);
    if (!may_begin(self, peer)) {
        body->free(body->ctx);
        if (peer) {
            peer->report_snapshot_failed = true;
            peers_reports_later(self);
        }
        return;
    }
    struct snapshot_out *out = calloc(1, sizeof(*out));
    CHECK(out);
    out->peer = peer;
    out->body = *body;
    out->message = raft_message_copy(message);
    out->index = message->snapshot->index;
    buf_init(&out->chunk, 0);
    io_timer_init(&out->timer, timer_fired, out);
    io_timer_init(&out->drip, drip_fired, out);
    peer->snapshot = out;
    out->begin_ns = clock_mono_ns();
    peer_snapshot_metrics_begin(&peer->metrics->snapshots_out);
    self->snapshot_count++;
    out->conn = peer_dial_for_long(peer, &out->url_at, &owner, out);
    if (!out->conn)
        end(out, ERR_UNREACHABLE, NULL);
}
