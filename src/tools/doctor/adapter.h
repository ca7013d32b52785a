/* The list of problems (server/problems.h) for those that report none: etcd, stand-ins, and
 * members that refuse the caller. What they do tell goes into a chart, and the chart gives the
 * list. Thread: any.  Owns: nothing. */
#pragma once

#include "client/metrics_page.h"
#include "server/problems.h"

/* Beyond --command-timeout: in Examine, a member waits so long for the others. */
#define EXAMINE_MS 9000

/* Adds the leader and the alarms. */
void adapter_read_status(Doctorpb__Chart *chart, const Etcdserverpb__StatusResponse *status,
                         struct arena *arena);
/* Adds quota, size, leader and syncs; of Coracle also its condition. The page may be empty. */
void adapter_read_metrics(Doctorpb__Chart *chart, struct bytes page, struct arena *arena);
/* The chart itself if it lists problems, or else a copy that does. */
Doctorpb__Chart *adapter_list_problems(Doctorpb__Chart *chart, struct arena *arena);
/* What the member would answer to Inspect/Health, by its chart and its metrics. */
const Coraclepb__HealthResponse *adapter_health(Doctorpb__Chart *chart, struct bytes page,
                                                const Etcdserverpb__MemberListResponse *list,
                                                struct arena *arena);
