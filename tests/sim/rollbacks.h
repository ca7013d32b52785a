/* Rollbacks that the members know of: see rollbacks.c. */
#pragma once

#include "sim.h"

/* The member that must keep its disk; NULL if no disk may be rolled back now. */
struct node *rollbacks_survivor(struct sim *sim);
bool rollbacks_may_copy(struct node *member);
/* Before its first start on an older copy. Fails: errors of files. */
MUST err rollbacks_mark(struct node *member);
/* After each pass. */
void rollbacks_look(struct node *member);
void rollbacks_check_last(struct sim *sim);
