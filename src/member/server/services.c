#include "server/services.h"

#include "api/services.h"
#include "conns/profile_page.h"
#include "front/call_metrics.h"
#include "status/status_page.h"
#include "v2/v2.h"

void member_services_register(const struct config *config)
{
    call_metrics_init(strcmp(config->metrics, "extensive") == 0);
    services_register(&kv_service);
    services_register(&watch_service);
    services_register(&lease_service);
    services_register(&cluster_service);
    services_register(&maintenance_service);
    services_register(&auth_service);
    services_register(&lock_service);
    services_register(&election_service);
    services_register(&health_service);
    services_register(&inspect_service);
    services_register(&info_pages_service);
    services_register(&status_page_service);
    services_register(&watch_hub_service);
    services_register(&snapshot_workers_service);
    services_register(&v2_keys_service);
    services_register(&v2_auth_service);
    services_register(&v2_feed_service);
    services_register(&v2_parking_service);
    services_register(&v2_upkeep_service);
    services_register(&v2_members_service);
    services_register(&v2_stats_service);
    services_register(&log_level_service);
    if (config->enable_pprof || config->log.level == LOG_DEBUG) {
        profile_page_enable();
        services_register(&profiles_service);
    }
}
