/* The settings that opening a store needs. Code that runs for each store gets these and not
 * `struct config`, so it cannot reach a setting that founds, joins or forces a cluster. */
#pragma once

#include "state/state.h"

struct config;

struct store_settings {
    const char *data_dir;
    const char *wal_dir;       /* "": inside data_dir */
    struct state_config state; /* without store, epoch and member_id */
};

/* The texts are borrowed from `config`. */
struct store_settings store_settings_of(const struct config *config);
