/* A member whose --initial-cluster names only itself waits five heartbeat intervals before its
 * first election, unless its peer URLs are on loopback. Members that run call sooner, so it
 * acknowledges no write that would be lost. Later starts wait too, because the disk may have
 * gone back to when the member was alone. */
#include "server/life_settings.h"

#include "base/check.h"
#include "base/etcd_version.h"
#include "base/units.h"
#include "config/config.h"
#include "credentials/token_options.h"
#include "datadir/founding.h"
#include "peer/report.h"
#include "server/memory_limit.h"

#include <sys/param.h>

#define MIN_CLUSTER_VERSION     "3.0.0"
#define FOUNDER_WAIT_HEARTBEATS 5

static const char **texts_of(const struct url_list *urls, struct arena *arena)
{
    const char **texts = ARENA_ARRAY(arena, const char *, urls->count + 1);
    for (size_t i = 0; i < urls->count; i++)
        texts[i] = urls->items[i].text;
    return texts;
}

static struct cluster_version version_max_of(const struct config *config)
{
    struct cluster_version max = {0};
    err e = config_version_max(config, &max);
    CHECK(err_ok(e));
    return max;
}

/* The first host of a cluster that has grown is alone again if it loses its disk, or goes back to
 * an early snapshot. It must not serve before the running members have had time to call it. A
 * member that no other host can reach starts at once. */
static unsigned founder_wait_ms(const struct config *config)
{
    const struct url_list *urls = &config->advertise_peer_urls;
    for (size_t i = 0; i < urls->count; i++)
        if (report_url_scope(urls->items[i].text) == REPORT_SCOPE_NETWORK)
            return FOUNDER_WAIT_HEARTBEATS * (unsigned)config->heartbeat_interval_ms;
    return 0;
}

static bool uses_jwt(const struct config *config)
{
    AUTO(buf_done) struct buf why = {0};
    struct token_options options;
    return err_ok(token_options_parse(config->auth_token, &why, &options)) &&
           options.kind == TOKEN_KIND_JWT;
}

static struct replica_config replica_of(const struct config *config, struct arena *arena)
{
    return (struct replica_config){
        .name = config->name,
        .client_urls = {.items = texts_of(&config->advertise_client_urls, arena),
                        .count = config->advertise_client_urls.count},
        .server_version = {ETCD_VERSION_MAJOR, ETCD_VERSION_MINOR},
        .version_max = version_max_of(config),
        .heartbeat_ms = (unsigned)config->heartbeat_interval_ms,
        .election_ticks = (unsigned)(config->election_timeout_ms / config->heartbeat_interval_ms),
        .founder_wait_ms = founder_wait_ms(config),
        .pre_vote = config->pre_vote,
        .fast_failover = config->fast_failover,
        .no_disk_failover = !config->disk_failover,
        .strict_reconfig = config->strict_reconfig_check,
        .learner_role = config_learner_role(config),
        .decline_without_leader = config->decline_without_leader,
        .auto_repair = config_auto_repair(config) != AUTO_REPAIR_OFF,
        .snapshot_entries = (unsigned)config->snapshot_count,
        .kept_entries = (unsigned)config->snapshot_catchup_entries,
        .uses_jwt = uses_jwt(config),
        .release_log = true,
        .lease_checkpoints = config->feature_gates.on[GATE_LeaseCheckpoint],
        .renewals_await_apply = !config->feature_gates.on[GATE_FastLeaseKeepAlive],
        .revoke_has_priority = config->feature_gates.on[GATE_PriorityRequest]};
}

static struct peers_config peers_of(const struct config *config, struct arena *arena)
{
    return (struct peers_config){
        .peer_urls = texts_of(&config->advertise_peer_urls, arena),
        .peer_url_count = config->advertise_peer_urls.count,
        .server_version = ETCD_VERSION,
        .min_cluster_version = MIN_CLUSTER_VERSION,
        .dial_timeout_ms = 1000 + config->election_timeout_ms,
        .token_digest = founding_token_digest(config),
        .read_timeout_ms = (uint64_t)config->raft_read_timeout_ns / NS_PER_MS,
        .write_timeout_ms = (uint64_t)config->raft_write_timeout_ns / NS_PER_MS};
}

static struct corruption_config corruption_of(const struct config *config)
{
    int64_t full_ns = config_corrupt_check_ns(config);
    bool gate_is_on = config->feature_gates.on[GATE_CompactHashCheck];
    bool gate_is_set = config->feature_gates.is_set[GATE_CompactHashCheck];
    int64_t compaction_ns = gate_is_on || !gate_is_set ? config->compact_hash_check_ns : 0;
    return (struct corruption_config){
        .compaction_check_ms = (uint64_t)(compaction_ns / NS_PER_MS),
        .full_check_ms = full_ns > 0 ? (uint64_t)(full_ns / NS_PER_MS) : 0,
        .compaction_check_is_requested = gate_is_on,
        .full_check_is_requested = config_corrupt_check_is_set(config)};
}

/* Behind a slow disk, writes wait once the tail is half full. */
static struct tail_limits tail_within(uint64_t memory_bytes)
{
    return (struct tail_limits){.keep_bytes = (size_t)MIN(memory_bytes / 64, TAIL_KEEP_BYTES),
                                .max_bytes = (size_t)MIN(memory_bytes / 8, TAIL_MAX_BYTES)};
}

err life_settings_init(struct life_settings *self, const struct config *config,
                       const char **ret_reason)
{
    int64_t period_ns, revisions;
    arena_init(&self->arena, 256);
    TRY(config_compaction(config, &self->arena, &period_ns, &revisions, ret_reason));
    self->store = store_settings_of(config);
    self->tail = tail_within(memory_limit_at_start());
    self->replica = replica_of(config, &self->arena);
    self->replica.compaction = (struct replica_compaction){
        .period_ms = ((uint64_t)period_ns + NS_PER_MS - 1) / NS_PER_MS,
        .revisions = revisions,
        .quota_percent = (unsigned)config->auto_compaction_at_quota,
        .quota_bytes = config_quota_bytes(config),
        .waits_for_space = config_waits_for_space(config),
        .keep_ms = ((uint64_t)config->auto_compaction_keep_ns + NS_PER_MS - 1) / NS_PER_MS};
    self->scrub_interval_ms = (uint64_t)(config->scrub_interval_ns / NS_PER_MS);
    self->peers = peers_of(config, &self->arena);
    self->corruption = corruption_of(config);
    self->warning_apply_ns = config->warning_apply_ns > 0 ? (uint64_t)config->warning_apply_ns : 0;
    return OK;
}

void life_settings_done(struct life_settings *self)
{
    arena_done(&self->arena);
}
