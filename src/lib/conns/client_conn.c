#include "conns/client_conn.h"

#include "base/array.h"
#include "base/pause.h"
#include "conns/client_conns.h"

void client_conn_has_output(struct client_conn *self)
{
    if (self->closing || !list_empty(&self->output_node))
        return;
    list_push(&self->set->output, &self->output_node);
}

void client_conn_leave_event_queue(struct client_conn *self)
{
    self->set->events.count -= !list_empty(&self->event_node);
    list_remove(&self->event_node);
}

void client_conn_update_want(struct client_conn *self)
{
    const struct client_conns_config *config = &self->set->config;
    bool read = (!config->may_read || config->may_read(self)) && !self->read_ended &&
                rpc_conn_wants_read(self->rpc);
    unsigned want = (self->socket.want & ~(unsigned)IO_READY_READ) | (read ? IO_READY_READ : 0U);
    if (want != self->socket.want)
        io_socket_want(&self->socket, want);
}

static void input_ended(struct client_conn *self, err why, uint64_t now_ms)
{
    self->read_ended = true;
    client_conn_update_want(self);
    if (err_is(why, ERR_CLOSED))
        rpc_conn_read_end(self->rpc, now_ms);
    else
        self->closing = true;
}

static void take_input(struct client_conn *self, size_t len, uint64_t now_ms)
{
    struct client_conns *set = self->set;
    self->read_bytes += len;
    rpc_conn_read(self->rpc, bytes_of(set->read_buffer, len), now_ms);
    if (set->read_secret)
        explicit_bzero(set->read_buffer, sizeof(set->read_buffer));
    set->read_secret = false;
    client_conn_update_want(self);
}

void client_conn_read(struct client_conn *self)
{
    struct client_conns *set = self->set;
    size_t len;
    PAUSE_HERE("client read");
    err e = io_socket_read(&self->socket, set->read_buffer, sizeof(set->read_buffer), &len);
    if (err_is(e, ERR_AGAIN))
        return;
    atomic_fetch_add_explicit(&set->read_count, 1, memory_order_relaxed);
    /* Deadlines of the calls just read must count from now. If the process was paused since the
     * pass began they would expire early, and clients would repeat requests that are still being
     * carried out. */
    io_loop_refresh(set->config.loop);
    uint64_t now_ms = io_loop_now_ms(set->config.loop);
    set->config.before_events(set->config.ctx);
    if (e.code)
        input_ended(self, e, now_ms);
    else
        take_input(self, len, now_ms);
    set->config.after_events(set->config.ctx);
}

bool client_conn_write(struct client_conn *self)
{
    struct iovec iov[1000];
    unsigned count;
    size_t bytes = rpc_conn_output(self->rpc, iov, COUNT(iov), &count);
    if (bytes == 0)
        return false;
    size_t wrote = 0;
    err e = io_socket_write(&self->socket, iov, count, &wrote);
    rpc_conn_wrote(self->rpc, wrote);
    if (e.code && !err_is(e, ERR_AGAIN)) {
        self->closing = true;
        return false;
    }
    self->writable = wrote == bytes;
    return self->writable && rpc_conn_wants_write(self->rpc);
}

void client_conn_write_early(struct client_conn *self)
{
    client_conn_has_output(self);
    if (self->writable && !self->closing)
        (void)client_conn_write(self);
}

void client_conn_close(struct client_conn *self)
{
    /* If the client may still be sending, a plain close would reset the connection and could take
     * the last answer away from it. */
    bool linger = !self->closing && !self->read_ended;
    self->closing = true;
    rpc_conn_free(self->rpc); /* closes its calls, with their events */
    if (linger)
        io_socket_part(&self->socket);
    else
        io_socket_close(&self->socket);
    list_remove(&self->node);
    list_remove(&self->output_node);
    client_conn_leave_event_queue(self);
    self->set->config.closed(self);
}
