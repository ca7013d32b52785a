/* Proposals under way: found by request id when their entry is applied, and by age when it is not.
 * All have the same time to live, so the list by age is the order of their timeouts.
 *
 *     unsent ──┬─> bound to a term ──┬── its entry is applied ──> answered
 *       ▲      │                     └── an entry of a later term is applied ──┐
 *       │      └─> unbound: answered, or timed out                             │
 *       └──────────────────────────────────────────────────────────────────────┘
 *
 * 1. A bound proposal enters a log in its term or never (forwarded.h). Terms never fall along the
 *    log. So if it is still pending when an entry of a later term is applied, it is lost for good,
 *    and to send it again cannot make it take effect twice. No clock has a part in this.
 * 2. That needs every entry to be applied here. A received snapshot hides some, but it also ends
 *    the replica with all its proposals.
 * 3. Only clients' entries are bound. A change of members is never repeated, because it was checked
 *    by the members of its time. An entry without a caller cannot be withdrawn.
 * 4. Nothing is sent, or sent again, once its caller has given up.
 * 5. A proposal that raft was ever given is not declined.
 * 6. While proposals of a past term are bound, no others are sent. So none overtakes them. */
#include "base/bug.h"
#include "base/metrics.h"
#include "raft/borrowed.h"
#include "replica/replica_internal.h"
#include "state/request.h"

#include <stdlib.h>
#include <sys/param.h>

/* Stands in for the deadline of a held write that has none. Imports often set none, but a flood of
 * such writes must still be refused. */
#define HELD_MS_MAX 30000

static struct metric refusals = {
    .name = "coracle_overload_refused_writes_total",
    .help = "Writes that were refused unsent, because the member was overloaded.",
    .kind = METRIC_COUNTER};

void proposals_register_metrics(void)
{
    metric_register(&refusals);
}

static void time_backlog(struct replica *self)
{
    if (self->applied_index < self->proposals.timed_index)
        return;
    self->proposals.timed_index = raft_commit(self->raft);
    self->proposals.timed_since_ms = self->now_ms;
}

/* etcd goes by the count alone. But our commit index advances during our own sync, so one slow sync
 * can leave thousands of entries unapplied. */
static bool backlog_refuses(const struct replica *self, const struct replica_proposal *proposal)
{
    if (self->applied_index >= self->proposals.timed_index ||
        self->now_ms < self->proposals.timed_since_ms + FLOW_BURST_MS)
        return false;
    uint64_t backlog = raft_commit(self->raft) - self->applied_index;
    uint64_t max = self->settings.backlog_max + self->leases.revoke_count; /* not the clients' */
    bool has_priority =
        self->settings.revoke_has_priority && request_is_lease_revoke(proposal->data);
    return backlog > (has_priority ? 2 * max : max);
}

static void pending_free(struct replica *self, struct pending *p)
{
    flow_remove(&self->proposals.flow, &p->write);
    list_remove(&p->by_age);
    list_remove(&p->by_stage);
    raft_blob_unref(p->blob);
    self->proposals.pending_count--;
    free(p);
}

static enum replica_reply_kind reply_kind(const struct pending *p)
{
    return p->kind == PENDING_ENTRY ? REPLY_RESULT : REPLY_MEMBER;
}

static void fail(struct replica *self, struct pending *p, err error)
{
    (void)map_remove(&self->proposals.pending, p->request_id);
    publish_error(self, p->token, reply_kind(p), error);
    if (p->is_promotion)
        members_promoted(self, error);
    self->proposals.failed_count++;
    flow_failed(&self->proposals.flow, &p->write, self->now_ms);
    pending_free(self, p);
}

/* Returns NULL if the proposal was refused and answered. */
static struct pending *pending_new(struct replica *self, const struct replica_proposal *from,
                                   enum replica_reply_kind kind)
{
    uint64_t token = from->token, request_id = from->request_id;
    err refused = OK;
    if (decline_is_due(self) && decline_may(self, token))
        refused = ERR_DECLINED;
    else if (token != TOKEN_NONE && auth_peers_refuse(self, from->data))
        refused = ERR_AUTH_REVISION_BEHIND;
    else if (backlog_refuses(self, from))
        refused = ERR_REQUEST_TOO_MANY_REQUESTS;
    else if (map_get(&self->proposals.pending, request_id))
        refused = ERR_EXISTS;
    if (!err_ok(refused)) {
        publish_error(self, token, kind, refused);
        return NULL;
    }
    struct pending *p = calloc(1, sizeof(*p));
    CHECK(p);
    p->token = token;
    p->request_id = request_id;
    p->start_ms = p->write.arrived_ms = self->now_ms;
    p->write.due_ms = self->now_ms + request_timeout_ms(self);
    list_push(&self->proposals.aging, &p->by_age);
    list_init(&p->by_stage);
    (void)map_put(&self->proposals.pending, request_id, p);
    self->proposals.pending_count++;
    return p;
}

static bool has_caller(const struct pending *p)
{
    return p->token != TOKEN_NONE;
}

/* True if the proposal has been answered and freed. */
static bool shed(struct replica *self, struct pending *p)
{
    if (!flow_refuses(&self->proposals.flow, &p->write, self->now_ms))
        return false;
    metric_add(&refusals, 1);
    fail(self, p, ERR_REQUEST_TOO_MANY_REQUESTS);
    return true;
}

void replica_propose(struct replica *self, const struct replica_proposal *proposals, size_t count,
                     uint64_t now_ms)
{
    self->now_ms = now_ms;
    for (size_t i = 0; i < count; i++) {
        const struct replica_proposal *from = &proposals[i];
        struct pending *p = pending_new(self, from, REPLY_RESULT);
        if (!p)
            continue;
        p->kind = PENDING_ENTRY;
        p->data = from->data;
        p->blob = raft_blob_ref(from->blob);
        p->auth_revision = from->auth_revision;
        p->needs_space = from->needs_space;
        p->until_swept = from->until_swept;
        if (from->deadline_ms && from->deadline_ms < p->write.due_ms)
            p->write.due_ms = from->deadline_ms;
        bool has_deadline = from->deadline_ms && from->deadline_ms != UINT64_MAX;
        p->write.held_due_ms =
            has_deadline ? from->deadline_ms : MAX(now_ms + HELD_MS_MAX, p->write.due_ms);
        p->write.is_own = !has_caller(p);
        p->write.sender = from->connection;
        p->write.crowds = from->crowds;
        p->write.bytes = from->data.len;
        flow_add(&self->proposals.flow, &p->write);
        (void)shed(self, p);
    }
}

/* What the entry carries beside type and id. */
static err put_context(const struct member_change *change, struct buf *out)
{
    switch (change->kind) {
    case MEMBER_ADD:
    case MEMBER_UPDATE:
        return member_put_json(&change->member, out);
    case MEMBER_PROMOTE:
        return member_put_promotion_json(change->member.id, out);
    case MEMBER_REMOVE:
        break;
    }
    return OK;
}

/* A follower awaits its last change, because it can refuse the next with a reason, and the leader
 * could only drop it. The last one may be lost, so the wait is bounded. */
static bool awaits_last_change(struct replica *self)
{
    return !self->leading && self->now_ms < self->proposals.change_sent_ms + election_ms(self) &&
           self->proposals.change_id &&
           map_get(&self->proposals.pending, self->proposals.change_id);
}

void proposals_change_members(struct replica *self, uint64_t token,
                              const struct member_change *change)
{
    static const enum raft_conf_change_type types[] = {
        [MEMBER_ADD] = RAFT_ADD_NODE,
        [MEMBER_REMOVE] = RAFT_REMOVE_NODE,
        [MEMBER_UPDATE] = RAFT_UPDATE_NODE,
        [MEMBER_PROMOTE] = RAFT_ADD_NODE,
    };
    bool overlaps = !list_empty(&self->proposals.unsent_changes) || awaits_last_change(self) ||
                    members_change_is_under_way(self);
    const struct replica_proposal from = {.token = token,
                                          .request_id = request_ids_take(self->ids, 1)};
    struct pending *p = pending_new(self, &from, REPLY_MEMBER);
    if (!p)
        return;
    list_push(&self->proposals.unsent_changes, &p->by_stage);
    bool learner = change->kind == MEMBER_ADD && change->member.learner;
    p->kind = PENDING_CONF_CHANGE;
    p->conf_type = learner ? RAFT_ADD_LEARNER : types[change->kind];
    p->node_id = change->member.id;
    p->overlaps = overlaps;
    if (change->deadline_ms)
        p->write.due_ms = change->deadline_ms;
    p->is_promotion = change->kind == MEMBER_PROMOTE;
    struct buf AUTO(buf_done) context;
    buf_init(&context, 0);
    CHECK(err_ok(put_context(change, &context)));
    p->blob = raft_blob_copy(buf_bytes(&context), &p->data);
}

/* --- on their way ------------------------------------------------------------------------ */

static bool is_given_up(const struct replica *self, const struct pending *p)
{
    return self->now_ms >= p->write.due_ms && !BUG(abandoned_write_sent);
}

static uint64_t time_until_ms(const struct replica *self, uint64_t end_ms)
{
    return end_ms > self->now_ms ? end_ms - self->now_ms : 1;
}

/* The timeout of such a write begins when it is sent. */
static bool awaits_turn(const struct pending *p)
{
    return p->write.was_held && !p->sent_term;
}

static void restart_timeout(struct replica *self, struct pending *p)
{
    p->start_ms = self->now_ms;
    list_remove(&p->by_age);
    list_push(&self->proposals.aging, &p->by_age);
}

/* A forwarded proposal expires a little before its timeout here, to leave time for the commit. */
static uint64_t expiry_ms(const struct replica *self, const struct pending *p)
{
    uint64_t start_ms = awaits_turn(p) ? self->now_ms : p->start_ms;
    return start_ms + request_timeout_ms(self) - election_ms(self) / 2;
}

static struct raft_message message_of(const struct replica *self, const struct pending *oldest,
                                      const struct raft_entry *entries, size_t count)
{
    struct raft_message message = {.entries = entries, .entry_count = count};
    raft_proposal_set_time_left_ms(&message, time_until_ms(self, expiry_ms(self, oldest)));
    return message;
}

static void mark_sent(struct replica *self, struct pending *p, bool is_bound)
{
    if (awaits_turn(p)) {
        restart_timeout(self, p);
        p->write.arrived_ms = self->now_ms;
        p->write.due_ms = MIN(p->write.held_due_ms, self->now_ms + request_timeout_ms(self));
    }
    p->write.held_due_ms = 0;
    p->sent_term = raft_term(self->raft);
    p->sent_to = raft_leader(self->raft);
    list_remove(&p->by_stage);
    if (p->kind == PENDING_ENTRY)
        list_push(is_bound ? &self->proposals.bound : &self->proposals.unbound, &p->by_stage);
}

static struct pending *first_of(const struct list *stage)
{
    return LIST_ENTRY(stage->next, struct pending, by_stage);
}

static bool send_conf_change(struct replica *self, const struct pending *p)
{
    struct raft_conf_change change = {
        .transition = RAFT_TRANSITION_AUTO,
        .count = 1,
        .id = p->request_id,
        .context = p->data,
    };
    change.changes[0] = (struct raft_conf_single){p->conf_type, p->node_id};
    struct buf AUTO(buf_done) encoded;
    buf_init(&encoded, 0);
    if (!err_ok(raft_conf_change_encode(RAFT_ENTRY_CONF_CHANGE, &change, &encoded)))
        return false;
    const struct raft_entry entry = {.type = RAFT_ENTRY_CONF_CHANGE, .data = buf_bytes(&encoded)};
    struct raft_message message = message_of(self, p, &entry, 1);
    raft_proposal_set_unchecked(&message, !self->settings.strict_reconfig);
    (void)forwarded_bind(self, &message);
    return err_ok(raft_propose_message(self->raft, message));
}

/* One at a time: raft turns a change into an empty entry while the previous one is not applied. */
static void send_changes(struct replica *self)
{
    while (!list_empty(&self->proposals.unsent_changes) && !members_change_must_wait(self) &&
           !awaits_last_change(self)) {
        struct pending *p = first_of(&self->proposals.unsent_changes);
        err refused = members_check_own(self, (struct raft_conf_single){p->conf_type, p->node_id},
                                        p->overlaps);
        if (!err_ok(refused)) {
            fail(self, p, refused);
            continue;
        }
        bool removes_us = p->conf_type == RAFT_REMOVE_NODE && p->node_id == self->member_id;
        if (removes_us && handover_before_removal(self))
            return;
        if (!send_conf_change(self, p))
            return; /* leadership is being handed over, say: they wait */
        mark_sent(self, p, false);
        self->proposals.change_id = p->request_id;
        self->proposals.change_sent_ms = self->now_ms;
    }
}

static struct raft_entry entry_of(const struct replica *self, const struct pending *p)
{
    struct raft_entry entry = {.type = RAFT_ENTRY_NORMAL, .data = p->data, .blob = p->blob};
    uint64_t end_ms = p->write.due_ms < expiry_ms(self, p) ? p->write.due_ms : expiry_ms(self, p);
    raft_proposed_entry_set_time_left_ms(&entry, time_until_ms(self, end_ms));
    return entry;
}

static bool lacks_space(const struct replica *self, const struct pending *p)
{
    return p->needs_space && relief_holds_writes(self);
}

/* Apply would refuse it, so it must not take the link from others. True if it has been answered. */
static bool refuse_stale(struct replica *self, struct pending *p)
{
    if (!p->auth_revision)
        return false;
    const struct auth_view auth = state_auth(self->state);
    if (!auth.enabled || p->auth_revision >= auth.revision)
        return false;
    const struct state_result stale = {.error = ERR_AUTH_OLD_REVISION};
    (void)map_remove(&self->proposals.pending, p->request_id);
    publish_outcome(self, p->token, REPLY_RESULT, &stale, p->data);
    pending_free(self, p);
    return true;
}

/* The entry that may be sent now, or NULL. */
static struct pending *next_entry(struct replica *self)
{
    struct flow_write *write;
    while ((write = flow_next(&self->proposals.flow, self->now_ms))) {
        struct pending *p = LIST_ENTRY(write, struct pending, write);
        if (is_given_up(self, p)) {
            fail(self, p, ERR_CONTEXT_DEADLINE);
        } else if (lacks_space(self, p)) {
            flow_remove(&self->proposals.flow, write);
            list_push(&self->proposals.without_space, &p->by_stage);
        } else if (!refuse_stale(self, p) && !shed(self, p)) {
            return p;
        }
    }
    return NULL;
}

/* They keep their order, ahead of their connections' newer ones. */
static void requeue(struct replica *self, struct list *stage)
{
    while (!list_empty(stage)) {
        struct pending *newest = LIST_ENTRY(stage->prev, struct pending, by_stage);
        list_remove(&newest->by_stage);
        flow_put_back(&self->proposals.flow, &newest->write);
    }
}

/* Gives raft one message of entries, from `p` on. False if raft refuses. */
static bool send_entries(struct replica *self, struct pending *p)
{
    struct raft_entry entries[FORWARD_ENTRIES_MAX];
    const struct pending *oldest = p;
    struct list batch;
    list_init(&batch);
    size_t n = 0;
    size_t bytes = 0;
    do {
        oldest = expiry_ms(self, p) < expiry_ms(self, oldest) ? p : oldest;
        bytes += p->data.len;
        entries[n++] = entry_of(self, p);
        flow_sent(&self->proposals.flow, &p->write, self->now_ms);
        list_push(&batch, &p->by_stage);
        p = next_entry(self);
    } while (p && n < FORWARD_ENTRIES_MAX && bytes + p->data.len <= FORWARD_BYTES_MAX &&
             has_caller(p) == has_caller(oldest));
    struct raft_message message = message_of(self, oldest, entries, n);
    bool is_bound = has_caller(oldest) && forwarded_bind(self, &message);
    if (!err_ok(raft_propose_message(self->raft, message))) {
        requeue(self, &batch);
        return false;
    }
    while (!list_empty(&batch))
        mark_sent(self, first_of(&batch), is_bound);
    return true;
}

static bool has_bound_before(const struct replica *self, uint64_t term)
{
    return !list_empty(&self->proposals.bound) &&
           first_of(&self->proposals.bound)->sent_term < term;
}

/* After a long pause the streams have timed out, and some that the leader has opened meanwhile are
 * dead too. A write that went into one would time out. */
static bool awaits_stream(const struct replica *self)
{
    uint64_t leader = raft_leader(self->raft);
    return leader != RAFT_NONE && leader != self->member_id &&
           self->now_ms < self->proposals.resume_ms + election_ms(self) &&
           !tracker_connected_since(&self->tracker, leader,
                                    self->now_ms - self->settings.heartbeat_ms);
}

/* Calls that lay in sockets while this process stood still are read before the cancellations behind
 * them. The fronts get a heartbeat interval to read on. A pause meanwhile does not prolong it, or a
 * starved member might never send. */
static bool awaits_cancellations(struct replica *self)
{
    struct proposals *proposals = &self->proposals;
    if (!proposals->resume_ms && leases_paused_ms(self))
        proposals->resume_ms = self->now_ms + self->settings.heartbeat_ms;
    else if (proposals->resume_ms && self->now_ms >= proposals->resume_ms && !awaits_stream(self))
        proposals->resume_ms = 0;
    return proposals->resume_ms != 0;
}

/* To the follower that completes a quorum, so a slow minority holds nothing back. While too few
 * followers get entries, the link counts as full. */
static size_t quorum_unsent_bytes(const struct replica *self)
{
    const struct replica_send_queues *queues = &self->settings.send_queues;
    const struct raft_id_set *voters = &raft_conf(self->raft)->voters;
    size_t sorted[RAFT_MEMBERS_MAX], count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        uint64_t id = voters->ids[i];
        if (id == self->member_id || !raft_peer_gets_entries(self->raft, id))
            continue;
        size_t bytes = queues->unsent_bytes(queues->ctx, id, RAFT_MSG_APP), at = count++;
        for (; at && sorted[at - 1] > bytes; at--)
            sorted[at] = sorted[at - 1];
        sorted[at] = bytes;
    }
    size_t needed = voters->count / 2; /* besides this member */
    return needed && count >= needed ? sorted[needed - 1] : FLOW_UNSENT_BYTES;
}

static void note_link_backlog(struct replica *self)
{
    const struct replica_send_queues *queues = &self->settings.send_queues;
    struct flow *flow = &self->proposals.flow;
    bool leads = raft_role(self->raft) == RAFT_LEADER;
    if (!queues->unsent_bytes || (leads && raft_conf(self->raft)->voters.count == 1))
        flow_set_link_backlog(flow, FLOW_NO_LINK, 0);
    else if (leads)
        flow_set_link_backlog(flow, FLOW_TO_FOLLOWERS, quorum_unsent_bytes(self));
    else
        flow_set_link_backlog(
            flow, FLOW_TO_LEADER,
            queues->unsent_bytes(queues->ctx, raft_leader(self->raft), RAFT_MSG_PROP));
}

void proposals_send(struct replica *self)
{
    time_backlog(self);
    if (awaits_cancellations(self) || raft_leader(self->raft) == RAFT_NONE ||
        appends_are_many(self) || decline_holds_writes(self))
        return;
    send_changes(self);
    if (has_bound_before(self, raft_term(self->raft)))
        return;
    flow_set_store_backlog(&self->proposals.flow,
                           disk_is_full(self) ? 0 : tail_unwritten_bytes(self->tail),
                           tail_unwritten_bytes_max(self->tail) / 2);
    note_link_backlog(self);
    flow_set_term(&self->proposals.flow, raft_term(self->raft));
    if (!relief_holds_writes(self))
        requeue(self, &self->proposals.without_space);
    struct pending *p;
    while (!disk_holds_writes(self) && (p = next_entry(self)) && send_entries(self, p))
        continue;
}

void proposals_appended(struct replica *self, const struct raft_entry *entries, size_t count)
{
    struct proposals *proposals = &self->proposals;
    for (size_t i = 0; i < count && proposals->flow.away_bytes; i++) {
        uint64_t id = request_header_id(entries[i].data);
        struct pending *p = id ? map_get(&proposals->pending, id) : NULL;
        if (!p)
            continue;
        flow_returned(&proposals->flow, &p->write);
        proposals->has_new_space = flow_holds_any(&proposals->flow);
    }
}

/* Model: writes.pml. */
bool proposals_requeue_lost(struct replica *self)
{
    uint64_t term = BUG(repeated_too_early) ? raft_term(self->raft) : self->applied_term;
    if (!has_bound_before(self, term))
        return false;
    requeue(self, &self->proposals.without_space);
    requeue(self, &self->proposals.bound);
    return true;
}

/* --- their end --------------------------------------------------------------------------- */

static struct pending *find_change(struct replica *self, uint64_t token)
{
    LIST_FOREACH (node, &self->proposals.aging) {
        struct pending *p = LIST_ENTRY(node, struct pending, by_age);
        if (p->token == token)
            return p;
    }
    return NULL;
}

void replica_withdraw(struct replica *self, struct replica_withdrawal what, uint64_t now_ms)
{
    self->now_ms = now_ms;
    if (!what.request_id)
        members_withdraw(self, what.token);
    struct pending *p = what.request_id ? map_get(&self->proposals.pending, what.request_id)
                                        : find_change(self, what.token);
    if (!p || p->token != what.token || BUG(abandoned_write_sent))
        return;
    if (p->sent_term)
        p->write.due_ms = now_ms;
    else
        fail(self, p, ERR_CONTEXT_CANCELED);
}

void proposals_decline_unsent(struct replica *self)
{
    LIST_FOREACH_SAFE (node, after, &self->proposals.aging) {
        struct pending *p = LIST_ENTRY(node, struct pending, by_age);
        if (decline_may(self, p->token) && (!p->sent_term || BUG(sent_write_declined)))
            fail(self, p, ERR_DECLINED);
    }
}

struct pending *proposals_take(struct replica *self, uint64_t request_id)
{
    return map_remove(&self->proposals.pending, request_id);
}

void proposals_answer(struct replica *self, struct pending *p, const struct state_result *result)
{
    flow_answered(&self->proposals.flow, &p->write, self->now_ms);
    self->proposals.has_new_space = flow_holds_any(&self->proposals.flow);
    if (p->kind == PENDING_ENTRY && auth_peers_refuse(self, p->data)) {
        publish_error(self, p->token, REPLY_RESULT, ERR_AUTH_REVISION_BEHIND);
        pending_free(self, p);
        return;
    }
    if (p->until_swept && err_ok(result->error) && !mvcc_store_is_swept(state_store(self->state))) {
        p->compact_revision = mvcc_store_compact_revision(state_store(self->state));
        p->swept = *result;
        p->swept.op.children = NULL;
        p->swept.op.child_count = 0;
        list_remove(&p->by_age);
        list_remove(&p->by_stage);
        list_push(&self->proposals.sweeping, &p->by_age);
        return;
    }
    publish_outcome(self, p->token, reply_kind(p), result, p->data);
    if (p->is_promotion)
        members_promoted(self, result->error);
    pending_free(self, p);
}

void proposals_sweep_advanced(struct replica *self)
{
    if (list_empty(&self->proposals.sweeping))
        return;
    struct pending *p = LIST_ENTRY(self->proposals.sweeping.prev, struct pending, by_age);
    /* Only for the newest compaction: ever newer ones could keep the sweep going for ever. */
    if (p->compact_revision == mvcc_store_compact_revision(state_store(self->state)))
        p->start_ms = self->now_ms;
}

void proposals_sweep_done(struct replica *self)
{
    struct list *node;
    while ((node = list_pop(&self->proposals.sweeping))) {
        struct pending *p = LIST_ENTRY(node, struct pending, by_age);
        publish_reply(self, p->token, reply_kind(p), &p->swept);
        pending_free(self, p);
    }
}

/* Why an entry that was on its way did not come back in time, as far as is known. */
static err cause_of(const struct replica *self, const struct pending *p)
{
    if (!p->sent_term)
        return ERR_CONTEXT_DEADLINE;
    uint64_t window = 2 * election_ms(self);
    uint64_t lost_ms = self->leader_since_ms > window ? self->leader_since_ms - window : 0;
    if (p->start_ms > lost_ms && p->start_ms < self->leader_since_ms)
        return ERR_TIMEOUT_DUE_TO_LEADER_FAIL;
    if (self->leader == RAFT_NONE)
        return ERR_TIMEOUT;
    bool connected = self->leader == self->member_id
                         ? tracker_quorum_connected_since(&self->tracker, p->start_ms)
                         : tracker_connected_since(&self->tracker, self->leader, p->start_ms);
    return connected ? ERR_TIMEOUT : ERR_TIMEOUT_DUE_TO_CONNECTION_LOST;
}

/* A leader that does not take bound proposals may pass them on after its term. If its connection
 * has ended and nothing has come for an election timeout, spare their callers the rest of the wait.
 */
static void fail_orphans(struct replica *self)
{
    if (self->leader == RAFT_NONE || self->now_ms < self->leader_since_ms + election_ms(self))
        return;
    LIST_FOREACH_SAFE (node, after, &self->proposals.unbound) {
        struct pending *p = LIST_ENTRY(node, struct pending, by_stage);
        if (p->sent_term >= self->applied_term)
            break;
        if (!tracker_connected_since(&self->tracker, p->sent_to, self->now_ms))
            fail(self, p, ERR_TIMEOUT_DUE_TO_LEADER_FAIL);
    }
}

void replica_learn_removal(struct replica *self, uint64_t now_ms)
{
    const struct state_result done = {.op.kind = STATE_MEMBERS};
    self->now_ms = now_ms;
    LIST_FOREACH_SAFE (node, after, &self->proposals.aging) {
        struct pending *p = LIST_ENTRY(node, struct pending, by_age);
        if (p->kind != PENDING_CONF_CHANGE || p->conf_type != RAFT_REMOVE_NODE ||
            p->node_id != self->member_id)
            continue;
        (void)map_remove(&self->proposals.pending, p->request_id);
        publish_reply(self, p->token, REPLY_MEMBER, &done);
        pending_free(self, p);
    }
}

/* A write waits for its turn only while others are answered. Else its caller had better try another
 * member. */
static bool waits_in_vain(const struct replica *self, const struct pending *p)
{
    uint64_t since_ms = MAX(p->write.arrived_ms, self->proposals.flow.answered_ms);
    return awaits_turn(p) && self->now_ms >= since_ms + request_timeout_ms(self);
}

/* As in etcd, a change of members waits until its caller's deadline. Without a deadline it times
 * out, because the leader may have dropped it. It also times out once the entries of a later
 * leader have been applied without it. */
static void time_out(struct replica *self, struct pending *p)
{
    bool is_lost = p->sent_term && p->sent_term < self->applied_term;
    bool may_wait = p->kind == PENDING_ENTRY ? awaits_turn(p) && !waits_in_vain(self, p) : !is_lost;
    if (may_wait && self->now_ms < p->write.due_ms)
        restart_timeout(self, p);
    else
        fail(self, p, cause_of(self, p));
}

void proposals_expire(struct replica *self)
{
    if (BUG(proposal_sent_twice)) {
        LIST_FOREACH (node, &self->proposals.aging) {
            struct pending *p = LIST_ENTRY(node, struct pending, by_age);
            if (!p->sent_term || p->kind != PENDING_ENTRY || self->now_ms < p->start_ms + 1000)
                continue;
            list_remove(&p->by_stage);
            flow_put_back(&self->proposals.flow, &p->write);
        }
    }
    fail_orphans(self);
    if (flow_holds_any(&self->proposals.flow)) {
        LIST_FOREACH_SAFE (node, after, &self->proposals.aging) {
            struct pending *p = LIST_ENTRY(node, struct pending, by_age);
            if (!shed(self, p) && waits_in_vain(self, p))
                fail(self, p, cause_of(self, p));
        }
    }
    while (!list_empty(&self->proposals.aging)) {
        struct pending *p = LIST_ENTRY(self->proposals.aging.next, struct pending, by_age);
        if (self->now_ms < p->start_ms + request_timeout_ms(self))
            break;
        time_out(self, p);
    }
    while (!list_empty(&self->proposals.sweeping)) {
        struct pending *p = LIST_ENTRY(self->proposals.sweeping.next, struct pending, by_age);
        if (self->now_ms < p->start_ms + request_timeout_ms(self))
            break;
        /* applied; only the sweep is slow. */
        publish_reply(self, p->token, reply_kind(p), &p->swept);
        pending_free(self, p);
    }
}

void proposals_fail_all(struct replica *self, err error)
{
    proposals_decline_unsent(self);
    while (!list_empty(&self->proposals.aging))
        fail(self, LIST_ENTRY(self->proposals.aging.next, struct pending, by_age), error);
    proposals_sweep_done(self);
}

void proposals_init(struct replica *self)
{
    struct proposals *proposals = &self->proposals;
    map_init(&proposals->pending);
    list_init(&proposals->aging);
    list_init(&proposals->sweeping);
    flow_init(&proposals->flow);
    list_init(&proposals->without_space);
    list_init(&proposals->unsent_changes);
    list_init(&proposals->bound);
    list_init(&proposals->unbound);
}

void proposals_free(struct replica *self)
{
    LIST_FOREACH_SAFE (node, after, &self->proposals.aging)
        pending_free(self, LIST_ENTRY(node, struct pending, by_age));
    LIST_FOREACH_SAFE (node, after, &self->proposals.sweeping)
        pending_free(self, LIST_ENTRY(node, struct pending, by_age));
    flow_done(&self->proposals.flow);
    map_done(&self->proposals.pending);
}
