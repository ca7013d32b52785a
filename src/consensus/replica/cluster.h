/* The entries that a member proposes on its own: its attributes and the cluster version.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct cluster {
    uint64_t publish_retry_ms;
    uint64_t version_check_ms;
    struct replica_versions versions; /* as of the last tick */
    bool was_downgrading;
};

const struct membership *cluster_members(const struct replica *self);
void cluster_tick(struct replica *self);
void cluster_hasten_readiness(struct replica *self);
/* Gives an entry to raft at once, with no retry and no reply. On a follower raft forwards it. */
err cluster_propose_own(struct replica *self, struct bytes data);
/* The same, for a caller whose timer repeats a dropped proposal. */
void cluster_propose_or_drop(struct replica *self, struct bytes data);
bool cluster_is_published(const struct replica *self);
