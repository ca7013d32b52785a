/* Members that are emptied, rolled back or founded again: see histories.c. */
#pragma once

#include "datadir/startup.h"
#include "sim.h"

void histories_plan(struct sim *sim);
void histories_start(struct sim *sim);
void histories_free(struct sim *sim);
void histories_event(struct sim *sim);
/* In place of startup_open. */
err histories_open(struct node *member, struct startup_config *startup, const char **ret_reason);
/* Whether the operator has given cause to refuse its start. */
bool histories_excuse(const struct node *member);
/* What the server does after a verdict. The member may be down afterwards. */
void histories_checked(struct node *member, const struct node *peer, enum replica_verdict verdict);
void histories_check_last(struct sim *sim);
