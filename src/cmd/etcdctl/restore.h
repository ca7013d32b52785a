/* restore: `snapshot restore` with what the host knows of its member. */
#pragma once

#include "tool/command.h"

struct restore_command_options {
    const char *backup_dir, *data_dir, *wal_dir, *name, *initial_cluster, *token,
        *advertise_peer_urls, *settings;
    int64_t bump_revision;
    bool mark_compacted, skip_hash_check, set_aside, disable_auth, only_checks;
};
extern const struct flag restore_flags[], set_aside_flags[];
int command_run_set_aside(struct ctl *ctl, const void *options, struct strings args);
int command_run_restore(struct ctl *ctl, const void *options, struct strings args);
