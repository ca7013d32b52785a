/* The asked member passes a read barrier before each step. A lagging member would miss a
 * removal, or a learner that has taken the last place. */
#include "replica/replacing.h"

#include "base/bug.h"
#include "replica/replica_internal.h"

/* Members are probed every four seconds. */
#define REPORT_AGE_MS_MAX 6000
/* By then a member has had a newer report of ours, or has acted on its older one and is gone. */
#define PRECEDENCE_MS (2 * REPORT_AGE_MS_MAX)

static bool has_urls(const struct member *member, struct text_list urls)
{
    if (member->peer_urls.count != urls.count)
        return false;
    for (size_t i = 0; i < urls.count; i++) {
        size_t at = 0;
        while (at < urls.count && strcmp(member->peer_urls.items[at], urls.items[i]) != 0)
            at++;
        if (at == urls.count)
            return false;
    }
    return true;
}

err replacing_admit(const struct replica_view *view, const struct replace_claim *claim)
{
    if (claim->cluster_id != view->cluster_id)
        return ERR_CLUSTER_ID_MISMATCH;
    if (view->auth.enabled && !claim->is_certified && !BUG(replace_uncertified))
        return ERR_PEER_UNCERTIFIED;
    const struct member *old = membership_find(view->members, claim->old_id);
    if (old)
        return has_urls(old, claim->peer_urls) ? OK : ERR_MEMBER_ELSEWHERE;
    return membership_was_removed(view->members, claim->old_id) ? OK : ERR_AGAIN;
}

/* Whether the cluster would take a learner once this member is gone. */
static err may_spare(const struct replica *self, const struct member *member)
{
    TRY(learners_check_addable(self));
    if (!member->learner && !learners_places(self) && !BUG(replace_without_place))
        return ERR_TOO_MANY_LEARNERS;
    struct health_cluster cluster;
    replica_health(self, &cluster);
    return health_check_strictly(&cluster, HEALTH_REPLACE, member->id);
}

static err may_remove(const struct replica *self, const struct member *old)
{
    bool is_connected = old->id == self->member_id ||
                        tracker_connected_since(&self->tracker, old->id, self->now_ms);
    return is_connected && !BUG(replace_connected) ? ERR_MEMBER_CONNECTED : may_spare(self, old);
}

/* Leaves ret_change->member.id at 0 if there is nothing to change. Model: replacement.pml. */
static err next_step(const struct replica *self, const struct replace_claim *claim,
                     struct member_change *ret_change)
{
    const struct replica_view *view = replica_view_get(self);
    TRY(replacing_admit(view, claim));
    if (!claim->is_called_back && !BUG(replace_without_call))
        return ERR_MEMBER_ELSEWHERE;
    if (membership_find(view->members, claim->new_id))
        return OK;
    if (membership_was_removed(view->members, claim->new_id))
        return ERR_MEMBER_NOT_FOUND;
    const struct member *old = membership_find(view->members, claim->old_id);
    if (old)
        TRY(may_remove(self, old));
    if (!claim->new_id)
        return old || BUG(replace_removed) ? OK : ERR_MEMBER_NOT_FOUND;
    const struct member successor = {
        .id = claim->new_id, .learner = true, .name = "", .peer_urls = claim->peer_urls};
    *ret_change = old ? (struct member_change){MEMBER_REMOVE, {.id = old->id, .name = ""}}
                      : (struct member_change){MEMBER_ADD, successor};
    return OK;
}

void replica_replace_member(struct replica *self, uint64_t token, const struct replace_claim *claim,
                            uint64_t now_ms)
{
    self->now_ms = now_ms;
    struct member_change change = {0};
    err e = next_step(self, claim, &change);
    if (change.member.id)
        replica_change_members(self, token, &change, true, now_ms);
    else
        publish_error(self, token, REPLY_MEMBER, e);
}

/* Members that report a limit of learners are those that know claims too. */
static bool has_helper(const struct replica *self)
{
    for (size_t i = 0; i < self->peers.count; i++)
        if (tracker_connected_since(&self->tracker, self->peers.items[i].id, self->now_ms) &&
            self->peers.items[i].learners.has_limit)
            return true;
    return false;
}

err replica_check_replaceable(const struct replica *self)
{
    const struct member *own = membership_find(state_members(self->state), self->member_id);
    if (!own || self->leader == RAFT_NONE)
        return ERR_UNHEALTHY;
    TRY(may_spare(self, own));
    return has_helper(self) ? OK : ERR_UNSUPPORTED;
}

static bool stays(const struct replica *self, const struct replica_peer *peer, uint64_t damaged_ms)
{
    const struct renewal_peer *report = &peer->renewal;
    if (BUG(replace_together))
        return true;
    if (!report->is_known || report->reported_ms + REPORT_AGE_MS_MAX < self->now_ms)
        return false;
    if (report->files == FILES_DAMAGED)
        return peer->id > self->member_id && report->reported_ms >= damaged_ms + PRECEDENCE_MS;
    /* An earlier report may have crossed ours on the way. */
    return report->files != FILES_WANT_STORE &&
           report->reported_ms >= damaged_ms + election_ms(self);
}

bool replica_may_stop_for_repair(const struct replica *self, uint64_t damaged_ms)
{
    struct health_cluster cluster;
    replica_health(self, &cluster);
    for (size_t i = 0; i < cluster.count; i++) {
        const struct replica_peer *peer = peer_health_peek(self, cluster.members[i].id);
        if (peer && !stays(self, peer, damaged_ms))
            cluster.members[i].troubles |= TROUBLE_MAY_LEAVE;
    }
    return health_keeps_quorum(&cluster, HEALTH_STOP, self->member_id);
}
