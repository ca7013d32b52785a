/* Whether an empty member may join the cluster that has answered its survey. It never adds a
 * member: the cluster must list our peer URLs already. Thread: the starting one. */
#pragma once

#include "datadir/survey.h"

/* Finds the answer to begin with, and this member's ID in it. Asks the members for their versions.
 * Fails, with *ret_reason in the arena: ERR_UNREACHABLE if too few members answer; ERR_MISMATCH if
 * the members or their versions do not fit; as join_refuse_known. */
err join_check(const struct survey *self, struct survey_answer **ret_answer,
               uint64_t *ret_member_id, const char **ret_reason);
/* Fails: ERR_MISMATCH if our version does not fit the cluster's, or no other member tells it. */
err join_check_version(const struct survey *self, const struct membership *members,
                       uint64_t own_id);
/* For an ID that has run, and has lost its votes and acknowledgements. Returns ERR_EXISTS. */
err join_refuse_known(const struct survey *self, uint64_t id, const char **ret_reason);
/* Logs the remedy in a line of its own, because scripts match the reason, which is etcd's. Returns
 * the remedy, a literal. */
const char *join_advise(const struct survey *self, err e);
