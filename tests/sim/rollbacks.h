/* The profile `rollbacks`: see rollbacks.c. */
#pragma once

#include "sim.h"

/* Also the base of the profiles `promotion` and `strays`. */
void rollbacks_plan(struct sim *sim);
void rollbacks_start(struct sim *sim);
void rollbacks_free(struct sim *sim);
void rollbacks_event(struct sim *sim);
/* False if the member's disk is not fit for a copy now. */
bool rollbacks_take_copy(struct node *member);
/* To that copy. is_announced: with the mark of a rollback. */
void rollbacks_revert(struct node *member, bool is_announced);
/* What the server does after a verdict. The member may be down afterwards. */
void rollbacks_checked(struct node *member, const struct node *peer, enum replica_verdict verdict);
void rollbacks_sent(const struct node *member, const struct raft_message *message);
void rollbacks_check_last(struct sim *sim);
