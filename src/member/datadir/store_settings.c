#include "datadir/store_settings.h"

#include "config/config.h"
#include "credentials/password.h"

static_assert(STATE_SALT_BYTES == PASSWORD_SALT_BYTES, "the state supplies bcrypt's salt");

/* etcd 3.4 takes a password of any length, and uses its beginning. */
struct bytes store_settings_hash_password(struct bytes password, unsigned cost,
                                          const uint8_t salt[STATE_SALT_BYTES], struct arena *arena)
{
    struct password_hash hash;
    if (password.len > PASSWORD_BYTES_MAX)
        password.len = PASSWORD_BYTES_MAX;
    if (!err_ok(password_hash(password, cost, salt, &hash)))
        return BYTES_NONE;
    return arena_copy(arena, bytes_str(hash.text));
}

unsigned store_settings_bcrypt_cost(const struct config *config)
{
    bool valid =
        config->bcrypt_cost >= PASSWORD_COST_MIN && config->bcrypt_cost <= PASSWORD_COST_MAX;
    return valid ? (unsigned)config->bcrypt_cost : PASSWORD_COST_DEFAULT;
}

static struct state_auth_config auth_config_of(const struct config *config)
{
    uint64_t ttl_s = config->auth_token_ttl_s;
    return (struct state_auth_config){.token_ttl_ms =
                                          ttl_s > UINT64_MAX / 1000 ? UINT64_MAX : ttl_s * 1000,
                                      .bcrypt_cost = store_settings_bcrypt_cost(config),
                                      .hash_password = store_settings_hash_password};
}

bool store_settings_load_for_tool(struct config *config, int argc, char *const *argv,
                                  const char **ret_reason)
{
    if (config_load(config, argc, argv, (char *const[]){NULL}, ret_reason) != CONFIG_GO)
        return false;
    config->max_learners = MEMBERS_MAX;
    return true;
}

struct store_settings store_settings_of(const struct config *config)
{
    return (struct store_settings){
        .data_dir = config->data_dir,
        .wal_dir = config->wal_dir,
        .state = {.learners_max = (unsigned)config->max_learners,
                  .auth = auth_config_of(config),
                  .lease_ttl_min_s = config_lease_ttl_min_s(config),
                  .store_checkpoints = config->feature_gates.on[GATE_LeaseCheckpointPersist]}};
}
