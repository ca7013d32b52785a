/* Asks one running member, of etcd 3.3 to 3.7 or of ours, what it holds.
 *
 * A member's settings hold a peer's certificate and no password, so the pages of the peer port come
 * first. Early releases of etcd 3.3 and 3.4 lack them, and are asked by gRPC. With authentication
 * on they answer only root. etcdctl's variables give the password, and a certificate for client
 * ports.
 *
 * Thread: the main one; each call blocks.  Owns: its client and client_tls. */
#pragma once

#include "client/client.h"
#include "peer/peers.h"
#include "peer/report.h"

struct witness {
    const Doctorpb__Member *member;
    struct tls_context *tls;
    struct tls_context *client_tls;    /* NULL: client ports are tried with the peer's */
    const struct client_config *named; /* this host's client URLs, for client/follow.h */
    bool keeps_password;               /* the member has no URL that may get it */
    struct arena *arena;
    const char *url;                    /* the peer URL that has answered */
    const char *client_url;             /* likewise, after witness_auth_revision; may be NULL */
    const char *version;                /* of its program */
    const char *failure;                /* why the last question got no answer */
    bool is_silent;                     /* it is not asked again */
    const char *remedy;                 /* NULL: none is known */
    int64_t revision, compact_revision; /* as witness_revision has last seen them; 0: not known */
    struct peer_hash spare_hash;        /* that it got on the way; revision 0: none */
    struct io_loop *loop;
    struct client *client;
};

/* The arguments are borrowed; tls may be NULL. */
void witness_init(struct witness *self, const Doctorpb__Member *member, struct tls_context *tls,
                  const struct client_config *named, struct arena *arena);
void witness_done(struct witness *self);

/* Each returns NULL or false if there is no answer. */
const char *witness_members(struct witness *self);
bool witness_auth_revision(struct witness *self, uint64_t *ret_revision);
/* Sets self->revision. The member hashes its store for that only if its metrics cannot be read. */
bool witness_revision(struct witness *self);
/* After witness_revision. */
bool witness_hash(struct witness *self, int64_t revision, struct peer_hash *ret_hash);
