/* Read rounds. One round collects barriers while earlier ones are in flight. A barrier never
 * joins a round whose request has left, so its read index covers every write that was acknowledged
 * before the barrier arrived.
 *
 *     collecting ──start──> flying ──index──> group ──applied >= index──> answered
 *                             │ too old, declined
 *                             └──> answered with the error
 *
 * Requests get lost with messages and leaders, so a round in flight asks again (with a new id)
 * every 500 ms, of a new leader, and when a term's first entry is applied. The answer to any of its
 * requests counts, because all of them left after its barriers had arrived. If only the newest
 * counted, reads would never finish on a link whose round trip is longer than 500 ms. */
#include "base/bug.h"
#include "replica/replica_internal.h"

#include <stdlib.h>

/* Tokens that no front makes. */
#define TOKEN_LEASES   UINT64_MAX
#define TOKEN_CATCH_UP (UINT64_MAX - 1)
#define TOKEN_TRIAL    (UINT64_MAX - 2)

static void barrier_answer(struct replica *self, const struct barrier *barrier, err error)
{
    self->barriers.reads_failed += !err_ok(error) && barrier->token != TOKEN_LEASES;
    if (barrier->token == TOKEN_LEASES)
        leases_confirmed(self, barrier->start_ms, error);
    else if (barrier->token == TOKEN_CATCH_UP)
        self->barriers.catch_up_asked = false; /* it has failed; the next round asks again */
    else if (barrier->token == TOKEN_TRIAL)
        learners_barrier_ended(self, error);
    else
        publish_error(self, barrier->token, REPLY_READ, error);
}

static void barriers_answer(struct replica *self, const struct barrier_list *list, err error)
{
    for (size_t i = 0; i < list->count; i++)
        barrier_answer(self, &list->items[i], error);
}

static bool is_own(const struct barrier *barrier)
{
    return barrier->token == TOKEN_LEASES || barrier->token == TOKEN_CATCH_UP ||
           barrier->token == TOKEN_TRIAL;
}

static bool may_move_on(const struct barrier *barrier)
{
    return !is_own(barrier) && !(barrier->token & TOKEN_INSISTS);
}

static void fail_those(struct replica *self, struct barrier_list *list,
                       bool (*fails)(const struct barrier *barrier), err error)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (fails(&list->items[i]))
            barrier_answer(self, &list->items[i], error);
        else
            list->items[kept++] = list->items[i];
    }
    list->count = kept;
}

static void push(struct barrier_list *to, struct barrier barrier)
{
    to->items = array_grow(to->items, to->count, &to->cap, sizeof(to->items[0]));
    to->items[to->count++] = barrier;
}

static void drop_first(struct barrier_list *list, size_t count)
{
    list->count -= count;
    if (count)
        memmove(list->items, list->items + count, list->count * sizeof(list->items[0]));
}

static void collect(struct replica *self, uint64_t token)
{
    push(&self->barriers.collecting, (struct barrier){.token = token, .start_ms = self->now_ms});
}

void replica_read(struct replica *self, const uint64_t *tokens, size_t count, uint64_t now_ms)
{
    self->now_ms = self->sweep.busy_ms = now_ms;
    for (size_t i = 0; i < count; i++) {
        if (decline_is_due(self) && decline_may(self, tokens[i])) {
            publish_error(self, tokens[i], REPLY_READ, ERR_DECLINED);
            continue;
        }
        collect(self, tokens[i]);
    }
}

void barriers_confirm_leases(struct replica *self)
{
    collect(self, TOKEN_LEASES);
}

void barriers_try_learner(struct replica *self)
{
    collect(self, TOKEN_TRIAL);
}

bool barriers_is_behind(const struct replica *self)
{
    return !self->barriers.catch_up_index || self->published.index < self->barriers.catch_up_index;
}

bool barriers_has_caught_up(const struct replica *self)
{
    return self->barriers.had_caught_up || !barriers_is_behind(self);
}

/* A member that is offered a snapshot has heard of a leader, although raft knows none yet. */
static bool is_alone(const struct replica *self)
{
    return !self->leader_changes && !self->barriers.fell_behind && !self->stopping;
}

static bool replays(const struct replica *self)
{
    return self->published.index < raft_commit(self->raft);
}

/* A majority elects a leader within two election timeouts, and its heartbeat follows. Only ticks
 * count, because a member that stands still, as for its initial corruption check, hears nothing. */
bool barriers_awaits_leader(const struct replica *self)
{
    uint64_t election_end_ms = 2 * (election_ms(self) + self->settings.heartbeat_ms);
    uint64_t patience_ms = replays(self) ? request_timeout_ms(self) : election_end_ms;
    return is_alone(self) && self->tick_count * self->settings.heartbeat_ms < patience_ms;
}

/* In a split brain, a heartbeat may arrive before the histories are compared. That leader never
 * comes back, and the operator must still be able to save this side's data. */
static bool cannot_ask(const struct replica *self)
{
    return is_alone(self) || (self->leader == RAFT_NONE &&
                              (rollback_awaits_quorum(self) || self->history.has_met_another));
}

/* `auth enable` needs a user root. If the copy has one, that step may be all that it has missed. */
bool barriers_is_stranded(const struct replica *self)
{
    if (!cannot_ask(self) || replays(self) || barriers_awaits_leader(self))
        return false;
    const struct auth_view auth = state_auth(self->state);
    return !auth.enabled && !auth_user_find(&auth, BYTES_LIT(AUTH_ROOT)) &&
           cluster_is_published(self);
}

void replica_fell_behind(struct replica *self)
{
    self->barriers.fell_behind = true;
    self->barriers.had_caught_up = barriers_has_caught_up(self);
    self->barriers.catch_up_index = 0;
}

/* The core does not wait for a client to ask, because by then the quorum may be gone. */
static void collect_catch_up(struct replica *self)
{
    if (self->barriers.catch_up_index || self->barriers.catch_up_asked ||
        self->leader == RAFT_NONE || self->stopping)
        return;
    collect(self, TOKEN_CATCH_UP);
    self->barriers.catch_up_asked = true;
}

static void ask(struct replica *self)
{
    uint8_t context[8];
    self->barriers.round_id = BUG(read_round_reused) ? 1 : request_ids_take(self->ids, 1);
    for (size_t i = 0; i < self->barriers.collecting.count; i++) {
        struct barrier barrier = self->barriers.collecting.items[i];
        barrier.round_id = self->barriers.round_id;
        push(&self->barriers.flying, barrier);
    }
    self->barriers.collecting.count = 0;
    self->barriers.round_sent_ms = self->now_ms;
    bytes_put_be64(context, self->barriers.round_id);
    /* Without a leader there is nobody to ask: asked again later. */
    (void)raft_read_index(self->raft, bytes_of(context, sizeof(context)));
}

/* To await the round in flight would cost a read half a round trip on average. Under steady reads
 * the oldest barrier in flight is a round trip old, so rounds leave at a fraction of its age. */
uint64_t barriers_deadline_ms(const struct replica *self)
{
    const struct barriers *barriers = &self->barriers;
    if (barriers->collecting.count == 0)
        return UINT64_MAX;
    if (barriers->flying.count == 0)
        return 0;
    uint64_t gap_ms = (barriers->round_sent_ms - barriers->flying.items[0].start_ms) / READ_ROUNDS;
    return barriers->round_sent_ms + (gap_ms > READ_GAP_MS_MIN ? gap_ms : READ_GAP_MS_MIN);
}

void barriers_start_round(struct replica *self)
{
    bool leader_is_new = self->barriers.leader_is_new;
    self->barriers.leader_is_new = false;
    collect_catch_up(self);
    bool may_be_lost = leader_is_new || self->applying.empty_applied ||
                       self->now_ms >= self->barriers.round_sent_ms + READ_RETRY_MS;
    if ((self->barriers.flying.count && may_be_lost) || self->now_ms >= barriers_deadline_ms(self))
        ask(self);
}

/* The core's own barriers need only the quorum's word. If leases waited for apply too, a backlog of
 * an election timeout would make each confirmation stale on arrival, and no lease could be kept
 * alive. */
static void confirm_own(struct replica *self, struct barrier_list *list, uint64_t index)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        if (list->items[i].token == TOKEN_LEASES) {
            leases_confirmed(self, list->items[i].start_ms, OK);
        } else if (list->items[i].token == TOKEN_CATCH_UP) {
            self->barriers.catch_up_index = index;
            self->barriers.catch_up_asked = false;
        } else {
            list->items[kept++] = list->items[i];
        }
    }
    list->count = kept;
}

void barriers_confirmed(struct replica *self, struct bytes context, uint64_t index)
{
    if (context.len != 8)
        return;
    uint64_t id = bytes_get_be64(context.data);
    struct barrier_list *flying = &self->barriers.flying;
    size_t count = 0;
    while (count < flying->count && flying->items[count].round_id <= id)
        count++;
    if (count == 0 || id > self->barriers.round_id ||
        (BUG(late_answer_ignored) && id < self->barriers.round_id)) {
        self->barriers.reads_slow++; /* answered already, or given up */
        return;
    }
    struct read_group *group = calloc(1, sizeof(*group));
    CHECK(group);
    group->index = index;
    for (size_t i = 0; i < count; i++)
        push(&group->waiting, flying->items[i]);
    drop_first(flying, count);
    confirm_own(self, &group->waiting, index);
    *self->barriers.groups_end = group;
    self->barriers.groups_end = &group->next;
}

static void group_free(struct read_group *group)
{
    free(group->waiting.items);
    free(group);
}

void barriers_release(struct replica *self)
{
    struct read_group **at = self->barriers.unseen;
    if (!at || self->barriers.seen_index != self->published.index)
        at = &self->barriers.groups;
    while (*at) {
        struct read_group *group = *at;
        bool waits = group->index > self->published.index;
        if (waits && disk_declines_read(self, group->index))
            fail_those(self, &group->waiting, may_move_on, ERR_DECLINED);
        if (waits && group->waiting.count) {
            at = &group->next;
            continue;
        }
        *at = group->next;
        barriers_answer(self, &group->waiting, OK);
        group_free(group);
    }
    self->barriers.groups_end = self->barriers.unseen = at;
    self->barriers.seen_index = self->published.index;
}

/* The core's own barriers are about the leader that was asked. Clients' go on to the new one. */
void barriers_leader_changed(struct replica *self)
{
    self->barriers.leader_is_new = true;
    fail_those(self, &self->barriers.flying, is_own, ERR_LEADER_CHANGED);
}

void barriers_decline(struct replica *self)
{
    fail_those(self, &self->barriers.collecting, may_move_on, ERR_DECLINED);
    size_t before = self->barriers.flying.count;
    fail_those(self, &self->barriers.flying, may_move_on, ERR_DECLINED);
    self->barriers.reads_slow += self->barriers.flying.count < before;
    for (struct read_group *group = self->barriers.groups; group; group = group->next)
        fail_those(self, &group->waiting, may_move_on, ERR_DECLINED);
}

static void expire_list(struct replica *self, struct barrier_list *list)
{
    size_t n = 0;
    while (n < list->count && self->now_ms >= list->items[n].start_ms + request_timeout_ms(self)) {
        barrier_answer(self, &list->items[n], ERR_TIMEOUT);
        n++;
    }
    drop_first(list, n);
}

void barriers_expire(struct replica *self)
{
    self->barriers.unseen = NULL;
    expire_list(self, &self->barriers.collecting);
    size_t before = self->barriers.flying.count;
    expire_list(self, &self->barriers.flying);
    self->barriers.reads_slow += self->barriers.flying.count < before;
    for (struct read_group *group = self->barriers.groups; group; group = group->next)
        expire_list(self, &group->waiting);
}

void barriers_fail_all(struct replica *self, err error)
{
    barriers_answer(self, &self->barriers.collecting, error);
    barriers_answer(self, &self->barriers.flying, error);
    self->barriers.collecting.count = self->barriers.flying.count = 0;
    while (self->barriers.groups) {
        struct read_group *group = self->barriers.groups;
        self->barriers.groups = group->next;
        barriers_answer(self, &group->waiting, error);
        group_free(group);
    }
    self->barriers.groups_end = &self->barriers.groups;
    self->barriers.unseen = NULL;
}

void barriers_free(struct replica *self)
{
    while (self->barriers.groups) {
        struct read_group *group = self->barriers.groups;
        self->barriers.groups = group->next;
        group_free(group);
    }
    free(self->barriers.collecting.items);
    free(self->barriers.flying.items);
}
