/* One other member: dialling it, and reporting how the connection to it fares. */
#include "peer/peers_internal.h"
#include "peer/statistics.h"

/* A pause of the receiver's disk must not make gigabytes begin anew. etcd waits for ever. */
#define LONG_BODY_GRACE_MS 60000

static struct peer_conn *dial(struct peer *self, bool for_long, size_t *ret_url_at,
                              const struct peer_conn_owner *owner, void *ctx)
{
    struct peers *peers = self->peers;
    if (self->url_count == 0)
        return NULL;
    *ret_url_at = self->url_at;
    const struct peer_conn_dial how = {.url = &self->urls[self->url_at],
                                       .dial_timeout_ms = peers->dial_timeout_ms,
                                       .read_timeout_ms = for_long ? 0 : peers->read_timeout_ms,
                                       .stall_grace_ms = for_long ? LONG_BODY_GRACE_MS : 0,
                                       .owner = owner,
                                       .ctx = ctx};
    return peer_conn_dial(&peers->net, &how);
}

struct peer_conn *peer_dial(struct peer *self, size_t *ret_url_at,
                            const struct peer_conn_owner *owner, void *ctx)
{
    return dial(self, false, ret_url_at, owner, ctx);
}

struct peer_conn *peer_dial_for_long(struct peer *self, size_t *ret_url_at,
                                     const struct peer_conn_owner *owner, void *ctx)
{
    return dial(self, true, ret_url_at, owner, ctx);
}

void peer_url_failed(struct peer *self, size_t url_at)
{
    if (url_at == self->url_at && self->url_count)
        self->url_at = (self->url_at + 1) % self->url_count;
}

size_t peer_url_index(const struct peer *self, const struct peer_url *url)
{
    size_t at = 0;
    while (at < self->url_count && !peer_url_equal(&self->urls[at], url))
        at++;
    return at;
}

static bool is_listed(const struct peer *self, const struct peer_url *url)
{
    return peer_url_index(self, url) < self->url_count;
}

bool stream_in_is_at_former_url(const struct stream_in *stream)
{
    return stream->open && !is_listed(stream->peer, &stream->open_url);
}

bool peer_conn_is_outdated(const struct peer *self, const struct peer_conn *conn)
{
    if (!conn || is_listed(self, peer_conn_url(conn)))
        return false;
    for (unsigned i = 0; i < PEER_WAYS; i++)
        if (self->in[i].open && peer_url_equal(&self->in[i].open_url, peer_conn_url(conn)))
            return false;
    return true;
}

bool peer_is_undialable(const struct peer *self)
{
    return stream_in_is_at_former_url(&self->in[PEER_WAY_MESSAGE]) &&
           !self->url_change.has_answered;
}

void peers_request(struct peers *self, struct peer_request *request,
                   struct peer_request_config config)
{
    config.net = &self->net;
    config.dial_timeout_ms = self->dial_timeout_ms;
    config.read_timeout_ms = self->read_timeout_ms;
    peer_request_start(request, &config);
}

/* ---- Notices for the log ---------------------------------------------------------------- */

const char *peer_notice_text(enum peer_notice_kind kind)
{
    switch (kind) {
    case PEER_NOTICE_STREAM_UP:
        return "established TCP streaming connection with remote peer";
    case PEER_NOTICE_STREAM_DOWN:
        return "lost TCP streaming connection with remote peer";
    case PEER_NOTICE_ACTIVE:
        return "peer became active";
    case PEER_NOTICE_INACTIVE:
        return "peer became inactive (message send to peer failed)";
    case PEER_NOTICE_UNREACHABLE:
        return "failed to reach the peer URL";
    case PEER_NOTICE_BUFFER_FULL:
        return "dropped internal Raft message since sending buffer is full";
    case PEER_NOTICE_CLOCK:
        return "prober found high clock drift";
    case PEER_NOTICE_CLUSTER_MISMATCH:
        return "request cluster ID mismatch";
    case PEER_NOTICE_CLUSTER_REJECTED:
        return "request sent was ignored by remote peer due to cluster ID mismatch";
    case PEER_NOTICE_ID_MISMATCH:
        return "ignored streaming request; ID mismatch";
    case PEER_NOTICE_ORIGIN_MISMATCH:
        return "members began with different data, and do not form a cluster";
    case PEER_NOTICE_HISTORY_MISMATCH:
        return "members hold different histories, and do not form a cluster";
    case PEER_NOTICE_VERSION_MISMATCH:
        return "request version incompatibility";
    case PEER_NOTICE_REFUSED:
        return "rejected request of remote peer";
    case PEER_NOTICE_MALFORMED:
        return "failed to read Raft message";
    case PEER_NOTICE_SNAPSHOT_SENDING:
        return "sending database snapshot";
    case PEER_NOTICE_SNAPSHOT_SENT:
        return "sent database snapshot";
    case PEER_NOTICE_SNAPSHOT_NOT_SENT:
        return "failed to send database snapshot";
    case PEER_NOTICE_SNAPSHOT_RECEIVING:
        return "receiving database snapshot";
    case PEER_NOTICE_SNAPSHOT_RECEIVED:
        return "received and saved database snapshot";
    case PEER_NOTICE_SNAPSHOT_NOT_RECEIVED:
        return "failed to receive database snapshot";
    case PEER_NOTICE_URL_UNSUPPORTED:
        return "cannot dial the peer URL";
    case PEER_NOTICE_REMOVED:
        return "the member has been permanently removed from the cluster";
    case PEER_NOTICE_FORCED_OUT: /* Bitnami's start script deletes the data after the text above */
        return "a new cluster goes on without this member, as after --force-new-cluster";
    }
    return "peer";
}

void peers_notice(struct peers *self, const struct peer_notice *notice)
{
    /* A cluster mismatch shows in both directions, under two different member ids. */
    bool is_refusal =
        notice->kind == PEER_NOTICE_REFUSED || notice->kind == PEER_NOTICE_VERSION_MISMATCH;
    bool may_repeat = notice->kind == PEER_NOTICE_CLUSTER_MISMATCH ||
                      notice->kind == PEER_NOTICE_CLUSTER_REJECTED ||
                      notice->kind == PEER_NOTICE_ID_MISMATCH ||
                      notice->kind == PEER_NOTICE_ORIGIN_MISMATCH ||
                      notice->kind == PEER_NOTICE_HISTORY_MISMATCH ||
                      (is_refusal && !peers_find(self, notice->peer));
    if (may_repeat && !refusals_should_log(&self->refusals, notice, io_loop_now_ms(self->loop)))
        return;
    if (self->handler.notice)
        self->handler.notice(self->ctx, notice);
}

void peer_works(struct peer *self)
{
    self->unreachable_said = self->cluster_said = self->version_said = false;
    self->refused_said = self->removed_said = false;
}

void peer_failed(struct peer *self, const char *way, err why)
{
    if (self->unreachable_said)
        return;
    self->unreachable_said = true;
    peers_notice(self->peers, &(struct peer_notice){.kind = PEER_NOTICE_UNREACHABLE,
                                                    .peer = self->id,
                                                    .direction = PEER_RECEIVING,
                                                    .way = way,
                                                    .error = why});
}

bool peer_text_holds(struct bytes text, const char *part)
{
    return text.data && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

void peer_refused(struct peer *self, const char *way, unsigned status, struct bytes text,
                  uint64_t theirs)
{
    struct peers *peers = self->peers;
    struct peer_notice notice = {.peer = self->id,
                                 .direction = PEER_RECEIVING,
                                 .way = way,
                                 .theirs = theirs,
                                 .urls = bytes_str(self->urls_text)};
    bool *said = &self->refused_said;
    char detail[128];
    size_t len = text.len < sizeof(detail) - 1 ? text.len : sizeof(detail) - 1;
    if (len)
        memcpy(detail, text.data, len);
    while (len && detail[len - 1] == '\n')
        len--;
    detail[len] = 0;
    notice.detail = detail;
    notice.kind = PEER_NOTICE_REFUSED;
    /* Only our own cluster can remove us. etcd also answers 403 to a misaddressed message. */
    bool removed = status == 410 || (status == 403 && peer_text_holds(text, "removed member"));
    if (removed && theirs == peers->cluster_id && !self->is_remote) {
        notice.kind =
            peer_text_holds(text, FORCED_OUT_TEXT) ? PEER_NOTICE_FORCED_OUT : PEER_NOTICE_REMOVED;
        said = &self->removed_said;
    } else if (status == 412 && (peer_text_holds(text, "cluster ID mismatch") ||
                                 peer_text_holds(text, RESTORED_CLUSTER_TEXT))) {
        notice.kind = PEER_NOTICE_CLUSTER_REJECTED;
        notice.origin = peers->origin;
        peers_notice(peers, &notice);
        notice.kind = PEER_NOTICE_CLUSTER_MISMATCH;
        said = &self->cluster_said;
    } else if (status == 412 && peer_text_holds(text, "incompatible version")) {
        notice.kind = PEER_NOTICE_VERSION_MISMATCH;
        said = &self->version_said;
    }
    if (*said)
        return;
    *said = true;
    peers_notice(peers, &notice);
}

void peer_say_refused(struct peers *self, uint64_t from, const char *detail)
{
    struct peer *peer = peers_find(self, from);
    if (peer && peer->refused_said)
        return;
    if (peer)
        peer->refused_said = true;
    peers_notice(self, &(struct peer_notice){.kind = PEER_NOTICE_REFUSED,
                                             .peer = from,
                                             .direction = PEER_SENDING,
                                             .detail = detail});
}

/* ---- Messages and reports for the replica ----------------------------------------------- */

/* A follower passes three kinds of message on to its leader without putting its own id in them. A
 * transfer of leadership names the member that is to lead. A proposal or a read names the member
 * that sent it first, which is the one that waits for the answer. */
static bool sender_is_fine(const struct peers *self, const struct peer *from,
                           const struct raft_message *message)
{
    if (message->from == from->id)
        return true;
    bool is_passed_on = message->type == RAFT_MSG_TRANSFER_LEADER ||
                        message->type == RAFT_MSG_READ_INDEX || message->type == RAFT_MSG_PROP;
    return is_passed_on && peers_find(self, message->from);
}

void peers_step(struct peers *self, struct peer *from, const struct raft_message *message)
{
    if (message->to == self->member_id && sender_is_fine(self, from, message)) {
        statistics_note_message(APPENDS_RECEIVED, message, io_loop_now_ms(self->loop));
        self->handler.step(self->ctx, message);
        return;
    }
    if (from->metrics)
        metric_add(&from->metrics->received_failures, 1);
    if (from->refused_said)
        return;
    from->refused_said = true;
    peers_notice(self,
                 &(struct peer_notice){.kind = PEER_NOTICE_REFUSED,
                                       .peer = from->id,
                                       .direction = PEER_RECEIVING,
                                       .detail = "the message has the wrong sender or recipient"});
}

void peers_reports_later(struct peers *self)
{
    if (self->reports_due)
        return;
    self->reports_due = true;
    io_loop_wake(self->loop);
}

void peer_report_loss(struct peer *self, const struct stream_out *stream)
{
    const struct stream_out *appends = &self->out[PEER_WAY_APPEND];
    if (stream == appends || !stream_out_is_open(appends))
        self->report_unreachable = true;
    else
        self->report_interrupted = true;
    peers_reports_later(self->peers);
}

void peer_update_active(struct peer *self, enum peer_direction changed, err why)
{
    struct peers *peers = self->peers;
    bool active = self->in[PEER_WAY_MESSAGE].open &&
                  (stream_out_is_open(&self->out[PEER_WAY_MESSAGE]) || self->takes_posts);
    if (active == self->active)
        return;
    struct peer_notice notice = {.kind = active ? PEER_NOTICE_ACTIVE : PEER_NOTICE_INACTIVE,
                                 .peer = self->id,
                                 .direction = changed,
                                 .since_ms = self->active_since_ms,
                                 .error = why};
    self->active = active;
    self->active_since_ms = io_loop_now_ms(peers->loop);
    if (active && peers->examiner)
        peer_examiner_greet(peers->examiner, self->id);
    metric_set(&self->metrics->active, active);
    if (!active)
        metric_add(&self->metrics->disconnected, 1);
    self->report_active = self->report_dialable = true;
    peers_reports_later(peers);
    peers_notice(peers, &notice);
}

static void report(struct peer *self, bool *flag, enum replica_peer_event event)
{
    struct peers *peers = self->peers;
    if (!*flag)
        return;
    *flag = false;
    peers->handler.report(peers->ctx, self->id, event, self->version);
}

void peers_deliver_reports(struct peers *self)
{
    if (!self->reports_due)
        return;
    self->reports_due = false;
    LIST_FOREACH (node, &self->peers) {
        struct peer *peer = LIST_ENTRY(node, struct peer, node);
        report(peer, &peer->report_version, PEER_VERSION);
        report(peer, &peer->report_active, peer->active ? PEER_ACTIVE : PEER_INACTIVE);
        report(peer, &peer->report_dialable,
               peer_is_undialable(peer) ? PEER_UNDIALABLE : PEER_DIALABLE);
        report(peer, &peer->report_gone, PEER_GONE);
        report(peer, &peer->report_unreachable, PEER_UNREACHABLE);
        report(peer, &peer->report_interrupted, PEER_INTERRUPTED);
        report(peer, &peer->report_snapshot_failed, PEER_SNAPSHOT_FAILED);
        report(peer, &peer->report_unreadable, PEER_STATE_UNREADABLE);
        report(peer, &peer->report_snapshot_sent, PEER_SNAPSHOT_SENT);
    }
    fitness_update(self);
}
