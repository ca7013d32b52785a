/* A member that has started with an unlisted store (datadir/lone_store.h) goes on asking the listed
 * hosts, because they may bootstrap their cluster or become reachable later. It exits once they
 * have another store with a quorum. A lost host that merely returns takes no writes, and must not
 * stop the survivor.
 *
 * Thread: the core's.  Owns: its question. */
#pragma once

#include "config/cluster_list.h"
#include "peer/fetch.h"
#include "replica/replica.h"

/* All of it is borrowed until lone_monitor_stop. */
struct lone_monitor_config {
    const struct config *config;
    struct peer_fetch_config fetch; /* loop, workers and dialer */
    uint64_t member_id;
    const struct replica *(*replica)(void *ctx); /* the present one */
    void *ctx;
};

struct lone_monitor {
    struct lone_monitor_config config;
    struct arena arena;
    struct cluster_list list;
    uint64_t *cluster_ids; /* that each listed host has answered with in this round; 0: none */
    size_t at;             /* the host that is asked, or is next */
    struct io_timer timer;
    struct peer_fetch *fetch; /* under way, or NULL */
};

void lone_monitor_start(struct lone_monitor *self, const struct lone_monitor_config *config);
/* Harmless on a zeroed struct. */
void lone_monitor_stop(struct lone_monitor *self);
