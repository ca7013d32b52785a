#include "peer/lobby.h"

#include "base/check.h"
#include "peer/claim.h"
#include "peer/peers_internal.h"

#include <stdlib.h>

#define TIMEOUT_MS 5000

struct peer_lobby {
    const struct peer_lobby_facts *facts;
    struct peer_conn_net net;
};

static bool asks_for(const struct replace_claim *claim, struct bytes target)
{
    const struct bytes prefix = BYTES_LIT(CLAIM_PATH "/");
    uint64_t number;
    return claim->old_id && bytes_has_prefix(target, prefix) &&
           err_ok(id_parse(bytes_skip(target, prefix.len), &number)) && number == claim->number;
}

static void http_begin(void *conn, struct http_exchange *exchange)
{
    const struct peer_lobby *self = peer_conn_net(conn)->ctx;
    const struct replace_claim *claim = &self->facts->claim;
    char id[ID_TEXT_MAX], lone_id[ID_TEXT_MAX];
    const struct http_header from = {BYTES_LIT("X-Server-From"),
                                     bytes_str(id_text(claim->old_id, id))};
    const struct http_header empty = {BYTES_LIT(EMPTY_HEADER), BYTES_LIT("true")};
    const struct http_header lone = {BYTES_LIT(LONE_HEADER),
                                     bytes_str(id_text(self->facts->lone_id, lone_id))};
    if (asks_for(claim, http_exchange_target(exchange)))
        http_response_begin(exchange, 200, &from, 1, 0);
    else if (self->facts->lone_id)
        http_response_begin(exchange, 503, &lone, 1, 0);
    else
        http_response_begin(exchange, 503, &empty, self->facts->is_empty ? 1 : 0, 0);
    http_response_end(exchange);
}

static const struct rpc_handler handler = {.conn_active = peer_conn_active,
                                           .http_begin = http_begin};

struct peer_lobby *peer_lobby_new(struct io_loop *loop, const struct peer_lobby_facts *facts)
{
    struct peer_lobby *self = calloc(1, sizeof(*self));
    CHECK(self);
    struct rpc_limits limits = rpc_limits_default();
    limits.preface_timeout_ms = limits.header_timeout_ms = TIMEOUT_MS;
    limits.body_timeout_ms = limits.idle_timeout_ms = TIMEOUT_MS;
    self->facts = facts;
    peer_conn_net_init(&self->net, loop, NULL, &limits);
    self->net.handler = &handler;
    self->net.ctx = self;
    self->net.write_timeout_ms = TIMEOUT_MS;
    peer_conn_net_add_stages(&self->net, PEERS_STAGE_INPUT, PEERS_STAGE_OUTPUT);
    return self;
}

void peer_lobby_free(struct peer_lobby *self)
{
    if (!self)
        return;
    peer_conn_net_done(&self->net);
    free(self);
}

void peer_lobby_accept(struct peer_lobby *self, int fd, struct tls_session *session)
{
    (void)peer_conn_accept(&self->net, fd, session);
}
