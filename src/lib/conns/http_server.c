#include "conns/http_server.h"

#include "base/check.h"
#include "base/clock.h"
#include "conns/client_conns.h"
#include "conns/web_guard.h"

#include <stdlib.h>

/* Connections leave the other descriptors to the tool's own work. */
#define FDS_BELOW       128
#define REQUEST_BYTES   ((size_t)16 << 10)
#define MEMORY_BYTES    ((size_t)1 << 20)
#define IDLE_TIMEOUT_MS 120000

enum { STAGE_ACCEPT, STAGE_READ, STAGE_WRITE };

struct http_server {
    struct http_server_config config;
    struct io_listener *listener;
    struct bounds bounds;
    struct client_conns conns;
    struct io_stage read_stage, write_stage;
};

static const struct http_server_config *config_of(const struct client_conn *conn)
{
    return conn->set->config.ctx;
}

static void on_request(void *conn, struct http_exchange *exchange, struct bytes body)
{
    if (!web_guard_refuse(exchange, &((struct client_conn *)conn)->socket))
        config_of(conn)->request(config_of(conn)->ctx, exchange, body);
}

static void on_half_closed(void *conn, struct http_exchange *exchange)
{
    if (!http_exchange_over(exchange))
        http_exchange_abort(exchange);
}

static void on_exchange_closed(void *conn, struct http_exchange *exchange, bool complete)
{
    if (config_of(conn)->closed)
        config_of(conn)->closed(exchange);
}

static void on_closed(struct client_conn *conn)
{
    free(conn);
}

static void on_accepted(void *ctx, int fd, const struct io_address *peer)
{
    struct http_server *self = ctx;
    struct client_conn *conn = malloc(sizeof(*conn));
    CHECK(conn);
    if (client_conns_adopt(&self->conns, conn, fd, NULL).code)
        free(conn);
}

static bool run_read(void *ctx)
{
    struct http_server *self = ctx;
    return client_conns_read(&self->conns, clock_mono_ns());
}

static bool run_write(void *ctx)
{
    struct http_server *self = ctx;
    return client_conns_write(&self->conns);
}

err http_server_new(const struct http_server_config *config, struct http_server **ret_server)
{
    struct http_server *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    struct io_loop *loop = config->loop;
    const struct io_listener_config listening = {.address = config->address,
                                                 .stage_order = STAGE_ACCEPT,
                                                 .fds_below = FDS_BELOW,
                                                 .accepted = on_accepted,
                                                 .ctx = self};
    err e = io_listener_new(loop, &listening, &self->listener);
    if (e.code) {
        free(self);
        return e;
    }
    struct client_conns_config serving = {.loop = loop,
                                          .limits = rpc_limits_default(),
                                          .bounds = &self->bounds,
                                          .handler.http_request = on_request,
                                          .handler.http_half_closed = on_half_closed,
                                          .handler.http_closed = on_exchange_closed,
                                          .closed = on_closed,
                                          .ctx = &self->config};
    serving.limits.header_list_bytes_max = serving.limits.body_bytes_max = REQUEST_BYTES;
    serving.limits.arriving_bytes_max = serving.limits.bodies_bytes_max = MEMORY_BYTES;
    serving.limits.idle_timeout_ms = IDLE_TIMEOUT_MS;
    bounds_init(&self->bounds, 1, MEMORY_BYTES);
    client_conns_init(&self->conns, &serving);
    self->read_stage = (struct io_stage){.order = STAGE_READ, .run = run_read, .ctx = self};
    self->write_stage = (struct io_stage){.order = STAGE_WRITE, .run = run_write, .ctx = self};
    io_loop_stage_add(loop, &self->read_stage);
    io_loop_stage_add(loop, &self->write_stage);
    *ret_server = self;
    return OK;
}

void http_server_free(struct http_server *self)
{
    if (!self)
        return;
    io_listener_free(self->listener);
    io_loop_stage_remove(self->conns.config.loop, &self->read_stage);
    io_loop_stage_remove(self->conns.config.loop, &self->write_stage);
    client_conns_close(&self->conns);
    client_conns_done(&self->conns);
    free(self);
}

uint16_t http_server_port(const struct http_server *self)
{
    return io_address_port(io_listener_address(self->listener));
}
