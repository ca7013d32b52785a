#include "server/container_health.h"

#include "io/address.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define ANSWER_TIMEOUT_MS 30000 /* below the timeout of the image's HEALTHCHECK */

/* Containers that share a network also share abstract names, but not their mount namespaces. */
static err find_address(struct io_address *ret_address)
{
    struct stat mounts;
    char name[64];
    if (stat("/proc/self/ns/mnt", &mounts))
        return ERR_NOT_FOUND;
    (void)snprintf(name, sizeof(name), "@coracle-health-%llu", (unsigned long long)mounts.st_ino);
    TRY(io_address_unix(name, ret_address));
    ((struct sockaddr_un *)&ret_address->storage)->sun_path[0] = '\0';
    return OK;
}

static void answer(void *ctx, int fd, const struct io_address *from)
{
    const struct container_health *self = ctx;
    (void)send(fd, self->has_started ? "1" : "0", 1, MSG_NOSIGNAL);
    (void)close(fd);
}

/* The loop does not run while a large store loads, and that time is no wait for other members. */
static void begin_patience(void *ctx)
{
    struct container_health *self = ctx;
    self->waits_since_ms = io_loop_now_ms(self->loop);
    io_loop_timer_after(self->loop, &self->patience, self->patience_ms);
}

static void end_patience(void *ctx)
{
    struct container_health *self = ctx;
    if (!self->has_started && self->is_rejected &&
        self->is_rejected(self->ctx, self->waits_since_ms))
        begin_patience(self);
    else
        self->has_started = true;
}

void container_health_init(struct container_health *self, struct io_loop *loop,
                           uint64_t patience_ms, bool (*is_rejected)(void *ctx, uint64_t since_ms),
                           void *ctx)
{
    *self = (struct container_health){
        .loop = loop, .patience_ms = patience_ms, .is_rejected = is_rejected, .ctx = ctx};
    struct io_listener_config config = {.accepted = answer, .ctx = self};
    /* A failure is no reason not to start: the container may have another member already. */
    if (!getenv("CORACLE_CONTAINER_HEALTH") || find_address(&config.address).code ||
        io_listener_new(loop, &config, &self->listener).code)
        return;
    io_timer_init(&self->first_pass, begin_patience, self);
    io_timer_init(&self->patience, end_patience, self);
    io_loop_timer_after(loop, &self->first_pass, 0);
}

void container_health_done(struct container_health *self)
{
    if (!self->listener)
        return;
    io_loop_timer_stop(self->loop, &self->first_pass);
    io_loop_timer_stop(self->loop, &self->patience);
    io_listener_free(TAKE(self->listener));
}

void container_health_serves(struct container_health *self)
{
    self->has_started = true;
}

static err ask_on(int fd)
{
    struct io_address address;
    struct pollfd readable = {.fd = fd, .events = POLLIN};
    char byte;
    TRY(find_address(&address));
    if (connect(fd, (const struct sockaddr *)&address.storage, address.len))
        return errno == EAGAIN ? ERR_TIMEOUT : ERR_NOT_FOUND;
    if (poll(&readable, 1, ANSWER_TIMEOUT_MS) != 1 || read(fd, &byte, 1) != 1)
        return ERR_TIMEOUT;
    return byte == '1' ? OK : ERR_AGAIN;
}

err container_health_ask(void)
{
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return ERR_NOT_FOUND;
    err e = ask_on(fd);
    (void)close(fd);
    return e;
}
