#include "backup/metrics_server.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "conns/client_conns.h"
#include "rpc/http_target.h"

#include <stdlib.h>

/* Connections leave the other descriptors to the backup. */
#define FDS_BELOW       128
#define REQUEST_BYTES   ((size_t)16 << 10)
#define MEMORY_BYTES    ((size_t)1 << 20)
#define IDLE_TIMEOUT_MS 120000

enum { STAGE_ACCEPT, STAGE_READ, STAGE_WRITE };

struct metrics_server {
    struct io_listener *listener;
    struct bounds bounds;
    struct client_conns conns;
    struct io_stage read_stage, write_stage;
};

static void on_request(void *ctx, struct http_exchange *exchange, struct bytes body)
{
    AUTO(buf_done) struct buf text = {0};
    if (!bytes_equal(http_target_path(http_exchange_target(exchange)), BYTES_LIT("/metrics")))
        http_response(exchange, 404, "text/plain", BYTES_LIT("only /metrics is served here\n"));
    else if (err_ok(metrics_text(&text)))
        http_response(exchange, 200, "text/plain; version=0.0.4", buf_bytes(&text));
    else
        http_exchange_abort(exchange);
}

static void on_closed(struct client_conn *conn)
{
    free(conn);
}

static void on_accepted(void *ctx, int fd, const struct io_address *peer)
{
    struct metrics_server *self = ctx;
    struct client_conn *conn = malloc(sizeof(*conn));
    CHECK(conn);
    if (client_conns_adopt(&self->conns, conn, fd, NULL).code)
        free(conn);
}

static bool run_read(void *ctx)
{
    struct metrics_server *self = ctx;
    return client_conns_read(&self->conns, clock_mono_ns());
}

static bool run_write(void *ctx)
{
    struct metrics_server *self = ctx;
    return client_conns_write(&self->conns);
}

err metrics_server_new(struct io_loop *loop, const struct io_address *address,
                       struct metrics_server **ret_server)
{
    struct metrics_server *self = calloc(1, sizeof(*self));
    CHECK(self);
    const struct io_listener_config listening = {.address = *address,
                                                 .stage_order = STAGE_ACCEPT,
                                                 .fds_below = FDS_BELOW,
                                                 .accepted = on_accepted,
                                                 .ctx = self};
    err e = io_listener_new(loop, &listening, &self->listener);
    if (e.code) {
        free(self);
        return e;
    }
    struct client_conns_config config = {.loop = loop,
                                         .limits = rpc_limits_default(),
                                         .bounds = &self->bounds,
                                         .handler.http_request = on_request,
                                         .closed = on_closed};
    config.limits.header_list_bytes_max = config.limits.body_bytes_max = REQUEST_BYTES;
    config.limits.arriving_bytes_max = config.limits.bodies_bytes_max = MEMORY_BYTES;
    config.limits.idle_timeout_ms = IDLE_TIMEOUT_MS;
    bounds_init(&self->bounds, 1, MEMORY_BYTES);
    client_conns_init(&self->conns, &config);
    self->read_stage = (struct io_stage){.order = STAGE_READ, .run = run_read, .ctx = self};
    self->write_stage = (struct io_stage){.order = STAGE_WRITE, .run = run_write, .ctx = self};
    io_loop_stage_add(loop, &self->read_stage);
    io_loop_stage_add(loop, &self->write_stage);
    *ret_server = self;
    return OK;
}

void metrics_server_free(struct metrics_server *self)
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
