/* The services of etcd 3. Each is defined at the end of the file of its name, and registered with
 * the front by server/services.c. */
#pragma once

#include "front/service.h"

extern const struct service kv_service;
extern const struct service watch_service;
extern const struct service lease_service;
extern const struct service cluster_service;
extern const struct service maintenance_service;
extern const struct service auth_service;
extern const struct service lock_service;
extern const struct service election_service;
extern const struct service health_service;
extern const struct service inspect_service;                     /* Coracle's own */
extern const struct service log_level_service, profiles_service; /* debug_pages.c */
extern const struct service info_pages_service;

/* These have only hooks: they keep state that other services use. */
extern const struct service watch_hub_service;        /* watch_front.c */
extern const struct service snapshot_workers_service; /* maintenance_snapshot.c */
