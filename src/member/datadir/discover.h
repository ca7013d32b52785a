/* Finds the first members of a cluster if the settings name a DNS domain (--discovery-srv) or a
 * discovery service (--discovery-endpoints) in place of --initial-cluster.
 * Thread: the starting one; blocks until the members are known.  Owns: nothing. */
#pragma once

#include "config/config.h"

/* For a member that has no log yet. *ret_config is config itself if it asks for no discovery, or
 * else a copy in the arena that reads as if --initial-cluster had been given.
 * Fails: with *ret_reason (arena). */
err discover_cluster(const struct config *config, struct arena *arena,
                     const struct config **ret_config, const char **ret_reason);
/* For a member that has a log: warns if the settings ask for a discovery service. */
void discover_skip(const struct config *config);
