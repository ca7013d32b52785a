#include "replica/auth_peers.h"

#include "replica/replica_internal.h"

static void note_version(struct auth_standing *standing, struct cluster_version version)
{
    standing->with_etcd_3_3 |= cluster_version_is_before_3_4(version);
    standing->with_etcd_3_4 |= cluster_version_is_decided(version) && version.minor <= 4;
}

static struct auth_peer *peer_find(struct auth_peers *self, uint64_t id)
{
    for (size_t i = 0; i < self->count; i++)
        if (self->items[i].id == id)
            return &self->items[i];
    return NULL;
}

static void forget_removed(struct auth_peers *self, const struct membership *members)
{
    size_t kept = 0;
    for (size_t i = 0; i < self->count; i++)
        if (membership_find(members, self->items[i].id))
            self->items[kept++] = self->items[i];
    self->count = kept;
}

static void compare(struct auth_standing *standing, struct auth_peer *peer,
                    const struct replica_view *own)
{
    const struct auth_report *report = &peer->report;
    if (report->kind != AUTH_PEER_REPORTING) {
        peer->agrees = report->kind == AUTH_PEER_ETCD;
        return;
    }
    peer->agrees = !report->incomplete && (peer->agrees || report->revision == own->auth.revision);
    if (report->applied_index > own->applied_index)
        return;
    /* Enabling leaves the revision as it is, but disabling raises it. */
    bool missed_enabling =
        report->enabled && !own->auth.enabled && report->revision >= own->auth.revision;
    standing->serves_nobody |= missed_enabling;
    standing->incomplete |= missed_enabling || report->revision > own->auth.revision;
}

static void update_standing(struct replica *self)
{
    const struct replica_view *own = replica_view_get(self);
    struct auth_standing *standing = &self->auth_peers.standing;
    standing->may_enable = true;
    standing->with_etcd_3_3 = standing->with_etcd_3_4 = standing->with_etcd_3_6 = false;
    standing->with_etcd = false;
    for (size_t i = 0; i < own->members->count; i++) {
        const struct member *member = &own->members->members[i];
        struct auth_peer *peer = peer_find(&self->auth_peers, member->id);
        if (!peer) { /* a member without a name has never been started */
            standing->may_enable &= member->id == own->member_id || !member->name[0];
            continue;
        }
        compare(standing, peer, own);
        standing->may_enable &= peer->agrees;
        note_version(standing, peer->report.version);
        standing->with_etcd |= peer->report.kind == AUTH_PEER_ETCD;
        standing->with_etcd_3_6 |=
            peer->report.kind == AUTH_PEER_ETCD && peer->report.version.minor >= 6;
    }
}

void replica_auth_report(struct replica *self, uint64_t id, const struct auth_report *report)
{
    struct auth_peers *peers = &self->auth_peers;
    const struct membership *members = replica_view_get(self)->members;
    if (!membership_find(members, id))
        return;
    forget_removed(peers, members);
    struct auth_peer *peer = peer_find(peers, id);
    if (!peer) {
        peer = &peers->items[peers->count++];
        *peer = (struct auth_peer){.id = id};
    }
    peer->report = *report;
    update_standing(self);
}

struct auth_standing auth_peers_standing(const struct replica *self)
{
    struct auth_standing standing = self->auth_peers.standing;
    if (state_has_missed_users(self->state))
        standing.incomplete = standing.serves_nobody = true;
    note_version(&standing, state_members(self->state)->version);
    return standing;
}

/* A member of etcd would not send a store that is not asked for, so only ours can repair. */
static void hand_over(struct replica *self, const struct auth_peer *peer,
                      const struct replica_view *own)
{
    if (!peer->report.incomplete && peer->report.revision >= own->auth.revision &&
        judge_connected_since(&self->judge, peer->id, self->now_ms))
        judge_hand_over(&self->judge, HANDOVER_USERS, peer->id);
}

static void repair(struct replica *self, struct auth_peer *peer, const struct replica_view *own)
{
    if (!peer->report.incomplete || peer->report.applied_index < peer->renewed_index)
        return;
    /* This member may be just as incomplete, and not have heard of it yet. */
    if (peer->report.revision >= own->auth.revision && peer->report.enabled == own->auth.enabled)
        return;
    if (err_ok(raft_renew_peer(self->raft, peer->id)))
        peer->renewed_index = raft_last_index(self->raft);
}

void auth_peers_tick(struct replica *self)
{
    const struct replica_view *own = replica_view_get(self);
    update_standing(self);
    if (raft_role(self->raft) != RAFT_LEADER)
        return;
    for (size_t i = 0; i < self->auth_peers.count; i++) {
        if (auth_peers_standing(self).incomplete)
            hand_over(self, &self->auth_peers.items[i], own);
        else
            repair(self, &self->auth_peers.items[i], own);
    }
}
