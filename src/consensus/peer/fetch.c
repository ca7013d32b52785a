#include "peer/fetch.h"
#include "peer/peers_internal.h"

#include "base/check.h"
#include "base/number.h"
#include "peer/claim.h"

#include <stdlib.h>

#define ARENA_BLOCK_BYTES 4096

struct peer_fetch {
    struct peer_fetch_config config;
    struct peer_conn_net net;
    struct peer_request request;
    struct io_stage last_stage;
    struct arena arena;
    bool over;
};

uint64_t peer_index_parse(struct bytes text)
{
    uint64_t index;
    return number_from_bytes(text, 10, UINT64_MAX, &index) ? index : 0;
}

static err parse(struct peer_fetch *self, const struct peer_conn *conn,
                 struct peer_fetch_result *result)
{
    unsigned status = peer_conn_status(conn);
    struct bytes body = peer_conn_body(conn);
    if (status != 200 && self->config.what == PEER_FETCH_CLAIM)
        return claim_refusal_read(status, body);
    uint64_t lone_id;
    if (self->config.lone_id && err_ok(id_parse(peer_conn_header(conn, LONE_HEADER), &lone_id)) &&
        lone_id != self->config.lone_id)
        return ERR_EXISTS;
    if (status != 200)
        return peer_conn_header(conn, EMPTY_HEADER).data ? ERR_NOT_FOUND : ERR_MISMATCH;
    if (self->config.what == PEER_FETCH_VERSION)
        return peer_version_parse(body, result);
    if (self->config.what == PEER_FETCH_DOWNGRADE) {
        result->downgrading = bytes_equal(body, BYTES_LIT("true"));
        return result->downgrading || bytes_equal(body, BYTES_LIT("false")) ? OK : ERR_SYNTAX;
    }
    TRY(id_parse(peer_conn_header(conn, "X-Etcd-Cluster-ID"), &result->cluster_id));
    result->origin = origin_parse(peer_conn_header(conn, ORIGIN_HEADER));
    (void)id_parse(peer_conn_header(conn, TOKEN_HEADER), &result->token_digest);
    result->applied_index = peer_index_parse(peer_conn_header(conn, "X-Raft-Index"));
    struct history history = {0};
    (void)history_parse(peer_conn_header(conn, HISTORY_HEADER), &history);
    result->history_id = history.id;
    result->last_term = history.newest.term;
    result->last_index = history.newest.index;
    result->learners = learner_report_read(peer_conn_header(conn, LEARNER_REPORT_HEADER));
    return peer_members_parse(body, &self->arena, &result->members, &result->member_count);
}

static void answered(void *ctx, err error, const struct peer_conn *answer)
{
    struct peer_fetch *self = ctx;
    struct peer_fetch_result found = {0};
    if (err_ok(error)) {
        found.url = self->request.config.urls[self->request.url_at];
        err e = parse(self, answer, &found);
        if (!err_ok(e)) {
            peer_request_reject(&self->request, e);
            return;
        }
    }
    self->over = true;
    self->config.done(self->config.ctx, error, &found);
}

static void ask(struct peer_fetch *self)
{
    static const char *const paths[] = {[PEER_FETCH_MEMBERS] = "/members",
                                        [PEER_FETCH_VERSION] = "/version",
                                        [PEER_FETCH_DOWNGRADE] = "/downgrade/enabled",
                                        [PEER_FETCH_CLAIM] = CLAIM_PATH};
    const struct peer_fetch_config *config = &self->config;
    struct http_header headers[CLAIM_HEADERS];
    bool claims = config->what == PEER_FETCH_CLAIM;
    if (claims)
        claim_write(config->claim, &self->arena, headers);
    const struct peer_request_config request = {
        .net = &self->net,
        .urls = config->urls,
        .url_count = config->url_count,
        .http = {.method = bytes_str(claims ? "POST" : "GET"),
                 .target = bytes_str(paths[config->what]),
                 .headers = headers,
                 .header_count = claims ? CLAIM_HEADERS : 0,
                 .timeout_ms = config->timeout_ms},
        .dial_timeout_ms = config->timeout_ms,
        .read_timeout_ms = config->timeout_ms,
        .url_timeout_ms = config->timeout_ms,
        .done = answered,
        .ctx = self};
    peer_request_start(&self->request, &request);
}

/* Runs after the net's stages, because a net cannot be freed from inside its events. */
static bool free_if_over(void *ctx)
{
    struct peer_fetch *self = ctx;
    if (!self->over)
        return false;
    io_loop_stage_remove(self->config.loop, &self->last_stage);
    peer_request_done(&self->request);
    peer_conn_net_done(&self->net);
    arena_done(&self->arena);
    free(self);
    return false;
}

void peer_fetch_cancel(struct peer_fetch *self)
{
    if (!self)
        return;
    self->over = true;
    (void)free_if_over(self);
}

err peer_fetch_start(const struct peer_fetch_config *config, struct peer_fetch **ret_fetch)
{
    if (config->url_count == 0)
        return ERR_USAGE;
    if (config->url_count > PEER_FETCH_URLS_MAX)
        return ERR_LIMIT;
    struct peer_fetch *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    arena_init(&self->arena, ARENA_BLOCK_BYTES);
    struct rpc_limits limits = rpc_limits_default();
    peer_conn_net_init(&self->net, config->loop, config->workers, &limits);
    self->net.io_dialer.own_threads = config->workers ? 0 : 1;
    self->net.dialer = config->dialer;
    self->net.write_timeout_ms = config->timeout_ms;
    peer_conn_net_add_stages(&self->net, PEERS_STAGE_INPUT, PEERS_STAGE_OUTPUT);
    self->last_stage =
        (struct io_stage){.order = PEERS_STAGE_OUTPUT + 1, .run = free_if_over, .ctx = self};
    io_loop_stage_add(config->loop, &self->last_stage);
    ask(self);
    *ret_fetch = self;
    return OK;
}
