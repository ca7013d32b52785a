/* What is wrong, for people: a list of problems with severity, text and remedy. A member makes the
 * list from its report. etcdctl, the doctor, the status page and the metrics print or count it.
 * doctor/adapter.h makes the same list for members that report none.
 * Thread: any.  Owns: nothing; all lies in the arena. */
#pragma once

#include "coraclepb.pb-c.h"
#include "health/trouble.h"
#include "peer/report.h"
#include "tls/late_clients.h"

/* Adds the problems of the report's owner: by these troubles, and by the report's facts. */
void problems_add_own(Doctorpb__Chart *report, unsigned troubles, struct arena *arena);
/* Warns if the owner's store is larger than its page cache can be. */
void problems_add_memory(Doctorpb__Chart *report, int64_t store_bytes, uint64_t cache_bytes,
                         struct arena *arena);
/* Warns if the two limits differ. UINT64_MAX: no limit. */
void problems_add_memory_limit(Doctorpb__Chart *report, uint64_t start_bytes, uint64_t now_bytes,
                               struct arena *arena);
/* It is the cluster's problem, because all members may see the same client. */
void problems_add_client(Doctorpb__Chart *report, const struct tls_late_client *client,
                         int64_t now_s, struct arena *arena);
/* A member of another cluster, at these peer URLs, takes the owner for its peer. */
void problems_add_other_cluster(Doctorpb__Chart *report, uint64_t cluster_id, const char *urls,
                                struct arena *arena);
/* Adds what the owner sees of another member. */
void problems_add_peer(Doctorpb__Chart *report, const Doctorpb__Member *peer, unsigned troubles,
                       int64_t clock_offset_ns, struct arena *arena);
/* How a reported problem counts in health/quorum.h, also one of an unknown kind. */
unsigned problem_troubles(const Doctorpb__Problem *problem);

/* The gauges coracle_problems. Register them once, before threads start. */
void problems_register_metrics(void);
void problems_set_metrics(const Coraclepb__HealthResponse *health);
