/* The profile `forced`: a cluster loses its majority for good, and the operator starts the last
 * member with --force-new-cluster. He takes the flag out of the settings, but the process keeps it.
 * Then change.c adds members again, and cuts make the forced member receive snapshots.
 *
 * The last member is one that has all committed entries, so everything that the oracle and the
 * clients check must hold across the disaster. */
#include "member_internal.h"
#include "roster.h"

#include <string.h>

#define APART_US (6 * SECOND)

void forced_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    plan->members = 3;
    sim->slots = 4;
    plan->change_permille = 1000;
    plan->chaos_us = 40 * SECOND;
    plan->clients = 3;
    plan->think_us = 60 * MS;
    plan->patience_us = 500 * MS;
    plan->value_bytes_max = 2000;
    plan->large_permille = 300;
    plan->release_log = plan->release_often = true;
    plan->flags_change = plan->strict_reconfig = false;
    plan->flags.pre_vote = true; /* as in every plan with changes of members */
    plan->flags.log_segment_bytes = 16384;
    plan->flags.snapshot_entries = 20;
    plan->flags.kept_entries = 5;
    plan->strike_permille = plan->relapse_permille = plan->checkpoint_permille = 0;
    memset(plan->rate_ms, 0, sizeof(plan->rate_ms));
    plan->rate_ms[HIT_cut] = 15000;
    plan->rate_ms[HIT_pause] = 15000;
    plan->rate_ms[HIT_crash] = sim_chance(sim, 300) ? 20000 : 0;
}

static bool has_all(struct sim *sim, struct node *member)
{
    struct replica_status status;
    if (!member_runs(member))
        return false;
    replica_status_get(member_replica(member), &status);
    for (unsigned i = 0; i < sim->plan.members; i++)
        if (sim->members[i]->term_max > status.term)
            return false;
    return status.is_leader && status.applied_index == status.last_index &&
           wal_log_last_index(member_log(member)) == status.last_index;
}

static void lose_all_but(struct sim *sim, struct node *last)
{
    sim_say(sim, "the majority is lost; m%u goes on by force", last->at);
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        member_end(member, member != last);
        if (member != last)
            member->state = MEMBER_LOST;
    }
    last->has_force_flag = true;
    last->away_until_us = sim->now_us + 2 * SECOND; /* no message of the lost ones is left then */
    sim->forced = last;
}

/* With three voters the others go on without the forced member. It is cut off and back in turns. */
static bool isolate_when_grown(struct sim *sim)
{
    if (roster_now(oracle_roster(sim->oracle))->voters.count < sim->plan.members)
        return false;
    bool is_apart = !sim->healed && sim->now_us / APART_US % 2;
    for (unsigned i = 0; i < sim->slots; i++)
        if (i != sim->forced->at)
            sim->cut[i][sim->forced->at] = sim->cut[sim->forced->at][i] = is_apart;
    return true;
}

bool forced_step(struct sim *sim)
{
    if (sim->plan.profile != PROFILE_forced)
        return false;
    if (sim->forced_index)
        return isolate_when_grown(sim);
    for (unsigned i = 0; i < sim->plan.members && !sim->forced && !sim->healed; i++)
        if (has_all(sim, sim->members[i]))
            lose_all_but(sim, sim->members[i]);
    const struct roster_config *config = roster_now(oracle_roster(sim->oracle));
    if (!sim->forced || config->voters.count > 1)
        return true;
    sim->forced->has_force_flag = false;
    sim->forced_index = config->index;
    for (unsigned i = 0; i < sim->plan.members; i++)
        if (sim->members[i] != sim->forced)
            sim->members[i]->state = MEMBER_ABSENT;
    return false;
}
