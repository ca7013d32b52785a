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

/* The texts are borrowed from `config`. */
struct store_settings store_settings_of(const struct config *config);
/* --bcrypt-cost, or the default if that is out of range. */
unsigned store_settings_bcrypt_cost(const struct config *config);
/* The function behind state.auth.hash_password. Blocks. */
struct bytes store_settings_hash_password(struct bytes password, unsigned cost,
                                          const uint8_t salt[STATE_SALT_BYTES],
                                          struct arena *arena);
