#include "server/store_settings.h"

#include "server/auth_settings.h"
#include "server/config.h"

struct store_settings store_settings_of(const struct config *config)
{
    return (struct store_settings){
        .data_dir = config->data_dir,
        .wal_dir = config->wal_dir,
        .state = {.learners_max = (unsigned)config->max_learners,
                  .quota_bytes = config_quota_bytes(config),
                  .auth = auth_settings_of_state(config),
                  .lease_ttl_min_s = config_lease_ttl_min_s(config),
                  .store_checkpoints = config->feature_gates.on[GATE_LeaseCheckpointPersist]}};
}
