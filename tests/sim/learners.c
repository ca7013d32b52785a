/* The profile `learners`: new members start with --join, and learners have roles. Clients read,
 * write, watch and hold leases at replicas as at any member, under the same checkers. Now and then
 * the leader is left alone with a replica, whose answers must confirm nothing.
 *
 *  1. A replica is never promoted, however often the operator asks.
 *  2. A learner asks for its own promotion only after some seconds of barriers without a pause.
 *  3. Such a learner becomes a voter without the operator (change.c). */
#include "sim.h"

#include "member_internal.h"
#include "roster.h"

#define TRIAL_MS   5000
#define ISOLATE_US (4 * SECOND)

void learners_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    sim->slots = plan->members + 3;
    plan->change_permille = 300;
    plan->flags.pre_vote = true;
    plan->chaos_us += 20 * SECOND;
    plan->clients += plan->clients < 4 ? 3 : 0;
    plan->think_us += plan->think_us < 50 * MS ? 50 * MS : 0;
    plan->weight_linear += 20;
}

enum learner_role learners_choose_role(struct sim *sim, bool learner)
{
    if (sim->plan.profile != PROFILE_learners || !learner)
        return LEARNER_WAIT;
    unsigned what = (unsigned)sim_below(sim, 10);
    return what < 5 ? LEARNER_REPLICA : what < 9 ? LEARNER_PROMOTE : LEARNER_WAIT;
}

/* ---- checks ---------------------------------------------------------------------------------- */

/* Two barriers in a row may take an election timeout and a heartbeat each. */
static uint64_t barrier_ms(const struct sim *sim)
{
    return (uint64_t)sim->plan.heartbeat_ms * (sim->plan.election_ticks + 1);
}

static void note_barrier(struct node *member)
{
    uint64_t now_ms = member_ms(member);
    if (!member->barrier_ms || now_ms - member->barrier_ms > 2 * barrier_ms(member->sim))
        member->steady_since_ms = now_ms;
    member->barrier_ms = now_ms;
}

void learners_sent(struct node *member, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_READ_INDEX)
        note_barrier(member);
}

void learners_asked(struct node *member)
{
    struct sim *sim = member->sim;
    sim->counts->promote_asked++;
    note_barrier(member);
    uint64_t steady_ms = member_ms(member) - member->steady_since_ms;
    if (steady_ms + barrier_ms(sim) < TRIAL_MS)
        sim_fail(sim, "m%u asks for its promotion after %llu ms of steady barriers", member->at,
                 (unsigned long long)steady_ms);
}

void learners_look(struct sim *sim)
{
    const struct roster *roster = oracle_roster(sim->oracle);
    for (unsigned i = 0; i < sim->slots; i++) {
        const struct node *member = sim->members[i];
        if (member->role == LEARNER_REPLICA && roster_has(roster, member->id) &&
            !roster_is_learner(roster, member->id))
            sim_fail(sim, "m%u is a replica, and was promoted", i);
    }
}

/* ---- faults ---------------------------------------------------------------------------------- */

static void isolate(struct sim *sim, const struct node *leader, const struct node *replica)
{
    for (unsigned i = 0; i < sim->slots; i++) {
        if (i == leader->at || i == replica->at)
            continue;
        sim->cut[i][leader->at] = sim->cut[leader->at][i] = true;
        sim->cut[i][replica->at] = sim->cut[replica->at][i] = true;
    }
    sim->isolated_until_us = sim->now_us + ISOLATE_US;
    sim->counts->cut_with_replica++;
    sim_say(sim, "m%u is left alone with the replica m%u", leader->at, replica->at);
}

void learners_step(struct sim *sim)
{
    struct node *member = sim_member_any(sim);
    if (sim->isolated_until_us && sim->now_us >= sim->isolated_until_us) {
        memset(sim->cut, 0, sizeof(sim->cut));
        sim->isolated_until_us = 0;
    }
    if (member->state != MEMBER_UP)
        return;
    if (sim_chance(sim, 100))
        network_probe(member);
    if (member->role != LEARNER_REPLICA || sim->healed || sim->isolated_until_us ||
        !sim_chance(sim, 150))
        return;
    struct replica_status status;
    replica_status_get(member_replica(member), &status);
    const struct node *leader = network_member(sim, status.leader_id);
    if (status.leader_id && leader)
        isolate(sim, leader, member);
}
