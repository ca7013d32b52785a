/* The expiry of leases. Only the leader knows their deadlines, because no clock is replicated. A
 * new leader gives every lease its full (or last checkpointed) time again, plus an election
 * timeout. That time counts from when it has applied its first entry and can renew leases.
 *
 *     granted, taken up ──> queued at its deadline ──due──> revoke proposed ──applied──> gone
 *                              │    ▲                             │ 3 s
 *               kept alive: ───┘    └── due, but the deadline     └──> proposed again
 *               only the deadline       has moved meanwhile
 *               moves
 *
 * 1. The queue is a heap by scheduled_ms, which is never after the lease's deadline. So a keepalive
 *    does not have to touch the heap.
 * 2. A lease's deadline is valid only if lease->term is leases.term. Other leases must be taken up
 *    first.
 * 3. A revoke is proposed only while raft leads in leases.term, so it is never forwarded. After a
 *    pause, a quorum must confirm the leader first.
 * 4. The leader answers a question only if a quorum has confirmed it in a round that began after
 *    the question, or at most an election timeout ago. No other leader existed when the round
 *    began, and the next leader adds an election timeout to every lease. Without this rule a leader
 *    that gets late answers, or loses its quorum just after a check, could go on for twice that
 *    time, and a lease would end before its TTL has passed since the question. A leader that runs
 *    etcd does go on for so long: see predecessor_renews_ms.
 * 5. A keepalive moves the deadline at once, even if its answer must wait, because a longer lease
 *    is always safe. The keepalive of an expired lease waits until the lease is gone.
 * 6. Revokes are paced, but each grant earns one more while leases are due. Otherwise many clients
 *    could grant leases faster than they end.
 * 7. A successor can be elected within the time of rule 4, and grant leases. So a lease is called
 *    gone only after a round that began after the question. The leader also stops trusting its last
 *    round when a connection ends, or when a quorum misses a few heartbeats.
 * 8. Followers can apply and confirm a revoke before the leader's own disk has it. So a keepalive
 *    waits for a committed revoke of its lease. It does not wait for other entries, because then
 *    a slow disk at the leader would end all sessions.
 * 9. etcd forwards a stream's keepalives one by one, so live leases could expire behind many that
 *    are gone. Forwarded ones wait for rule 7 only for about a heartbeat in each election timeout.
 *
 * A lease is checkpointed once it has lost five minutes. The leader walks all leases once a
 * minute to find them. That saves a second heap (24 bytes a lease), and leases that are kept
 * alive need no checkpoint. */
#include "base/bug.h"
#include "base/metrics.h"
#include "base/units.h"
#include "replica/replica_internal.h"
#include "state/request.h"

#include <stdlib.h>

/* A revoke of an expired lease that was proposed but is not applied yet. */
struct lease_revoke {
    struct list node; /* in leases.revokes */
    int64_t id;
    uint64_t index; /* of its entry */
    uint64_t retry_ms;
    bool is_paced; /* false: earned by a grant */
};

static struct metric ttl_total = {.name = "etcd_debugging_lease_ttl_total",
                                  .help = "Times to live that leases were granted.",
                                  .kind = METRIC_HISTOGRAM,
                                  .bucket_start = 1,
                                  .bucket_factor = 2,
                                  .bucket_count = 24};

void replica_register_metrics(void)
{
    metric_register(&ttl_total);
    proposals_register_metrics();
    applying_register_metrics();
}

/* --- leadership -------------------------------------------------------------------------- */

/* An earlier leader's revoke may be committed but not yet applied. Until an entry of our own term
 * is applied, tell no client that its lease lives on. */
static bool knows_all_before(const struct replica *self)
{
    return self->applied_term == raft_term(self->raft) ||
           (BUG(lease_kept_unapplied) && raft_committed_in_term(self->raft));
}

bool leases_is_primary(const struct replica *self)
{
    return self->leases.term != 0 && self->leading && raft_role(self->raft) == RAFT_LEADER &&
           raft_term(self->raft) == self->leases.term;
}

/* Model: leases.pml. */
void leases_take_up(struct replica *self, struct lease *lease)
{
    if (lease->term == self->leases.term)
        return;
    int64_t left_s = lease->remaining_s > 0 ? lease->remaining_s : lease->ttl_s;
    lease->term = self->leases.term;
    lease->deadline_ms = self->leases.led_ms + (uint64_t)left_s * MS_PER_S + election_ms(self);
    if (BUG(lease_not_extended))
        lease->deadline_ms = self->now_ms + election_ms(self);
    if (left_s <= links_awaited_ttl_s(&self->links) &&
        self->tracker.inherited_until_ms < lease->deadline_ms)
        self->tracker.inherited_until_ms = lease->deadline_ms;
    lease->queue_at = 0;
    lease_queue_add(&self->leases.queue, lease);
}

static void revoke_free(struct replica *self, struct lease_revoke *revoke)
{
    self->leases.revoke_count--;
    self->leases.window_used -= revoke->is_paced;
    list_remove(&revoke->node);
    free(revoke);
}

static void revokes_free(struct replica *self)
{
    LIST_FOREACH_SAFE (node, after, &self->leases.revokes) {
        revoke_free(self, LIST_ENTRY(node, struct lease_revoke, node));
    }
}

/* A leader that runs etcd may be alive behind a firewall. It renews leases for up to two election
 * timeouts, and relies on the election to take the first of them. Ours can be instant, also if
 * only a voter has been refused. Model: early_elections.pml. */
static uint64_t predecessor_renews_ms(const struct replica *self)
{
    return self->campaign.leader_term > self->forwarded.announced_term ? election_ms(self) : 0;
}

/* Model: leases.pml. */
static void watch_leadership(struct replica *self)
{
    bool leads = self->leading && raft_role(self->raft) == RAFT_LEADER && knows_all_before(self);
    uint64_t term = leads ? raft_term(self->raft) : 0;
    if (term == self->leases.term || (BUG(lease_revoke_forwarded) && !leads))
        return;
    self->leases.term = term;
    self->leases.led_ms = self->now_ms + predecessor_renews_ms(self);
    self->tracker.inherited_until_ms = 0;
    self->leases.scan_from = 0;
    self->leases.note_index = 0;
    self->leases.scanned = term == 0;
    self->leases.queue.count = 0;
    revokes_free(self);
    self->leases.revoke_window = LEASE_REVOKES_MIN;
    self->leases.unconfirmed = false;
    self->leases.paused_ms = 0;
    self->leases.confirmed_ms = 0;
}

/* A million leases are not taken up in one pass. */
static void scan(struct replica *self)
{
    if (self->leases.scanned)
        return;
    int64_t ids[LEASE_SCAN_COUNT];
    struct lease_table *leases = state_leases(self->state);
    size_t n = lease_table_list(leases, self->leases.scan_from, LEASE_SCAN_COUNT, ids);
    for (size_t i = 0; i < n; i++)
        leases_take_up(self, lease_table_find(leases, ids[i]));
    self->leases.scanned = n < LEASE_SCAN_COUNT || (uint64_t)ids[n - 1] == UINT64_MAX;
    if (!self->leases.scanned)
        self->leases.scan_from = (uint64_t)ids[n - 1] + 1;
}

/* During a pause of this process another member may have become leader and renewed leases. */
void leases_watch_time(struct replica *self)
{
    uint64_t gap_ms = (uint64_t)LEASE_GAP_HEARTBEATS * self->settings.heartbeat_ms;
    if (!self->leases.pass_ms || self->now_ms <= self->leases.pass_ms + gap_ms)
        return;
    if (self->leases.term && self->now_ms - self->leases.pass_ms > self->leases.paused_ms)
        self->leases.paused_ms = self->now_ms - self->leases.pass_ms;
    if (!BUG(lease_expires_in_pause))
        self->leases.unconfirmed = true;
}

uint64_t leases_paused_ms(const struct replica *self)
{
    uint64_t gap_ms = self->leases.pass_ms ? self->now_ms - self->leases.pass_ms : 0;
    bool is_pause = gap_ms > (uint64_t)LEASE_GAP_HEARTBEATS * self->settings.heartbeat_ms;
    return is_pause && gap_ms > self->leases.paused_ms ? gap_ms : self->leases.paused_ms;
}

/* Rounds overlap. On slow links, a question would otherwise wait for the one in flight too. */
void leases_ask_quorum(struct replica *self)
{
    struct leases *leases = &self->leases;
    bool needs_proof = leases->unconfirmed || leases->wanted_round > leases->confirmed_round;
    bool is_wanted = leases->wanted_round > leases->asked_round ||
                     (needs_proof && leases->ended_round == leases->asked_round);
    if (!is_wanted || !leases_is_primary(self) || self->stopping)
        return;
    leases->asked_round++;
    barriers_confirm_leases(self);
    barriers_start_round(self);
}

/* Model: leases.pml. */
void leases_confirmed(struct replica *self, uint64_t began_ms, err error)
{
    self->leases.ended_round++;
    if (!err_ok(error) || !leases_is_primary(self))
        return;
    self->leases.unconfirmed = false;
    self->leases.paused_ms = 0;
    self->leases.confirmed_ms = began_ms;
    self->leases.confirmed_round = self->leases.ended_round;
}

void leases_doubt_leadership(struct replica *self)
{
    self->leases.confirmed_ms = 0;
}

void leases_tick(struct replica *self)
{
    if (tracker_answering_voters(&self->tracker) <= raft_conf(self->raft)->voters.count / 2)
        leases_doubt_leadership(self);
}

/* --- their end --------------------------------------------------------------------------- */

void leases_on_removed(void *ctx, struct lease *lease)
{
    struct replica *self = ctx;
    if (self->leases.term == 0 || lease->term != self->leases.term)
        return;
    if (lease->queue_at) {
        lease_queue_remove(&self->leases.queue, lease);
        return;
    }
    LIST_FOREACH (node, &self->leases.revokes) {
        struct lease_revoke *revoke = LIST_ENTRY(node, struct lease_revoke, node);
        if (revoke->id != lease->id)
            continue;
        revoke_free(self, revoke);
        /* Each finished revoke widens the window by one, so it doubles with each round trip. */
        self->leases.revoke_window += self->leases.revoke_window < LEASE_REVOKES_MAX;
        self->leases.expired++;
        return;
    }
}

static err propose_revoke(struct replica *self, int64_t id)
{
    struct arena arena;
    arena_init(&arena, 256);
    err e = cluster_propose_own(self, request_lease_revoke(&arena, request_ids_take(self->ids, 1),
                                                           id, state_auth(self->state).enabled));
    arena_done(&arena);
    return e;
}

static bool has_backlog(const struct replica *self)
{
    return raft_commit(self->raft) - self->applied_index > self->settings.backlog_max / 2 ||
           appends_are_many(self);
}

/* Repeats revokes that were refused because of an alarm. A copy of one that still waits for apply
 * could end a new lease with the same id. */
static void propose_again(struct replica *self)
{
    for (size_t i = 0; i < self->leases.revoke_count && i < LEASE_REVOKES_MAX; i++) {
        struct lease_revoke *revoke =
            LIST_ENTRY(self->leases.revokes.next, struct lease_revoke, node);
        if (self->now_ms < revoke->retry_ms || self->applied_index < revoke->index)
            return;
        list_remove(&revoke->node);
        list_push(&self->leases.revokes, &revoke->node);
        revoke->retry_ms = self->now_ms + LEASE_REVOKE_RETRY_MS;
        if (!err_ok(propose_revoke(self, revoke->id)))
            return;
        revoke->index = raft_last_index(self->raft);
    }
}

/* The more overdue the first lease is, the more are revoked in a millisecond. A few leases end on
 * time, thousands within a second without disturbing writers, a million within seconds. */
static size_t revokes_a_ms(const struct replica *self)
{
    uint64_t due_ms =
        self->leases.queue.count ? self->leases.queue.items[0]->scheduled_ms : self->now_ms;
    uint64_t late_ms = self->now_ms > due_ms ? self->now_ms - due_ms : 0;
    uint64_t more = late_ms / LEASE_LATE_MS_A_REVOKE;
    return more < LEASE_REVOKES_A_MS - LEASE_REVOKES_A_MS_MIN
               ? LEASE_REVOKES_A_MS_MIN + (size_t)more
               : LEASE_REVOKES_A_MS;
}

static bool pace_allows(struct replica *self)
{
    if (self->leases.paced_ms != self->now_ms) {
        self->leases.paced_ms = self->now_ms;
        self->leases.paced = 0;
        self->leases.pace = revokes_a_ms(self);
    }
    return self->leases.window_used < self->leases.revoke_window &&
           self->leases.paced < self->leases.pace;
}

uint64_t leases_deadline_ms(const struct replica *self)
{
    bool paced = self->leases.pace && self->leases.paced_ms == self->now_ms &&
                 self->leases.paced >= self->leases.pace;
    return paced ? self->now_ms + 1 : UINT64_MAX;
}

static void expire(struct replica *self)
{
    while (self->leases.queue.count && self->leases.queue.items[0]->scheduled_ms <= self->now_ms) {
        struct lease *lease = self->leases.queue.items[0];
        bool is_paced = pace_allows(self);
        if (!is_paced && !self->leases.earned)
            return;
        if (lease->deadline_ms > self->now_ms) { /* it was kept alive */
            lease_queue_postpone_first(&self->leases.queue);
            continue;
        }
        if (!err_ok(propose_revoke(self, lease->id)))
            return; /* leadership is moving */
        lease_queue_remove(&self->leases.queue, lease);
        struct lease_revoke *revoke = malloc(sizeof(*revoke));
        CHECK(revoke);
        *revoke = (struct lease_revoke){.id = lease->id,
                                        .index = raft_last_index(self->raft),
                                        .retry_ms = self->now_ms + LEASE_REVOKE_RETRY_MS,
                                        .is_paced = is_paced};
        list_push(&self->leases.revokes, &revoke->node);
        self->leases.revoke_count++;
        self->leases.window_used += is_paced;
        self->leases.paced += is_paced;
        self->leases.earned -= !is_paced;
    }
    self->leases.earned = 0;
}

/* Model: leases.pml. */
bool leases_may_propose(const struct replica *self)
{
    bool leads = leases_is_primary(self) || (BUG(lease_revoke_forwarded) && self->leases.term != 0);
    return leads && !self->leases.unconfirmed && !self->stopping && !self->tracker.log.is_stalled;
}

static void run_expiry(struct replica *self)
{
    if (!leases_may_propose(self))
        return;
    propose_again(self);
    expire(self);
    if (self->leases.revoke_count == 0) /* the next burst begins slowly again */
        self->leases.revoke_window = LEASE_REVOKES_MIN;
}

void leases_applied(struct replica *self, const struct state_result *result)
{
    if (!err_ok(result->error))
        return;
    if (result->op.kind == STATE_LEASE_REVOKE)
        self->leases.revoked++;
    if (result->op.kind != STATE_LEASE_GRANT || result->lease_id == 0)
        return;
    self->leases.granted++;
    metric_observe(&ttl_total, (double)result->lease_ttl_s);
    if (self->leases.term == 0)
        return;
    self->leases.earned += self->leases.earned < LEASE_REVOKES_EARNED_MAX;
    struct lease *lease = lease_table_find(state_leases(self->state), result->lease_id);
    lease->term = self->leases.term;
    lease->deadline_ms = self->now_ms + (uint64_t)lease->ttl_s * MS_PER_S;
    lease_queue_add(&self->leases.queue, lease);
}

/* --- what remains, for the next leader ---------------------------------------------------- */

/* Enough time to be worth a checkpoint. A lease that is kept alive has not. */
static bool has_lost_much(const struct replica *self, const struct lease *lease,
                          int64_t *ret_remaining_s)
{
    if (lease->term != self->leases.term || lease->deadline_ms <= self->now_ms)
        return false;
    uint64_t left_ms = lease->deadline_ms - self->now_ms;
    int64_t noted_s = lease->remaining_s > 0 ? lease->remaining_s : lease->ttl_s;
    *ret_remaining_s = (int64_t)((left_ms + MS_PER_S - 1) / MS_PER_S);
    return *ret_remaining_s + LEASE_NOTE_LOST_S <= noted_s;
}

void leases_propose_notes(struct replica *self, const struct lease_note *notes, size_t count)
{
    struct arena arena;
    arena_init(&arena, 4096);
    /* If it is lost, the next turn or the next renewal repeats it. */
    (void)cluster_propose_own(
        self, request_lease_checkpoint(&arena, request_ids_take(self->ids, 1), notes, count))
        .code;
    arena_done(&arena);
}

/* Each heartbeat, checkpoints the next part of the leases. Model: leases.pml. */
static void note_remaining(struct replica *self)
{
    if (!self->settings.lease_checkpoints || !self->leases.scanned ||
        self->now_ms < self->leases.note_ms || !leases_may_propose(self) || has_backlog(self) ||
        auth_peers_standing(self).with_etcd_3_3)
        return;
    self->leases.note_ms = self->now_ms + self->settings.heartbeat_ms;
    struct lease_table *table = state_leases(self->state);
    size_t part = lease_table_count(table) * self->settings.heartbeat_ms / LEASE_NOTE_TURN_MS + 1;
    size_t max = part < LEASE_SCAN_COUNT ? part : LEASE_SCAN_COUNT;
    int64_t ids[LEASE_SCAN_COUNT];
    struct lease_note notes[LEASE_SCAN_COUNT];
    size_t noted = 0;
    size_t n = lease_table_list(table, self->leases.note_from, max, ids);
    for (size_t i = 0; i < n; i++) {
        struct lease *lease = lease_table_find(table, ids[i]);
        int64_t remaining_s;
        if (!has_lost_much(self, lease, &remaining_s))
            continue;
        lease->is_noted = true;
        notes[noted++] = (struct lease_note){lease->id, remaining_s};
    }
    self->leases.note_from = n == max ? (uint64_t)ids[n - 1] + 1 : 0;
    if (!noted)
        return;
    leases_propose_notes(self, notes, noted);
    self->leases.note_index = raft_last_index(self->raft);
}

/* --- when -------------------------------------------------------------------------------- */

bool leases_run(struct replica *self)
{
    leases_watch_time(self);
    self->leases.pass_ms = self->now_ms;
    watch_leadership(self);
    scan(self);
    leases_ask_quorum(self);
    run_expiry(self);
    note_remaining(self);
    return !self->leases.scanned;
}

void leases_init(struct replica *self)
{
    list_init(&self->leases.revokes);
    self->leases.scanned = true;
    self->leases.revoke_window = LEASE_REVOKES_MIN;
}

void leases_free(struct replica *self)
{
    revokes_free(self);
    free(self->leases.queue.items);
}
