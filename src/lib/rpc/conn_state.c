/* What the protocols of a server connection tell it and ask it. */
#include "rpc/conn_internal.h"

#define CLOSING_TIMEOUT_MS 5000
#define UNSENT_BYTES_MIN   ((size_t)1 << 20)

void conn_touch(struct rpc_conn *self)
{
    if (self->active)
        return;
    self->active = true;
    if (self->handler->conn_active)
        self->handler->conn_active(self->ctx, self);
}

/* The last answer of an HTTP/1.1 connection may be a long list: its client reads it at its pace. */
uint64_t conn_closing_due_ms(const struct rpc_conn *self)
{
    return self->closing_since_ms + (self->protocol == CONN_HTTP1 && self->out.bytes > 0
                                         ? self->pool->limits.stall_timeout_ms
                                         : CLOSING_TIMEOUT_MS);
}

void conn_close_soon(struct rpc_conn *self)
{
    if (!self->closing) {
        self->closing = true;
        self->closing_since_ms = pool_now_ms(self->pool);
        conn_timer_by(self, conn_closing_due_ms(self));
    }
    conn_touch(self);
}

bool h2_server_full(const struct h2_server *self)
{
    const struct rpc_conn *conn = self->conn;
    const struct rpc_pool *pool = conn->pool;
    size_t all = pool->unsent_bytes + pool->unsent_elsewhere_bytes;
    size_t max = pool->limits.unsent_bytes_max;
    /* The more other connections leave unread, the lower this connection's limit. */
    size_t left = all + UNSENT_BYTES_MIN < max ? max - all : UNSENT_BYTES_MIN;
    return self->link.unsent_bytes + self->link.sourced_bytes > left ||
           self->link.unsent_bytes > pool->limits.conn_unsent_bytes_max ||
           (conn->handler->call_space && !conn->handler->call_space(conn->ctx));
}
