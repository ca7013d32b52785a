/* Whether all members hold the same users and roles, and the repair of a member that does not.
 *
 * The first release of Coracle skipped the entries of the Auth service, and serves every client.
 * Its version number does not tell it apart, so members report on themselves when they are probed:
 *
 *  1. Authentication is enabled only if every started member is etcd, or has reported the same
 *     revision of users and roles as this member.
 *  2. A member that has applied as much as another, and has a lower revision, has skipped entries.
 *     It reports itself as incomplete, and hands leadership to a complete member.
 *  3. A complete leader sends an incomplete member its store, one member at a time.
 *  4. An incomplete member serves nobody if it has missed that authentication was enabled.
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
    bool incomplete;    /* rule 2 */
    bool serves_nobody; /* rule 4 */
    bool with_etcd_3_4; /* members of etcd 3.4 or older are in the cluster, or may still join it */
    bool with_etcd_3_3; /* likewise */
    bool with_etcd_3_6; /* members of etcd 3.6 or later have been heard */
    bool with_etcd;     /* likewise, of any version */
};

void replica_auth_report(struct replica *self, uint64_t peer, const struct auth_report *report);

/* ── For src/consensus/replica ── */

struct auth_peers {
    struct auth_peer {
        uint64_t id;
        struct auth_report report;
        bool agrees;            /* rule 1 */
        uint64_t renewed_index; /* a report from before this index does not reflect the repair */
    } items[MEMBERS_MAX];
    size_t count;
    struct auth_standing standing;
};

void auth_peers_tick(struct replica *self);
struct auth_standing auth_peers_standing(const struct replica *self);
