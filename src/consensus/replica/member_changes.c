/* Changes of members: what must hold before one is proposed.
 *
 *     add, remove, update ── checked where they were asked for ──> proposed (raft forwards)
 *     promote ──> waiting ─┬─ leads: checked ──────────────────────> proposed
 *                          └─ follows: away, to the leader ─ answer ─> answered, or waiting again
 *
 * A change may wait behind others, so it is checked again when raft gets it. The leader checks a
 * forwarded change too. The protocol has no refusal for it, so its caller times out, as in etcd.
 *
 * Only the leader knows a learner's progress, so a promotion is forwarded to it as a request. When
 * the entry is applied, membership_check checks it again, with the same result on all members. */
#include "replica/replica_internal.h"

#include "base/bug.h"

#include <inttypes.h>
#include <stdlib.h>

/* False if the change cannot affect a quorum. */
static bool step_of(const struct replica *self, struct raft_conf_single change,
                    enum health_step *ret_step)
{
    bool is_listed = membership_find(state_members(self->state), change.node_id) != NULL;
    if (change.type == RAFT_ADD_NODE)
        *ret_step = is_listed ? HEALTH_PROMOTE : HEALTH_ADD_VOTER;
    else if (change.type == RAFT_ADD_LEARNER)
        *ret_step = HEALTH_ADD_LEARNER;
    else if (change.type == RAFT_REMOVE_NODE)
        *ret_step = HEALTH_REMOVE;
    else
        return false;
    return true;
}

static err check_step(const struct replica *self, enum health_step step, uint64_t id)
{
    if (!self->settings.strict_reconfig)
        return OK;
    struct health_cluster cluster;
    replica_health(self, &cluster);
    return health_check_strictly(&cluster, step, id);
}

err members_check_own(const struct replica *self, struct raft_conf_single change, bool overlaps)
{
    enum health_step step;
    if (!self->settings.strict_reconfig || !step_of(self, change, &step))
        return OK;
    struct health_cluster cluster;
    replica_health(self, &cluster);
    /* etcd asks for old connections only on arrival. A change may have waited out a partition. */
    for (size_t i = 0; i < cluster.count; i++)
        cluster.members[i].is_settled = true;
    TRY(health_check_strictly(&cluster, step, change.node_id));
    return !overlaps || health_may_overlap(&cluster, step) ? OK : ERR_UNHEALTHY;
}

/* etcd's rules are not repeated here. They concern the connections of the member that was asked. */
bool members_admit_forwarded(const struct replica *self, struct raft_conf_single change,
                             bool overlaps)
{
    enum health_step step;
    if (!self->settings.strict_reconfig || raft_role(self->raft) != RAFT_LEADER ||
        !step_of(self, change, &step))
        return true;
    struct health_cluster cluster;
    replica_health(self, &cluster);
    if (health_keeps_quorum(&cluster, step, change.node_id) &&
        (!overlaps || health_may_overlap(&cluster, step)))
        return true;
    tracker_say(&self->tracker,
                "drops a change of the member %" PRIx64 ": it would endanger the quorum",
                change.node_id);
    return false;
}

bool members_change_is_under_way(struct replica *self)
{
    return raft_conf_change_pending(self->raft) && raft_has_pending_change(self->raft);
}

bool members_change_must_wait(const struct replica *self)
{
    return raft_conf_change_pending(self->raft) ||
           (!tracker_knows_peers(&self->tracker) && !BUG(new_leader_changes));
}

/* Checked on the leader. A voter passes here and is refused when the entry is applied, as in
 * etcd. */
static err may_promote(struct replica *self, uint64_t id)
{
    uint64_t match, own = raft_last_index(self->raft);
    if (!raft_peer_match(self->raft, id, &match))
        return ERR_MEMBER_NOT_FOUND;
    (void)raft_peer_match(self->raft, self->member_id, &own);
    if (match * 100 < own * LEARNER_READY_PERCENT && !BUG(learner_unready))
        return ERR_LEARNER_NOT_READY;
    if (!learners_has_reported(self, id)) {
        self->effects.probe_peers = true;
        return ERR_LEARNER_NOT_READY;
    }
    return check_step(self, HEALTH_PROMOTE, id);
}

/* --- promotions -------------------------------------------------------------------------- */

struct promotion {
    struct list node; /* replica.promotions */
    uint64_t token;
    uint64_t id;
    struct buf auth_token;
    bool from_member;
    bool was_away;   /* so a leader may have proposed it */
    bool given_up;   /* by its caller */
    uint64_t number; /* of a forward; 0: not away */
    uint64_t start_ms, deadline_ms;
    uint64_t retry_ms;   /* not forwarded before this time */
    uint64_t wait_index; /* decided only once this index is applied */
};

void members_promoted(struct replica *self, err error)
{
    self->promotions.outcomes =
        array_grow(self->promotions.outcomes, self->promotions.outcome_count,
                   &self->promotions.outcome_cap, sizeof(self->promotions.outcomes[0]));
    self->promotions.outcomes[self->promotions.outcome_count++] = error;
}

static void promotion_free(struct promotion *self)
{
    list_remove(&self->node);
    buf_done(&self->auth_token);
    free(self);
}

static bool fail(struct replica *self, const struct promotion *p, err error)
{
    publish_error(self, p->token, REPLY_MEMBER, error);
    return true;
}

/* Decides as the leader. Returns true if the promotion was answered or proposed. */
static bool check_here(struct replica *self, const struct promotion *p)
{
    err e = OK;
    if (self->published.index < p->wait_index) {
        if (self->now_ms < p->start_ms + WAIT_APPLIED_MS)
            return false;
        e = ERR_TIMEOUT_WAIT_APPLIED_INDEX;
    }
    if (err_ok(e))
        e = may_promote(self, p->id);
    if (err_ok(e)) {
        const struct member_change change = {
            MEMBER_PROMOTE, {.id = p->id}, .deadline_ms = p->deadline_ms};
        proposals_change_members(self, p->token, &change);
        return true;
    }
    members_promoted(self, e);
    return fail(self, p, e);
}

static void ask_leader(struct replica *self, uint64_t ask, uint64_t id, struct bytes auth_token)
{
    self->promotions.forwards =
        array_grow(self->promotions.forwards, self->promotions.forward_count,
                   &self->promotions.forward_cap, sizeof(self->promotions.forwards[0]));
    self->promotions.forwards[self->promotions.forward_count++] = (struct replica_promote_forward){
        .ask = ask, .leader_id = self->leader, .member_id = id, .auth_token = auth_token};
}

static void forward(struct replica *self, struct promotion *p)
{
    p->number = ++self->promotions.number;
    p->was_away = true;
    ask_leader(self, p->number, p->id, buf_bytes(&p->auth_token));
}

void members_ask_own_promotion(struct replica *self)
{
    CHECK(self->leader != RAFT_NONE);
    ask_leader(self, PROMOTION_OWN, self->member_id, BYTES_NONE);
}

/* True: it is over. */
static bool promotion_run(struct replica *self, struct promotion *p)
{
    bool leads = self->leading && self->leader == self->member_id;
    if (decline_is_due(self) && decline_may(self, p->token) && !p->was_away)
        return fail(self, p, ERR_DECLINED);
    if (self->stopping)
        return fail(self, p, ERR_STOPPED);
    if (self->now_ms >= p->start_ms + request_timeout_ms(self))
        return fail(self, p, self->leader == RAFT_NONE ? ERR_NO_LEADER : ERR_TIMEOUT);
    if (p->number)
        return false;
    if (p->given_up)
        return fail(self, p, ERR_CONTEXT_CANCELED);
    /* Followers refuse too, because a leader that runs etcd knows no roles. */
    if (learners_is_replica(self, p->id) && !BUG(replica_promoted))
        return fail(self, p, ERR_LEARNER_IS_REPLICA);
    if (leads)
        return check_here(self, p);
    if (p->from_member)
        return fail(self, p, ERR_NOT_LEADER);
    if (self->leader != RAFT_NONE && !self->leading && self->now_ms >= p->retry_ms)
        forward(self, p);
    return false;
}

void replica_promotion_answered(struct replica *self, uint64_t ask, err error, uint64_t now_ms)
{
    self->now_ms = now_ms;
    LIST_FOREACH (node, &self->promotions.waiting) {
        struct promotion *p = LIST_ENTRY(node, struct promotion, node);
        if (p->number != ask)
            continue;
        p->number = 0;
        p->retry_ms = now_ms + ASK_RETRY_MS;
        if (err_ok(error) || err_is(error, ERR_LEARNER_NOT_READY) ||
            err_is(error, ERR_LEARNER_IS_REPLICA) || err_is(error, ERR_MEMBER_NOT_FOUND) ||
            err_is(error, ERR_MEMBER_NOT_LEARNER)) {
            (void)fail(self, p, error);
            promotion_free(p);
        }
        return;
    }
}

void members_withdraw(struct replica *self, uint64_t token)
{
    LIST_FOREACH (node, &self->promotions.waiting) {
        struct promotion *p = LIST_ENTRY(node, struct promotion, node);
        p->given_up |= p->token == token;
    }
}

void members_run(struct replica *self)
{
    LIST_FOREACH_SAFE (node, after, &self->promotions.waiting) {
        struct promotion *p = LIST_ENTRY(node, struct promotion, node);
        if (promotion_run(self, p))
            promotion_free(p);
    }
}

void members_free(struct replica *self)
{
    LIST_FOREACH_SAFE (node, after, &self->promotions.waiting)
        promotion_free(LIST_ENTRY(node, struct promotion, node));
    free(self->promotions.outcomes);
    free(self->promotions.forwards);
}

/* --- asking ------------------------------------------------------------------------------ */

void replica_change_members(struct replica *self, uint64_t token,
                            const struct member_change *change, bool from_member, uint64_t now_ms)
{
    self->now_ms = now_ms;
    if (change->kind == MEMBER_PROMOTE) {
        struct promotion *p = calloc(1, sizeof(*p));
        CHECK(p);
        *p = (struct promotion){.token = token,
                                .id = change->member.id,
                                .from_member = from_member,
                                .start_ms = now_ms,
                                .deadline_ms = change->deadline_ms,
                                .wait_index = raft_commit(self->raft)};
        CHECK(err_ok(buf_append(&p->auth_token, change->auth_token)));
        list_push(&self->promotions.waiting, &p->node);
        return;
    }
    bool adds_learner = change->kind == MEMBER_ADD && change->member.learner;
    err refused = adds_learner ? learners_check_addable(self) : OK;
    if (err_ok(refused) && change->kind == MEMBER_ADD)
        refused = check_step(self, adds_learner ? HEALTH_ADD_LEARNER : HEALTH_ADD_VOTER,
                             change->member.id);
    else if (change->kind == MEMBER_REMOVE)
        refused = check_step(self, HEALTH_REMOVE, change->member.id);
    if (err_ok(refused))
        proposals_change_members(self, token, change);
    else
        publish_error(self, token, REPLY_MEMBER, refused);
}
