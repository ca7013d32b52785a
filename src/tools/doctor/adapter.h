/* The list of problems (server/problems.h) for those that report none: etcd, stand-ins, and
 * members that refuse the caller. What they do tell goes into a report, and the report gives the
 * list. Thread: any.  Owns: nothing. */
#pragma once

#include "client/metrics_page.h"
#include "server/problems.h"

/* Beyond --command-timeout: in Examine, a member waits so long for the others. */
#define EXAMINE_MS 9000

/* Adds the leader and the alarms. */
void adapter_read_status(Doctorpb__Chart *report, const Etcdserverpb__StatusResponse *status,
                         struct arena *arena);
/* Adds quota, size, leader and syncs; of Coracle also its condition. The page may be empty. */
void adapter_read_metrics(Doctorpb__Chart *report, struct bytes page, struct arena *arena);
/* The report itself if it lists problems, or else a copy that does. */
Doctorpb__Chart *adapter_list_problems(Doctorpb__Chart *report, struct arena *arena);
/* What the member would answer to Inspect/Health, by its report and its metrics. */
const Coraclepb__HealthResponse *adapter_health(Doctorpb__Chart *report, struct bytes page,
                                                const Etcdserverpb__MemberListResponse *list,
                                                struct arena *arena);
