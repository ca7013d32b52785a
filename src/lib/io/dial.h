/* From a host to a connection: looks the name up, and tries one address after another.
 *
 *     io_dial_start ─> [lookup] ─> connect ─> it fails ─> io_dial_next ─> connect, or failed
 *
 * The holder owns the socket and says when an address has failed, so a handshake can be a part of
 * the attempt. A dial that is started again begins with the address at which it stood. If no name
 * server answers then, it uses the addresses of the last lookup.
 *
 * All dials of one name share a lookup. Otherwise a slow name would take all workers, and no other
 * host could be dialled.
 * Thread: the loop's.  Owns: the dialer owns the lookups. */
#pragma once

#include "io/lookup.h"

struct io_dialer {
    struct io_loop *loop;
    struct io_workers *workers; /* borrowed, unless own_threads is set */
    unsigned own_threads;       /* so many are started at the first lookup, if workers is NULL */
    struct list lookups;
};

void io_dialer_init(struct io_dialer *self, struct io_loop *loop, struct io_workers *workers);
/* All dials have ended or are cancelled. It does not wait for a name server: lookups free
 * themselves, at the latest in the loop's tasks. */
void io_dialer_done(struct io_dialer *self);

struct io_dial_addresses {
    struct io_address items[IO_LOOKUP_ADDRESSES_MAX];
    unsigned count;
    unsigned at; /* the one in use, or the first to try */
};

/* The holder fills in the first group. The rest begins as zeros. */
struct io_dial {
    struct io_dialer *dialer;
    uint64_t timeout_ms; /* for one address */
    /* If set, several addresses are tried in rounds: first for so long each, and then twice as long
     * up to timeout_ms. So a dead host costs little, and a slow one is still reached. */
    uint64_t first_round_ms;
    /* Begins an attempt. After an error, the next address is tried at once. */
    err (*connect)(void *ctx, const struct io_address *to, uint64_t deadline_ms);
    /* The lookup or the last address has failed. It may free the dial. */
    void (*failed)(void *ctx, err why);
    void *ctx;

    struct io_dial_addresses addresses;
    uint64_t deadline_ms; /* of the attempt; a lookup goes on beyond it */
    bool is_looking_up;
    struct list node;  /* among those that wait for the lookup */
    unsigned left;     /* addresses of this round, after the one in use */
    uint64_t round_ms; /* for each address of this round */
    bool cut_short;    /* an address of this round might have answered later */
};

/* host is a name, a number, or the path of a unix socket. Both callbacks may be called from inside
 * this function and from inside io_dial_next. */
void io_dial_start(struct io_dial *self, const char *host, uint16_t port, bool is_unix);
/* The attempt has failed, and its socket is closed. */
void io_dial_next(struct io_dial *self, err why);
/* Whether io_dial_next would make another attempt. */
bool io_dial_has_next(const struct io_dial *self, err why);
/* Makes the next start begin with the following address. */
void io_dial_rotate(struct io_dial *self);
/* Stops waiting for a lookup. Harmless if there is none. */
void io_dial_cancel(struct io_dial *self);
