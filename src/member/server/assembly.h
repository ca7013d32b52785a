/* Makes a replica, and a core's configuration, from an opened data directory and the settings. The
 * server (life.c) and the simulator both start this way. Each adds its own clock, network and
 * callbacks.
 * Thread: the core's.  Owns: nothing. */
#pragma once

#include "datadir/boot.h"
#include "server/core.h"
#include "server/life_settings.h"

/* Completes config with the IDs, the log and the state of boot. The replica takes the state.
 * Fails: as replica_new. */
err assembly_make_replica(struct boot *boot, const struct replica_config *config,
                          struct replica **ret_replica);
/* Has no loop, fronts or callbacks yet. It borrows from boot and settings. */
struct core_config assembly_core_config(struct boot *boot, const struct life_settings *settings,
                                        const struct io_fs *fs, struct replica *replica);
