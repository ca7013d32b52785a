/* Connects the peer protocol (peer/) to the replica.
 * Thread: the core's loop.  Owns: the peers. */
#pragma once

#include "front/identity.h"
#include "peer/peers.h"
#include "server/core.h"
#include "server/corruption.h"
#include "server/life_settings.h"
#include "server/snapshot_receiver.h"
#include "server/snapshot_sender.h"

struct peer_bridge {
    struct io_loop *loop;
    struct core *core;
    struct replica *replica;
    struct peers *peers;
    struct identity identity;
    struct corruption *corruption; /* set before the loop runs */
    struct snapshot_sender snapshot_sender;
    struct snapshot_receiver *snapshot_receiver;
    uint64_t member_id;
    unsigned front; /* peers' questions use this front number in their tokens */
    const char *data_dir;
    const struct isolation_refusal *refusal; /* the last since a peer has connected; NULL: none */
    void (*removed)(void *ctx, bool by_force);
    err (*lost_entries)(void *ctx, enum replica_verdict verdict, struct bytes caller_urls);
    void *ctx;
};

struct peer_bridge_config {
    const struct life_settings *settings;
    const struct identity_config *identity;
    size_t token_cache_bytes;
    struct io_loop *loop;
    struct io_workers *workers;
    const struct peer_dialer *dialer; /* borrowed; NULL: http URLs only */
    struct io_workers *bulk;          /* for states that are sent and received */
    struct epoch *epoch;
    struct mvcc_pins *pins;
    const struct storage_build_config *build; /* of stores out of what is received */
    struct core *core;
    struct replica *replica;
    uint64_t member_id, cluster_id;
    unsigned front;
    /* A peer reports that this member has been removed from the cluster. */
    void (*removed)(void *ctx, bool by_force);
    /* The log has lost entries that this member acknowledged, as the peer at these URLs has shown.
     * Records the verdict durably. */
    err (*lost_entries)(void *ctx, enum replica_verdict verdict, struct bytes caller_urls);
    void *ctx;
};

/* Fails: as peers_new. peer_bridge_close is to be called whatever the outcome. */
err peer_bridge_open(struct peer_bridge *self, const struct peer_bridge_config *config);
/* Closes all connections and aborts snapshots in transit, so that the workers can be joined. */
void peer_bridge_disconnect(struct peer_bridge *self);
/* After the bulk workers have ended and their jobs have come back. */
void peer_bridge_close(struct peer_bridge *self);
/* A MsgSnap with the state that the newest view shows. */
void peer_bridge_send_snapshot(struct peer_bridge *self, const struct raft_message *message);
/* Passes the replica's answers on to the peers that asked. Borrowed for the call. */
void peer_bridge_reply(struct peer_bridge *self, const struct replica_replies *replies);
