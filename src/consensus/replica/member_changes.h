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
/* True if this member leads, and its log holds a change that is not applied. */
bool members_change_is_under_way(struct replica *self);
/* True while this leader cannot check a change: the last one is not applied, or it is new. */
bool members_change_must_wait(const struct replica *self);
/* Call one of these two just before raft gets a change. overlaps: another was under way when it
 * arrived. Fails: as health_check_strictly. */
err members_check_own(const struct replica *self, struct raft_conf_single change, bool overlaps);
bool members_admit_forwarded(const struct replica *self, struct raft_conf_single change,
                             bool overlaps);
void members_run(struct replica *self);
/* Hands out a promote_forward for this member, once. There must be a leader. */
void members_ask_own_promotion(struct replica *self);
/* Records, for metrics, the outcome of a promotion that this leader decided. */
void members_promoted(struct replica *self, err error);
void members_free(struct replica *self);
