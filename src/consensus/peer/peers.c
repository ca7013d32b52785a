/* Starts and stops the member protocol, and runs it in each pass of the core's loop.
 *
 * Choices, with their reasons:
 *  - Peers' names have four threads of their own, and all connections to a peer share one
 *    lookup. The lookup of a lost member's name may take many seconds. It must not delay
 *    dialling the others, the log's files, or a snapshot's installation.
 *  - A peer counts as connected if we can dial it, even if it cannot dial us. Messages then go
 *    by POST. A leader with a wrong URL must still check its own removal.
 *  - A pass's entries are copied into one frame, which the socket borrows. Lending them from
 *    their buffers would hold those for as long as a slow peer takes. */
#include "peer/peers_internal.h"

#include "base/check.h"

#include <stdio.h>
#include <stdlib.h>

#define TIMEOUT_MS        5000
#define PROBE_MS          4000
#define QUEUE_BYTES       ((size_t)64 << 20)
#define QUEUE_MESSAGES    4096
#define PAGE_BODY_MAX     ((size_t)64 << 10)
#define HEADER_TIMEOUT_MS 10000
#define IDLE_TIMEOUT_MS   300000

/* ---- Passes ----------------------------------------------------------------------------- */

static bool run_input(void *ctx)
{
    struct peers *self = ctx;
    peers_deliver_reports(self);
    peer_leases_deliver(self->leases);
    peer_questions_deliver(self->questions);
    bool more = peer_conn_net_input(&self->net);
    peers_deliver_reports(self);
    peer_leases_deliver(self->leases);
    peer_questions_deliver(self->questions);
    return more;
}

static bool run_output(void *ctx)
{
    struct peers *self = ctx;
    bool more = peer_conn_net_output(&self->net);
    return more || self->reports_due;
}

static void beat(void *ctx)
{
    struct peers *self = ctx;
    LIST_FOREACH (node, &self->peers) {
        struct peer *peer = LIST_ENTRY(node, struct peer, node);
        for (unsigned i = 0; i < PEER_WAYS; i++)
            stream_out_heartbeat(&peer->out[i]);
    }
    io_loop_timer_lazy(self->loop, &self->heartbeat_timer, self->read_timeout_ms / 3);
}

static void swept(void *ctx)
{
    struct peers *self = ctx;
    fitness_update(self);
    peer_serve_sweep(self);
    snapshot_in_sweep(self);
    peer_leases_sweep(self->leases);
    LIST_FOREACH (node, &self->peers) {
        pipeline_sweep(LIST_ENTRY(node, struct peer, node));
        url_change_check(LIST_ENTRY(node, struct peer, node));
    }
    LIST_FOREACH (node, &self->remotes)
        pipeline_sweep(LIST_ENTRY(node, struct peer, node));
}

void peers_accept(struct peers *self, int fd, struct tls_session *session)
{
    (void)peer_conn_accept(&self->net, fd, session);
}

/* ---- Life ------------------------------------------------------------------------------- */

static struct rpc_limits peer_limits(void)
{
    struct rpc_limits limits = rpc_limits_default();
    limits.body_bytes_max = PAGE_BODY_MAX;
    limits.preface_timeout_ms = HEADER_TIMEOUT_MS;
    limits.header_timeout_ms = HEADER_TIMEOUT_MS;
    limits.body_timeout_ms = HEADER_TIMEOUT_MS;
    limits.idle_timeout_ms = IDLE_TIMEOUT_MS;
    return limits;
}

static err copy_config(struct peers *self, const struct peers_config *config)
{
    TRY(peer_cluster_version_parse(bytes_str(config->server_version), &self->server_version));
    TRY(peer_cluster_version_parse(bytes_str(config->min_cluster_version), &self->min_version));
    if (strlen(config->server_version) >= sizeof(self->server_version_text) ||
        strlen(config->min_cluster_version) >= sizeof(self->min_version_text))
        return ERR_LIMIT;
    snprintf(self->server_version_text, sizeof(self->server_version_text), "%s",
             config->server_version);
    snprintf(self->min_version_text, sizeof(self->min_version_text), "%s",
             config->min_cluster_version);
    self->loop = config->loop;
    self->member_id = config->member_id;
    self->cluster_id = config->cluster_id;
    id_text(self->member_id, self->id_text);
    id_text(self->cluster_id, self->cluster_text);
    self->origin = config->origin;
    origin_format(self->origin, self->origin_text);
    id_text(config->token_digest, self->token_text);
    self->dial_timeout_ms = config->dial_timeout_ms;
    self->read_timeout_ms = config->read_timeout_ms ? config->read_timeout_ms : TIMEOUT_MS;
    self->write_timeout_ms = config->write_timeout_ms ? config->write_timeout_ms : TIMEOUT_MS;
    self->probe_ms = config->probe_ms ? config->probe_ms : PROBE_MS;
    self->queue_bytes_max = config->queue_bytes_max ? config->queue_bytes_max : QUEUE_BYTES;
    self->queue_messages_max =
        config->queue_messages_max ? config->queue_messages_max : QUEUE_MESSAGES;
    self->urls_text = peer_urls_join(config->peer_urls, config->peer_url_count);
    return OK;
}

static void add_stage(struct peers *self, struct io_stage *stage, int order, bool (*run)(void *))
{
    *stage = (struct io_stage){.order = order, .run = run, .ctx = self};
    list_init(&stage->node);
    io_loop_stage_add(self->loop, stage);
}

err peers_new(const struct peers_config *config, const struct peers_handler *handler, void *ctx,
              struct peers **ret_peers)
{
    struct peers *self = calloc(1, sizeof(*self));
    CHECK(self);
    err e = copy_config(self, config);
    if (!err_ok(e)) {
        free(self);
        return e;
    }
    self->handler = *handler;
    self->ctx = ctx;
    struct rpc_limits limits = peer_limits();
    peer_conn_net_init(&self->net, self->loop, config->workers, &limits);
    self->net.dialer = config->dialer;
    self->net.handler = &peer_serve_handler;
    self->net.swept = swept;
    self->net.ctx = self;
    self->net.write_timeout_ms = self->write_timeout_ms;
    list_init(&self->peers);
    list_init(&self->remotes);
    list_init(&self->incoming);
    list_init(&self->snapshots_in);
    self->bulk = config->bulk;
    self->leases = peer_leases_new(self);
    self->questions = peer_questions_new(self);
    peer_claims_init(self);
    self->hashes = peer_hashes_new(self);
    io_timer_init(&self->heartbeat_timer, beat, self);
    io_loop_timer_lazy(self->loop, &self->heartbeat_timer, self->read_timeout_ms / 3);
    add_stage(self, &self->input_stage, PEERS_STAGE_INPUT, run_input);
    add_stage(self, &self->output_stage, PEERS_STAGE_OUTPUT, run_output);
    *ret_peers = self;
    return OK;
}

void peers_free(struct peers *self)
{
    if (!self)
        return;
    self->shut_down = true;
    peers_remove_all(self);
    io_loop_stage_remove(self->loop, &self->input_stage);
    io_loop_stage_remove(self->loop, &self->output_stage);
    io_loop_timer_stop(self->loop, &self->heartbeat_timer);
    peer_leases_free(self->leases);
    peer_questions_free(self->questions);
    peer_claims_done(self);
    peer_hashes_free(self->hashes);
    peer_conn_net_done(&self->net);
    free(self->urls_text);
    free(self);
}

/* ---- Looking in ------------------------------------------------------------------------- */

struct origin peers_origin(const struct peers *self)
{
    return self->origin;
}

struct peer_conn_net *peers_net(struct peers *self)
{
    return &self->net;
}

void peers_set_examiner(struct peers *self, struct peer_examiner *examiner)
{
    self->examiner = examiner;
}

bool peers_status(const struct peers *self, uint64_t id, struct peer_status *ret_status)
{
    const struct peer *peer = peers_find(self, id);
    if (!peer)
        return false;
    struct peer_status status = {.active = peer->active,
                                 .since_ms = peer->active_since_ms,
                                 .rejected_ms = peer->rejected_ms,
                                 .hung_up_ms = peer->hung_up_ms,
                                 .round_trip_ns = peer->probe.round_trip_ns,
                                 .clock_difference_ns = peer->probe.difference_ns,
                                 .version = peer->version,
                                 .queued_messages = peer->post_count,
                                 .queued_bytes = peer->post_bytes};
    for (unsigned i = 0; i < PEER_WAYS; i++) {
        status.receiving[i] = peer->in[i].open;
        status.sending[i] = stream_out_is_open(&peer->out[i]);
        status.queued_messages += peer->out[i].queued_messages;
        status.queued_bytes += peer->out[i].queued_bytes;
    }
    *ret_status = status;
    return true;
}
