/* Keeps a learner from being forced beside its working cluster.
 *
 * A forced member tells its former peers that they are removed, and they exit. Losing a learner's
 * host costs the cluster nothing, so an operator does not expect that forcing it stops every voter.
 * A forced voter asks nobody, as in etcd. Thread: the starting one. */
#pragma once

#include "datadir/boot.h"
#include "datadir/survey.h"

/* Before forcing, with the store loaded; changes no file. Runs the survey, unless the member is a
 * voter or knows that it was removed. Silence counts as a lost cluster, and etcd before 3.5 cannot
 * be asked. Fails: ERR_USAGE if a member has a leader; errors of reading the log. *ret_reason is
 * for people (boot's arena). */
err force_learner_check(struct boot *boot, struct survey *survey, const char **ret_reason);
/* After survey_run: the URL of a member of this cluster that has a leader; NULL if none has. */
const char *force_learner_find_leader(const struct survey *survey);
