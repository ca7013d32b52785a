/* This member among the others: which peers are connected and which versions they run, the entries
 * that it proposes on its own, and when it hands leadership over. */
#include "base/etcd_version.h"
#include "replica/replica_internal.h"

_Static_assert(MEMBERS_MAX <= RAFT_MEMBERS_MAX, "raft can name them all");
#define DISK_ALARM_MASK (UINT64_MAX << 32)

const struct membership *cluster_members(const struct replica *self)
{
    const struct membership *applied = state_members(self->state);
    bool joined = membership_find(applied, self->member_id) || self->is_removed ||
                  membership_was_removed(applied, self->member_id);
    return joined || !self->settings.boot ? applied : self->settings.boot;
}

/* --- peers ------------------------------------------------------------------------------- */

static struct replica_peer *peer_find(struct replica *self, uint64_t id)
{
    for (size_t i = 0; i < self->cluster.peer_count; i++) {
        if (self->cluster.peers[i].id == id)
            return &self->cluster.peers[i];
    }
    return NULL;
}

/* A late report can bring a removed member back into the table; drop such peers. Members must stay,
 * because a standing connection is not reported again. */
static void forget_strangers(struct replica *self)
{
    const struct membership *members = cluster_members(self);
    size_t kept = 0;
    for (size_t i = 0; i < self->cluster.peer_count; i++) {
        if (membership_find(members, self->cluster.peers[i].id))
            self->cluster.peers[kept++] = self->cluster.peers[i];
    }
    self->cluster.peer_count = kept < MEMBERS_MAX ? kept : 0;
}

static struct replica_peer *peer_of(struct replica *self, uint64_t id)
{
    struct replica_peer *p = peer_find(self, id);
    if (p)
        return p;
    if (self->cluster.peer_count == MEMBERS_MAX)
        forget_strangers(self);
    p = &self->cluster.peers[self->cluster.peer_count++];
    *p = (struct replica_peer){.id = id};
    return p;
}

void cluster_forget(struct replica *self, uint64_t id)
{
    struct replica_peer *p = peer_find(self, id);
    if (p)
        *p = self->cluster.peers[--self->cluster.peer_count];
}

/* Proposes an empty entry after a snapshot was sent. etcd measures its progress by entries alone.
 * After a snapshot it refuses all requests as too many, even its own publication, until another
 * entry arrives. In an idle cluster none would. */
static void follow_snapshot(struct replica *self)
{
    if (self->leading && raft_role(self->raft) == RAFT_LEADER)
        (void)raft_propose(self->raft, BYTES_NONE, NULL)
            .code; /* refused: others are on their way */
}

void replica_peer_report(struct replica *self, uint64_t id, enum replica_peer_event event,
                         struct cluster_version version, uint64_t now_ms)
{
    self->now_ms = now_ms;
    struct replica_peer *p = peer_of(self, id);
    switch (event) {
    case PEER_ACTIVE:
        if (p->active_since_ms == 0)
            p->active_since_ms = now_ms ? now_ms : 1;
        break;
    case PEER_INACTIVE:
        p->active_since_ms = 0;
        p->version_is_fresh = false;
        raft_report_unreachable(self->raft, id); /* appends are lost; it is no heir now */
        break;
    case PEER_UNREACHABLE:
        raft_report_unreachable(self->raft, id);
        break;
    case PEER_SNAPSHOT_SENT:
    case PEER_SNAPSHOT_FAILED:
    case PEER_STATE_UNREADABLE:
        self->cluster.unreadable |= event == PEER_STATE_UNREADABLE;
        raft_report_snapshot(self->raft, id, event == PEER_SNAPSHOT_SENT);
        if (event == PEER_SNAPSHOT_SENT)
            follow_snapshot(self);
        break;
    case PEER_VERSION:
        p->version = version;
        p->version_is_fresh = true;
        break;
    }
}

bool cluster_connected_since(const struct replica *self, uint64_t id, uint64_t since_ms)
{
    for (size_t i = 0; i < self->cluster.peer_count; i++) {
        const struct replica_peer *p = &self->cluster.peers[i];
        if (p->id == id)
            return p->active_since_ms != 0 && p->active_since_ms <= since_ms;
    }
    return false;
}

bool cluster_quorum_connected_since(const struct replica *self, uint64_t since_ms)
{
    const struct membership *members = cluster_members(self);
    size_t connected = 0;
    for (size_t i = 0; i < members->count; i++) {
        uint64_t id = members->members[i].id;
        connected += id == self->member_id || cluster_connected_since(self, id, since_ms);
    }
    return connected >= members->count / 2 + 1;
}

/* --- own proposals ----------------------------------------------------------------------- */

/* Fills in each member's version (0 if unknown) and returns the number of members. */
static size_t versions_heard(struct replica *self, struct cluster_version *heard)
{
    const struct membership *members = cluster_members(self);
    for (size_t i = 0; i < members->count; i++) {
        uint64_t id = members->members[i].id;
        struct replica_peer *p = id == self->member_id ? NULL : peer_find(self, id);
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

/* A dropped proposal is repeated by its caller's timer. */
static void propose_own(struct replica *self, struct bytes data)
{
    (void)cluster_propose_own(self, data).code;
}

/* Proposes this member's name and client URLs until the applied membership shows them. */
static void publish_attributes(struct replica *self)
{
    if (self->leader == RAFT_NONE || self->now_ms < self->cluster.publish_retry_ms ||
        cluster_is_published(self) || !membership_find(state_members(self->state), self->member_id))
        return;
    enum request_form form = own_form(self);
    if (form == REQUEST_FORM_NONE)
        return;
    struct arena arena;
    arena_init(&arena, 1024);
    propose_own(self,
                request_attributes(&arena, request_ids_take(self->ids, 1), form, self->member_id,
                                   self->settings.name, self->settings.client_urls));
    arena_done(&arena);
    self->cluster.publish_retry_ms = self->now_ms + PUBLISH_RETRY_MS;
}

/* --- full disks --------------------------------------------------------------------------- */

static bool alarm_is_raised(const struct replica *self, uint64_t member_id)
{
    const struct alarms *alarms = state_alarms(self->state);
    for (size_t i = 0; i < alarms->count; i++) {
        if (alarms->items[i].member_id == member_id && alarms->items[i].type == ALARM_NOSPACE)
            return true;
    }
    return false;
}

/* The id of a request that raises NOSPACE for a full disk begins like the member's id. So every
 * future leader knows which alarms to lower when the disk has room again. An operator must lower
 * all other alarms, the quota's included. */
static uint64_t disk_alarm_request(struct replica *self, uint64_t member_id)
{
    return (member_id & DISK_ALARM_MASK) | (request_ids_take(self->ids, 1) & ~DISK_ALARM_MASK);
}

void cluster_alarm_applied(struct replica *self, uint64_t request_id)
{
    const struct alarms *alarms = state_alarms(self->state);
    uint64_t named[MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < alarms->count && count < MEMBERS_MAX; i++) {
        uint64_t id = alarms->items[i].member_id;
        bool is = ((id ^ request_id) & DISK_ALARM_MASK) == 0;
        for (size_t j = 0; j < self->cluster.disk_alarm_count; j++)
            is |= self->cluster.disk_alarms[j] == id;
        if (is && alarms->items[i].type == ALARM_NOSPACE)
            named[count++] = id;
    }
    /* The disk may be full again at once, and writers can use up its reserve within a second. */
    if (count == 0 && self->cluster.disk_alarm_count > 0)
        self->cluster.alarm_retry_ms = 0;
    memcpy(self->cluster.disk_alarms, named, count * sizeof(named[0]));
    self->cluster.disk_alarm_count = count;
}

bool cluster_is_full(const struct replica *self)
{
    return self->cluster.log_full || self->cluster.store_full;
}

/* The leader sends no entries to a full member, so its requests would never be answered. Refuse
 * them at once, so that clients go to another member. */
bool cluster_stands_back(const struct replica *self)
{
    return cluster_is_full(self) && !self->leading && self->leader != RAFT_NONE &&
           !alarm_is_raised(self, self->member_id);
}

static void propose_alarm(struct replica *self, uint64_t member_id, bool raise)
{
    struct arena arena;
    arena_init(&arena, 1024);
    uint64_t request_id =
        raise ? disk_alarm_request(self, member_id) : request_ids_take(self->ids, 1);
    propose_own(self, request_alarm(&arena, request_id, member_id, ALARM_NOSPACE, raise));
    arena_done(&arena);
    self->cluster.alarm_retry_ms = self->now_ms + election_ms(self);
}

/* A member whose disk is full steps back, and the others go on. Only if the members with room are
 * no quorum does the leader raise NOSPACE for each full member, so that all members refuse requests
 * that need room. It lowers these alarms when that ends, even for a member that is gone by then. */
static void watch_room(struct replica *self)
{
    raft_set_no_room(self->raft, cluster_is_full(self));
    if (!self->leading || !raft_committed_in_term(self->raft) ||
        self->now_ms < self->cluster.alarm_retry_ms)
        return;
    bool enough = raft_quorum_has_room(self->raft, false);
    const struct membership *members = state_members(self->state);
    for (size_t i = 0; i < members->count && !enough; i++) {
        uint64_t id = members->members[i].id;
        bool full =
            id == self->member_id ? cluster_is_full(self) : raft_peer_has_no_room(self->raft, id);
        if (full && !members->members[i].learner && !alarm_is_raised(self, id))
            propose_alarm(self, id, true);
    }
    for (size_t i = 0; i < self->cluster.disk_alarm_count && enough; i++) {
        if (alarm_is_raised(self, self->cluster.disk_alarms[i]))
            propose_alarm(self, self->cluster.disk_alarms[i], false);
    }
}

void replica_raise_alarm(struct replica *self, uint64_t member_id, enum alarm_type type)
{
    if (!self->leading || raft_role(self->raft) != RAFT_LEADER)
        return;
    struct arena arena;
    arena_init(&arena, 1024);
    propose_own(self, request_alarm(&arena, request_ids_take(self->ids, 1), member_id, type, true));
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
        struct replica_peer *p = peer_of(self, id);
        p->version_is_fresh &= !downgrade_ended;
        if (!p->active_since_ms)
            self->cluster.versions.unreached_id = id;
        if (!p->active_since_ms || !p->version_is_fresh)
            self->cluster.versions.lowest = (struct cluster_version){0, 0};
        else if (cluster_version_compare(p->version, self->cluster.versions.lowest) < 0)
            self->cluster.versions.lowest = p->version;
    }
}

/* The log of a cluster with an older version may hold a newer one from before a downgrade. A new
 * member of etcd would end at that entry, so it gets the state instead. */
static void shield_new_members(struct replica *self)
{
    const struct cluster_version ours = {ETCD_VERSION_MAJOR, ETCD_VERSION_MINOR};
    struct cluster_version version = state_members(self->state)->version;
    bool is_older = version.major && cluster_version_compare(version, ours) < 0;
    raft_withhold_first_entry(self->raft, is_older && self->settings.release_log);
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
    enum request_form form = own_form(self);
    struct arena arena;
    arena_init(&arena, 1024);
    propose_own(self,
                request_cluster_version(&arena, request_ids_take(self->ids, 1), form, wanted));
    arena_done(&arena);
}

/* --- leadership -------------------------------------------------------------------------- */

/* Hands leadership over if a log write stalls for longer than the election timeout, or if the store
 * is too damaged to send a follower a snapshot. If no other member can lead, this one still may. */
static void watch_disk(struct replica *self)
{
    uint64_t limit = election_ms(self);
    self->cluster.stalled =
        self->appends.first && self->now_ms > self->appends.first->issued_ms + limit;
    bool is_unfit = self->cluster.stalled || self->cluster.unreadable;
    raft_hold_elections(self->raft, self->cluster.stalled || self->stopping);
    if (!(is_unfit || cluster_is_full(self)) || !self->leading)
        return;
    if (self->cluster.stall_transfer_ms &&
        self->now_ms < self->cluster.stall_transfer_ms + STALL_PAUSE_ELECTIONS * limit)
        return;
    uint64_t heir = raft_heir(self->raft);
    if (heir == RAFT_NONE || !raft_quorum_without_self(self->raft) ||
        (!is_unfit && !raft_quorum_has_room(self->raft, true)))
        return;
    self->cluster.stall_transfer_ms = self->now_ms;
    raft_transfer_leader(self->raft, heir);
}

void replica_transfer_leader(struct replica *self, uint64_t token, uint64_t target, uint64_t now_ms)
{
    self->now_ms = now_ms;
    const struct member *m = membership_find(cluster_members(self), target);
    err refused = OK;
    if (self->stopping)
        refused = ERR_STOPPED;
    else if (!self->leading)
        refused = ERR_NOT_LEADER;
    else if (!m || m->learner)
        refused = ERR_BAD_LEADER_TRANSFEREE;
    if (!err_ok(refused) || target == self->member_id) {
        publish_error(self, token, REPLY_MEMBER, refused);
        return;
    }
    if (self->cluster.transfer_token)
        publish_error(self, self->cluster.transfer_token, REPLY_MEMBER,
                      ERR_TIMEOUT_LEADER_TRANSFER);
    self->cluster.transfer_token = token;
    self->cluster.transfer_target = target;
    self->cluster.transfer_start_ms = now_ms;
    raft_transfer_leader(self->raft, target);
}

bool cluster_hands_over(struct replica *self)
{
    if (raft_role(self->raft) != RAFT_LEADER)
        return false;
    if (raft_transferee(self->raft) != RAFT_NONE)
        return true;
    uint64_t heir = raft_heir(self->raft);
    if (heir == RAFT_NONE ||
        (self->cluster.handover_ms &&
         self->now_ms < self->cluster.handover_ms + HANDOVER_PAUSE_ELECTIONS * election_ms(self)))
        return false;
    self->cluster.handover_ms = self->now_ms;
    raft_transfer_leader(self->raft, heir);
    return true;
}

static void transfer_answer(struct replica *self, err error)
{
    publish_error(self, self->cluster.transfer_token, REPLY_MEMBER, error);
    self->cluster.transfer_token = TOKEN_NONE;
}

static void watch_transfer(struct replica *self)
{
    if (!self->cluster.transfer_token)
        return;
    if (self->leader == self->cluster.transfer_target)
        transfer_answer(self, OK);
    else if (self->now_ms >= self->cluster.transfer_start_ms + request_timeout_ms(self))
        transfer_answer(self, ERR_TIMEOUT_LEADER_TRANSFER);
}

void replica_stop(struct replica *self, uint64_t now_ms)
{
    self->now_ms = now_ms;
    if (self->stopping)
        return;
    self->stopping = true;
    self->cluster.stop_ms = now_ms;
    self->cluster.stop_led = self->leading;
    barriers_fail_all(self, ERR_STOPPED);
}

static uint64_t stop_limit_ms(const struct replica *self)
{
    uint64_t slow_ms = (uint64_t)STOP_HEARTBEATS * self->settings.heartbeat_ms;
    return self->cluster.stop_ms + (slow_ms > STOP_MS ? slow_ms : STOP_MS);
}

/* A stopping leader waits for the handover. Its proposals may still be committed meanwhile, and the
 * next leader may need its vote. */
static void watch_stop(struct replica *self)
{
    if (!self->stopping || self->effects.stopped)
        return;
    uint64_t heir = self->leading ? raft_heir(self->raft) : RAFT_NONE;
    bool moving = heir != RAFT_NONE || (self->cluster.stop_led && self->leader == RAFT_NONE);
    if (moving && self->now_ms < stop_limit_ms(self)) {
        /* Choose again if the chosen member has gone. It may have been stopped just before. */
        if (heir != RAFT_NONE &&
            !cluster_connected_since(self, raft_transferee(self->raft), self->now_ms))
            raft_transfer_leader(self->raft, heir);
        return;
    }
    /* Linger, to forward proposals that others sent before they heard of the new leader. */
    if (self->cluster.stop_led && self->leader != RAFT_NONE && !self->leading) {
        if (!self->cluster.stop_handed_ms)
            self->cluster.stop_handed_ms = self->now_ms;
        if (self->now_ms < self->cluster.stop_handed_ms + STOP_LINGER_MS)
            return;
    }
    proposals_fail_all(self, ERR_STOPPED);
    leases_fail_all(self, ERR_STOPPED);
    if (self->cluster.transfer_token)
        transfer_answer(self, self->leading ? ERR_STOPPED : OK);
    self->effects.stopped = true;
}

/* --- when ------------------------------------------------------------------------------- */

/* The first election after a start need not wait for its whole timeout. A lone voter has no rival,
 * and if a quorum is connected an existing leader would be heard within two ticks. */
void cluster_hasten_election(struct replica *self)
{
    if (self->cluster.first_election_hastened || raft_leader(self->raft) != RAFT_NONE ||
        self->applied_index < self->log.hard_state.commit)
        return;
    const struct raft_conf_state *conf = raft_conf(self->raft);
    if (!raft_id_set_has(&conf->voters, self->member_id))
        return;
    if (conf->voters.count == 1 && conf->voters_outgoing.count == 0) {
        self->cluster.first_election_hastened = true;
        raft_campaign(self->raft);
        return;
    }
    if (self->now_ms > self->start_ms + FAST_START_MS) {
        self->cluster.first_election_hastened = true;
        return;
    }
    if (!cluster_quorum_connected_since(self, self->now_ms))
        return;
    self->cluster.first_election_hastened = true;
    for (unsigned i = 0; i + 2 < self->settings.election_ticks; i++)
        raft_tick(self->raft);
}

void cluster_tick(struct replica *self)
{
    watch_disk(self);
    publish_attributes(self);
    survey_versions(self);
    shield_new_members(self);
    move_version(self);
    watch_room(self);
}

/* Clients wait for the member's attributes and the cluster version. A lone member has no peer to
 * hear first, so it proposes both as soon as its term has begun, and not at its next tick. */
static void hasten_readiness(struct replica *self)
{
    if (!self->applying.empty_applied || !self->leading || cluster_members(self)->count != 1)
        return;
    publish_attributes(self);
    survey_versions(self);
    move_version(self);
}

void cluster_run(struct replica *self)
{
    hasten_readiness(self);
    watch_transfer(self);
    watch_stop(self);
}
