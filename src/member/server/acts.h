/* Tells the operator what the replica has done of its own accord (replica/effects.h): a log line,
 * an event and a count for each act. Thread: the core's. */
#pragma once

#include "replica/effects.h"

/* Once, before threads start. */
void acts_register_metrics(void);
void acts_report(const struct replica_act *act);
