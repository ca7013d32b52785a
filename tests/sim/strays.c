/* The profile `strays`: a second history arises beside the usual clients, leases, changes of
 * members and checkers. Hosts start on empty disks or older copies, unannounced, and get their own
 * disks back later. These strays are a majority of the founders, or the one founder of a cluster
 * that has grown. Only the operator writes to them, and the oracle does not look at them.
 *
 * Until its history has parted, a stray is just a member that has forgotten its promises, and can
 * make the cluster lose writes (histories.c). So it meets the others only from then on.
 *
 *  1. when a stray and another member meet, one refuses the other; no other pair does;
 *  2. a lone stray without data exits when a member that has a leader calls it;
 *  3. a lone stray that has started with data neither exits nor stops leading, because it cannot
 *     tell the others from its clone. */
#include "strays.h"

#include "base/check.h"
#include "member_internal.h"
#include "rollbacks.h"
#include "roster.h"

#include <stdlib.h>

#define STEP_US (100 * MS)

struct host {
    struct disk *copy, *own;
    uint64_t parted_index; /* it has applied an entry of its own up to here; 0: not yet */
    uint64_t led_life;
};

struct strays {
    struct host hosts[SIM_FOUNDERS_MAX];
    uint64_t until_us; /* 0: no host is astray */
    uint64_t tokens;
    bool has_copies, runs_copies, writes;
};

static struct host *host_of(const struct node *member)
{
    return &member->sim->strays->hosts[member->at];
}

/* ---- meetings -------------------------------------------------------------------------------- */

void strays_replied(struct node *member, const struct replica_reply *reply)
{
    if (err_ok(reply->result.error) && !host_of(member)->parted_index)
        host_of(member)->parted_index = member_status(member).applied_index;
}

bool strays_may_meet(const struct node *a, const struct node *b)
{
    const struct node *stray = a->is_stray ? a : b;
    uint64_t index = a->sim->strays->writes ? host_of(stray)->parted_index : 1;
    return index && member_status(a).applied_index >= index &&
           member_status(b).applied_index >= index;
}

void strays_met(struct node *a, struct node *b)
{
    struct sim *sim = a->sim;
    struct node *stray = a->is_stray ? a : b, *other = a->is_stray ? b : a;
    if (stray->state != MEMBER_UP || changes_may_leave(sim, stray))
        return;
    if (!a->life->shuns[b->at] && !b->life->shuns[a->at])
        sim_fail(sim, "m%u and m%u hold different histories, and do not say so", a->at, b->at);
    const struct replica_status status = member_status(stray);
    if (!sim->strays->writes && !sim->strays->runs_copies &&
        status.applied_index == status.last_index && member_reported_history(other).has_leader)
        sim_fail(sim, "m%u serves an empty store beside its cluster", stray->at);
}

void strays_checked(struct node *member, const struct node *peer, enum replica_verdict verdict)
{
    struct sim *sim = member->sim;
    bool may_exit = member->is_stray && sim->plan.grows && !sim->strays->runs_copies;
    if (member->is_stray == peer->is_stray ||
        (verdict != VERDICT_OTHER_HISTORY && (verdict != VERDICT_LOST_CLUSTER || !may_exit)))
        sim_fail(sim, "m%u has verdict %d on m%u without cause", member->at, (int)verdict,
                 peer->at);
    if (verdict == VERDICT_OTHER_HISTORY) {
        sim->counts->histories_met++;
        return;
    }
    sim->counts->losses_proved++;
    member->away_until_us = sim->strays->until_us + STEP_US;
    member_end(member, false);
}

static void check_leads_on(struct node *stray)
{
    if (replica_is_fenced(stray->life->replica)) {
        if (!stray->sim->strays->runs_copies)
            sim_fail(stray->sim, "m%u is fenced, but is no copy", stray->at);
        return;
    }
    if (member_status(stray).is_leader)
        host_of(stray)->led_life = stray->life_number;
    else if (host_of(stray)->led_life == stray->life_number)
        sim_fail(stray->sim, "m%u is alone, and has stopped leading", stray->at);
}

/* ---- the operator ---------------------------------------------------------------------------- */

/* Of one moment, with clients' data, and before the first change of members. */
static void take_copies(struct sim *sim)
{
    if (!changes_rest(sim) || roster_now(oracle_roster(sim->oracle))->index != sim->plan.members)
        return;
    for (unsigned i = 0; i < sim->plan.members; i++)
        if (sim->members[i]->state != MEMBER_UP || member_revision(sim->members[i]) < 2)
            return;
    for (unsigned i = 0; i < sim->plan.members; i++)
        sim->strays->hosts[i].copy = member_disk_copy(sim->members[i]);
    sim->strays->has_copies = true;
}

static void lead_astray(struct strays *self, struct sim *sim)
{
    unsigned count = sim->plan.members / 2 + 1, first = (unsigned)sim_below(sim, sim->plan.members);
    struct node *there[SIM_MEMBERS_MAX];
    if (!changes_rest(sim) || sim_members_there(sim, there) <= count ||
        roster_now(oracle_roster(sim->oracle))->voters.count <= count)
        return;
    self->runs_copies = self->has_copies && sim_chance(sim, 500);
    self->has_copies &= !self->runs_copies;
    self->writes = !sim->plan.grows || sim_chance(sim, 500);
    self->until_us = sim->now_us + 4 * SECOND + sim_below(sim, 5 * SECOND);
    for (unsigned i = 0; i < count; i++) {
        struct node *member = sim->members[(first + i) % sim->plan.members];
        struct host *host = host_of(member);
        if (member->joins || member->state != MEMBER_UP || changes_may_leave(sim, member))
            continue;
        sim_say(sim, "m%u starts on %s", member->at, self->runs_copies ? "a copy" : "no data");
        host->own = member_swap_disk(member, self->runs_copies ? TAKE(host->copy) : NULL);
        host->parted_index = 0;
        member->is_stray = true;
        sim->counts->strayed++;
    }
}

static void bring_back(struct node *member)
{
    struct disk *own = TAKE(host_of(member)->own);
    sim_say(member->sim, "m%u gets its own disk back", member->at);
    disk_free(member->is_stray ? member_swap_disk(member, own) : own); /* unless it was replaced */
    member->is_stray = false;
}

void strays_event(struct sim *sim)
{
    struct strays *self = sim->strays;
    sim_at(sim, sim->now_us + STEP_US, EVENT_OPERATOR, 0, 0, NULL);
    if (sim->now_us >= self->until_us)
        self->until_us = 0;
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        if (self->hosts[i].own && !self->until_us)
            bring_back(member);
        if (!member->is_stray || !member_runs(member))
            continue;
        if (self->writes && sim_chance(sim, 300))
            member_put_unique(member, ++self->tokens);
        if (sim->plan.grows && !changes_may_leave(sim, member))
            check_leads_on(member);
    }
    if (sim->now_us < 8 * SECOND) {
        if (!self->has_copies)
            take_copies(sim);
    } else if (!self->until_us && sim->now_us + 10 * SECOND < sim->plan.chaos_us &&
               sim_chance(sim, 20)) {
        lead_astray(self, sim);
    }
}

/* ---- life ------------------------------------------------------------------------------------ */

void strays_plan(struct sim *sim)
{
    rollbacks_plan(sim);
    sim->plan.weight_auth = 0; /* the operator does not log in */
    sim->plan.grows = sim->options.seed % 2;
    if (sim->plan.grows)
        sim->plan.members = 1;
}

void strays_start(struct sim *sim)
{
    sim->strays = calloc(1, sizeof(*sim->strays));
    CHECK(sim->strays);
    sim_at(sim, 2 * SECOND, EVENT_OPERATOR, 0, 0, NULL);
}

void strays_free(struct sim *sim)
{
    for (unsigned i = 0; sim->strays && i < sim->plan.members; i++)
        if (sim->strays->hosts[i].copy)
            disk_free(sim->strays->hosts[i].copy);
    free(sim->strays);
}
