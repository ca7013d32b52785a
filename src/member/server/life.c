#include "server/life.h"

#include "api/inspect.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/seed.h"
#include "datadir/damage.h"
#include "datadir/force_jump.h"
#include "datadir/remedy.h"
#include "server/assembly.h"
#include "server/event_log.h"
#include "server/supervisor.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* ── Failure ────────────────────────────────────────────────────────────────────────────────── */

__attribute__((noreturn)) static void die(const char *what, const char *file, err e)
{
    const char *problem = PROBLEM_ID(err_is(e, ERR_CORRUPT)     ? "damaged"
                                     : err_is(e, ERR_DISK_FULL) ? "disk-full"
                                                                : "disk-error");
    LOGF("the member cannot go on", LOG_STR("what", what), LOG_STR("file", file ? file : ""),
         LOG_ERR(e), LOG_STR("way-out", damage_way_out(file, e)), LOG_PROBLEM(problem));
    char reason[SUPERVISOR_STATUS_MAX];
    (void)snprintf(reason, sizeof(reason), "%s %s: %s", what, file ?: "", err_text(e));
    supervisor_exit(problem, reason, damage_way_out(file, e));
}

static void storage_fatal(void *ctx, const char *what, const char *file, err e)
{
    (void)ctx;
    die(what, file, e);
}

/* Changes of role and elections are logged as info, errors as errors, the rest as debug. */
static void raft_trace(void *ctx, enum raft_trace_level said, const char *line)
{
    (void)ctx;
    if (said == RAFT_TRACE_ERROR)
        LOG_AT(LOG_ERROR, "raft", line, LOG_PROBLEM("raft"));
    else
        LOG_AT(said >= RAFT_TRACE_NOTICE ? LOG_INFO : LOG_DEBUG, "raft", line);
}

/* ── The core's callbacks ────────────────────────────────────────────────────────────────────── */

static void core_send(void *ctx, const struct raft_message *messages, size_t count)
{
    struct life *self = ctx;
    peers_send(self->bridge.peers, messages, count);
}

static size_t unsent_bytes(void *ctx, uint64_t to, enum raft_message_type type)
{
    struct life *self = ctx;
    return peers_unsent_bytes(self->bridge.peers, to, type);
}

static void core_probe_peers(void *ctx)
{
    struct life *self = ctx;
    peers_probe(self->bridge.peers);
}

static void core_ask_leader(void *ctx, const struct replica_lease_forward *asks, size_t count)
{
    struct life *self = ctx;
    peers_ask_leases(self->bridge.peers, asks, count);
}

static void core_ask_promotion(void *ctx, const struct replica_promote_forward *asks, size_t count)
{
    struct life *self = ctx;
    peers_ask_promotions(self->bridge.peers, asks, count);
}

static void core_promoted(void *ctx, err outcome)
{
    (void)ctx;
    member_changes_promoted(outcome);
}

static void core_member_replies(void *ctx, const struct replica_replies *replies)
{
    struct life *self = ctx;
    peer_bridge_reply(&self->bridge, replies);
}

static void core_members_changed(void *ctx)
{
    struct life *self = ctx;
    const struct replica_view *view = replica_view_get(self->replica);
    peers_set_members(self->bridge.peers, view->members);
    member_log_view(&self->changes, view);
}

static void core_notice(void *ctx, enum core_notice kind, const struct revlog_fault *fault)
{
    const struct life *self = ctx;
    event_log_disk(&self->boot, kind, fault);
}

static void core_send_snapshot(void *ctx, const struct raft_message *message)
{
    struct life *self = ctx;
    peer_bridge_send_snapshot(&self->bridge, message);
}

static void core_view_changed(void *ctx)
{
    struct life *self = ctx;
    self->config.view_changed(self->config.ctx);
    corruption_view_changed(self->corruption);
    history_writer_view_changed(&self->history_writer, self->replica);
}

static void core_installed(void *ctx)
{
    struct life *self = ctx;
    self->config.installed(self->config.ctx);
}

static void core_has_stopped(void *ctx)
{
    struct life *self = ctx;
    self->config.stopped(self->config.ctx);
}

/* ── Start ───────────────────────────────────────────────────────────────────────────────────── */

static err make_replica(struct life *self)
{
    struct replica_config replica = self->config.settings->replica;
    replica.clock_ns = clock_mono_ns;
    replica.seed = seed_new();
    replica.now_ms = io_loop_now_ms(self->config.loop);
    replica.front_count = self->config.front_count + 1; /* the last: other members' questions */
    replica.ids = self->config.ids;
    replica.epoch = &self->epoch;
    replica.trace = raft_trace;
    replica.send_queues = (struct replica_send_queues){unsent_bytes, self};
    replica.apply_reader = &self->apply_fetcher.reader;
    replica.sweep_reader = &self->sweep_fetcher.reader;
    return assembly_make_replica(&self->boot, &replica, &self->replica);
}

static err open_peer_bridge(struct life *self)
{
    const struct storage_build_config build = boot_build_config(&self->boot, &self->boot_config);
    const struct peer_bridge_config bridge = {.settings = self->config.settings,
                                              .identity = self->config.identity,
                                              .token_cache_bytes = self->config.token_cache_bytes,
                                              .loop = self->config.loop,
                                              .workers = self->config.resolvers,
                                              .bulk = self->transfers,
                                              .dialer = &self->dialer,
                                              .epoch = &self->epoch,
                                              .pins = self->pins,
                                              .build = &build,
                                              .core = self->core,
                                              .replica = self->replica,
                                              .member_id = self->boot.member_id,
                                              .cluster_id = self->boot.cluster_id,
                                              .front = self->config.front_count,
                                              .removed = self->config.removed,
                                              .lost_entries = self->config.lost_entries,
                                              .ctx = self->config.ctx};
    return peer_bridge_open(&self->bridge, &bridge);
}

static void wake_core(void *ctx)
{
    struct life *self = ctx;
    core_wake(self->core);
}

static void make_corruption_checks(struct life *self)
{
    struct corruption_config corruption = self->config.settings->corruption;
    corruption.loop = self->config.loop;
    corruption.replica = self->replica;
    corruption.peers = self->bridge.peers;
    corruption.pins = self->pins;
    corruption.reader = &self->hash_fetcher.reader;
    corruption.member_id = self->boot.member_id;
    corruption.wake = wake_core;
    corruption.ctx = self;
    self->corruption = corruption_new(&corruption);
    self->bridge.corruption = self->corruption;
}

static err make_workers(struct life *self)
{
    TRY(io_workers_new(2, &self->workers));
    TRY(io_workers_new_background(2, &self->bulk));
    TRY(io_workers_new(2, &self->transfers));
    self->fetching = (struct fetcher_config){.loop = self->config.loop, .epoch = &self->epoch};
    fetcher_init(&self->apply_fetcher, &self->fetching, NULL);
    fetcher_init(&self->sweep_fetcher, &self->fetching, NULL);
    fetcher_init(&self->hash_fetcher, &self->fetching, NULL);
    TRY(io_workers_new(1, &self->fetching.workers));
    return self->dialer.tls ? io_workers_new(1, &self->dialer.handshakes) : OK;
}

err life_new(const struct life_config *config, struct life **ret_life)
{
    struct life *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = *config;
    self->dialer = *config->dialer;
    epoch_init(&self->epoch);
    self->slot = epoch_register(&self->epoch);
    self->core = core_new(config->loop);
    err e = make_workers(self);
    if (e.code) {
        life_free(self);
        return e;
    }
    self->boot_config =
        (struct boot_config){.settings = config->settings->store,
                             .tail = config->settings->tail,
                             .fs = config->fs,
                             .epoch = &self->epoch,
                             .workers = self->workers,
                             .log_completions = core_log_completions(self->core),
                             .store_completions = core_store_completions(self->core),
                             .seed = seed_new(),
                             .fatal = storage_fatal};
    *ret_life = self;
    return OK;
}

err life_assemble(struct life *self, const char **ret_reason)
{
    io_loop_refresh(self->config.loop); /* opening a store may take long */
    self->pins = mvcc_store_pins(self->boot.store.mvcc);
    struct force_jump jump;
    if (force_jump_recall(&self->boot, self->config.fs, &jump))
        inspect_note_jump(jump.from, jump.to);
    *ret_reason =
        arena_printf(&self->boot.arena,
                     "the log in %s and the store in %s contradict each other; " REMEDY_REPLACE,
                     self->boot.log_dir, self->boot.store_parent);
    TRY(make_replica(self));
    *ret_reason = "out of descriptors or threads";
    TRY(open_peer_bridge(self));
    make_corruption_checks(self);
    TRY(wal_log_start(self->boot.log));
    int64_t quota_bytes = self->config.settings->replica.compaction.quota_bytes;
    storage_store_set_quota(self->boot.store.storage, quota_bytes > 0 ? (uint64_t)quota_bytes : 0);
    if (getenv("CORACLE_TEST_HOLD_CLEANING"))
        storage_store_hold_cleaning(self->boot.store.storage);
    if (getenv("CORACLE_TEST_NO_PRELOAD"))
        storage_store_skip_preload(self->boot.store.storage);
    return storage_store_start(self->boot.store.storage);
}

void life_start(struct life *self, struct front_inbox *const *fronts)
{
    struct core_config core =
        assembly_core_config(&self->boot, self->config.settings, self->config.fs, self->replica);
    core.loop = self->config.loop;
    core.fronts = fronts;
    core.front_count = self->config.front_count;
    core.repair.log_damaged = self->config.log_damaged;
    core.repair.reads_recovered = self->config.reads_recovered;
    core.repair.ctx = self->config.ctx;
    core.send = core_send;
    core.send_snapshot = core_send_snapshot;
    core.installed = core_installed;
    core.probe_peers = core_probe_peers;
    core.ask_leader = core_ask_leader;
    core.ask_promotion = core_ask_promotion;
    core.promoted = core_promoted;
    core.member_replies = core_member_replies;
    core.members_changed = core_members_changed;
    core.view_changed = core_view_changed;
    core.notice = core_notice;
    core.stopped = core_has_stopped;
    core.fatal = storage_fatal;
    core.ctx = self;
    member_log_init(&self->changes, self->boot.member_id, self->boot.cluster_id,
                    state_members(self->boot.store.state));
    event_log_opened(&self->boot);
    if (self->boot.evidence)
        repair_report_done(self->boot.evidence);
    core_members_changed(self);
    plain_passwords_start(&self->plain_passwords, self->boot.store.state, self->config.loop);
    history_writer_start(&self->history_writer, &self->boot, &self->boot_config, self->config.loop);
    core_start(self->core, &core);
    corruption_start(self->corruption);
    self->started = true;
}

/* ── End ─────────────────────────────────────────────────────────────────────────────────────── */

void life_stop(struct life *self)
{
    if (!self)
        return;
    core_stop(self->core);
    plain_passwords_stop(&self->plain_passwords);
    if (self->boot.log)
        wal_log_stop(self->boot.log);
    if (self->boot.store.storage)
        storage_store_stop(self->boot.store.storage);
}

void life_free(struct life *self)
{
    if (!self)
        return;
    struct io_loop *loop = self->config.loop;
    struct storage_store *store = self->boot.store.storage;
    /* First, or a job that comes back would post its successor to workers that are gone. */
    peer_bridge_disconnect(&self->bridge);
    history_writer_stop(&self->history_writer);
    io_workers_free(self->dialer.handshakes);
    io_workers_free(self->transfers);
    io_workers_free(self->bulk);
    io_workers_free(self->fetching.workers);
    io_loop_run_tasks(loop);
    if (self->started) {
        member_log_done(&self->changes);
        core_drain(self->core, io_loop_now_ms(loop));
    } else if (store) {
        core_settle_store(self->core, store);
    }
    peer_bridge_close(&self->bridge);
    corruption_free(self->corruption);
    if (self->replica) {
        opened_store_state_taken(&self->boot.store);
        replica_free(self->replica);
    }
    io_workers_free(self->workers);
    io_loop_run_tasks(loop); /* the ends of their jobs */
    boot_done(&self->boot);
    epoch_done(&self->epoch);
    storage_store_free(store);
    core_free(self->core);
    free(self);
}
