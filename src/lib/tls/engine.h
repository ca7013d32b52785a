/* TLS for one connection, without a socket: ciphertext is fed in and piles up in `output`.
 * Because it never touches a descriptor, a worker can compute the handshake while the loop is free
 * to close the socket.
 *
 * Once a call has failed with another error than ERR_AGAIN, later calls fail in the same way.
 * ERR_MISMATCH: one end has refused the other. ERR_IO: another attempt may pass. For both,
 * remote.failure says why, and `output` may hold an alert.
 * Thread: one at a time.  Owns: its buffers, which are freed while they are empty. */
#pragma once

#include "tls/context_internal.h"

#include <sys/uio.h>

struct tls_engine {
    struct tls_context *context;
    struct tls_remote remote;
    SSL *ssl;                  /* from the first step of the handshake on */
    bool http2;                /* wished before the handshake, agreed after it */
    bool established;          /* the handshake is over */
    bool input_ended;          /* close_notify has come */
    err failed;                /* OK: it has not */
    unsigned control_messages; /* in the input that was fed last */
    struct bytes input;        /* not yet given to OpenSSL; between calls it lies in `kept` */
    struct buf kept;
    struct buf output; /* the caller sends it, and takes away what it has sent */
    struct buf common_name;
    int64_t own_not_before_s, own_not_after_s; /* for messages; 0: this end has no certificate */
};

/* host: the server that is dialled; NULL: this end is the server. self must not move. */
void tls_engine_init(struct tls_engine *self, struct tls_context *context, const char *host,
                     bool http2);
void tls_engine_done(struct tls_engine *self);

/* Copies input for the next step of the handshake. Only after ERR_AGAIN, or before the first. */
void tls_engine_feed(struct tls_engine *self, struct bytes input);
/* Takes a millisecond, and may wait for the disk. Fails: ERR_AGAIN if it needs more input. */
err tls_engine_handshake(struct tls_engine *self);

/* Whether tls_engine_decrypt has something to tell without new input. */
bool tls_engine_has_input(const struct tls_engine *self);
/* Gives 1 to cap bytes. `input` must be empty if tls_engine_has_input; its rest is copied.
 * Fails: ERR_AGAIN if no record is whole; ERR_CLOSED after close_notify, which allows writing. */
err tls_engine_decrypt(struct tls_engine *self, struct bytes input, void *to, size_t cap,
                       size_t *ret_len);

/* A position in an array of iovecs. */
struct tls_cursor {
    const struct iovec *iov;
    size_t offset; /* from the beginning of *iov; it may lie behind its end */
};

/* Encrypts len bytes into as few records as possible, and moves the cursor behind them. */
err tls_engine_encrypt(struct tls_engine *self, struct tls_cursor *from, size_t len);
/* Puts close_notify into the output, once, if the connection is sound. */
void tls_engine_close_notify(struct tls_engine *self);
