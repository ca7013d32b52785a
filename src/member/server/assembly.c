#include "server/assembly.h"

static err log_entries(void *ctx, uint64_t lo, uint64_t hi, uint64_t max_bytes, size_t capacity,
                       struct raft_entry *ret_entries, size_t *ret_count)
{
    return wal_log_entries(ctx, lo, hi, max_bytes, capacity, ret_entries, ret_count);
}

static err log_term(void *ctx, uint64_t index, uint64_t *ret_term)
{
    return wal_log_term(ctx, index, ret_term);
}

static uint64_t log_first_index(void *ctx)
{
    return wal_log_first_index(ctx);
}

static uint64_t log_first_within(void *ctx, uint64_t bytes)
{
    return wal_log_first_within(ctx, bytes);
}

static uint64_t log_free_bytes(void *ctx)
{
    return wal_log_free_bytes(ctx);
}

static bool log_prefetch(void *ctx, uint64_t lo, uint64_t max_bytes)
{
    return wal_log_prefetch(ctx, lo, max_bytes);
}

err assembly_make_replica(struct boot *boot, const struct replica_config *config,
                          struct replica **ret_replica)
{
    struct replica_config replica = *config;
    replica.member_id = boot->member_id;
    replica.cluster_id = boot->cluster_id;
    replica.boot = boot->initial;
    replica.state = boot->store.state;
    replica.tail = boot->store.tail;
    replica.log =
        (struct log_cache_source){boot->log,        log_entries,    log_term,    log_first_index,
                                  log_first_within, log_free_bytes, log_prefetch};
    replica.start = boot->start;
    TRY(replica_new(&replica, ret_replica));
    boot_handed_on(boot);
    return OK;
}

struct core_config assembly_core_config(struct boot *boot, const struct life_settings *settings,
                                        const struct io_fs *fs, struct replica *replica)
{
    bool has_store = !boot->start.lacks_store;
    const struct repair_config repair = {.is_allowed = settings->replica.auto_repair && has_store,
                                         .fs = fs,
                                         .data_dir = settings->store.data_dir,
                                         .store_dir = boot_store_dir(boot, boot->store_index),
                                         .has_lost_dead_bits =
                                             boot->store.recovery.marks_refused > 0};
    return (struct core_config){.replica = replica,
                                .log = boot->log,
                                .store = boot->store.storage,
                                .revlog = boot->store.recovery.log,
                                .mvcc = boot->store.mvcc,
                                .scrub_interval_ms = has_store ? settings->scrub_interval_ms : 0,
                                .repair = repair,
                                .warning_apply_ns = settings->warning_apply_ns};
}
