#include "replica/auth_peers.h"

#include "replica/replica_internal.h"

static void note_version(struct auth_standing *standing, struct cluster_version version)
{
    standing->with_etcd_3_3 |= cluster_version_is_before_3_4(version);
    standing->with_etcd_3_4 |= cluster_version_is_decided(version) && version.minor <= 4;
}

/* If a report proves nothing, because it is from another place in the log, the last finding stands.
 * This member has had its revision at least since the entry since_index. */
static void compare(struct auth_peer *peer, const struct replica_view *own, uint64_t since_index)
{
    const struct auth_report *report = &peer->report;
    if (report->kind != AUTH_PEER_REPORTING) {
        peer->is_behind = peer->is_ahead = false;
        return;
    }
    bool is_equal = report->revision == own->auth.revision;
    /* Enabling leaves the revision as it is, but disabling raises it. */
    if (report->applied_index <= own->applied_index)
        peer->is_ahead = report->revision > own->auth.revision ||
                         (is_equal && report->enabled && !own->auth.enabled);
    if (report->applied_index >= since_index || is_equal)
        peer->is_behind = report->revision < own->auth.revision;
}

static bool is_unfit(const struct auth_peer *peer)
{
    return peer->report.kind == AUTH_PEER_UNCHECKING || peer->report.incomplete ||
           peer->is_behind || peer->is_ahead;
}

void auth_peers_update(struct replica *self)
{
    const struct replica_view *own = replica_view_get(self);
    struct auth_standing *standing = &self->auth_standing;
    size_t voters_ahead = 0;
    bool missed_enabling = false;
    if (self->auth_revision != own->auth.revision) {
        self->auth_revision = own->auth.revision;
        self->auth_revision_index = own->applied_index;
    }
    *standing = (struct auth_standing){.may_enable = true};
    for (size_t i = 0; i < own->members->count; i++) {
        const struct member *member = &own->members->members[i];
        struct replica_peer *known = peer_health_find(self, member->id);
        if (!known || !known->auth.has_reported)
            continue;
        struct auth_peer *peer = &known->auth;
        compare(peer, own, self->auth_revision_index);
        standing->differs |= peer->is_ahead;
        voters_ahead += peer->is_ahead && !member->learner;
        missed_enabling |= peer->is_ahead && peer->report.enabled && !own->auth.enabled;
        standing->may_enable &= !is_unfit(peer);
        note_version(standing, peer->report.version);
        standing->with_etcd |= peer->report.kind == AUTH_PEER_ETCD;
        standing->with_etcd_3_6 |=
            peer->report.kind == AUTH_PEER_ETCD && peer->report.version.minor >= 6;
    }
    standing->incomplete = voters_ahead > membership_voter_count(own->members) / 2 ||
                           (missed_enabling && !auth_user_find(&own->auth, BYTES_LIT(AUTH_ROOT)));
    standing->serves_nobody = standing->incomplete && missed_enabling;
}

struct auth_standing auth_peers_standing(const struct replica *self)
{
    struct auth_standing standing = self->auth_standing;
    if (state_has_missed_users(self->state))
        standing.differs = standing.incomplete = standing.serves_nobody = true;
    note_version(&standing, state_members(self->state)->version);
    return standing;
}
