/* Routes the requests that arrive at the peer port.
 *
 *     POST /raft                    one message             204
 *     GET  /raft/stream/WAY/FROM    a stream of ours        200 and no end
 *     POST /raft/snapshot           a message and a state   snapshot_in.c
 *     ANY  /raft/probing            are you there           200
 *     POST /leases, /leases/internal  leases.c
 *     other                         pages.c
 *
 * Checks run in etcd's order: method, version, cluster, sender. The statuses 403 and 410 tell a
 * member that it is removed, which stops it. They are therefore sent only if the cluster id matches
 * and the applied membership lists the member as removed. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/time_text.h"
#include "wire/json_writer.h"

#include <stdio.h>
#include <stdlib.h>

/* A post that is arriving. */
struct incoming {
    struct serving serving;
    struct list node; /* peers.incoming */
    struct peers *peers;
    struct http_exchange *exchange;
    struct message_collector *collector;
    uint64_t from; /* X-Server-From; 0: not sent */
    uint64_t last_ms;
    size_t bytes;
};

static struct peers *peers_of(void *conn)
{
    return peer_conn_net(conn)->ctx;
}

static bool was_removed(struct peers *self, uint64_t id)
{
    return membership_was_removed(self->handler.view(self->ctx)->members, id);
}

/* ---- POST /raft ------------------------------------------------------------------------- */

static void incoming_free(struct incoming *self)
{
    self->peers->incoming_bytes -= self->bytes;
    list_remove(&self->node);
    message_collector_free(self->collector);
    free(self);
}

static void post_begin(struct peers *self, struct http_exchange *exchange)
{
    if (!peer_serve_admits(self, exchange, "POST"))
        return;
    struct incoming *post = calloc(1, sizeof(*post));
    CHECK(post);
    post->serving.is_post = true;
    post->peers = self;
    post->exchange = exchange;
    post->collector = message_collector_new(POST_BYTES_MAX);
    post->last_ms = io_loop_now_ms(self->loop);
    list_push(&self->incoming, &post->node);
    (void)id_parse(http_exchange_header(exchange, "X-Server-From"), &post->from);
    if (!was_removed(self, post->from))
        peers_learn_remote(self, post->from, http_exchange_header(exchange, "X-PeerURLs"));
    http_exchange_stream_body(exchange);
    http_exchange_set_data(exchange, post);
}

static void post_body(struct incoming *self, struct bytes piece)
{
    struct peers *peers = self->peers;
    if (http_exchange_over(self->exchange))
        return;
    self->last_ms = io_loop_now_ms(peers->loop);
    if (peers->incoming_bytes + piece.len > POST_HELD_BYTES_MAX) {
        peer_serve_text(peers, self->exchange, 503, "too many raft messages are arriving at once");
        return;
    }
    if (!err_ok(message_collector_feed(self->collector, piece))) {
        peer_serve_text(peers, self->exchange, 400, "error reading raft message");
        return;
    }
    self->bytes += piece.len;
    peers->incoming_bytes += piece.len;
}

static void post_end(struct incoming *self)
{
    struct peers *peers = self->peers;
    struct http_exchange *exchange = self->exchange;
    const struct raft_message *message;
    if (http_exchange_over(exchange))
        return;
    struct peer *from = peers_find_any(peers, self->from);
    err e = message_collector_end(self->collector, &message);
    if (!err_ok(e)) {
        if (from && from->metrics)
            metric_add(&from->metrics->received_failures, 1);
        peers_notice(peers, &(struct peer_notice){.kind = PEER_NOTICE_MALFORMED,
                                                  .peer = self->from,
                                                  .direction = PEER_RECEIVING,
                                                  .way = "pipeline",
                                                  .error = e});
        peer_serve_text(peers, exchange, 400, "error unmarshalling raft message");
        return;
    }
    if (message->to != peers->member_id) {
        /* etcd answers 403 here, which makes the sender believe that it was removed. */
        peer_serve_text(peers, exchange, 412, "to field mismatch");
        return;
    }
    if (was_removed(peers, message->from) || was_removed(peers, self->from)) {
        peer_say_refused(peers, self->from, "it is removed from the cluster");
        peer_serve_removed(peers, exchange);
        return;
    }
    if (!from) {
        peer_say_refused(peers, self->from, "the message's sender is not in the member list");
        peer_serve_text(peers, exchange, 404, "error sender not found");
        return;
    }
    if (message->type == RAFT_MSG_SNAP) {
        peer_serve_text(peers, exchange, 400, "a snapshot comes by a way of its own");
        return;
    }
    if (from->metrics)
        metric_add(&from->metrics->received, (int64_t)self->bytes);
    peers_step(peers, from, message);
    http_response_begin(
        exchange, 204,
        &(struct http_header){BYTES_LIT("X-Etcd-Cluster-ID"), bytes_str(peers->cluster_text)}, 1,
        0);
    http_response_end(exchange);
}

void peer_serve_sweep(struct peers *self)
{
    uint64_t now_ms = io_loop_now_ms(self->loop);
    LIST_FOREACH (node, &self->incoming) {
        struct incoming *post = LIST_ENTRY(node, struct incoming, node);
        if (now_ms - post->last_ms > 2 * self->read_timeout_ms)
            http_exchange_abort(post->exchange);
    }
}

/* ---- GET /raft/stream ------------------------------------------------------------------- */

static bool take_prefix(struct bytes *at, const char *prefix)
{
    if (!bytes_has_prefix(*at, bytes_str(prefix)))
        return false;
    *at = bytes_skip(*at, strlen(prefix));
    return true;
}

/* rest: what follows /raft/stream/. */
static void stream_begin(struct peers *self, struct http_exchange *exchange, struct bytes rest)
{
    if (!peer_serve_admits(self, exchange, "GET"))
        return;
    enum peer_way way;
    if (take_prefix(&rest, "msgapp/"))
        way = PEER_WAY_APPEND;
    else if (take_prefix(&rest, "message/"))
        way = PEER_WAY_MESSAGE;
    else {
        peer_serve_text(self, exchange, 404, "invalid path");
        return;
    }
    uint64_t from;
    if (!err_ok(id_parse(rest, &from))) {
        peer_serve_text(self, exchange, 404, "invalid from");
        return;
    }
    if (was_removed(self, from)) {
        peer_say_refused(self, from, "it is removed from the cluster");
        peer_serve_gone(self, exchange);
        return;
    }
    struct peer *peer = peers_find(self, from);
    if (!peer) {
        /* The sender may be a new member whose addition we have not applied yet. */
        peer_say_refused(self, from,
                         from == self->member_id ? "it says that it is this member"
                                                 : "the stream's sender is not in the member list");
        peers_learn_remote(self, from, http_exchange_header(exchange, "X-PeerURLs"));
        peer_serve_text(self, exchange, 404, "error sender not found");
        return;
    }
    if (!bytes_equal(http_exchange_header(exchange, "X-Raft-To"), bytes_str(self->id_text))) {
        peers_notice(self, &(struct peer_notice){
                               .kind = PEER_NOTICE_ID_MISMATCH,
                               .peer = from,
                               .direction = PEER_SENDING,
                               .detail = "the peer expects another member ID at this URL"});
        peer_serve_text(self, exchange, 412, "to field mismatch");
        return;
    }
    stream_out_attach(&peer->out[way], exchange);
    for (unsigned i = 0; i < PEER_WAYS; i++)
        stream_in_kick(&peer->in[i]);
}

/* ---- Events ----------------------------------------------------------------------------- */

static struct bytes path_of(const struct http_exchange *exchange)
{
    struct bytes target = http_exchange_target(exchange);
    const uint8_t *query = target.len ? memchr(target.data, '?', target.len) : NULL;
    return query ? bytes_of(target.data, (size_t)(query - target.data)) : target;
}

static bool answered_at_head(struct bytes path)
{
    return bytes_equal(path, BYTES_LIT("/raft")) ||
           bytes_equal(path, BYTES_LIT("/raft/snapshot")) ||
           bytes_has_prefix(path, BYTES_LIT("/raft/stream/"));
}

/* No member sends this header. conns/web_guard.h would let the port's own origin pass, which a page
 * gains by DNS rebinding; here it could then send raft's messages. */
static bool is_from_web_page(const struct http_exchange *exchange)
{
    return http_exchange_header(exchange, "origin").data != NULL;
}

static void http_begin(void *ctx, struct http_exchange *exchange)
{
    struct peers *self = peers_of(ctx);
    struct bytes path = path_of(exchange);
    if (is_from_web_page(exchange))
        http_response(exchange, 403, TEXT_PLAIN, BYTES_LIT("the peer port serves no web page\n"));
    else if (bytes_equal(path, BYTES_LIT("/raft")))
        post_begin(self, exchange);
    else if (take_prefix(&path, "/raft/stream/"))
        stream_begin(self, exchange, path);
    else if (bytes_equal(path, BYTES_LIT("/raft/snapshot")))
        snapshot_in_begin(self, exchange);
}

static void serve_probe(struct peers *self, struct http_exchange *exchange)
{
    char now[TIME_TEXT_BYTES];
    (void)peer_request_is_foreign(self, exchange); /* so both sides compare their histories */
    time_text_format(clock_wall_ns(), now);
    AUTO(buf_done) struct buf body = {0};
    struct json_writer json = json_writer_of(&body);
    json_begin_object(&json, NULL);
    json_put_bool(&json, "OK", true);
    json_put_text(&json, "Now", now);
    json_end_object(&json);
    CHECK(err_ok(json_end_line(&json)));
    peer_serve_body_at(self, exchange, self->handler.view(self->ctx)->applied_index, TEXT_PLAIN,
                       buf_bytes(&body));
}

static void http_request(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    struct peers *self = peers_of(ctx);
    struct bytes path = path_of(exchange);
    if (answered_at_head(path) || is_from_web_page(exchange))
        return;
    if (bytes_equal(path, BYTES_LIT("/raft/probing")))
        serve_probe(self, exchange);
    else if (!peer_leases_serve(self, exchange, path, body) &&
             !peer_questions_serve(self, ctx, exchange, path) &&
             !peer_claims_serve(self, ctx, exchange, path) &&
             !peer_hashes_serve(self, exchange, path, body))
        peer_pages_serve(self, exchange, path);
}

static void http_body(void *ctx, struct http_exchange *exchange, struct bytes piece)
{
    struct serving *serving = http_exchange_data(exchange);
    if (serving && serving->is_post)
        post_body((struct incoming *)(void *)serving, piece);
    else if (serving && serving->is_snapshot)
        snapshot_in_body(serving, piece);
}

static void http_body_end(void *ctx, struct http_exchange *exchange)
{
    struct serving *serving = http_exchange_data(exchange);
    if (serving && serving->is_post)
        post_end((struct incoming *)(void *)serving);
    else if (serving && serving->is_snapshot)
        snapshot_in_body_end(serving);
}

static void http_closed(void *ctx, struct http_exchange *exchange, bool complete)
{
    struct serving *serving = http_exchange_data(exchange);
    http_exchange_set_data(exchange, NULL);
    if (!serving)
        return;
    if (serving->is_post)
        incoming_free((struct incoming *)(void *)serving);
    else if (serving->is_snapshot)
        snapshot_in_closed(serving);
    else if (serving->is_kept)
        served_left(serving);
    else
        stream_out_detach((struct stream_out *)(void *)serving, ERR_CLOSED);
}

const struct rpc_handler peer_serve_handler = {
    .conn_active = peer_conn_active,
    .http_begin = http_begin,
    .http_request = http_request,
    .http_body = http_body,
    .http_body_end = http_body_end,
    .http_closed = http_closed,
};
