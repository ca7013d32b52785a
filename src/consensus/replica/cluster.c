#include "base/etcd_version.h"
#include "replica/replica_internal.h"
#include "state/v2_history.h"

static_assert(MEMBERS_MAX <= RAFT_MEMBERS_MAX, "raft can name them all");

const struct membership *cluster_members(const struct replica *self)
{
    const struct membership *applied = state_members(self->state);
    bool joined = membership_find(applied, self->member_id) || self->is_removed ||
                  membership_was_removed(applied, self->member_id);
    return joined || !self->settings.boot ? applied : self->settings.boot;
}

/* Fills in each member's version (0 if unknown) and returns the number of members. */
static size_t versions_heard(struct replica *self, struct cluster_version *heard)
{
    const struct membership *members = cluster_members(self);
    for (size_t i = 0; i < members->count; i++) {
        uint64_t id = members->members[i].id;
        struct replica_peer *p = id == self->member_id ? NULL : peer_health_find(self, id);
        if (id == self->member_id) /* with --cluster-version-max it acts as that version */
            heard[i] = self->settings.version_max;
        else
            heard[i] = p ? p->version : (struct cluster_version){0, 0};
    }
    return members->count;
}

/* A majority of its hosts can found a cluster. After a while, assume that members that were never
 * heard run our version. Otherwise no member could publish its client URLs. */
static enum request_form own_form(struct replica *self)
{
    struct cluster_version heard[MEMBERS_MAX];
    size_t n = versions_heard(self, heard);
    bool patient = !self->leader_since_ms || self->now_ms < self->leader_since_ms + UNHEARD_MS;
    for (size_t i = 0; i < n && !patient; i++) {
        if (heard[i].major == 0)
            heard[i] = self->settings.version_max;
    }
    return request_form_of(state_members(self->state)->version, heard, n);
}

bool cluster_is_published(const struct replica *self)
{
    const struct member *m = membership_find(state_members(self->state), self->member_id);
    if (!m || strcmp(m->name, self->settings.name) != 0 ||
        m->client_urls.count != self->settings.client_urls.count)
        return false;
    for (size_t i = 0; i < m->client_urls.count; i++) {
        if (strcmp(m->client_urls.items[i], self->settings.client_urls.items[i]) != 0)
            return false;
    }
    return true;
}

err cluster_propose_own(struct replica *self, struct bytes data)
{
    struct bytes copy;
    struct raft_blob *blob = raft_blob_copy(data, &copy);
    err e = raft_propose(self->raft, copy, blob);
    raft_blob_unref(blob);
    return e;
}

void cluster_propose_or_drop(struct replica *self, struct bytes data)
{
    (void)cluster_propose_own(self, data);
}

/* Proposes this member's name and client URLs until the applied membership shows them. A leader's
 * entry also carries a new history's ID, so it waits until it knows whether one is needed. */
static void publish_attributes(struct replica *self)
{
    bool needs_id = own_history_needs_id(self);
    bool is_due = self->now_ms >= self->cluster.publish_retry_ms && !cluster_is_published(self) &&
                  (!self->leading || self->applied_term == raft_term(self->raft));
    if (self->leader == RAFT_NONE || !(is_due || needs_id) ||
        !membership_find(state_members(self->state), self->member_id))
        return;
    enum request_form form = own_form(self);
    if (form == REQUEST_FORM_NONE)
        return;
    struct arena arena;
    arena_init(&arena, 1024);
    struct bytes data =
        request_attributes(&arena, request_ids_take(self->ids, 1), form, self->member_id,
                           self->settings.name, self->settings.client_urls);
    if (needs_id)
        own_history_propose_id(self, data, &arena);
    else
        cluster_propose_or_drop(self, data);
    arena_done(&arena);
    self->cluster.publish_retry_ms = self->now_ms + PUBLISH_RETRY_MS;
}

void replica_raise_alarm(struct replica *self, uint64_t member_id, enum alarm_type type)
{
    if (!self->leading || raft_role(self->raft) != RAFT_LEADER)
        return;
    struct arena arena;
    arena_init(&arena, 1024);
    cluster_propose_or_drop(
        self, request_alarm(&arena, request_ids_take(self->ids, 1), member_id, type, true));
    arena_done(&arena);
}

void replica_lift_alarm(struct replica *self, uint64_t member_id, enum alarm_type type)
{
    struct arena arena;
    arena_init(&arena, 1024);
    cluster_propose_or_drop(
        self, request_alarm(&arena, request_ids_take(self->ids, 1), member_id, type, false));
    arena_done(&arena);
}

static bool is_one_minor_below(struct cluster_version low, struct cluster_version high)
{
    return low.major == high.major && low.minor + 1 == high.minor;
}

/* What the cluster version should be next, given the lowest of all members'; major 0: as it is.
 * On the way down it is the target, unless all members are further up than one minor version. */
static struct cluster_version version_wanted(const struct replica *self,
                                             struct cluster_version lowest)
{
    const struct cluster_version as_it_is = {0, 0};
    const struct membership *members = state_members(self->state);
    struct cluster_version target = members->downgrade_to;
    if (state_alarms(self->state)->count && !target.major &&
        v2_tree_would_end(members->version, lowest) &&
        v2_history_shows_clients(mvcc_store_view(state_store(self->state))))
        return as_it_is; /* the store would refuse the nodes, and their clients would wait */
    if (target.major == 0)
        return cluster_version_compare(lowest, members->version) > 0 ? lowest : as_it_is;
    if (is_one_minor_below(target, members->version) && lowest.major == target.major &&
        lowest.minor <= target.minor + 1)
        return target;
    return as_it_is;
}

/* A member that is out of reach may come back as an older etcd, which ends if the cluster version
 * has risen meanwhile. That is likeliest when a downgrade is canceled, so all tell theirs anew. */
static void survey_versions(struct replica *self)
{
    const struct membership *members = cluster_members(self);
    bool downgrade_ended = self->cluster.was_downgrading && !members->downgrade_to.major;
    self->cluster.was_downgrading = members->downgrade_to.major != 0;
    self->cluster.versions = (struct replica_versions){.lowest = self->settings.version_max};
    for (size_t i = 0; i < members->count; i++) {
        uint64_t id = members->members[i].id;
        if (id == self->member_id)
            continue;
        struct replica_peer *p = peer_health_of(self, id);
        p->version_is_fresh &= !downgrade_ended;
        if (!tracker_connected_since(&self->tracker, p->id, self->now_ms))
            self->cluster.versions.unreached_id = id;
        if (!tracker_connected_since(&self->tracker, p->id, self->now_ms) || !p->version_is_fresh)
            self->cluster.versions.lowest = (struct cluster_version){0, 0};
        else if (cluster_version_compare(p->version, self->cluster.versions.lowest) < 0)
            self->cluster.versions.lowest = p->version;
    }
}

/* The log of a cluster with an older version may hold a newer one from before a downgrade. A new
 * member of etcd would end at that entry, so it gets the state instead. So does every new member
 * if --max-learners was raised: it would admit learners that the others refused at the time. And
 * so it does after a compaction, or a replaced member would store a removed secret again. */
static void shield_new_members(struct replica *self)
{
    const struct cluster_version ours = {ETCD_VERSION_MAJOR, ETCD_VERSION_MINOR};
    struct cluster_version version = state_members(self->state)->version;
    bool is_older = version.major && cluster_version_compare(version, ours) < 0;
    bool limit_was_raised = self->settings.learners.limit > 1;
    bool was_compacted = mvcc_store_view(state_store(self->state))->compact_revision > 0;
    raft_withhold_first_entry(self->raft, (is_older || limit_was_raised || was_compacted) &&
                                              self->settings.release_log);
}

/* The leader moves the cluster version to the lowest of all members', never above its bound. It
 * proposes as the leader that it is, so nothing is forwarded. */
static void move_version(struct replica *self)
{
    if (!self->leading || raft_role(self->raft) != RAFT_LEADER ||
        self->applied_term != raft_term(self->raft) ||
        self->now_ms < self->cluster.version_check_ms)
        return;
    if (self->cluster.versions.lowest.major == 0)
        return;
    struct cluster_version wanted = version_wanted(self, self->cluster.versions.lowest);
    if (wanted.major == 0)
        return;
    self->cluster.version_check_ms = self->now_ms + VERSION_PERIOD_MS;
    bool ends_v2 = v2_tree_would_end(state_members(self->state)->version, wanted);
    enum request_form form = ends_v2 ? REQUEST_FORM_END_OF_V2 : own_form(self);
    struct arena arena;
    arena_init(&arena, 1024);
    cluster_propose_or_drop(
        self, request_cluster_version(&arena, request_ids_take(self->ids, 1), form, wanted));
    arena_done(&arena);
}

void cluster_tick(struct replica *self)
{
    publish_attributes(self);
    survey_versions(self);
    shield_new_members(self);
    move_version(self);
}

/* Clients wait for the member's attributes and the cluster version. A lone member has no peer to
 * hear first, so it proposes both as soon as its term has begun, and not at its next tick. */
void cluster_hasten_readiness(struct replica *self)
{
    if (!self->applying.empty_applied || !self->leading || cluster_members(self)->count != 1)
        return;
    publish_attributes(self);
    survey_versions(self);
    move_version(self);
}
