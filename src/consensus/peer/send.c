/* Chooses the way for each outgoing raft message: an open stream, or else a POST. */
#include "peer/peers_internal.h"

#include "base/check.h"
#include "peer/statistics.h"

static void drop(struct peer *self, struct stream_out *out)
{
    bool *full_said = out ? &out->full_said : &self->pipeline_full_said;
    const char *way = out ? peer_way_text(out->way) : "pipeline";
    if (self->metrics)
        metric_add(&self->metrics->sent_failures, 1);
    peer_report_loss(self, out);
    if (*full_said)
        return;
    *full_said = true;
    peers_notice(self->peers, &(struct peer_notice){.kind = PEER_NOTICE_BUFFER_FULL,
                                                    .peer = self->id,
                                                    .direction = PEER_SENDING,
                                                    .way = way});
}

/* NULL: it is posted. */
static struct stream_out *stream_for(struct peer *self, enum raft_message_type type)
{
    struct stream_out *append = &self->out[PEER_WAY_APPEND];
    struct stream_out *other = &self->out[PEER_WAY_MESSAGE];
    if (self->is_remote)
        return NULL;
    if (type == RAFT_MSG_APP && stream_out_is_open(append))
        return append;
    return stream_out_is_open(other) ? other : NULL;
}

size_t peers_unsent_bytes(struct peers *self, uint64_t to, enum raft_message_type type)
{
    struct peer *peer = peers_find_any(self, to);
    if (!peer)
        return 0;
    const struct stream_out *out = stream_for(peer, type);
    return out ? out->queued_bytes : peer->post_bytes;
}

static void send_one(struct peer *self, const struct raft_message *message)
{
    CHECK(message->type != RAFT_MSG_SNAP); /* peers_send_snapshot */
    struct stream_out *out = stream_for(self, message->type);
    if (out ? stream_out_put(out, message) : pipeline_put(self, message))
        statistics_note_message(APPENDS_SENT, message, io_loop_now_ms(self->peers->loop));
    else
        drop(self, out);
}

void peers_send(struct peers *self, const struct raft_message *messages, size_t count)
{
    struct peer *peer = NULL;
    for (size_t i = 0; i < count; i++) {
        if (!peer || peer->id != messages[i].to)
            peer = peers_find_any(self, messages[i].to);
        if (peer)
            send_one(peer, &messages[i]);
    }
    LIST_FOREACH (node, &self->peers) {
        peer = LIST_ENTRY(node, struct peer, node);
        for (unsigned i = 0; i < PEER_WAYS; i++)
            stream_out_flush(&peer->out[i]);
    }
    (void)peer_conn_net_output(&self->net); /* what is left goes in the output stage */
}
