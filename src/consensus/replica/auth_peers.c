#include "replica/auth_peers.h"

#include "replica/replica_internal.h"

static void note_version(struct auth_standing *standing, struct cluster_version version)
{
    standing->with_etcd_3_3 |= cluster_version_is_before_3_4(version);
    standing->with_etcd_3_4 |= cluster_version_is_decided(version) && version.minor <= 4;
}

void auth_peers_init(struct replica *self, const struct replica_config *config)
{
    self->auth.uses_jwt = config->uses_jwt;
    self->auth.ahead = config->start.peers_ahead;
    for (size_t i = 0; i < self->auth.ahead.count; i++)
        peer_health_of(self, self->auth.ahead.items[i])->auth.is_ahead = true;
    if (self->auth.ahead.count)
        auth_peers_update(self);
}

/* If a report proves nothing, because it is from another place in the log, the last finding
 * stands. */
static void compare(const struct replica *self, const struct auth_view *own, struct auth_peer *peer)
{
    const struct auth_report *report = &peer->report;
    peer->is_ahead |= peer->may_hold_grant && report->grants_any_range;
    peer->may_hold_grant = false;
    if (report->kind != AUTH_PEER_REPORTING) {
        peer->is_behind = false;
        return;
    }
    bool is_equal = report->revision == own->revision;
    bool is_current = report->applied_index >= self->auth.revision_index;
    /* Enabling leaves the revision as it is, but disabling raises it. */
    bool is_higher =
        report->revision > own->revision || (is_equal && report->enabled && !own->enabled);
    if (is_higher ? report->applied_index <= self->applied_index : is_current)
        peer->is_ahead = is_higher;
    if (is_current || is_equal)
        peer->is_behind = report->revision < own->revision;
}

static bool is_unfit(const struct auth_peer *peer)
{
    return peer->report.kind == AUTH_PEER_UNCHECKING || peer->report.incomplete ||
           peer->is_behind || (peer->is_ahead && peer->report.kind == AUTH_PEER_REPORTING);
}

static void note_report(struct auth_standing *standing, const struct auth_peer *peer)
{
    standing->may_enable &= !is_unfit(peer);
    note_version(standing, peer->report.version);
    standing->with_etcd |= peer->report.kind == AUTH_PEER_ETCD;
    standing->with_etcd_3_6 |=
        peer->report.kind == AUTH_PEER_ETCD && peer->report.version.minor >= 6;
}

void auth_peers_update(struct replica *self)
{
    const struct auth_view own = state_auth_now(self->state);
    const struct membership *members = cluster_members(self);
    struct auth_standing *standing = &self->auth.standing;
    struct member_ids ahead = {0};
    size_t voters_ahead = 0;
    bool missed_enabling = false;
    if (self->auth.revision != own.revision) {
        self->auth.revision = own.revision;
        self->auth.revision_index = self->applied_index;
    }
    *standing = (struct auth_standing){.may_enable = true};
    self->auth.is_in_doubt = false;
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        struct replica_peer *known = peer_health_find(self, member->id);
        standing->may_have_etcd |=
            member->id != self->member_id && !(known && known->auth.has_reported);
        if (!known)
            continue;
        struct auth_peer *peer = &known->auth;
        if (peer->has_reported) {
            compare(self, &own, peer);
            note_report(standing, peer);
        }
        self->auth.is_in_doubt |= peer->is_ahead || peer->report.revision > own.revision;
        if (!peer->is_ahead)
            continue;
        ahead.items[ahead.count++] = member->id;
        voters_ahead += !member->learner;
        missed_enabling |= peer->report.enabled && !own.enabled;
    }
    size_t voters = membership_voter_count(members);
    standing->may_have_etcd |= standing->with_etcd;
    standing->differs = ahead.count > 0;
    standing->incomplete = voters_ahead > voters / 2 ||
                           (missed_enabling && !auth_user_find(&own, BYTES_LIT(AUTH_ROOT)));
    standing->serves_nobody = standing->incomplete && missed_enabling;
    standing->refuses_writes = own.enabled && voters_ahead && 2 * voters_ahead >= voters;
    if (!member_ids_equal(&ahead, &self->auth.ahead) && !self->renewal.lacks_store) {
        self->auth.ahead = ahead;
        self->history.version++;
    }
}

/* NULL if the request is our own, or if its ID fits no member or several. */
static struct auth_peer *proposer_of(struct replica *self, uint64_t request_id)
{
    const struct membership *members = cluster_members(self);
    uint64_t id = 0;
    unsigned count = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (request_id_fits_member(request_id, members->members[i].id)) {
            id = members->members[i].id;
            count++;
        }
    }
    return count == 1 && id != self->member_id ? &peer_health_of(self, id)->auth : NULL;
}

/* The proposer had this revision before the entry's index, so lag cannot explain a higher one. An
 * equal one proves nothing, because a change of users may have overtaken the entry. */
static void note_author(struct replica *self, uint64_t request_id)
{
    const struct state_authorship author = state_authorship_of(self->state);
    if (author.revision <= author.own_revision)
        return;
    struct auth_peer *peer = proposer_of(self, request_id);
    if (peer && peer->report.kind != AUTH_PEER_REPORTING)
        peer->is_ahead = self->auth.is_in_doubt = true;
}

static void note_refused_grant(struct replica *self)
{
    const struct membership *members = cluster_members(self);
    for (size_t i = 0; i < members->count; i++)
        if (members->members[i].id != self->member_id)
            peer_health_of(self, members->members[i].id)->auth.may_hold_grant = true;
    self->auth.is_in_doubt = true;
}

void auth_peers_applied(struct replica *self, uint64_t request_id, err result)
{
    if (!self->auth.uses_jwt)
        note_author(self, request_id);
    if (err_is(result, ERR_INVALID_AUTH_MGMT) &&
        state_auth_now(self->state).disputed_index == self->applied_index)
        note_refused_grant(self);
    if (self->auth.is_in_doubt) /* the next entry may be a write that must not be acknowledged */
        auth_peers_update(self);
}

bool auth_peers_refuse(const struct replica *self, struct bytes data)
{
    return self->auth.standing.refuses_writes && request_changes_keys_or_leases(data);
}

const struct member_ids *replica_peers_ahead(const struct replica *self)
{
    return &self->auth.ahead;
}

struct auth_standing auth_peers_standing(const struct replica *self)
{
    struct auth_standing standing = self->auth.standing;
    if (state_has_missed_users(self->state))
        standing.differs = standing.incomplete = standing.serves_nobody = true;
    note_version(&standing, state_members(self->state)->version);
    return standing;
}
