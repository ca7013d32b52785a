/* Sends messages by POST /raft while no stream is open. Four posters take messages from a queue,
 * each over its own reusable connection.
 *
 * If a post fails, the message is dropped and the loss is reported. Raft tolerates such
 * losses. A message that has waited longer than a post may take is dropped too. Otherwise a member
 * that was cut off would later receive requests that have long failed.
 *
 *     IDLE ─> has a post ─┬─ connection usable ─┬─> fetch ─> fetched ─> IDLE or next post
 *                         └─ dial ─> opened ────┘     └─ closed: the post is lost */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "raft/codec.h"

#include <stdlib.h>

#define POSTER_IDLE_MS 30000

static void poster_run(struct poster *self);

static void post_done(struct poster *self, err result)
{
    struct peer *peer = self->peer;
    peer->takes_posts = err_ok(result);
    peer_update_active(peer, PEER_SENDING, result);
    peer->post_bytes -= self->post->len;
    free(TAKE(self->post));
    self->idle_since_ms = io_loop_now_ms(peer->peers->loop);
}

static void post_lost(struct poster *self, err why)
{
    struct peer *peer = self->peer;
    if (peer->metrics)
        metric_add(&peer->metrics->sent_failures, 1);
    post_done(self, why);
    peer_report_loss(peer, NULL);
    peer_failed(peer, "pipeline", why);
}

static void send_post(struct poster *self)
{
    struct peer *peer = self->peer;
    struct peers *peers = peer->peers;
    struct http_header headers[REQUEST_HEADERS_MAX];
    err e = peer_conn_fetch(
        self->conn,
        &(struct http_fetch_start){
            .method = BYTES_LIT("POST"),
            .target = BYTES_LIT("/raft"),
            .headers = headers,
            .header_count = peer_request_headers(peers, NULL, "application/protobuf", headers),
            .body = bytes_of(self->post->data, self->post->len),
            .timeout_ms = peers->dial_timeout_ms + peers->read_timeout_ms});
    CHECK(err_ok(e)); /* only a usable connection comes here */
}

static void on_opened(void *ctx, struct peer_conn *conn)
{
    struct poster *self = ctx;
    poster_run(self);
}

static void on_fetched(void *ctx, struct peer_conn *conn, err result)
{
    struct poster *self = ctx;
    struct peer *peer = self->peer;
    unsigned status = peer_conn_status(conn);
    if (!self->post)
        return;
    if (err_ok(result) && status == 204) {
        post_done(self, OK);
        peer_works(peer);
    } else {
        uint64_t theirs = 0;
        (void)id_parse(peer_conn_header(conn, "X-Etcd-Cluster-ID"), &theirs);
        if (err_ok(result))
            peer_refused(peer, "pipeline", status, peer_conn_body(conn), theirs);
        post_lost(self, err_ok(result) ? ERR_REFUSED : result);
    }
    if (!err_ok(result) || !peer_conn_usable(conn)) {
        self->conn = NULL;
        peer_conn_close(conn);
    }
    poster_run(self);
}

static void on_closed(void *ctx, struct peer_conn *conn, err why)
{
    struct poster *self = ctx;
    if (self->conn != conn)
        return;
    self->conn = NULL;
    if (self->post) { /* else it was only kept for the next */
        peer_url_failed(self->peer, self->url_at);
        post_lost(self, why);
    }
    poster_run(self);
}

static const struct peer_conn_owner owner = {
    .opened = on_opened, .fetched = on_fetched, .closed = on_closed};

static void poster_run(struct poster *self)
{
    struct peer *peer = self->peer;
    uint64_t now_ms = io_loop_now_ms(peer->peers->loop);
    while (!self->post) {
        struct list *node = list_pop(&peer->posts);
        if (!node)
            return;
        peer->post_count--;
        self->post = LIST_ENTRY(node, struct peer_post, node);
        if (now_ms - self->post->since_ms > peer->peers->read_timeout_ms)
            post_lost(self, ERR_TIMEOUT);
    }
    if (!self->conn)
        self->conn = peer_dial(peer, &self->url_at, &owner, self);
    if (!self->conn)
        post_lost(self, ERR_UNREACHABLE);
    else if (peer_conn_usable(self->conn))
        send_post(self);
}

/* Prefers a poster that has a connection. */
static struct poster *find_idle(struct peer *peer)
{
    struct poster *found = NULL;
    for (unsigned i = 0; i < POSTERS; i++) {
        struct poster *poster = &peer->posters[i];
        if (!poster->post && (!found || (poster->conn && !found->conn)))
            found = poster;
    }
    return found;
}

bool pipeline_put(struct peer *peer, const struct raft_message *message)
{
    struct peers *peers = peer->peers;
    size_t len = raft_codec_message_size(message);
    if (peer->post_count >= POSTS_MAX || len > POST_BYTES_MAX ||
        peer->post_bytes + len > peers->queue_bytes_max)
        return false;
    struct buf encoded;
    buf_init(&encoded, 0);
    CHECK(err_ok(buf_reserve(&encoded, sizeof(struct peer_post) + len)));
    encoded.len = sizeof(struct peer_post);
    if (!err_ok(raft_codec_message_encode(message, &encoded))) {
        buf_done(&encoded);
        return false;
    }
    struct peer_post *post =
        (struct peer_post *)(void *)encoded.data; /* the buffer is its memory */
    post->len = encoded.len - sizeof(*post);
    post->since_ms = io_loop_now_ms(peers->loop);
    list_push(&peer->posts, &post->node);
    peer->post_count++;
    peer->post_bytes += post->len;
    peer->pipeline_full_said = false;
    if (peer->metrics)
        metric_add(&peer->metrics->sent, (int64_t)post->len);
    struct poster *idle = find_idle(peer);
    if (idle)
        poster_run(idle);
    return true;
}

void pipeline_sweep(struct peer *peer)
{
    uint64_t now_ms = io_loop_now_ms(peer->peers->loop);
    for (unsigned i = 0; i < POSTERS; i++) {
        struct poster *poster = &peer->posters[i];
        if (!poster->post && poster->conn && now_ms - poster->idle_since_ms > POSTER_IDLE_MS)
            peer_conn_close(TAKE(poster->conn));
    }
}

void pipeline_close_outdated(struct peer *peer)
{
    for (unsigned i = 0; i < POSTERS; i++) {
        struct poster *poster = &peer->posters[i];
        if (!peer_conn_is_outdated(peer, poster->conn))
            continue;
        peer_conn_close(TAKE(poster->conn));
        if (poster->post) /* it may have arrived, so it is not sent again */
            post_lost(poster, ERR_CLOSED);
        poster_run(poster);
    }
}

void pipeline_init(struct peer *peer)
{
    list_init(&peer->posts);
    for (unsigned i = 0; i < POSTERS; i++)
        peer->posters[i].peer = peer;
}

void pipeline_done(struct peer *peer)
{
    for (unsigned i = 0; i < POSTERS; i++) {
        struct poster *poster = &peer->posters[i];
        peer_conn_close(TAKE(poster->conn));
        free(TAKE(poster->post));
    }
    struct list *node;
    while ((node = list_pop(&peer->posts)))
        free(LIST_ENTRY(node, struct peer_post, node));
}
