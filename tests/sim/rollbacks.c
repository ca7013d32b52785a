/* The operator of histories.c takes any members back to copies of different moments, but spares the
 * one with the newest log. Each copy has the mark of a rollback, as if a heartbeat had shown it.
 * Under these conditions raft/rollback.c promises:
 *
 *  1. no two members lead in one term;
 *  2. a leader holds all that any member has applied in an earlier term;
 *  3. no member meets another history (histories.c);
 *  4. in the end all members follow one leader, and count in full. */
#include "rollbacks.h"

#include "datadir/replacement_mark.h"
#include "member_internal.h"

static struct replica_status status_of(struct node *member)
{
    struct replica_status status;
    replica_status_get(member_replica(member), &status);
    return status;
}

static bool is_before(struct entry_digest a, struct entry_digest b)
{
    return a.term < b.term || (a.term == b.term && a.index < b.index);
}

static struct entry_digest log_end(struct node *member)
{
    return replica_history(member_replica(member))->newest;
}

struct node *rollbacks_survivor(struct sim *sim)
{
    struct node *newest = NULL;
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        if (member->state != MEMBER_UP)
            return NULL;
        if (!newest || is_before(log_end(newest), log_end(member)))
            newest = member;
    }
    return newest && !replica_is_rolled_back(member_replica(newest)) &&
                   !status_of(newest).appends_in_flight
               ? newest
               : NULL;
}

/* All voters of an earlier list could be rolled back, and would then know of no other. */
bool rollbacks_may_copy(struct node *member)
{
    return member->state == MEMBER_UP &&
           status_of(member).conf->voters.count == member->sim->plan.members;
}

err rollbacks_mark(struct node *member)
{
    const struct replacement_mark mark = {.step = REPLACEMENT_DOUBTED, .old_id = member->id};
    return replacement_mark_write(disk_fs(member->disk), "/data", &mark);
}

void rollbacks_look(struct node *member)
{
    struct sim *sim = member->sim;
    const struct replica_status own = status_of(member);
    for (unsigned i = 0; own.is_leader && i < sim->plan.members; i++) {
        if (i == member->at || sim->members[i]->state != MEMBER_UP)
            continue;
        const struct replica_status other = status_of(sim->members[i]);
        /* A leader that has stepped a message of a later term says so only after its next pass. */
        if (other.is_leader && other.term == own.term && log_end(sim->members[i]).term == own.term)
            sim_fail(sim, "two leaders in term %llu", (unsigned long long)own.term);
        if (other.term <= own.term && other.applied_index > own.last_index)
            sim_fail(sim, "m%u leads without entries that m%u has applied", member->at, i);
    }
}

void rollbacks_check_last(struct sim *sim)
{
    for (unsigned i = 0; i < sim->plan.members; i++) {
        struct node *member = sim->members[i];
        if (member->state == MEMBER_ABSENT)
            continue;
        if (member->state != MEMBER_UP || replica_is_rolled_back(member_replica(member)))
            sim_fail(sim, "m%u has not returned", i);
        if (!status_of(member).leader_id ||
            status_of(member).leader_id != status_of(sim->members[0]).leader_id)
            sim_fail(sim, "m%u does not follow the leader at the end", i);
    }
}
