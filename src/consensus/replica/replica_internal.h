/* struct replica: the few fields that all files of this folder share, and their parts. Each part is
 * declared, with its functions, in the header of the file that manages it. */
#pragma once

#include "base/array.h"
#include "base/list.h"
#include "base/map.h"
#include "health/campaign.h"
#include "health/links.h"
#include "lease/lease.h"
#include "mvcc/store.h"
#include "raft/conf_codec.h"
#include "replica/appends.h"
#include "replica/applying.h"
#include "replica/barriers.h"
#include "replica/cluster.h"
#include "replica/compactor.h"
#include "replica/decline.h"
#include "replica/disk_health.h"
#include "replica/forwarded.h"
#include "replica/handover.h"
#include "replica/lease_asks.h"
#include "replica/leases.h"
#include "replica/member_changes.h"
#include "replica/own_history.h"
#include "replica/peer_health.h"
#include "replica/proposals.h"
#include "replica/publish.h"
#include "replica/relief.h"
#include "replica/replica.h"
#include "replica/rollback.h"
#include "replica/slow_readers.h"
#include "replica/snapshots.h"
#include "replica/stop.h"
#include "replica/troubles.h"
#include "replica/tuning.h"
#include "revlog/tail.h"
#include "state/ids.h"
#include "state/request.h"

/* replica_config, with its defaults filled in. */
struct replica_settings {
    uint64_t cluster_id;
    char *name;
    struct text_list client_urls;
    struct arena arena;
    struct membership *boot; /* NULL: none */
    struct cluster_version version_max;
    unsigned heartbeat_ms;
    unsigned election_ticks;
    unsigned apply_ops_max;
    unsigned sweep_rows; /* in one slice of what a compaction leaves */
    unsigned backlog_max;
    bool revoke_has_priority;
    unsigned front_count;
    struct replica_send_queues send_queues;
    size_t flush_bytes;
    unsigned flush_ms;
    unsigned snapshot_entries;
    unsigned kept_entries;
    bool release_log;
    bool strict_reconfig;
    struct learner_report learners;
    bool decline_without_leader;
    bool auto_repair;
    uint64_t kept_bytes_max;
    void (*trace)(void *ctx, enum raft_trace_level level, const char *line);
    void *trace_ctx;
    uint64_t (*clock_ns)(void); /* NULL: nothing is timed */
    struct revlog_reader *apply_reader, *sweep_reader;
    bool lease_checkpoints;
    bool renewals_await_apply;
    struct replica_compaction compaction;
};

struct replica {
    struct replica_settings settings;
    uint64_t member_id;
    struct request_ids *ids;
    struct epoch *epoch;
    struct raft *raft;
    struct state *state;
    struct auth_peers auth;
    struct tail *tail;
    struct log_cache log;

    uint64_t now_ms, start_ms, next_tick_ms;
    uint64_t tick_count;
    uint64_t applied_index, applied_term;
    bool stopping;
    bool is_removed;
    err failure;
    struct replica_effects effects; /* of this pass */

    /* Leadership, as of raft's last ready. */
    uint64_t leader;
    bool leading;
    uint64_t leader_since_ms, leaderless_since_ms;
    unsigned leader_changes;
    unsigned heartbeats_late;
    bool led_at_tick; /* at the last one */

    struct proposals proposals;
    struct forwarded forwarded;
    struct decline decline;
    struct barriers barriers;
    struct appends appends;
    struct sends sends;
    struct snapshots snapshots;
    struct applying applying;
    struct sweep sweep;
    struct published published;
    struct flushing flush;
    struct cluster cluster;
    struct own_history history;
    struct rollback rollback;
    struct peer_health peers;
    struct disk_health disk;
    struct tracker tracker;
    struct campaign campaign;
    struct links links;
    struct handover handover;
    struct stop stop;
    struct promotions promotions;
    struct learner_trial trial;
    struct leases leases;
    struct lease_asks lease_asks;
    struct compactor compactor;
    struct relief relief;
    struct slow_readers slow_readers;
    struct renewal renewal;
};

static inline uint64_t heartbeats_ms(const struct replica *self, unsigned count)
{
    return (uint64_t)self->settings.heartbeat_ms * count;
}

static inline uint64_t election_ms(const struct replica *self)
{
    return (uint64_t)self->settings.heartbeat_ms * self->settings.election_ticks;
}

static inline uint64_t request_timeout_ms(const struct replica *self)
{
    return replica_request_timeout_ms(election_ms(self));
}
