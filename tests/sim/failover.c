/* Refused connections, probes and single bad links, and the rules for who may ask to lead.
 *
 * In every run:
 *  1. a member with pre-votes asks for votes only in a term for which it was granted one, and
 *     claims a handover only if a leader has told it to;
 *  2. a member campaigns no sooner than raft's timer could, unless it has pre-votes and its
 *     leader's port has refused it;
 *  3. a follower asks to lead at most once in 30 election timeouts, and only if a quorum has just
 *     answered its probes, unless its leader has reported damaged files (replica/renewal.h).
 *
 * With --profile links links break, and later members change too. The first fault is one cut link,
 * which the seed picks among all, or the leader's slow links:
 *  4. six seconds after the cut all members follow one leader; 30 seconds after the links became
 *     slow another member leads. That takes one election, or none if the leader had no part in it.
 */
#include "sim.h"

#include "base/check.h"

#include <stdlib.h>

#define PROBE_US       (4 * SECOND)
#define FIRST_FAULT_US (5 * SECOND)
#define SLOW_US        (50 * MS)

/* What one life of a member has seen. Times are by its own clock; 0 means never. */
struct seen {
    uint64_t life;
    uint64_t leader_term, heard_ms;
    bool leader_refused;
    uint64_t granted_term;  /* the highest for which it got a pre-vote */
    uint64_t reported_term; /* the highest in which it was told to lead */
    uint64_t asked_ms;      /* to lead */
    uint64_t probed_ms[SIM_MEMBERS_MAX];
};

struct failover {
    struct prng prng;
    struct seen seen[SIM_MEMBERS_MAX];
    uint64_t probe_us;
    struct node *slow; /* NULL: no member's links are */
    unsigned faults;
    uint64_t next_fault_us;
    uint64_t due_term; /* after the first fault */
};

struct failover *failover_new(struct sim *sim)
{
    struct failover *self = calloc(1, sizeof(*self));
    CHECK(self);
    prng_init(&self->prng, sim->options.seed ^ UINT64_C(0x6661696c6f766572));
    self->next_fault_us = FIRST_FAULT_US;
    return self;
}

static struct seen *seen_by(const struct node *member)
{
    struct seen *seen = &member->sim->failover->seen[member->at];
    if (seen->life != member->life_number)
        *seen = (struct seen){.life = member->life_number};
    return seen;
}

static struct replica_status status_of(const struct node *member)
{
    struct replica_status status;
    replica_status_get(member_replica(member), &status);
    return status;
}

/* ---- what members notice --------------------------------------------------------------------- */

void failover_link_down(struct node *member, const struct node *peer)
{
    struct sim *sim = member->sim;
    bool runs = peer->state == MEMBER_UP;
    if (prng_below(&sim->failover->prng, 10) >= (runs ? 4 : 7))
        return;
    *(runs ? &sim->counts->refused_falsely : &sim->counts->refused) += 1;
    sim_say(sim, "m%u is refused by m%u", member->at, peer->at);
    seen_by(member)->leader_refused = true;
    replica_peer_report(member_replica(member), peer->id, PEER_GONE, (struct cluster_version){0, 0},
                        member_ms(member));
}

void failover_probed(struct node *member, const struct node *peer, uint64_t round_trip_us)
{
    seen_by(member)->probed_ms[peer->at] = member_ms(member);
    struct probe_report report = {PROBE_ROUND_TRIP, .round_trip_us = round_trip_us};
    if (peer->state == MEMBER_UP) {
        report.parts |= PROBE_LEARNERS;
        report.learners = replica_view_get(member_replica(peer))->learners;
    }
    replica_peer_probed(member_replica(member), peer->id, &report, member_ms(member));
}

void failover_stepped(struct node *member, const struct raft_message *message)
{
    struct seen *seen = seen_by(member);
    if (message->type == RAFT_MSG_HEARTBEAT && message->term == status_of(member).term &&
        message->from == status_of(member).leader_id && !member->suspect) {
        seen->leader_term = message->term;
        seen->heard_ms = member_ms(member);
        seen->leader_refused = false;
    }
    if (message->type == RAFT_MSG_PRE_VOTE_RESP && !message->reject &&
        message->term > seen->granted_term)
        seen->granted_term = message->term;
    if (message->type == RAFT_MSG_TIMEOUT_NOW && message->term > seen->reported_term)
        seen->reported_term = message->term;
}

/* ---- what members may ask -------------------------------------------------------------------- */

static void check_patience(struct node *member, const struct raft_message *request)
{
    const struct sim_plan *plan = &member->sim->plan;
    const struct seen *seen = seen_by(member);
    uint64_t silent_ms = member_ms(member) - seen->heard_ms;
    bool may_hasten = seen->leader_refused && member->flags.pre_vote && member->flags.fast_failover;
    if (seen->heard_ms && request->term == seen->leader_term + 1 && !may_hasten &&
        silent_ms < (uint64_t)(plan->election_ticks - 1) * plan->heartbeat_ms)
        sim_fail(member->sim, "m%u campaigns %llu ms after it has heard its leader", member->at,
                 (unsigned long long)silent_ms);
}

static void check_vote_request(struct node *member, const struct raft_message *request)
{
    const struct seen *seen = seen_by(member);
    if (request->context.len) {
        if (seen->reported_term + 1 < request->term)
            sim_fail(member->sim, "m%u claims a handover that no leader has begun", member->at);
    } else if (!member->flags.pre_vote) {
        check_patience(member, request);
    } else if (seen->granted_term + 1 < request->term || !seen->granted_term) {
        sim_fail(member->sim, "m%u asks for votes without a pre-vote", member->at);
    }
}

static void check_request_to_lead(struct node *member, const struct node *leader)
{
    struct sim *sim = member->sim;
    if ((sim->upkeep || sim->losses) && leader && leader->suspect)
        return;
    struct seen *seen = seen_by(member);
    uint64_t now_ms = member_ms(member), election_ms = sim_election_us(sim) / MS;
    if (seen->asked_ms && now_ms < seen->asked_ms + 30 * election_ms)
        sim_fail(sim, "m%u asks to lead again after %llu ms", member->at,
                 (unsigned long long)(now_ms - seen->asked_ms));
    seen->asked_ms = now_ms;
    sim->counts->asked_to_lead++;
    unsigned reached = 1;
    for (unsigned i = 0; i < sim->slots; i++)
        reached += seen->probed_ms[i] && now_ms <= seen->probed_ms[i] + 3 * election_ms;
    if (reached <= status_of(member).conf->voters.count / 2)
        sim_fail(sim, "m%u asks to lead, and reaches no quorum", member->at);
}

void failover_send(struct node *member, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_PRE_VOTE)
        check_patience(member, message);
    else if (message->type == RAFT_MSG_VOTE)
        check_vote_request(member, message);
    else if (message->type == RAFT_MSG_TRANSFER_LEADER && message->from == member->id)
        check_request_to_lead(member, network_member(member->sim, message->to));
}

/* ---- the profile ----------------------------------------------------------------------------- */

void failover_plan(struct sim *sim)
{
    struct sim_plan *plan = &sim->plan;
    if (!sim->options.members)
        plan->members = sim->options.seed % 2 ? 3 : 5;
    sim->slots = plan->members + 2;
    memset(plan->rate_ms, 0, sizeof(plan->rate_ms));
    plan->loss_permille = plan->reorder_permille = 0;
    plan->change_permille = 30;
    plan->change_from_us = FIRST_FAULT_US + 35 * SECOND; /* after rule 4 was checked */
    plan->weight_lease += 15;
    plan->strike_permille = plan->checkpoint_permille = plan->stream_cut_permille = 0;
    plan->release_log = plan->release_often = false;
    plan->delay_us %= 2 * MS;
    plan->jitter_us %= 2 * MS;
    plan->think_us += 200 * MS;
    plan->value_bytes_max = 1000;
    plan->chaos_us = 70 * SECOND;
}

uint64_t failover_delay_us(const struct sim *sim, unsigned from, unsigned to)
{
    const struct node *slow = sim->failover->slow;
    return slow && !sim->healed && (slow->at == from || slow->at == to) ? SLOW_US : 0;
}

static void cut_link(struct sim *sim, unsigned a, unsigned b)
{
    sim->cut[a][b] = sim->cut[b][a] = true;
    sim->counts->cut_one_link++;
    sim_say(sim, "the link between m%u and m%u is cut", a, b);
}

/* Returns how long it lasts. */
static uint64_t first_fault(struct sim *sim, struct node *leader)
{
    struct failover *self = sim->failover;
    unsigned count = sim->plan.members, pick = (unsigned)(sim->options.seed / 2 % (count * count));
    unsigned a = (leader->at + pick % count) % count, b = (leader->at + pick / count) % count;
    self->due_term = status_of(leader).term + (a == b || a == leader->at || b == leader->at);
    if (a != b) {
        cut_link(sim, a, b);
        return 6 * SECOND - 300 * MS; /* it is looked at so much later */
    }
    self->slow = leader;
    sim->counts->slow_links++;
    sim_say(sim, "the links of m%u are slow", leader->at);
    return 30 * SECOND;
}

static void check_first_fault(struct sim *sim, const struct node *leader)
{
    if (!leader || leader == sim->failover->slow)
        sim_fail(sim, "leadership has not moved away from the bad links");
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct replica_status status = status_of(sim->members[i]);
        if (status.leader_id != leader->id || status.term != sim->failover->due_term)
            sim_fail(sim, "m%u follows %llx in term %llu, must be m%u in term %llu", i,
                     (unsigned long long)status.leader_id, (unsigned long long)status.term,
                     leader->at, (unsigned long long)sim->failover->due_term);
    }
}

/* One of the leader's links, and at times many others in one direction. Or its links are slow. */
static uint64_t later_fault(struct sim *sim, struct node *leader)
{
    struct prng *prng = &sim->failover->prng;
    unsigned count = sim->slots, a = leader ? leader->at : 0;
    if (leader && prng_below(prng, 5) == 0) {
        sim->failover->slow = leader;
        sim->counts->slow_links++;
        return 30 * SECOND;
    }
    cut_link(sim, a, (a + 1 + (unsigned)prng_below(prng, count - 1)) % count);
    for (uint64_t more = prng_below(prng, 2) * count; more; more--) {
        uint64_t from = prng_below(prng, count);
        sim->cut[from][(from + 1 + prng_below(prng, count - 1)) % count] = true;
    }
    return 2 * SECOND + prng_below(prng, 6 * SECOND);
}

static void next_fault(struct sim *sim)
{
    struct failover *self = sim->failover;
    struct node *leader = NULL;
    for (unsigned i = 0; i < sim->slots; i++)
        if (sim->members[i]->state == MEMBER_UP && status_of(sim->members[i]).is_leader)
            leader = sim->members[i];
    if (self->faults == 0 && !leader)
        return;
    if (self->faults == 1)
        check_first_fault(sim, leader);
    memset(sim->cut, 0, sizeof(sim->cut));
    self->slow = NULL;
    self->next_fault_us =
        sim->now_us + (self->faults++ ? later_fault(sim, leader) : first_fault(sim, leader));
}

void failover_step(struct sim *sim)
{
    struct failover *self = sim->failover;
    if (sim->plan.profile == PROFILE_links && sim->plan.members > 2 && !sim->healed &&
        sim->now_us >= self->next_fault_us)
        next_fault(sim);
    if (sim->now_us < self->probe_us)
        return;
    self->probe_us = sim->now_us + PROBE_US;
    for (unsigned i = 0; i < sim->slots; i++)
        if (member_runs(sim->members[i]))
            network_probe(sim->members[i]);
}
