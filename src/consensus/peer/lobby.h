/* The peer port of a process that is no member yet, because it waits for its replacement or for the
 * other founders. It confirms its own claim (claim.h), and answers all else with 503.
 * Thread: the loop's.  Owns: its connections. */
#pragma once

#include "io/loop.h"
#include "replica/replacing.h"

struct tls_session;

struct peer_lobby_facts {
    struct replace_claim claim; /* old_id 0: none is made */
    bool is_empty;              /* its directories hold nothing */
    /* Not 0: it is about to serve a cluster of one (datadir/lone_store.h). The number is random, so
     * that the process can recognise its own answer. */
    uint64_t lone_id;
};

struct peer_lobby;

/* facts is borrowed, and may change between requests. */
struct peer_lobby *peer_lobby_new(struct io_loop *loop, const struct peer_lobby_facts *facts);
/* NULL is legal. */
void peer_lobby_free(struct peer_lobby *self);
/* As peers_accept. */
void peer_lobby_accept(struct peer_lobby *self, int fd, struct tls_session *session);
