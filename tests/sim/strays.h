/* The profile `strays`: see strays.c. */
#pragma once

#include "sim.h"

void strays_plan(struct sim *sim);
void strays_start(struct sim *sim);
void strays_free(struct sim *sim);
void strays_event(struct sim *sim);
/* A stray has answered the operator's write. */
void strays_replied(struct node *member, const struct replica_reply *reply);
/* Both are up, and one of them is a stray. */
bool strays_may_meet(const struct node *a, const struct node *b);
/* After such a pair has compared histories. */
void strays_met(struct node *a, struct node *b);
/* What the server does after a verdict. The member may be down afterwards. */
void strays_checked(struct node *member, const struct node *peer, enum replica_verdict verdict);
