/* Receives raft messages. Each stream is one GET whose response never ends.
 *
 *     WAITING ─ timer or kick ─> DIALLING ─> ASKED ─ 200 ─> OPEN
 *        ▲                          │          │ other        │
 *        └──────────────────────────┴──────────┴──────────────┘ cut, timeout, malformed
 *
 * In WAITING, `conn` is NULL. The first redial comes after 100 ms, and the delay doubles up to 500
 * ms. A peer that asks for our streams is evidently alive, and is dialled at once.
 *
 * If an open stream ends, a few quick redials come first, to learn whether the peer's process has
 * ended. One would not do: a process that ends may close its listener after its connections. */
#include "peer/peers_internal.h"

#include "base/check.h"

#include <stdio.h>

#define REDIAL_MS         100
#define REDIAL_MS_MAX     500
#define QUICK_DIALS       6u /* after 0, 1, 3, … 31 ms */
#define REFUSAL_BYTES_MAX 1024
#define STREAM_PATH_BYTES 64

static void dial_now(struct stream_in *self);

static void wait_to_dial(struct stream_in *self)
{
    struct peers *peers = self->peer->peers;
    if (peers->shut_down)
        return;
    if (self->quick_dials) {
        io_loop_timer_after(peers->loop, &self->timer,
                            (1u << (QUICK_DIALS - self->quick_dials)) - 1);
        self->quick_dials--;
        return;
    }
    self->failures++;
    uint64_t delay_ms = REDIAL_MS;
    for (unsigned i = 2; i < self->failures && delay_ms < REDIAL_MS_MAX; i++)
        delay_ms *= 2;
    io_loop_timer_after(peers->loop, &self->timer,
                        delay_ms < REDIAL_MS_MAX ? delay_ms : REDIAL_MS_MAX);
}

/* Whatever it was doing is over. */
static void go_down(struct stream_in *self, err why)
{
    struct peer *peer = self->peer;
    bool was_open = self->open;
    peer_conn_close(TAKE(self->conn));
    self->open = false;
    if (was_open) {
        peers_notice(peer->peers, &(struct peer_notice){.kind = PEER_NOTICE_STREAM_DOWN,
                                                        .peer = peer->id,
                                                        .direction = PEER_RECEIVING,
                                                        .way = peer_way_text(self->way),
                                                        .since_ms = self->since_ms,
                                                        .error = why});
        peer_update_active(peer, PEER_RECEIVING, why);
        peer_close_outdated(peer);
        /* A peer that ends every stream at once must not keep us dialling without a pause. */
        bool lasted = io_loop_now_ms(peer->peers->loop) >= self->since_ms + REDIAL_MS;
        self->quick_dials = lasted ? QUICK_DIALS : 0;
    } else {
        peer_url_failed(peer, self->url_at);
    }
    wait_to_dial(self);
}

static void on_message(void *ctx, const struct raft_message *message, size_t frame_bytes)
{
    struct stream_in *self = ctx;
    metric_add(&self->peer->metrics->received, (int64_t)frame_bytes);
    peers_step(self->peer->peers, self->peer, message);
}

static void on_opened(void *ctx, struct peer_conn *conn)
{
    struct stream_in *self = ctx;
    struct peer *peer = self->peer;
    struct http_header headers[REQUEST_HEADERS_MAX];
    char path[STREAM_PATH_BYTES];
    snprintf(path, sizeof(path), "/raft/stream/%s/%s", peer_way_text(self->way),
             peer->peers->id_text);
    err e = peer_conn_fetch(
        conn, &(struct http_fetch_start){
                  .method = BYTES_LIT("GET"),
                  .target = bytes_str(path),
                  .headers = headers,
                  .header_count = peer_request_headers(peer->peers, peer->id_text, NULL, headers),
                  .timeout_ms = UINT64_MAX});
    CHECK(err_ok(e)); /* it has just been opened */
}

static void note_rejection(struct stream_in *self)
{
    self->peer->rejected_ms = io_loop_now_ms(self->peer->peers->loop);
}

static void on_response(void *ctx, struct peer_conn *conn, unsigned status)
{
    struct stream_in *self = ctx;
    struct peer *peer = self->peer;
    buf_clear(&self->answer);
    self->theirs = 0;
    (void)id_parse(peer_conn_header(conn, "X-Etcd-Cluster-ID"), &self->theirs);
    if (self->theirs == peer->peers->cluster_id && peer_answer_is_foreign(peer, conn)) {
        note_rejection(self);
        go_down(self, ERR_MISMATCH);
        return;
    }
    if (status != 200)
        return; /* its text comes first */
    if (self->theirs != peer->peers->cluster_id) {
        peer_refused(peer, peer_way_text(self->way), 412, BYTES_LIT("cluster ID mismatch"),
                     self->theirs);
        note_rejection(self);
        go_down(self, ERR_MISMATCH);
        return;
    }
    stream_decoder_free(self->decoder);
    self->decoder =
        stream_decoder_new(&(struct stream_decoder_config){.way = self->way,
                                                           .local = peer->peers->member_id,
                                                           .remote = peer->id,
                                                           .message = on_message,
                                                           .ctx = self});
    self->open = true;
    self->open_url = *peer_conn_url(conn);
    if (self->way == PEER_WAY_MESSAGE)
        peer->url_change.is_displaced = peer->url_change.has_answered = false;
    peer->is_gone = peer->report_gone = false;
    self->failures = 0;
    self->since_ms = io_loop_now_ms(peer->peers->loop);
    peers_notice(peer->peers, &(struct peer_notice){.kind = PEER_NOTICE_STREAM_UP,
                                                    .peer = peer->id,
                                                    .direction = PEER_RECEIVING,
                                                    .way = peer_way_text(self->way)});
    peer_works(peer);
    peer_update_active(peer, PEER_RECEIVING, OK);
    probe_kick(&peer->probe);
}

static void on_body(void *ctx, struct peer_conn *conn, struct bytes piece)
{
    struct stream_in *self = ctx;
    struct peer *peer = self->peer;
    if (self->conn != conn)
        return;
    if (!self->open) {
        (void)buf_append(&self->answer, piece); /* longer than any refusal: cut */
        return;
    }
    if (peer->has_other_history) { /* the two have parted since the stream was opened */
        go_down(self, ERR_MISMATCH);
        return;
    }
    err e = stream_decoder_feed(self->decoder, piece);
    if (err_ok(e))
        return;
    metric_add(&peer->metrics->received_failures, 1);
    peers_notice(peer->peers, &(struct peer_notice){.kind = PEER_NOTICE_MALFORMED,
                                                    .peer = peer->id,
                                                    .direction = PEER_RECEIVING,
                                                    .way = peer_way_text(self->way),
                                                    .error = e});
    go_down(self, e);
}

static void on_fetched(void *ctx, struct peer_conn *conn, err result)
{
    struct stream_in *self = ctx;
    if (self->conn != conn)
        return;
    unsigned status = peer_conn_status(conn);
    if (!self->open && status && status != 200)
        peer_refused(self->peer, peer_way_text(self->way), status, buf_bytes(&self->answer),
                     self->theirs);
    if (self->open)
        metric_add(&self->peer->metrics->received_failures, 1);
    else if (peer_conn_is_rejected(conn) || (status >= 400 && status < 500))
        note_rejection(self);
    else if (!status && peer_conn_url(conn)->is_secure)
        self->peer->hung_up_ms = io_loop_now_ms(self->peer->peers->loop);
    go_down(self, err_ok(result) ? ERR_CLOSED : result);
}

/* True for the URL that carried the stream, and for the one that has taken its place. */
static bool has_worked(const struct stream_in *self, const struct peer_url *url)
{
    const struct url_change *change = &self->peer->url_change;
    return self->since_ms && (peer_url_equal(url, &self->open_url) ||
                              (change->has_answered && peer_url_equal(url, &change->answered_url)));
}

/* A refusal counts only at a URL that has worked. The other stream must have ended too, or the
 * messages that it still holds would arrive after the report. */
static void note_refusal(struct stream_in *self, const struct peer_url *url)
{
    struct peer *peer = self->peer;
    if (!has_worked(self, url))
        return;
    self->quick_dials = 0;
    if (peer->is_gone || peer->in[PEER_WAY_MESSAGE].open || peer->in[PEER_WAY_APPEND].open)
        return;
    peer->is_gone = peer->report_gone = true;
    peers_reports_later(peer->peers);
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct stream_in *self = ctx;
    if (self->conn != conn)
        return;
    self->conn = NULL;
    if (peer_conn_is_rejected(conn))
        note_rejection(self);
    if (err_is(why, ERR_REFUSED))
        note_refusal(self, peer_conn_url(conn));
    peer_failed(self->peer, peer_way_text(self->way), why);
    go_down(self, why);
}

static const struct peer_conn_owner owner = {.opened = on_opened,
                                             .response = on_response,
                                             .body = on_body,
                                             .fetched = on_fetched,
                                             .closed = on_closed};

static void dial_now(struct stream_in *self)
{
    if (self->conn || self->peer->peers->shut_down)
        return;
    io_loop_timer_stop(self->peer->peers->loop, &self->timer);
    self->conn = peer_dial(self->peer, &self->url_at, &owner, self);
}

static void fire(void *ctx)
{
    dial_now(ctx);
}

void stream_in_kick(struct stream_in *self)
{
    if (self->conn)
        return;
    self->failures = 0;
    dial_now(self);
}

void stream_in_init(struct stream_in *self, struct peer *peer, enum peer_way way)
{
    self->peer = peer;
    self->way = way;
    buf_init(&self->answer, REFUSAL_BYTES_MAX);
    io_timer_init(&self->timer, fire, self);
    dial_now(self);
}

void stream_in_redial(struct stream_in *self)
{
    if (self->open)
        go_down(self, ERR_CLOSED);
    peer_conn_close(TAKE(self->conn));
    stream_in_kick(self);
}

void stream_in_done(struct stream_in *self)
{
    io_loop_timer_stop(self->peer->peers->loop, &self->timer);
    peer_conn_close(TAKE(self->conn));
    self->open = false;
    stream_decoder_free(self->decoder);
    buf_done(&self->answer);
}
