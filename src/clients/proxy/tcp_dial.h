/* Opens a TCP connection to a host by name or number, trying each of its addresses in turn.
 * Thread: the loop's.  Owns: the lookup under way; the socket is the holder's. */
#pragma once

#include "io/lookup.h"
#include "io/socket.h"

struct tcp_dialer {
    struct io_loop *loop;
    struct io_workers *workers; /* for names */
    struct list *ready;         /* where the sockets are marked */
};

struct tcp_dial;

/* `done` is called once, later: with OK if the socket is connected, or with the reason and a closed
 * socket. ERR_LIMIT means that this process is out of descriptors. The dial dies with `done`. */
struct tcp_dial *tcp_dial_start(const struct tcp_dialer *dialer, struct io_socket *socket,
                                const char *host, uint16_t port, void (*done)(void *ctx, err e),
                                void *ctx);
/* The holder calls this when it takes the socket from the ready list. */
void tcp_dial_ready(struct tcp_dial *self);
/* `done` is not called. NULL is legal. */
void tcp_dial_cancel(struct tcp_dial *self);
/* All dials have ended or are cancelled. Frees the workers, without waiting for a name server. */
void tcp_dialer_done(struct tcp_dialer *self);
