/* One record for each other member: what it has reported its version, settings, files and users.
 * The record outlasts a connection. What ends with the connection goes to health/tracker.h.
 * A part of struct replica; private to this folder. */
#pragma once

#include "replica/replica.h"

struct replica_peer {
    uint64_t id;
    struct cluster_version version;
    bool version_is_fresh; /* reported since the last lost connection and the last downgrade */
    bool has_reported;     /* the next field */
    struct learner_report learners;
    uint64_t term_without_id; /* it has applied an entry of this term, and has no history ID */
    struct renewal_peer renewal;
    struct auth_peer auth;
};

struct peer_health {
    struct replica_peer items[MEMBERS_MAX];
    size_t count;
};

/* NULL if nothing is known of this member. */
struct replica_peer *peer_health_find(struct replica *self, uint64_t id);
const struct replica_peer *peer_health_peek(const struct replica *self, uint64_t id);
/* Adds the member to the table if it is not there. */
struct replica_peer *peer_health_of(struct replica *self, uint64_t id);
/* Drops a removed member from the table. */
void peer_health_forget(struct replica *self, uint64_t id);
