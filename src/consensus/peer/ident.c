#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/number.h"
#include "state/default_bump.h"

/* "3.7.1", "3.6.0-rc.2", "3.5": what follows the minor number says nothing about the protocol. */
err peer_cluster_version_parse(struct bytes text, struct cluster_version *ret_version)
{
    uint64_t major, minor;
    if (!number_take(&text, 10, UINT16_MAX, &major) || !bytes_has_prefix(text, BYTES_LIT(".")))
        return ERR_SYNTAX;
    text = bytes_skip(text, 1);
    if (!number_take(&text, 10, UINT16_MAX, &minor))
        return ERR_SYNTAX;
    *ret_version = (struct cluster_version){(uint16_t)major, (uint16_t)minor};
    return OK;
}

struct http_header peer_history_header(struct peers *self)
{
    if (self->handler.history)
        history_format(self->handler.history(self->ctx), self->history_text);
    return (struct http_header){BYTES_LIT(HISTORY_HEADER), bytes_str(self->history_text)};
}

size_t peer_request_headers(struct peers *self, const char *to, const char *content_type,
                            struct http_header ret_headers[REQUEST_HEADERS_MAX])
{
    size_t n = 0;
    ret_headers[n++] = (struct http_header){BYTES_LIT("X-Server-From"), bytes_str(self->id_text)};
    ret_headers[n++] =
        (struct http_header){BYTES_LIT("X-Server-Version"), bytes_str(self->server_version_text)};
    ret_headers[n++] =
        (struct http_header){BYTES_LIT("X-Min-Cluster-Version"), bytes_str(self->min_version_text)};
    ret_headers[n++] =
        (struct http_header){BYTES_LIT("X-Etcd-Cluster-ID"), bytes_str(self->cluster_text)};
    ret_headers[n++] = (struct http_header){BYTES_LIT("X-PeerURLs"), bytes_str(self->urls_text)};
    ret_headers[n++] = (struct http_header){BYTES_LIT(ORIGIN_HEADER), bytes_str(self->origin_text)};
    ret_headers[n++] = peer_history_header(self);
    ret_headers[n++] = (struct http_header){BYTES_LIT(SNAPSHOT_HEADER), BYTES_LIT(SNAPSHOT_STREAM)};
    if (to)
        ret_headers[n++] = (struct http_header){BYTES_LIT("X-Raft-To"), bytes_str(to)};
    if (content_type)
        ret_headers[n++] = (struct http_header){BYTES_LIT("Content-Type"), bytes_str(content_type)};
    CHECK(n <= REQUEST_HEADERS_MAX);
    return n;
}

/* A missing header means 2.0.0, which sent none. */
static err header_version(const struct http_exchange *exchange, const char *name,
                          struct cluster_version *ret_version)
{
    struct bytes text = http_exchange_header(exchange, name);
    if (!text.data) {
        *ret_version = (struct cluster_version){.major = 2};
        return OK;
    }
    return peer_cluster_version_parse(text, ret_version);
}

/* What a peer of our cluster ID says of itself. */
struct introduction {
    uint64_t id;
    struct bytes urls, origin, history, snapshot;
    bool is_answer;
};

/* Only the process at a member's URLs speaks for that member. A host that was left running after a
 * restore calls under the same ID, and must not break the streams of its successor. */
static void note_comparison(struct peers *self, struct introduction said, bool differs)
{
    struct peer *peer = peers_find(self, said.id);
    if (peer && !differs) {
        peer->takes_stream = bytes_equal(said.snapshot, BYTES_LIT(SNAPSHOT_STREAM));
        peer->has_passed = true;
    }
    if (peer && said.is_answer) {
        peer->has_other_history = differs;
        metric_set(&peer->metrics->other_history, differs);
    } else if (peer && differs && !peer->has_other_history) {
        io_loop_timer_after(self->loop, &peer->probe.timer, 0);
    }
}

static bool history_differs(struct peers *self, struct introduction said,
                            const struct history *theirs)
{
    const struct history *ours = self->handler.history(self->ctx);
    struct origin their_origin = origin_parse(said.origin);
    return origin_is_restored_since(self->origin, ours, their_origin, theirs) ||
           origin_is_restored_since(their_origin, theirs, self->origin, ours) ||
           self->handler.history_differs(self->ctx, said.id, said.urls, theirs);
}

/* NULL if the peer may hold our data; else the text that refuses it. */
static const char *compare_data(struct peers *self, struct introduction said)
{
    struct history theirs = {0};
    (void)history_parse(said.history, &theirs); /* etcd tells none */
    struct origin their_origin = origin_parse(said.origin);
    theirs.has_unknown_origin = !their_origin.revision && !said.is_answer; /* some tell none */
    bool other_origin = origins_differ(self->origin, their_origin);
    bool other_history = self->handler.history && history_differs(self, said, &theirs);
    note_comparison(self, said, other_origin || other_history);
    if (other_origin) {
        peers_notice(self, &(struct peer_notice){.kind = PEER_NOTICE_ORIGIN_MISMATCH,
                                                 .peer = said.id,
                                                 .urls = said.urls,
                                                 .origin = self->origin,
                                                 .their_origin = their_origin});
        return "origin mismatch";
    }
    if (!other_history)
        return NULL;
    peers_notice(self, &(struct peer_notice){.kind = PEER_NOTICE_HISTORY_MISMATCH,
                                             .peer = said.id,
                                             .urls = said.urls,
                                             .history = self->handler.history(self->ctx),
                                             .their_history = &theirs});
    return "history mismatch";
}

static struct introduction introduction_of(const struct http_exchange *exchange)
{
    struct introduction said = {.urls = http_exchange_header(exchange, "X-PeerURLs"),
                                .origin = http_exchange_header(exchange, ORIGIN_HEADER),
                                .history = http_exchange_header(exchange, HISTORY_HEADER),
                                .snapshot = http_exchange_header(exchange, SNAPSHOT_HEADER)};
    (void)id_parse(http_exchange_header(exchange, "X-Server-From"), &said.id);
    return said;
}

static bool is_foreign(struct peers *self, struct bytes cluster, struct introduction said)
{
    return cluster.len &&
           (!bytes_equal(cluster, bytes_str(self->cluster_text)) || compare_data(self, said));
}

bool peer_request_is_foreign(struct peers *self, const struct http_exchange *exchange)
{
    return is_foreign(self, http_exchange_header(exchange, "X-Etcd-Cluster-ID"),
                      introduction_of(exchange));
}

/* The answer that opens a stream has no history, because the peer has checked ours. But an earlier
 * release does not know what a restore has recorded. */
static bool cannot_rely_on(struct peers *self, const struct peer_conn *conn)
{
    const struct history *ours = self->handler.history ? self->handler.history(self->ctx) : NULL;
    return ours && (ours->is_restored || ours->replaced_ids[0]) && peer_conn_status(conn) == 200 &&
           peer_conn_header(conn, SNAPSHOT_HEADER).len &&
           !peer_conn_header(conn, HISTORY_HEADER).len;
}

bool peer_answer_is_foreign(struct peer *self, const struct peer_conn *conn)
{
    if (cannot_rely_on(self->peers, conn))
        return !self->has_passed || self->has_other_history;
    return is_foreign(self->peers, peer_conn_header(conn, "X-Etcd-Cluster-ID"),
                      (struct introduction){.id = self->id,
                                            .urls = bytes_str(self->urls_text),
                                            .origin = peer_conn_header(conn, ORIGIN_HEADER),
                                            .history = peer_conn_header(conn, HISTORY_HEADER),
                                            .snapshot = peer_conn_header(conn, SNAPSHOT_HEADER),
                                            .is_answer = true});
}

bool peer_is_answering(struct peer *self, const struct peer_conn *answer)
{
    struct bytes member = peer_conn_header(answer, MEMBER_HEADER);
    /* A peer that takes a snapshot as a stream runs Coracle, which always names its cluster. */
    if (!peer_conn_header(answer, "X-Etcd-Cluster-ID").len)
        return !self->takes_stream;
    if (member.len && !bytes_equal(member, bytes_str(self->id_text)))
        return false;
    /* A copy of the member at a wrong URL must not end the streams from the member itself. */
    bool had_other_history = self->has_other_history;
    bool is_foreign = peer_answer_is_foreign(self, answer);
    self->has_other_history = had_other_history;
    metric_set(&self->metrics->other_history, had_other_history);
    return !is_foreign;
}

/* A restore with fewer members changes the cluster's ID, but keeps the member's. */
static void note_refusal(struct peers *self, const struct http_exchange *exchange)
{
    if (self->handler.caller_refused &&
        bytes_equal(http_exchange_header(exchange, "X-Raft-To"), bytes_str(self->id_text)))
        self->handler.caller_refused(self->ctx);
}

/* A new host with a wrong token has never had a leader, so no client can have written there. */
static bool may_have_served(const struct http_exchange *exchange)
{
    struct history theirs;
    return history_parse(http_exchange_header(exchange, HISTORY_HEADER), &theirs).code ||
           theirs.id || theirs.has_leader;
}

const char *peer_request_incompatible(struct peers *self, const struct http_exchange *exchange)
{
    struct cluster_version server;
    struct cluster_version min;
    bool readable = err_ok(header_version(exchange, "X-Server-Version", &server)) &&
                    err_ok(header_version(exchange, "X-Min-Cluster-Version", &min));
    uint64_t from = 0;
    (void)id_parse(http_exchange_header(exchange, "X-Server-From"), &from);
    struct peer *peer = peers_find(self, from);
    struct bytes urls = http_exchange_header(exchange, "X-PeerURLs");
    if (!readable || cluster_version_compare(server, self->min_version) < 0 ||
        cluster_version_compare(min, self->server_version) > 0) {
        if (!peer || !peer->version_said)
            peers_notice(self,
                         &(struct peer_notice){.kind = PEER_NOTICE_VERSION_MISMATCH,
                                               .peer = from,
                                               .direction = PEER_SENDING,
                                               .urls = urls,
                                               .detail = "refused a request for its version"});
        if (peer)
            peer->version_said = true;
        return "incompatible version";
    }
    struct bytes cluster = http_exchange_header(exchange, "X-Etcd-Cluster-ID");
    uint64_t theirs = 0;
    if (err_ok(id_parse(cluster, &theirs)) && theirs == self->cluster_id) {
        const char *refusal = compare_data(self, introduction_of(exchange));
        if (refusal)
            note_refusal(self, exchange);
        return refusal;
    }
    note_refusal(self, exchange);
    if (theirs && may_have_served(exchange))
        fitness_note_other_cluster(self, theirs, urls);
    if (!peer || !peer->cluster_said)
        peers_notice(self, &(struct peer_notice){.kind = PEER_NOTICE_CLUSTER_MISMATCH,
                                                 .peer = from,
                                                 .direction = PEER_SENDING,
                                                 .urls = urls,
                                                 .theirs = theirs});
    if (peer)
        peer->cluster_said = true;
    /* The caller may be a host that the restore has missed, with the only copy of the newest
     * writes. After etcd's text, it logs a line on which Bitnami's start script deletes its data.
     */
    return self->origin.revision > DEFAULT_BUMP ? RESTORED_CLUSTER_TEXT : "cluster ID mismatch";
}
