/* Answers keepalives, TimeToLive and lists of leases as the leader, or forwards them to it.
 * The numbered rules are those of leases.c. */
#include "base/bug.h"
#include "base/units.h"
#include "replica/replica_internal.h"
#include "state/request.h"

#include <stdlib.h>
#include <sys/param.h>

/* A question that could not be answered at once. */
struct lease_ask {
    struct list node; /* in lease_asks.waiting or lease_asks.away */
    struct replica_lease_ask what;
    uint64_t number; /* of a forward; 0: not away */
    uint64_t start_ms;
    uint64_t retry_ms;   /* not forwarded before this time */
    uint64_t wait_index; /* answered only once this index is applied */
    uint64_t round;      /* the number of the first round that begins after it arrived */
    uint64_t note_index; /* of the newest checkpoint when it arrived */
    uint64_t note_ms;    /* when clearing the checkpoint was last proposed; 0: never */
};

/* The entry's index as a value of a map, which must not be NULL. */
static void *value_of(const struct raft_entry *entry)
{
    return (void *)(uintptr_t)(entry->index << 1 | 1);
}

void lease_asks_appended(struct replica *self, const struct raft_entry *entries, size_t count)
{
    for (size_t i = 0; self->leading && i < count; i++) {
        if (request_is_lease_revoke(entries[i].data))
            map_put(&self->lease_asks.revokes, (uint64_t)request_revoked_lease(entries[i].data),
                    value_of(&entries[i]));
    }
}

void lease_asks_applied(struct replica *self, const struct raft_entry *entry)
{
    if (!request_is_lease_revoke(entry->data))
        return;
    uint64_t id = (uint64_t)request_revoked_lease(entry->data);
    if (map_get(&self->lease_asks.revokes, id) == value_of(entry))
        map_remove(&self->lease_asks.revokes, id);
}

/* True while a revoke of the lease may be committed but not applied here. A follower may have
 * confirmed it to a client already (rule 8). Model: leases.pml. */
static bool renewal_awaits_apply(const struct replica *self, const struct lease_ask *ask)
{
    return self->published.index < ask->wait_index &&
           (self->settings.renewals_await_apply ||
            map_get(&self->lease_asks.revokes, (uint64_t)ask->what.lease_id));
}

/* True while the lease has a checkpoint, because the next leader would give it only that remaining
 * time. Proposes the entry that clears the checkpoint. Model: leases.pml. */
static bool awaits_clearing(struct replica *self, struct lease_ask *ask, struct lease *lease)
{
    if (lease->is_noted && self->applied_index < ask->note_index)
        return true;
    lease->is_noted = false;
    if (lease->remaining_s <= 0 || auth_peers_standing(self).with_etcd_3_3)
        return false;
    if (!ask->note_ms || self->now_ms >= ask->note_ms + LEASE_REVOKE_RETRY_MS) {
        ask->note_ms = self->now_ms;
        leases_propose_notes(self, &(struct lease_note){.lease_id = lease->id}, 1);
    }
    return true;
}

/* True until a quorum has confirmed a round that began after the question. Requests that round. */
static bool awaits_own_round(struct replica *self, const struct lease_ask *ask)
{
    if (self->leases.wanted_round < ask->round)
        self->leases.wanted_round = ask->round;
    return self->leases.confirmed_round < ask->round;
}

/* True if a quorum has confirmed this leader recently (rule 4). A round that began after the
 * question counts too, because on congested links every round can be too old by the time that it
 * ends. Model: leases.pml. */
static bool is_confirmed(struct replica *self, const struct lease_ask *ask)
{
    if (self->now_ms > self->leases.confirmed_ms + election_ms(self) &&
        !BUG(lease_expires_in_pause) && !BUG(lease_kept_unapplied))
        self->leases.unconfirmed = true;
    return !self->leases.unconfirmed || !awaits_own_round(self, ask);
}

/* A successor may have granted the lease, so only a round after the question proves that it is gone
 * (rule 7). Model: leases.pml. */
static bool may_say_gone(struct replica *self, const struct lease_ask *ask)
{
    return !awaits_own_round(self, ask) && self->published.index >= ask->wait_index;
}

/* As may_say_gone, but forwarded renewals share a limited time for waiting, because live leases
 * queue behind them (rule 9). Only waits that a quorum has ended count, so a deposed leader cannot
 * use the time up. */
static bool may_refuse_renewal(struct replica *self, const struct lease_ask *ask)
{
    struct gone_waits *waits = &self->lease_asks.gone_waits;
    if (self->now_ms >= waits->end_ms)
        *waits = (struct gone_waits){.end_ms = self->now_ms + election_ms(self)};
    if (ask->what.from_member && waits->total_ms >= self->settings.heartbeat_ms)
        return is_confirmed(self, ask) && self->published.index >= ask->wait_index;
    if (!may_say_gone(self, ask))
        return false;
    waits->total_ms += self->now_ms - MAX(ask->start_ms, waits->counted_ms);
    waits->counted_ms = self->now_ms;
    return true;
}

/* Model: leases.pml. */
static bool answer_keep_alive(struct replica *self, struct lease_ask *ask)
{
    struct lease *lease = lease_table_find(state_leases(self->state), ask->what.lease_id);
    struct replica_lease_answer answer = {0};
    if (!lease && !may_refuse_renewal(self, ask))
        return false;
    if (lease) {
        leases_take_up(self, lease);
        if (lease->deadline_ms <= self->now_ms) /* rule 5 */
            return false;
        lease->deadline_ms = /* rule 4 needs a new leader's extra time */
            MAX(lease->deadline_ms, self->now_ms + (uint64_t)lease->ttl_s * MS_PER_S);
        if (!is_confirmed(self, ask) || renewal_awaits_apply(self, ask) ||
            awaits_clearing(self, ask, lease))
            return false;
        self->leases.renewed++;
        answer.ttl_s = lease->ttl_s;
    }
    publish_lease(self, &ask->what, OK, &answer);
    return true;
}

static bool answer_time_left(struct replica *self, const struct lease_ask *ask)
{
    if (self->published.index < ask->wait_index)
        return false;
    struct lease *lease = lease_table_find(state_leases(self->state), ask->what.lease_id);
    struct replica_lease_answer answer = {.ttl_s = -1};
    if (!lease && !may_say_gone(self, ask))
        return false;
    if (lease) {
        leases_take_up(self, lease);
        uint64_t left_ms =
            lease->deadline_ms > self->now_ms ? lease->deadline_ms - self->now_ms : 0;
        answer.ttl_s = (int64_t)(left_ms / MS_PER_S);
        answer.granted_s = lease->ttl_s;
    }
    publish_lease(self, &ask->what, OK, &answer);
    return true;
}

static int by_deadline(const void *a, const void *b)
{
    const struct lease *x = *(struct lease *const *)a;
    const struct lease *y = *(struct lease *const *)b;
    if (x->deadline_ms != y->deadline_ms)
        return x->deadline_ms < y->deadline_ms ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

static bool answer_list(struct replica *self, const struct lease_ask *ask)
{
    int64_t ids[LEASE_LIST_MAX];
    struct lease *leases[LEASE_LIST_MAX];
    struct lease_table *table = state_leases(self->state);
    struct replica_lease_answer answer = {.ids = ids};
    if (lease_table_count(table) > LEASE_LIST_MAX) {
        publish_lease(self, &ask->what, ERR_LIMIT, &answer);
        return true;
    }
    answer.id_count = lease_table_list(table, 0, LEASE_LIST_MAX, ids);
    for (size_t i = 0; i < answer.id_count; i++) {
        leases[i] = lease_table_find(table, ids[i]);
        leases_take_up(self, leases[i]);
    }
    if (answer.id_count)
        qsort(leases, answer.id_count, sizeof(struct lease *), by_deadline);
    for (size_t i = 0; i < answer.id_count; i++)
        ids[i] = leases[i]->id;
    publish_lease(self, &ask->what, OK, &answer);
    return true;
}

static bool fail(struct replica *self, const struct lease_ask *ask, err error)
{
    publish_lease(self, &ask->what, error, &(struct replica_lease_answer){0});
    return true;
}

/* Answers as the leader. Returns false if the question must wait. */
static bool answer_here(struct replica *self, struct lease_ask *ask)
{
    switch (ask->what.kind) {
    case LEASE_KEEP_ALIVE:
        return answer_keep_alive(self, ask);
    case LEASE_TIME_LEFT:
        return is_confirmed(self, ask) && answer_time_left(self, ask);
    case LEASE_LIST:
        return is_confirmed(self, ask) && answer_list(self, ask);
    }
    return true;
}

/* Half of the places are kept for renewals, because a lease could end while its renewal waits. */
static bool awaits_place(struct lease_asks *self, const struct lease_ask *ask)
{
    bool renews = ask->what.kind == LEASE_KEEP_ALIVE;
    bool *queues = renews ? &self->renewals_queue : &self->others_queue;
    *queues |= self->away_by_number.count >= (renews ? LEASE_FORWARDS_MAX : LEASE_FORWARDS_MAX / 2);
    return *queues;
}

/* Returns true if the question was answered. Otherwise it waits, or has been numbered and
 * forwarded. */
static bool check(struct replica *self, struct lease_ask *ask)
{
    bool elsewhere = !self->leading || self->leader != self->member_id;
    if (self->stopping)
        return fail(self, ask, ERR_DECLINED);
    if (leases_is_primary(self))
        return answer_here(self, ask);
    if (elsewhere && (ask->what.from_member || ask->what.kind == LEASE_LIST))
        return fail(self, ask, ERR_NOT_LEADER);
    if (decline_is_cut_off(self) && decline_may(self, ask->what.token))
        return fail(self, ask, ERR_DECLINED);
    if (!elsewhere || self->leader == RAFT_NONE || self->now_ms < ask->retry_ms ||
        awaits_place(&self->lease_asks, ask))
        return false;
    self->lease_asks.forwards =
        array_grow(self->lease_asks.forwards, self->lease_asks.forward_count,
                   &self->lease_asks.forward_cap, sizeof(self->lease_asks.forwards[0]));
    ask->number = ++self->lease_asks.ask_number;
    self->lease_asks.forwards[self->lease_asks.forward_count++] =
        (struct replica_lease_forward){.ask = ask->number,
                                       .leader_id = self->leader,
                                       .kind = ask->what.kind,
                                       .lease_id = ask->what.lease_id};
    return false;
}

static void put_aside(struct replica *self, struct lease_ask *ask)
{
    list_push(ask->number ? &self->lease_asks.away : &self->lease_asks.waiting, &ask->node);
    if (ask->number)
        map_put(&self->lease_asks.away_by_number, ask->number, ask);
}

void replica_ask_leases(struct replica *self, const struct replica_lease_ask *asks, size_t count,
                        uint64_t now_ms)
{
    self->now_ms = now_ms;
    leases_watch_time(self);
    for (size_t i = 0; i < count; i++) {
        struct lease_ask ask = {.what = asks[i],
                                .start_ms = now_ms,
                                .wait_index = raft_commit(self->raft),
                                .note_index = self->leases.note_index,
                                .round = self->leases.asked_round + 1};
        if (check(self, &ask))
            continue;
        struct lease_ask *kept = malloc(sizeof(*kept));
        CHECK(kept);
        *kept = ask;
        put_aside(self, kept);
    }
}

/* A late answer is ignored. */
static void take_back(struct replica *self, struct lease_ask *ask)
{
    list_remove(&ask->node);
    map_remove(&self->lease_asks.away_by_number, ask->number);
    ask->number = 0;
}

static void retry_at(struct replica *self, struct lease_ask *ask, uint64_t retry_ms)
{
    take_back(self, ask);
    ask->retry_ms = retry_ms;
    put_aside(self, ask);
}

void replica_lease_answered(struct replica *self, uint64_t number, err error,
                            const struct replica_lease_answer *answer, uint64_t now_ms)
{
    self->now_ms = now_ms;
    struct lease_ask *ask = map_get(&self->lease_asks.away_by_number, number);
    if (!ask)
        return;
    if (!err_ok(error)) {
        retry_at(self, ask, now_ms + ASK_RETRY_MS);
        return;
    }
    publish_lease(self, &ask->what, OK, answer);
    take_back(self, ask);
    free(ask);
}

void lease_asks_leader_changed(struct replica *self)
{
    map_done(&self->lease_asks.revokes); /* the next leader may drop those entries */
    LIST_FOREACH_SAFE (node, after, &self->lease_asks.away)
        retry_at(self, LIST_ENTRY(node, struct lease_ask, node), self->now_ms);
}

/* Fails a question that has waited too long, with the error that names the cause. */
static bool ask_expired(struct replica *self, const struct lease_ask *ask)
{
    if (self->now_ms >= ask->start_ms + request_timeout_ms(self))
        return fail(self, ask, self->leader == RAFT_NONE ? ERR_NO_LEADER : ERR_TIMEOUT);
    /* Followers can commit an entry two syncs before a slow leader has it. etcd's cannot. */
    uint64_t log_ms = self->tracker.log.is_stalled ? 0 : 2 * self->tracker.log.sync_ms;
    if (leases_is_primary(self) && self->published.index < ask->wait_index &&
        self->now_ms >= ask->start_ms + log_ms + WAIT_APPLIED_MS)
        return fail(self, ask, ERR_TIMEOUT_WAIT_APPLIED_INDEX);
    return false;
}

/* Almost any event can end a wait. The more questions go on waiting, the less often they are
 * checked, so that they take a bounded share of the core's time. */
static void check_waiting(struct replica *self)
{
    struct lease_asks *asks = &self->lease_asks;
    asks->owes_checking = self->now_ms < asks->check_ms;
    if (asks->owes_checking)
        return;
    asks->renewals_queue = asks->others_queue = false;
    size_t left = 0;
    LIST_FOREACH_SAFE (node, after, &asks->waiting) {
        struct lease_ask *ask = LIST_ENTRY(node, struct lease_ask, node);
        if (check(self, ask) || ask_expired(self, ask)) {
            list_remove(node);
            free(ask);
        } else if (ask->number) {
            list_remove(node);
            put_aside(self, ask);
        } else {
            left++;
        }
    }
    asks->check_ms = self->now_ms + left / ASKS_CHECKED_A_MS;
}

uint64_t lease_asks_deadline_ms(const struct replica *self)
{
    return self->lease_asks.owes_checking ? self->lease_asks.check_ms : UINT64_MAX;
}

void lease_asks_run(struct replica *self)
{
    if (decline_is_cut_off(self) && self->leader == RAFT_NONE)
        lease_asks_leader_changed(self);
    check_waiting(self);
    LIST_FOREACH_SAFE (node, after, &self->lease_asks.away) {
        struct lease_ask *ask = LIST_ENTRY(node, struct lease_ask, node);
        if (self->now_ms < ask->start_ms + request_timeout_ms(self))
            break; /* the oldest is first, but for a few that were asked again */
        (void)ask_expired(self, ask);
        take_back(self, ask);
        free(ask);
    }
    leases_ask_quorum(self); /* for the questions that still wait */
}

void lease_asks_fail_all(struct replica *self, err error)
{
    struct list *lists[] = {&self->lease_asks.waiting, &self->lease_asks.away};
    for (size_t i = 0; i < 2; i++) {
        while (!list_empty(lists[i])) {
            struct lease_ask *ask = LIST_ENTRY(list_pop(lists[i]), struct lease_ask, node);
            (void)fail(self, ask, error);
            free(ask);
        }
    }
    map_done(&self->lease_asks.away_by_number);
}

void lease_asks_init(struct replica *self)
{
    list_init(&self->lease_asks.waiting);
    list_init(&self->lease_asks.away);
}

void lease_asks_free(struct replica *self)
{
    struct list *lists[] = {&self->lease_asks.waiting, &self->lease_asks.away};
    for (size_t i = 0; i < 2; i++) {
        LIST_FOREACH_SAFE (node, after, lists[i]) {
            free(LIST_ENTRY(node, struct lease_ask, node));
        }
        list_init(lists[i]);
    }
    free(self->lease_asks.forwards);
    map_done(&self->lease_asks.away_by_number);
    map_done(&self->lease_asks.revokes);
}
