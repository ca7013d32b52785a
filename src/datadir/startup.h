/* What a process does to its data directory once, before it first opens log and store for use:
 * making directories, founding or joining a cluster, taking over from etcd, forcing a new cluster,
 * and the checks that may refuse a start. A received snapshot repeats none of it (boot_reopen).
 * Thread: the starting one. */
#pragma once

#include "config/config.h"
#include "datadir/boot.h"

struct join_wire;
struct peer_dialer;
struct replacement;

struct startup_config {
    const struct config *config;
    struct boot_config boot;
    const struct peer_dialer *dialer; /* borrowed; NULL: http URLs only */
    bool may_ask; /* may ask other members before it has a log (datadir/join.h) */
    bool is_tool; /* no member will run, so the settings hold only the directories */
    const struct join_wire *join_wire; /* for the simulator; NULL: over the network */
    struct replacement *replacement;   /* borrowed; NULL: for tools */
};

/* Fails: any; *ret_reason (the boot's arena) is for people, in etcd's words where etcd has some.
 * After ERR_AGAIN the replacement has questions to ask (replacement.h); then try with a new boot.
 * boot_done is to be called whatever the outcome. */
MUST err startup_open(struct boot *self, const struct startup_config *config,
                      const char **ret_reason);
