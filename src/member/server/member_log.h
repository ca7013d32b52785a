/* The membership as people see it: each change is a line of the log, and metrics show who is known
 * and which version the cluster has.
 * Thread: the core's loop.
 * Names and labels are those of etcd: tests/facts/metrics.tsv. */
#pragma once

#include "replica/view.h"

struct member_log {
    uint64_t member_id, cluster_id;
    struct membership *seen;
    bool replica_votes; /* has been logged */
};

/* known: what this member had applied when it started; copied. */
void member_log_init(struct member_log *self, uint64_t member_id, uint64_t cluster_id,
                     const struct membership *known);
void member_log_done(struct member_log *self);
/* What has changed since the last call. */
void member_log_view(struct member_log *self, const struct replica_view *view);
/* Counts the outcome of a promotion that this leader decided. */
void member_changes_promoted(err outcome);
/* Logs and counts the leader's answer to this learner's request for its own promotion. */
void member_log_own_promotion(const struct replica_view *view, err answer);
