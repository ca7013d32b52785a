/* --force-new-cluster: a member whose peers are lost for good goes on alone, with what it has.
 *
 * Entries that remove all others follow on those in its log, all of which count as agreed on from
 * now on: the member then starts as usual, applies them, and leads alone. (etcd drops what is not
 * known to be committed; but the commit index on a disk lags what was acknowledged, and nobody is
 * left who could say otherwise.) Thread: the starting one.  Source: etcd's flag of that name. */
#pragma once

#include "datadir/boot.h"

/* After the log was prepared and the store is loaded.
 * Fails: any of reading the log; *ret_reason is for people (boot's arena). */
err boot_force_new_cluster(struct boot *self, const struct boot_config *config,
                           const char **ret_reason);
/* For force_jump.h: applies the rest of the log and those entries to the state in memory, and
 * publishes it. *ret_index lies behind all of them. Fails: as log_replay_entry. */
err force_new_apply(struct boot *self, uint64_t *ret_index);
/* The history after a forcing at this index. The member draws a new ID once it leads. */
struct history force_new_history(const struct boot *self, uint64_t index);
/* Whether forcing would remove a voter. Changes nothing. Fails: any of reading the log. */
err force_new_finds_other_voters(struct boot *self, bool *ret_found);
/* Whether this member is a voter at the end of its log. Fails: as above. */
err force_new_finds_own_vote(struct boot *self, bool *ret_found);
