#include "health/quorum.h"

/* Numbers of voters. */
struct tally {
    int all, able, started, settled;
};

static int majority(int voters)
{
    return voters / 2 + 1;
}

static struct tally tally_of(const struct health_cluster *self, enum consequence lack)
{
    struct tally tally = {0};
    for (size_t i = 0; i < self->count; i++) {
        const struct health_member *member = &self->members[i];
        if (!member->is_voter)
            continue;
        tally.all++;
        tally.able += !troubles_imply(member->troubles, lack);
        tally.started += member->has_started;
        tally.settled += member->is_settled;
    }
    return tally;
}

struct health_member health_member_of(const struct health_cluster *self, uint64_t id)
{
    for (size_t i = 0; i < self->count; i++)
        if (self->members[i].id == id)
            return self->members[i];
    return (struct health_member){.troubles = TROUBLE_UNREACHABLE};
}

int health_margin(const struct health_cluster *self, enum consequence lack, uint64_t without)
{
    const struct tally voters = tally_of(self, lack);
    const struct health_member member = health_member_of(self, without);
    bool was_counted = member.is_voter && !troubles_imply(member.troubles, lack);
    return voters.able - was_counted - majority(voters.all);
}

static bool keeps(const struct health_cluster *self, enum consequence lack, enum health_step step,
                  uint64_t id)
{
    const struct tally voters = tally_of(self, lack);
    const struct health_member member = health_member_of(self, id);
    bool is_able = !troubles_imply(member.troubles, lack);
    switch (step) {
    case HEALTH_ADD_VOTER:
        return voters.all <= 1 || voters.able >= majority(voters.all + 1);
    case HEALTH_PROMOTE:
        return member.is_voter || is_able || voters.able >= majority(voters.all + 1);
    case HEALTH_REMOVE:
    case HEALTH_REPLACE:
        return !member.is_voter || !is_able || voters.able - 1 >= majority(voters.all - 1);
    case HEALTH_STOP:
        return !member.is_voter || health_margin(self, lack, id) >= 0;
    case HEALTH_ADD_LEARNER:
        break;
    }
    return true;
}

bool health_keeps_quorum(const struct health_cluster *self, enum health_step step, uint64_t id)
{
    return keeps(self, CANNOT_VOTE, step, id) && keeps(self, CANNOT_STORE, step, id);
}

bool health_may_overlap(const struct health_cluster *self, enum health_step step)
{
    const struct tally voters = tally_of(self, CANNOT_STORE);
    return step != HEALTH_ADD_VOTER || voters.able > majority(voters.all + 1);
}

/* --- etcd's rules ------------------------------------------------------------------------ */

static bool enough_started(struct tally voters, enum health_step step, struct health_member member)
{
    if (step == HEALTH_ADD_VOTER)
        return (voters.all == 1 && voters.started == 1) ||
               voters.started >= majority(voters.all + 1);
    if (step == HEALTH_PROMOTE)
        return voters.started + 1 >= majority(voters.all + 1);
    bool is_learner = member.id && !member.is_voter;
    if (step == HEALTH_REMOVE && !is_learner)
        return voters.started - member.has_started >= majority(voters.all - member.is_voter);
    return true;
}

static bool enough_settled(struct tally voters, enum health_step step, struct health_member member)
{
    if (step == HEALTH_REPLACE && member.is_voter)
        return voters.settled - member.is_settled >= majority(voters.all);
    if (step == HEALTH_REPLACE)
        return voters.settled >= (voters.all == 1 ? 1 : majority(voters.all + 1));
    if (step == HEALTH_ADD_VOTER || step == HEALTH_ADD_LEARNER)
        return voters.all <= 1 || voters.settled >= majority(voters.all + 1);
    if (step == HEALTH_REMOVE && member.is_voter && !(member.troubles & TROUBLE_UNREACHABLE))
        return voters.settled - 1 >= majority(voters.all - 1);
    return true;
}

err health_check_strictly(const struct health_cluster *self, enum health_step step, uint64_t id)
{
    const struct tally voters = tally_of(self, CANNOT_STORE);
    const struct health_member member = health_member_of(self, id);
    if (!enough_started(voters, step, member))
        return ERR_MEMBER_NOT_ENOUGH_STARTED;
    if (!enough_settled(voters, step, member))
        return ERR_UNHEALTHY;
    if (health_keeps_quorum(self, step, id))
        return OK;
    return step == HEALTH_PROMOTE ? ERR_LEARNER_NOT_READY : ERR_UNHEALTHY;
}
