#include "conns/client_conns.h"

#include "base/clock.h"

#include <sys/param.h>

static void conn_active(void *ctx, struct rpc_conn *rpc)
{
    client_conn_has_output(ctx);
}

static void run_deadlines(void *ctx)
{
    struct client_conns *self = ctx;
    self->config.before_events(self->config.ctx);
    rpc_pool_tick(self->pool, io_loop_now_ms(self->config.loop));
    self->config.after_events(self->config.ctx);
}

static void do_nothing(void *ctx)
{
}

void client_conns_init(struct client_conns *self, const struct client_conns_config *config)
{
    *self = (struct client_conns){.config = *config};
    self->config.handler.conn_active = conn_active;
    if (!config->fail_call)
        self->config.fail_call = rpc_call_finish;
    if (!config->before_events)
        self->config.before_events = do_nothing;
    if (!config->after_events)
        self->config.after_events = do_nothing;
    self->config.limits.unsent_bytes_max = config->bounds->unread.max_bytes;
    self->config.limits.crowded_bytes = config->bounds->crowded_bytes;
    size_t wide_conns =
        config->bounds->window_bytes / config->bounds->front_count / RPC_CONNECTION_WINDOW_BYTES;
    self->config.limits.wide_conns_max = (uint32_t)MIN(MAX(wide_conns, 1), UINT32_MAX);
    /* What a full socket refuses has been produced in vain, so offer little more than it takes. */
    size_t *slice_bytes = &self->config.limits.slice_bytes;
    *slice_bytes = MIN(*slice_bytes, config->bounds->socket_unsent_bytes + IO_SEGMENT_BYTES_MAX);
    self->writes_max = (unsigned)((config->limits.slice_bytes + *slice_bytes / 4) / *slice_bytes);
    self->pool = rpc_pool_new(&self->config.limits, io_loop_now_ms(config->loop));
    io_timer_init(&self->timer, run_deadlines, self);
    list_init(&self->all);
    list_init(&self->output);
    list_init(&self->sockets_ready);
    large_messages_init(self);
    slow_clients_init(self);
    heap_init(self);
    event_queue_init(self);
}

void client_conns_close(struct client_conns *self)
{
    LIST_FOREACH_SAFE (node, after, &self->all)
        client_conn_close(LIST_ENTRY(node, struct client_conn, node));
    large_messages_done(self);
    slow_clients_done(self);
    heap_done(self);
    event_queue_done(self);
    io_loop_timer_stop(self->config.loop, &self->timer);
}

void client_conns_done(struct client_conns *self)
{
    rpc_pool_free(self->pool);
}

err client_conns_adopt(struct client_conns *self, struct client_conn *conn, int fd,
                       struct tls_session *session)
{
    *conn = (struct client_conn){.set = self, .writable = true};
    list_init(&conn->output_node);
    list_init(&conn->event_node);
    list_init(&conn->large_node);
    list_init(&conn->large_waiting);
    TRY(tls_socket_adopt(&conn->socket, self->config.loop, fd, session, &self->sockets_ready));
    conn->socket.owner = conn;
    io_socket_limit_unsent(&conn->socket, self->config.bounds->socket_unsent_bytes);
    rpc_pool_set_now(self->pool, io_loop_now_ms(self->config.loop));
    enum rpc_transport transport = tls_socket_is_http2(&conn->socket) ? RPC_TLS_HTTP2
                                   : session                          ? RPC_TLS_HTTP1
                                                                      : RPC_PLAIN;
    conn->rpc = rpc_conn_new(self->pool, transport, &self->config.handler, conn);
    list_push(&self->all, &conn->node);
    if (self->shutting_down)
        rpc_conn_shutdown(conn->rpc);
    return OK;
}

/* Exchanges with the other loops what each holds of arriving requests and unread answers. */
static void share_bounds(struct client_conns *self)
{
    struct bounds *bounds = self->config.bounds;
    size_t arriving_bytes = shared_bound_update(&bounds->arriving, &self->arriving_reported_bytes,
                                                rpc_pool_arriving_bytes(self->pool));
    size_t bodies_bytes = shared_bound_update(&bounds->bodies, &self->bodies_reported_bytes,
                                              rpc_pool_bodies_bytes(self->pool));
    size_t unread_bytes = shared_bound_update(&bounds->unread, &self->unread_reported_bytes,
                                              rpc_pool_unsent_bytes(self->pool));
    rpc_pool_set_elsewhere(self->pool, arriving_bytes, bodies_bytes, unread_bytes);
}

bool client_conns_read(struct client_conns *self, uint64_t begin_ns)
{
    struct io_socket *socket;
    share_bounds(self);
    while (clock_mono_ns() - begin_ns <= FRONT_SLICE_NS &&
           (socket = io_socket_take_ready(&self->sockets_ready))) {
        struct client_conn *conn = socket->owner;
        unsigned ready = socket->ready;
        socket->ready = 0;
        if (ready & IO_READY_WRITE) {
            conn->writable = true;
            client_conn_has_output(conn);
        }
        if (ready & IO_READY_READ)
            client_conn_read(conn);
        if (!socket->want)
            slow_clients_note(conn);
        if (conn->closing || rpc_conn_finished(conn->rpc))
            if (list_empty(&conn->output_node))
                list_push(&self->output, &conn->output_node);
    }
    return !list_empty(&self->sockets_ready);
}

bool client_conns_write(struct client_conns *self)
{
    struct list busy;
    list_init(&busy);
    large_messages_take_grants(self);
    event_queue_release(self);
    LIST_FOREACH_SAFE (node, after, &self->output) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, output_node);
        list_remove(node);
        client_conn_leave_event_queue(conn);
        bool more = conn->writable;
        for (unsigned i = 0; i < self->writes_max && more; i++)
            more = !conn->closing && client_conn_write(conn);
        if (more) {
            list_remove(node); /* events during the write may have queued it again */
            list_push(&busy, node);
        }
        if (conn->closing || rpc_conn_finished(conn->rpc)) {
            client_conn_close(conn);
            continue;
        }
        client_conn_update_want(conn);
        slow_clients_note(conn);
    }
    while (!list_empty(&busy))
        list_push(&self->output, list_pop(&busy));
    heap_note(self);
    share_bounds(self);
    uint64_t next_ms = rpc_pool_next_ms(self->pool);
    if (next_ms == UINT64_MAX)
        io_loop_timer_stop(self->config.loop, &self->timer);
    else
        io_loop_timer_at(self->config.loop, &self->timer, next_ms);
    return event_queue_arm(self) || !list_empty(&self->output);
}

void client_conns_resume(struct client_conns *self)
{
    LIST_FOREACH (node, &self->all) {
        struct client_conn *conn = LIST_ENTRY(node, struct client_conn, node);
        client_conn_update_want(conn);
        if (!conn->socket.want)
            slow_clients_note(conn);
    }
}

void client_conns_shutdown(struct client_conns *self)
{
    self->shutting_down = true;
    LIST_FOREACH_SAFE (node, after, &self->all)
        rpc_conn_shutdown(LIST_ENTRY(node, struct client_conn, node)->rpc);
}
