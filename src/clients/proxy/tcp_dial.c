#include "proxy/tcp_dial.h"

#include "base/check.h"

#include <stdlib.h>

/* For each address. Long enough for one lost SYN, which is sent again after a second. */
#define CONNECT_TIMEOUT_MS 1500

struct tcp_dial {
    const struct tcp_dialer *dialer;
    struct io_socket *socket; /* NULL: cancelled while `pending` */
    struct io_lookup lookup;
    struct io_task task;
    bool pending; /* the lookup or the task will call back */
    unsigned tried;
    void (*done)(void *ctx, err e);
    void *ctx;
};

static void finish(struct tcp_dial *self, err e)
{
    self->done(self->ctx, e);
    free(self);
}

/* e: why the step before failed. */
static void connect_next(struct tcp_dial *self, err e)
{
    const struct tcp_dialer *dialer = self->dialer;
    while (self->tried < self->lookup.count) {
        e = io_socket_connect(self->socket, dialer->loop, &self->lookup.addresses[self->tried++],
                              io_loop_now_ms(dialer->loop) + CONNECT_TIMEOUT_MS, dialer->ready);
        if (err_ok(e))
            return;
    }
    finish(self, e);
}

static void on_addresses(struct io_lookup *lookup)
{
    struct tcp_dial *self = LIST_ENTRY(lookup, struct tcp_dial, lookup);
    self->pending = false;
    if (self->socket)
        connect_next(self, lookup->result);
    else
        free(self);
}

static void on_task(struct io_task *task)
{
    on_addresses(&LIST_ENTRY(task, struct tcp_dial, task)->lookup);
}

struct tcp_dial *tcp_dial_start(const struct tcp_dialer *dialer, struct io_socket *socket,
                                const char *host, uint16_t port, void (*done)(void *ctx, err e),
                                void *ctx)
{
    struct tcp_dial *self = malloc(sizeof(*self));
    CHECK(self);
    *self = (struct tcp_dial){.dialer = dialer,
                              .socket = socket,
                              .lookup = {.result = ERR_NOT_FOUND},
                              .task = {.run = on_task},
                              .pending = true,
                              .done = done,
                              .ctx = ctx};
    if (err_ok(io_address_parse(host, port, &self->lookup.addresses[0])))
        self->lookup.count = 1;
    else if (err_ok(io_lookup_start(&self->lookup, dialer->workers, dialer->loop, host, port,
                                    on_addresses, NULL)))
        return self;
    io_loop_post(dialer->loop, &self->task);
    return self;
}

void tcp_dial_ready(struct tcp_dial *self)
{
    if (self->socket->ready & IO_READY_FAILED) {
        io_socket_close(self->socket);
        connect_next(self, self->socket->error);
    } else {
        finish(self, OK);
    }
}

void tcp_dial_cancel(struct tcp_dial *self)
{
    if (self && self->pending)
        self->socket = NULL;
    else
        free(self);
}

static void drop_lookup(struct io_job *job)
{
    free(LIST_ENTRY(job, struct tcp_dial, lookup.job));
}

void tcp_dialer_done(struct tcp_dialer *self)
{
    io_workers_abandon(self->workers, drop_lookup);
    io_loop_run_tasks(self->loop); /* cancelled dials */
}
