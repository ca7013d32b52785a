/* The profile `rollbacks`: hosts go back to snapshots, beside the usual clients, leases, changes of
 * members and checkers. The operator keeps to the cases in which no write may be lost:
 *
 *   unannounced  One member is stopped, and reverted once the others hold all that it had.
 *   announced    Any members that leave a quorum are reverted at once, to different moments. Each
 *                copy has the mark of a rollback, as if a heartbeat had shown it.
 *   memory       A leader goes on from a snapshot of its memory. If it reuses an index, the operator
 *                reverts its disk a little later.
 *
 * Any other rollback can lose writes. histories.c has those, with weaker checks.
 *
 *  1. only a member that was reverted takes itself for rolled back;
 *  2. once it knows, it grants no vote until it has its entries back, also after a restart;
 *  3. a leader resigns when it learns that a follower has more of its term;
 *  4. members refuse each other only if a leader has reused an index;
 *  5. in the end every member counts in full. */
#include "rollbacks.h"

#include "base/check.h"
#include "losses.h"
#include "member_internal.h"
#include "roster.h"

#include <stdlib.h>

#define STEP_US (100 * MS)

struct host {
    uint64_t id; /* of the member that the rest is about */
    struct disk *copy;
    uint64_t lost_index; /* what was committed at its last rollback; 0: it has had none */
    bool knows;          /* of that rollback */
};

enum step { STEP_NONE, STEP_STOPPED, STEP_FROZEN, STEP_WARNED, STEP_RESUMED };

struct rollbacks {
    struct host hosts[SIM_MEMBERS_MAX];
    /* The rollback that is under way. */
    enum step step;
    struct node *victim;
    uint64_t victim_life, until_us;
    struct entry_digest end; /* of the log that it loses */
    bool is_refused;
};

static struct host *host_of(const struct node *member)
{
    struct host *host = &member->sim->rollbacks->hosts[member->at];
    if (host->id != member->id) {
        if (host->copy)
            disk_free(host->copy);
        *host = (struct host){.id = member->id};
    }
    return host;
}

static const struct roster_config *config_now(const struct sim *sim)
{
    return roster_now(oracle_roster(sim->oracle));
}

static bool is_before(struct entry_digest a, struct entry_digest b)
{
    return a.term < b.term || (a.term == b.term && a.index < b.index);
}

static struct entry_digest log_end(const struct node *member)
{
    return replica_history(member_replica(member))->newest;
}

static bool is_at_rest(const struct node *member)
{
    return member->state == MEMBER_UP && !member->installs &&
           !member_status(member).appends_in_flight &&
           member_status(member).last_index == log_end(member).index;
}

static bool others_hold(const struct node *victim, struct entry_digest end)
{
    struct node *there[SIM_MEMBERS_MAX];
    for (unsigned i = sim_members_there(victim->sim, there); i-- > 0;)
        if (there[i] != victim && (!is_at_rest(there[i]) || is_before(log_end(there[i]), end)))
            return false;
    return true;
}

/* ---- disks ----------------------------------------------------------------------------------- */

/* A copy from when it was the only voter would elect itself: see strays.c. */
bool rollbacks_take_copy(struct node *member)
{
    struct host *host = host_of(member);
    const struct roster_config *config = config_now(member->sim);
    if (member->durable.commit < config->index || config->voters.count < 2)
        return false;
    if (host->copy)
        disk_free(host->copy);
    host->copy = member_disk_copy(member);
    return true;
}

void rollbacks_revert(struct node *member, bool is_announced)
{
    struct sim *sim = member->sim;
    struct host *host = host_of(member);
    const struct replacement_mark mark = {.step = REPLACEMENT_DOUBTED, .old_id = member->id};
    sim_say(sim, "m%u is rolled back%s", member->at, is_announced ? ", and told so" : "");
    disk_free(member_swap_disk(member, TAKE(host->copy)));
    if (is_announced)
        CHECK(err_ok(replacement_mark_write(disk_fs(member->disk), "/data", &mark)));
    host->knows = is_announced;
    host->lost_index = oracle_last(sim->oracle);
    member->is_behind = true;
    member->applied_max = member->term_max = 0;
    oracle_renew(sim->oracle, member->at);
    *(is_announced ? &sim->counts->reverted_marked : &sim->counts->reverted) += 1;
}

static void begin(struct node *victim, enum step step, struct entry_digest end)
{
    struct sim *sim = victim->sim;
    struct rollbacks *self = sim->rollbacks;
    self->step = step;
    self->victim = victim;
    self->victim_life = victim->life_number;
    self->until_us = sim->now_us + SECOND + sim_below(sim, 3 * SECOND);
    self->end = end;
    self->is_refused = false;
    victim->is_behind = true;
}

/* Its vote in a term that has no leader yet must not be forgotten either. */
static void stop_for_revert(struct node *member)
{
    if (!host_of(member)->copy || log_end(member).term != member_status(member).term)
        return;
    begin(member, STEP_STOPPED, log_end(member));
    member_end(member, true);
}

static void revert_announced(struct sim *sim)
{
    struct node *there[SIM_MEMBERS_MAX];
    for (unsigned i = sim_members_there(sim, there); i-- > 0;)
        if (there[i]->state == MEMBER_UP && host_of(there[i])->copy && sim_chance(sim, 700) &&
            changes_may_break(sim, there[i]))
            rollbacks_revert(there[i], true);
}

/* ---- memory ---------------------------------------------------------------------------------- */

/* A member that joins later could take the side of a leader that has reused an index. */
static bool all_have_joined(struct sim *sim)
{
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->members[i]->state == MEMBER_ABSENT && !changes_may_leave(sim, sim->members[i]))
            return false;
    return changes_rest(sim);
}

/* The simulator cannot copy a process. So the leader stands still, and its followers get the entry
 * that it would have sent after the snapshot. */
static void freeze(struct node *leader)
{
    struct sim *sim = leader->sim;
    struct node *there[SIM_MEMBERS_MAX];
    unsigned count = sim_members_there(sim, there);
    const struct entry_digest end = log_end(leader);
    const struct raft_entry entry = {.index = end.index + 1, .term = end.term};
    if (!is_at_rest(leader) || !host_of(leader)->copy || !others_hold(leader, end) ||
        member_status(leader).term != end.term || !all_have_joined(sim))
        return;
    sim_say(sim, "m%u forgets that it has sent entry %llu", leader->at,
            (unsigned long long)entry.index);
    begin(leader, STEP_FROZEN, (struct entry_digest){.index = entry.index, .term = entry.term});
    leader->paused_until_us = sim->now_us + STEP_US + 1;
    sim->stood_us += STEP_US + 1;
    for (unsigned i = 0; i < count; i++)
        if (there[i] != leader && member_runs(there[i]))
            member_step(there[i], &(struct raft_message){.type = RAFT_MSG_APP,
                                                         .from = leader->id,
                                                         .to = there[i]->id,
                                                         .term = end.term,
                                                         .index = end.index,
                                                         .log_term = end.term,
                                                         .entries = &entry,
                                                         .entry_count = 1});
}

/* Its connections have not survived. Either they or its clients' requests come first. */
static void resume(struct rollbacks *self, struct node *leader)
{
    struct sim *sim = leader->sim;
    struct node *peer = sim_member_any(sim);
    network_reset(leader);
    self->step = STEP_RESUMED;
    sim->counts->reverted_memory++;
    if (peer == leader || changes_may_leave(sim, peer) || log_end(peer).term != self->end.term ||
        sim_chance(sim, 500))
        return;
    members_compare_histories(leader, peer);
    self->step = STEP_WARNED;
}

/* ---- the operator ---------------------------------------------------------------------------- */

static void go_on(struct rollbacks *self, struct node *victim)
{
    struct sim *sim = victim->sim;
    bool is_same_life = victim->life_number == self->victim_life;
    bool lives = is_same_life && victim->state == MEMBER_UP;
    enum step step = self->step;
    self->step = STEP_NONE;
    if (!host_of(victim)->copy) /* another member has taken its place */
        return;
    if (step == STEP_STOPPED && is_same_life) {
        if (others_hold(victim, self->end))
            rollbacks_revert(victim, false);
        else
            self->step = step;
    } else if (step == STEP_FROZEN && lives) {
        if (others_hold(victim, self->end))
            resume(self, victim);
        else
            member_end(victim, true); /* then it has merely crashed before its own write */
    } else if (step == STEP_WARNED && lives && member_runs(victim)) {
        if (member_status(victim).is_leader && member_status(victim).term == self->end.term)
            sim_fail(sim, "m%u leads on, although a follower has more of its term", victim->at);
    } else if (step == STEP_RESUMED) {
        if (lives && self->is_refused && sim->now_us < self->until_us)
            self->step = step;
        else if (!lives || member_status(victim).is_leader ||
                 !is_before(log_end(victim), self->end))
            rollbacks_revert(victim, true);
    }
}

static void note_return(struct node *member)
{
    const struct rollbacks *self = member->sim->rollbacks;
    if (member->state == MEMBER_UP && !(self->step && self->victim == member) &&
        !replica_is_rolled_back(member_replica(member)) &&
        member->durable.commit > host_of(member)->lost_index)
        member->is_behind = false;
}

void rollbacks_event(struct sim *sim)
{
    struct rollbacks *self = sim->rollbacks;
    struct node *member = sim_member_any(sim);
    sim_at(sim, sim->now_us + STEP_US, EVENT_OPERATOR, 0, 0, NULL);
    note_return(member);
    if (self->step) {
        go_on(self, self->victim);
        return;
    }
    if (sim->now_us + 5 * SECOND > sim->plan.chaos_us || !member_runs(member))
        return;
    bool is_spare = !member->is_behind && changes_may_break(sim, member);
    if (sim_chance(sim, host_of(member)->copy ? 30 : 300))
        (void)rollbacks_take_copy(member);
    else if (sim_chance(sim, 30))
        revert_announced(sim);
    else if (is_spare && sim_chance(sim, 60))
        stop_for_revert(member);
    else if (is_spare && member_status(member).is_leader && sim_chance(sim, 200))
        freeze(member);
}

/* ---- checks ---------------------------------------------------------------------------------- */

static void record_rollback(void *member)
{
    losses_write_doubt(member, REPLACEMENT_DOUBTED, BYTES_NONE);
    host_of(member)->knows = true;
}

void rollbacks_checked(struct node *member, const struct node *peer, enum replica_verdict verdict)
{
    struct sim *sim = member->sim;
    struct rollbacks *self = sim->rollbacks;
    sim_say(sim, "m%u has verdict %d on m%u", member->at, (int)verdict, peer->at);
    if (verdict == VERDICT_ROLLED_BACK && host_of(member)->lost_index) {
        sim->counts->losses_proved++;
        (void)member_inside(member, record_rollback, member);
    } else if (verdict == VERDICT_OTHER_HISTORY && self->step == STEP_RESUMED &&
               (member == self->victim || peer == self->victim)) {
        sim->counts->histories_met += !self->is_refused;
        self->is_refused = true;
    } else {
        sim_fail(sim, "m%u has verdict %d on m%u without cause", member->at, (int)verdict,
                 peer->at);
    }
}

void rollbacks_sent(const struct node *member, const struct raft_message *message)
{
    const struct host *host = host_of(member);
    if (message->type == RAFT_MSG_VOTE_RESP && !message->reject && host->knows &&
        member_status(member).last_index < host->lost_index)
        sim_fail(member->sim, "m%u votes, although it knows that it has lost entries", member->at);
}

void rollbacks_check_last(struct sim *sim)
{
    for (unsigned i = 0; i < sim->slots; i++) {
        const struct node *member = sim->members[i];
        if (member->state == MEMBER_UP && !changes_may_leave(sim, member) &&
            replica_is_rolled_back(member_replica(member)))
            sim_fail(sim, "m%u has not returned from its rollback", i);
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

void rollbacks_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    plan->members = plan->members < 3 ? 3 : plan->members;
    sim->slots = plan->members + 2;
    plan->change_permille = 5 + (unsigned)sim_below(sim, 40);
    plan->flags.pre_vote = true; /* as in every plan with changes of members */
    plan->chaos_us = 60 * SECOND;
    plan->think_us += 100 * MS;
    plan->value_bytes_max = 500;
    plan->weight_lease += 15;
    /* The server exits if it cannot record a verdict. */
    plan->rate_ms[HIT_error] = plan->rate_ms[HIT_full] = plan->rate_ms[HIT_forget] = 0;
    plan->rate_ms[HIT_rot] = 0;
    for (unsigned kind = 0; kind < HIT_COUNT; kind++) /* the operator waits for quiet moments */
        plan->rate_ms[kind] *= 3;
}

void rollbacks_start(struct sim *sim)
{
    sim->rollbacks = calloc(1, sizeof(*sim->rollbacks));
    CHECK(sim->rollbacks);
    sim_at(sim, 2 * SECOND, EVENT_OPERATOR, 0, 0, NULL);
}

void rollbacks_free(struct sim *sim)
{
    for (unsigned i = 0; sim->rollbacks && i < sim->slots; i++)
        if (sim->rollbacks->hosts[i].copy)
            disk_free(sim->rollbacks->hosts[i].copy);
    free(sim->rollbacks);
}
