/* Whether all members hold the same users and roles. A difference is reported, and never repaired:
 * a revision of users does not show who is right. A low one may come from skipped entries, and a
 * high one from entries that etcd 3.3 has applied twice.
 *
 * The first release of Coracle skipped the entries of the Auth service, and serves every client.
 * Its version number does not tell it apart, so members report on themselves when they are probed:
 *
 *  1. Authentication is not enabled while a report shows that release, or other users and roles.
 *     Silence prevents nothing: installers ask once, and a refusal leaves the cluster open.
 *  2. A member is behind another if it has applied as much, and has a lower revision or has not
 *     enabled authentication. It tells the operator.
 *  3. A member is incomplete if it is behind a majority of the voters. It then refuses calls about
 *     users. Leaders of releases up to 0.3.0 replace the store of a member that reports this.
 *  4. A member that has missed the enabling is incomplete and serves nobody. That takes the word of
 *     a majority too, unless the member lacks even the user root.
 *
 * Thread: the core's. */
#pragma once

#include "state/members.h"

struct replica;

enum auth_peer_kind {
    AUTH_PEER_ETCD,
    AUTH_PEER_UNCHECKING, /* Coracle without authentication */
    AUTH_PEER_REPORTING,
};

struct auth_report {
    enum auth_peer_kind kind;
    struct cluster_version version;
    /* The rest is set for AUTH_PEER_REPORTING. */
    uint64_t applied_index, revision;
    bool enabled, incomplete;
};

/* What a view says about all this. */
struct auth_standing {
    bool may_enable;    /* rule 1 */
    bool differs;       /* rule 2 */
    bool incomplete;    /* rule 3 */
    bool serves_nobody; /* rule 4 */
    bool with_etcd_3_4; /* members of etcd 3.4 or older are in the cluster, or may still join it */
    bool with_etcd_3_3; /* likewise */
    bool with_etcd_3_6; /* members of etcd 3.6 or later have been heard */
    bool with_etcd;     /* likewise, of any version */
};

/* ── For src/consensus/replica ── */

/* A part of struct replica_peer. */
struct auth_peer {
    bool has_reported;
    struct auth_report report;
    bool is_behind; /* rule 1 */
    bool is_ahead;  /* rule 2 */
};

/* After each report and at each tick. */
void auth_peers_update(struct replica *self);
struct auth_standing auth_peers_standing(const struct replica *self);
