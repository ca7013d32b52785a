/* Whether a cluster can afford a step: a change of its members, or the stop of one.
 *
 * The caller fills in one record for each member, as it sees them now. An answer holds for that
 * moment only, so ask again just before acting.
 * Thread: any. */
#pragma once

#include "base/err.h"
#include "health/trouble.h"

#include <stddef.h>
#include <stdint.h>

#define HEALTH_MEMBERS_MAX 64

struct health_member {
    uint64_t id;
    unsigned troubles;
    bool is_voter;
    /* For health_check_strictly alone. */
    bool has_started; /* it has published its name */
    bool is_settled;  /* it has been connected for a while, or is the member that checks */
};

struct health_cluster {
    struct health_member members[HEALTH_MEMBERS_MAX];
    size_t count;
};

enum health_step {
    HEALTH_ADD_VOTER,
    HEALTH_ADD_LEARNER,
    HEALTH_PROMOTE,
    HEALTH_REMOVE,
    HEALTH_REPLACE, /* a removal, after which a learner is added */
    HEALTH_STOP,
};

/* An unknown ID gives an unreachable member that is no voter. */
struct health_member health_member_of(const struct health_cluster *self, uint64_t id);

/* The voters that are free of this consequence, minus a majority. The voter `without` is not
 * counted; 0: none. With NOT_HEALTHY, this is the failure tolerance. */
int health_margin(const struct health_cluster *self, enum consequence lack, uint64_t without);

/* Whether a quorum still votes and stores writes after this step with the member `id`. A new voter
 * counts as down. Two kinds of step pass regardless, because they are how a cluster is repaired:
 * one that takes nothing away, such as the removal of the sick member itself, and the growth of a
 * cluster of one. */
bool health_keeps_quorum(const struct health_cluster *self, enum health_step step, uint64_t id);

/* For a step that was asked for during another change. Its operator cannot have reckoned with
 * that change, and etcd drops such a request. So a new voter passes only if one more member may
 * fail. */
bool health_may_overlap(const struct health_cluster *self, enum health_step step);

/* health_keeps_quorum, after the rules of etcd's --strict-reconfig-check.
 * Fails: ERR_MEMBER_NOT_ENOUGH_STARTED, ERR_UNHEALTHY; ERR_LEARNER_NOT_READY for a promotion. */
err health_check_strictly(const struct health_cluster *self, enum health_step step, uint64_t id);
