/* The settings that opening a store needs. Code that runs for each store gets these and not
 * `struct config`, so it cannot reach a setting that founds, joins or forces a cluster. */
#pragma once

#include "state/plain_password.h"
#include "state/state.h"

struct config;

struct store_settings {
    const char *data_dir;
    const char *wal_dir;       /* "": inside data_dir */
    struct state_config state; /* without store, epoch and member_id */
};

/* As config_load, for a tool that does not know the member's settings. The number of learners gets
 * no limit, or the tool would refuse the store, or drop a learner that the log adds. The other
 * defaults do no harm: the quota changes only an entry's answer, every start raises a short lease
 * to its own minimum, and a password works at any cost of bcrypt. Returns false if it fails. */
bool store_settings_load_for_tool(struct config *config, int argc, char *const *argv,
                                  const char **ret_reason);
/* The texts are borrowed from `config`. */
struct store_settings store_settings_of(const struct config *config);
/* --bcrypt-cost, or the default if that is out of range. */
unsigned store_settings_bcrypt_cost(const struct config *config);
/* The function behind state.auth.hash_password. Blocks. */
struct bytes store_settings_hash_password(struct bytes password, unsigned cost,
                                          const uint8_t salt[STATE_SALT_BYTES],
                                          struct arena *arena);
