/* The checks before a change of members, and the promotion of learners.
 * A part of struct replica; private to this folder. */
#pragma once

#include "base/list.h"
#include "replica/replica.h"

struct promotions {
    struct list waiting;
    uint64_t number;
    err *outcomes; /* for effects.promoted */
    size_t outcome_count, outcome_cap;
    struct replica_promote_forward *forwards;
    size_t forward_count, forward_cap;
};

/* The caller of a promotion has given up. Any other token is ignored. */
void members_withdraw(struct replica *self, uint64_t token);
/* Whether a learner could be added once this member is removed, whatever the setting for strict
 * checks. Fails: ERR_UNHEALTHY. */
MUST err members_may_add_learner_for(const struct replica *self, const struct member *member);
void members_run(struct replica *self);
/* Hands out a promote_forward for this member, once. There must be a leader. */
void members_ask_own_promotion(struct replica *self);
/* Records, for metrics, the outcome of a promotion that this leader decided. */
void members_promoted(struct replica *self, err error);
void members_free(struct replica *self);
