/* The profile `lag`: a write to the log takes much longer than a message. Members then hear of the
 * next step while the last one is not durable yet, and entries are committed in batches. A seed
 * adds one of three things to that. The checkers are the usual ones. */
#include "sim.h"

/* Leaders come and go, and leave a few entries behind that the next one replaces. */
static void lag_in_elections(struct sim *sim, struct sim_plan *plan)
{
    plan->log_lag_us = 300 * MS + sim_below(sim, 900 * MS);
    plan->clients = 2;
    plan->think_us = 200 * MS + sim_below(sim, 600 * MS);
    plan->chaos_us = 120 * SECOND;
    plan->rate_ms[HIT_chase] = 600;
    plan->rate_ms[HIT_cut] = 3000;
}

/* Changes of members meet new leaders, learners that are behind, and transactions that take
 * several passes. */
static void lag_in_changes(struct sim *sim, struct sim_plan *plan)
{
    sim->slots = plan->members + 3;
    plan->change_permille = 1000;
    plan->strict_reconfig = false;
    plan->flags.pre_vote = true; /* as in every plan with changes of members */
    plan->weight_txn = 100;
    plan->pass_steps_max = 4;
    plan->rate_ms[HIT_move] = 2000;
    plan->rate_ms[HIT_stall] = 2000;
}

/* Leases run out all the time, and are still asked for when a new leader inherits their ends. */
static void lag_in_leases(struct sim *sim, struct sim_plan *plan)
{
    plan->clients = SIM_CLIENTS_MAX;
    plan->weight_lease = 200;
    plan->lease_ttls = 1;
    plan->leases_asked = 64;
    plan->pass_steps_max = 1;
    plan->rate_ms[HIT_crash] = 7000;
}

void lag_plan(struct sim *sim)
{
    static void (*const kinds[])(struct sim *, struct sim_plan *) = {lag_in_elections,
                                                                     lag_in_changes, lag_in_leases};
    struct sim_plan *plan = &sim->plan;
    sim->slots = plan->members = plan->members < 3 ? 3 : plan->members;
    plan->log_lag_us = 50 * MS + sim_below(sim, 300 * MS);
    plan->chaos_us = 40 * SECOND;
    plan->clients = 4;
    plan->think_us = 50 * MS + sim_below(sim, 100 * MS);
    plan->patience_us = SECOND;
    plan->value_bytes_max = 500;
    plan->leader_permille = 800;
    plan->watchers = plan->change_permille = 0;
    plan->weight_lease = plan->weight_list = plan->weight_auth = 0;
    memset(plan->rate_ms, 0, sizeof(plan->rate_ms));
    kinds[sim->options.seed % (sizeof(kinds) / sizeof(kinds[0]))](sim, plan);
}
