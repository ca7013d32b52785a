/* What a learner is for (--learner-role), and what members tell each other about learners.
 *
 *     wait      as in etcd: it waits until somebody promotes it
 *     promote   on trial ── 5 s of timely barriers ──> asks the leader ──> on trial again
 *     replica   it serves clients like a follower, and never votes
 *
 * The role is a setting of the process and not part of the membership, because members of etcd
 * would drop it there. Members report it, with their --max-learners, when they are probed.
 *
 *  1. A learner asks for its promotion only after TRIAL_MS in which each of its read barriers ended
 *     within an election timeout. Such a barrier needs its link, its disk and its apply. etcd's
 *     rule, 90 % of the log, can admit a voter that is far behind, and commits then wait for it.
 *  2. It asks only once its attributes are published. From then on a start without its log is
 *     refused, so it cannot vote twice.
 *  3. No member promotes a learner that has reported itself as a replica, and the leader promotes
 *     none that has yet to report. Otherwise a distant host could enter the quorum.
 *  4. No learner is added while members report different limits. Each applies its own limit to the
 *     entry, so their lists of members could diverge.
 *
 * Thread: the core's. */
#pragma once

#include "base/err.h"

#include <stdint.h>

struct replica;

enum learner_role { LEARNER_WAIT, LEARNER_PROMOTE, LEARNER_REPLICA, LEARNER_ROLE_COUNT };

/* "wait", "promote", "replica". */
const char *learner_role_name(enum learner_role role);
/* Fails: ERR_SYNTAX. */
err learner_role_parse(const char *name, enum learner_role *ret_role);

/* A member's settings. Members of etcd report zeros. */
struct learner_report {
    enum learner_role role;
    bool has_limit;
    unsigned limit; /* --max-learners */
};

/* ── For src/consensus/replica ── */

struct learner_trial {
    bool barrier_flies;
    uint64_t since_ms;  /* barriers have been timely since then; 0: the last one was not */
    uint64_t passed_ms; /* when the last one ended */
};

void learners_tick(struct replica *self);
/* The outcome of barriers_try_learner. */
void learners_barrier_ended(struct replica *self, err error);
/* Rule 3. */
bool learners_is_replica(const struct replica *self, uint64_t id);
bool learners_has_reported(const struct replica *self, uint64_t id);
/* Fails: ERR_LEARNER_LIMITS_DIFFER (rule 4); ERR_NOT_CAPABLE if a member would crash on one. */
err learners_check_addable(const struct replica *self);
/* How many learners could be added now. */
unsigned learners_places(const struct replica *self);
