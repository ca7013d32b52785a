/* Whether all members hold the same users and roles. A difference is reported, and never repaired:
 * a revision of users does not show who is right. A low one may come from skipped entries, and a
 * high one from entries that etcd 3.3 has applied twice.
 *
 * Members report on themselves when they are probed:
 *
 *  1. Authentication is not enabled while a report cannot be read, or shows other users and roles.
 *     Silence prevents nothing: installers ask once, and a refusal leaves the cluster open.
 *  2. A member is behind another if it has applied as much, and has a lower revision or has not
 *     enabled authentication. It tells the operator.
 *  3. A member is incomplete if it is behind a majority of the voters. It then refuses calls about
 *     users.
 *  4. A member that has missed the enabling is incomplete and serves nobody. That takes the word of
 *     a majority too, unless the member lacks even the user root.
 *
 * A write carries the revision of users at its member, and members with a higher one drop it:
 *
 *  5. While authentication is on, a member that is behind half of the voters or more acknowledges
 *     no change of keys or leases, because no majority would hold it. A write without a token is no
 *     exception: it may depend on keys that differ. The member still serves reads, logins,
 *     snapshots and changes of members, and may lead, because it may be the one that is right.
 *  6. etcd does not report. A member of etcd is ahead if its entry carries a higher revision than
 *     we have when we apply it, or if we refuse a grant that its release accepts. A JWT carries its
 *     issuer's revision, and so proves nothing about the member that took it.
 *  7. A peer stays ahead until its report proves the contrary, also if this member restarts.
 *
 * Thread: the core's. */
#pragma once

#include "state/members.h"

struct replica;
struct replica_config;

enum auth_peer_kind {
    AUTH_PEER_ETCD,
    AUTH_PEER_UNCHECKING, /* Coracle, without a report that can be read */
    AUTH_PEER_REPORTING,
};

struct auth_report {
    enum auth_peer_kind kind;
    struct cluster_version version;
    bool grants_any_range; /* etcd before 3.4.25 or 3.5.8 */
    /* The rest is set for AUTH_PEER_REPORTING. */
    uint64_t applied_index, revision;
    bool enabled, incomplete;
};

/* What a view says about all this. */
struct auth_standing {
    bool may_enable;     /* rule 1 */
    bool differs;        /* rule 2 */
    bool incomplete;     /* rule 3 */
    bool serves_nobody;  /* rule 4 */
    bool refuses_writes; /* rule 5 */
    bool with_etcd_3_4;  /* members of etcd 3.4 or older are in the cluster, or may still join it */
    bool with_etcd_3_3;  /* likewise */
    bool with_etcd_3_6;  /* members of etcd 3.6 or later have been heard */
    bool with_etcd;      /* likewise, of any version */
    bool may_have_etcd;  /* that, or a member has not been heard since this one started */
};

/* Rule 7. The caller stores them whenever a view has a new history_version. */
const struct member_ids *replica_peers_ahead(const struct replica *self);

/* ── For src/consensus/replica ── */

/* A part of struct replica_peer. */
struct auth_peer {
    bool has_reported;
    struct auth_report report;
    bool is_behind;      /* rule 1 */
    bool is_ahead;       /* rule 2 */
    bool may_hold_grant; /* rule 6: we have refused one, and await the peer's version */
};

/* A part of struct replica. */
struct auth_peers {
    struct auth_standing standing; /* read it through auth_peers_standing */
    /* The revision of users, and the applied index at which auth_peers_update first saw it. */
    uint64_t revision, revision_index;
    struct member_ids ahead;
    bool is_in_doubt; /* a peer is ahead, or may prove to be when more entries are applied */
    bool uses_jwt;
};

void auth_peers_init(struct replica *self, const struct replica_config *config);
/* After each normal entry. */
void auth_peers_applied(struct replica *self, uint64_t request_id, err result);
/* Rule 5, for an entry's data. */
bool auth_peers_refuse(const struct replica *self, struct bytes data);
/* After each report and at each tick. */
void auth_peers_update(struct replica *self);
struct auth_standing auth_peers_standing(const struct replica *self);
