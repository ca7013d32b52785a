/* The profile `promotion`: a deposed leader meets a rolled-back member, and takes the two of them
 * for all voters. Chance does not get there, so this is a script: in other profiles applying never
 * waits for the store, and no voter of two is reverted.
 *
 * `leader` and `reverted` vote, and `promoted` is a learner. The leader's store stalls, so it
 * commits the promotion without applying it. Then it stands still, and the other two go on. Then
 * `promoted` is cut off, `reverted` goes back to a copy of its disk, and the leader resumes.
 *
 * The clients and the checks are those of rollbacks.c. */
#include "promotion.h"

#include "base/check.h"
#include "member_internal.h"
#include "rollbacks.h"
#include "roster.h"
#include "state/ids.h"

#include <stdlib.h>

#define STEP_US    (50 * MS)
#define ANY_SERIAL UINT64_MAX /* that no project of change.c has */

enum step {
    STEP_ADD,
    STEP_JOIN,
    STEP_COPY,
    STEP_HOLD,
    STEP_PROMOTE,
    STEP_COMMIT,
    STEP_PAUSE,
    STEP_REVERT,
    STEP_RESUME,
    STEP_APPLY,
    STEP_HEAL,
    STEP_DONE
};

struct promotion {
    enum step step;
    struct node *leader, *reverted, *promoted;
    const char *urls[1];
    uint64_t index; /* that the next step waits for */
};

void promotion_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    rollbacks_plan(sim);
    network_calm(sim);
    memset(plan->rate_ms, 0, sizeof(plan->rate_ms));
    plan->members = 2;
    sim->slots = 3;
    plan->chaos_us = 30 * SECOND;
    plan->change_from_us = plan->chaos_us; /* change.c begins nothing */
    plan->clients = SIM_CLIENTS_MAX;
    plan->think_us = 100 * MS + sim_below(sim, 300 * MS);
    plan->weight_auth = 0; /* the operator does not log in */
    plan->strict_reconfig = plan->flags_change = plan->grows = false;
    plan->strike_permille = plan->relapse_permille = 0;
    plan->flags.tail_max_bytes = 1;
    sim->promotion = calloc(1, sizeof(*sim->promotion));
    CHECK(sim->promotion);
}

static void ask(struct sim *sim, struct promotion *self, enum member_change_kind kind)
{
    const struct member_change change = {
        kind,
        {.id = self->promoted->id, .learner = true, .name = "", .peer_urls = {self->urls, 1}}};
    clients_change(sim->clients, self->leader, &change, ANY_SERIAL);
}

static bool add_learner(struct sim *sim, struct promotion *self)
{
    self->leader = sim->members[sim_below(sim, 2)];
    if (self->leader->state != MEMBER_UP || !member_status(self->leader).is_leader)
        return false;
    self->reverted = sim->members[1 - self->leader->at];
    self->promoted = sim->members[2];
    member_renew(self->promoted, false);
    const struct bytes url = bytes_str(self->urls[0] = self->promoted->url);
    self->promoted->id = member_id_added(&url, 1, 1);
    ask(sim, self, MEMBER_ADD);
    return true;
}

static bool has_applied(const struct node *member, uint64_t index)
{
    return member->state == MEMBER_UP && member_status(member).applied_index >= index;
}

static void cut_off(struct sim *sim, const struct node *member)
{
    for (unsigned a = 0; a < sim->slots; a++)
        for (unsigned b = 0; b < sim->slots; b++)
            sim->cut[a][b] = member && (a == member->at) != (b == member->at);
}

static bool pause_leader(struct sim *sim, struct promotion *self)
{
    const struct roster *roster = oracle_roster(sim->oracle);
    if (roster_is_learner(roster, self->promoted->id) ||
        !has_applied(self->promoted, roster_now(roster)->index))
        return false;
    cut_off(sim, self->leader);
    self->index = member_status(self->leader).last_index + 1;
    self->leader->paused_until_us = sim->now_us + 8 * SECOND;
    sim->stood_us += 8 * SECOND;
    return true;
}

/* True if the step is done. */
static bool take_step(struct sim *sim, struct promotion *self)
{
    switch (self->step) {
    case STEP_ADD:
        return add_learner(sim, self);
    case STEP_JOIN:
        if (!roster_has(oracle_roster(sim->oracle), self->promoted->id))
            return false;
        self->promoted->state = MEMBER_DOWN;
        sim_at(sim, sim->now_us, EVENT_BOOT, self->promoted->at, 0, NULL);
        return true;
    case STEP_COPY:
        self->index = oracle_last(sim->oracle) + 1 + sim_below(sim, 10);
        return rollbacks_take_copy(self->reverted);
    case STEP_HOLD:
        if (!has_applied(self->promoted, self->index) ||
            !learners_has_reported(member_replica(self->leader), self->promoted->id))
            return false;
        cut_off(sim, self->reverted); /* a leader checks a promotion only if it has applied all */
        return true;
    case STEP_PROMOTE:
        if (has_applied(self->leader, member_status(self->leader).last_index))
            return false;
        self->leader->store_stalls = true;
        ask(sim, self, MEMBER_PROMOTE);
        return true;
    case STEP_COMMIT:
        cut_off(sim, NULL);
        return true;
    case STEP_PAUSE:
        return pause_leader(sim, self);
    case STEP_REVERT:
        if (!has_applied(self->promoted, self->index + 1))
            return false;
        cut_off(sim, self->promoted);
        rollbacks_revert(self->reverted, sim_chance(sim, 500));
        return true;
    case STEP_RESUME:
        return member_runs(self->leader) && member_runs(self->reverted);
    case STEP_APPLY:
        self->leader->store_stalls = sim_chance(sim, 900);
        return !self->leader->store_stalls;
    case STEP_HEAL:
        if (sim_chance(sim, 950))
            return false;
        cut_off(sim, NULL);
        return true;
    case STEP_DONE:
        break;
    }
    return false;
}

void promotion_event(struct sim *sim)
{
    if (sim->healed)
        return;
    if (take_step(sim, sim->promotion))
        sim_say(sim, "step %d of the promotion is done", (int)sim->promotion->step++);
    sim_at(sim, sim->now_us + STEP_US, EVENT_OPERATOR, 0, 0, NULL);
}
