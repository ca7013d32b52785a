#include "server/member.h"

#include "base/check.h"
#include "base/clock.h"
#include "base/etcd_version.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/pages.h"
#include "base/prng.h"
#include "base/seed.h"
#include "io/worker.h"
#include "observe/runtime_metrics.h"
#include "server/auth_settings.h"
#include "server/core.h"
#include "server/corruption.h"
#include "server/defragment.h"
#include "server/ending.h"
#include "server/event_log.h"
#include "server/fronts.h"
#include "server/idle.h"
#include "server/idle_metrics.h"
#include "server/listeners.h"
#include "server/member_changes.h"
#include "server/member_files.h"
#include "server/member_metrics.h"
#include "server/member_tls.h"
#include "server/peer_bridge.h"
#include "server/plain_passwords.h"
#include "server/services.h"
#include "server/startup.h"
#include "server/supervisor.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#define STOP_TIMEOUT_MS 500
/* A large store gets more time for its last checkpoint. Service managers often wait only 10 s. */
#define STOP_KEYS_PER_MS  4000
#define STOP_EXTRA_MS_MAX 7000
#define NS_PER_MS         1000000
#define READY_POLL_MS     100
/* A member that has applied its own removal keeps running until a peer tells it that it is removed.
 * Peers that do not know yet that the removal is committed still count it as a voter, and may lack
 * a quorum without it; its answers to their vote requests tell them the commit index. If no peer
 * ever tells it, it stops after LEAVE_MS. Once told, it stays for LEAVE_TOLD_MS, to answer a
 * request whose entry may still be on its way to the disk. */
#define LEAVE_MS      300000
#define LEAVE_TOLD_MS 200
#define LEAVE_LATE_MS 200
/* Before 3.6, etcd hashes tombstones at the compacted revision differently. */
#define CORRUPT_CHECK_VERSION ((struct cluster_version){3, 6})

struct member_run {
    const struct config *config;
    struct io_fs fs;
    struct epoch epoch;
    struct epoch_slot *slot; /* of loop 0 */
    struct io_loop *loop;
    struct io_workers *workers;
    struct io_workers *bulk; /* for what takes long: snapshots for members and clients */
    struct request_ids ids;
    struct boot boot;
    struct auth_settings auth;
    struct plain_passwords plain_passwords;
    struct arena reasons; /* of refusals that come before the boot */
    struct core *core;
    struct replica *replica;
    struct peer_bridge bridge;
    struct corruption *corruption;
    struct fronts fronts;
    bool started; /* the core runs passes */
    struct listeners listeners;
    struct member_tls *tls; /* shared by all restarts within the process */
    struct peer_dialer dialer;
    struct io_timer stop_timer, ready_timer, removed_timer;
    int signal_number;
    struct replica_compaction compaction;
    bool stopping, core_stopped;
    uint64_t leave_at_ms; /* it was removed from the cluster; 0: it was not */
    struct member_watch watch;
    struct member_changes changes;
    struct idle idle;
    struct supervisor *supervisor; /* over all lives */
    bool reopens;
    bool reborn; /* restart within the process, from a received snapshot */
};

/* ── Failure ────────────────────────────────────────────────────────────────────────────────── */

__attribute__((noreturn)) static void die(const char *what, const char *file, err e)
{
    LOGF("the member cannot go on", LOG_STR("what", what), LOG_STR("file", file ? file : ""),
         LOG_ERR(e));
    log_done();
    _exit(1);
}

static void storage_fatal(void *ctx, const char *what, const char *file, err e)
{
    (void)ctx;
    die(what, file, e);
}

static void core_fatal(void *ctx, const char *what, err e)
{
    (void)ctx;
    die(what, NULL, e);
}

/* Changes of role and elections are logged as info, everything else as debug. */
static void raft_trace(void *ctx, const char *line)
{
    (void)ctx;
    bool news = strstr(line, " became ") || strstr(line, " is starting a new election");
    enum log_level level = news ? LOG_INFO : LOG_DEBUG;
    if (log_enabled(level))
        log_line(level, "raft", __FILE__, __LINE__, line, NULL, 0);
}

/* ── Members ────────────────────────────────────────────────────────────────────────────────── */

/* This member has been removed. Like etcd, it stops by itself. */
static void leave(struct member_run *self, uint64_t after_ms)
{
    uint64_t at_ms = io_loop_now_ms(self->loop) + after_ms;
    if (self->leave_at_ms && self->leave_at_ms <= at_ms)
        return;
    self->leave_at_ms = at_ms;
    if (self->started)
        io_loop_timer_at(self->loop, &self->removed_timer, at_ms);
}

static void leave_soon(struct member_run *self)
{
    leave(self, LEAVE_MS);
}

static void told_removed(void *ctx)
{
    struct member_run *self = ctx;
    replica_told_removed(self->replica, io_loop_now_ms(self->loop));
    leave(self, LEAVE_TOLD_MS);
}

static err open_peer_bridge(struct member_run *self)
{
    const struct boot_config boot = {.fs = &self->fs, .seed = seed_new(), .fatal = storage_fatal};
    const struct storage_build_config build = boot_build_config(&self->boot, &boot);
    const struct peer_bridge_config bridge = {.config = self->config,
                                              .identity = &self->auth.identity,
                                              .loop = self->loop,
                                              .workers = self->workers,
                                              .bulk = self->bulk,
                                              .dialer = &self->dialer,
                                              .epoch = &self->epoch,
                                              .pins = mvcc_store_pins(self->boot.store.mvcc),
                                              .build = &build,
                                              .core = self->core,
                                              .replica = self->replica,
                                              .member_id = self->boot.member_id,
                                              .cluster_id = self->boot.cluster_id,
                                              .front = self->fronts.count,
                                              .removed = told_removed,
                                              .ctx = self};
    return peer_bridge_open(&self->bridge, &bridge);
}

static void wake_core(void *ctx)
{
    struct member_run *self = ctx;
    core_wake(self->core);
}

/* A restarted member may compare its hash with the other members' before it serves clients. */
static err check_corruption(struct member_run *self, const char **ret_reason)
{
    const struct config *config = self->config;
    int64_t full_ns = config_corrupt_check_ns(config);
    const struct corruption_config corruption = {
        .loop = self->loop,
        .replica = self->replica,
        .peers = self->bridge.peers,
        .pins = mvcc_store_pins(self->boot.store.mvcc),
        .member_id = self->boot.member_id,
        .compaction_check_ms = (uint64_t)(config->compact_hash_check_ns / NS_PER_MS),
        .full_check_ms = full_ns > 0 ? (uint64_t)(full_ns / NS_PER_MS) : 0,
        .full_check_version = config_corrupt_check_is_set(config) ? (struct cluster_version){0}
                                                                  : CORRUPT_CHECK_VERSION,
        .wake = wake_core,
        .ctx = self};
    char id[ID_TEXT_MAX];
    self->corruption = corruption_new(&corruption);
    self->bridge.corruption = self->corruption;
    if (self->boot.is_new ||
        !(config->feature_gates.on[GATE_InitialCorruptCheck] || config->old_initial_corrupt_check))
        return OK;
    *ret_reason = arena_printf(&self->boot.arena, "%s found data inconsistency with peers",
                               id_text(self->boot.member_id, id));
    return corruption_check_first(self->corruption);
}

/* ── The core's callbacks ───────────────────────────────────────────────────────────────────── */

static void core_send(void *ctx, const struct raft_message *messages, size_t count)
{
    struct member_run *self = ctx;
    peers_send(self->bridge.peers, messages, count);
}

static void core_ask_leader(void *ctx, const struct replica_lease_forward *asks, size_t count)
{
    struct member_run *self = ctx;
    peers_ask_leases(self->bridge.peers, asks, count);
}

static void core_ask_promotion(void *ctx, const struct replica_promote_forward *asks, size_t count)
{
    struct member_run *self = ctx;
    peers_ask_promotions(self->bridge.peers, asks, count);
}

static void core_promoted(void *ctx, err outcome)
{
    (void)ctx;
    member_changes_promoted(outcome);
}

static void core_member_replies(void *ctx, const struct replica_replies *replies)
{
    struct member_run *self = ctx;
    peer_bridge_reply(&self->bridge, replies);
}

static void core_members_changed(void *ctx)
{
    struct member_run *self = ctx;
    const struct replica_view *view = replica_view_get(self->replica);
    peers_set_members(self->bridge.peers, view->members);
    member_changes_view(&self->changes, view);
}

static void stop_check(struct member_run *self);

static void core_view_changed(void *ctx)
{
    struct member_run *self = ctx;
    const struct replica_view *view = replica_view_get(self->replica);
    bool was_ready = self->watch.ready;
    member_metrics_alarms(view->alarms);
    uint64_t now_ms = io_loop_now_ms(self->loop);
    member_watch_view(&self->watch, view, now_ms);
    if (!self->stopping)
        supervisor_view(self->supervisor, view, self->watch.ready, now_ms);
    if (self->watch.ready != was_ready)
        fronts_wake(&self->fronts);
    fronts_view_changed(&self->fronts, view);
    corruption_view_changed(self->corruption);
    auth_settings_note_view(&self->auth, view);
    if (view->is_removed)
        leave_soon(self);
}

/* Readiness can change with time alone, so it is polled. */
static void ready_timer_fired(void *ctx)
{
    struct member_run *self = ctx;
    core_view_changed(self);
    if (!self->watch.ready || supervisor_waits(self->supervisor))
        io_loop_timer_after(self->loop, &self->ready_timer, READY_POLL_MS);
    metrics_order(); /* now, so that the first scrape need not do it */
}

static void core_notice(void *ctx, enum core_notice kind, const struct revlog_fault *fault)
{
    (void)ctx;
    event_log_disk(kind, fault);
}

static void core_send_snapshot(void *ctx, const struct raft_message *message)
{
    struct member_run *self = ctx;
    peer_bridge_send_snapshot(&self->bridge, message);
}

static void begin_stop(struct member_run *self);

/* A received snapshot is opened by restarting the member within its process. So it takes the path
 * of every start, and no reader or watcher has to switch to another store. */
static void core_installed(void *ctx)
{
    struct member_run *self = ctx;
    if (self->stopping)
        return;
    LOGI("applying snapshot: this member starts anew from its disk");
    self->reborn = true;
    begin_stop(self);
}

static void core_has_stopped(void *ctx)
{
    struct member_run *self = ctx;
    self->core_stopped = true;
    stop_check(self);
}

/* ── Listeners ──────────────────────────────────────────────────────────────────────────────── */

static void accepted_client(void *ctx, int fd, struct tls_session *session)
{
    struct member_run *self = ctx;
    bool http_apart = self->config->listen_client_http_urls.count > 0;
    fronts_accept(&self->fronts, fd, session, http_apart ? FRONT_GRPC : FRONT_CLIENTS);
}

static void accepted_http(void *ctx, int fd, struct tls_session *session)
{
    struct member_run *self = ctx;
    fronts_accept(&self->fronts, fd, session, FRONT_HTTP);
}

static void accepted_metrics(void *ctx, int fd, struct tls_session *session)
{
    struct member_run *self = ctx;
    fronts_accept(&self->fronts, fd, session, FRONT_METRICS);
}

static void accepted_peer(void *ctx, int fd, struct tls_session *session)
{
    struct member_run *self = ctx;
    peers_accept(self->bridge.peers, fd, session);
}

static err open_listeners(struct member_run *self, const char **ret_reason)
{
    const struct config *config = self->config;
    struct listen_how how = {.loop = self->loop,
                             .reuse_port = config->socket_reuse_port,
                             .stage_order = PEERS_STAGE_INPUT - 1,
                             .side = TLS_SIDE_PEER,
                             .check_address = !config->peer_skip_san,
                             .fds_below = listeners_peer_fds(),
                             .accepted = accepted_peer,
                             .ctx = self,
                             .arena = &self->reasons};
    err e = listeners_add(&self->listeners, &config->listen_peer_urls, &how, ret_reason);
    if (e.code) {
        LOGE("creating peer listener failed", LOG_STR("error", *ret_reason));
        return e;
    }
    how.stage_order = FRONT_STAGE_JOBS - 1;
    how.side = TLS_SIDE_CLIENT;
    how.check_address = false;
    how.accepted = accepted_client;
    how.fds_below = listeners_client_fds();
    TRY(listeners_add(&self->listeners, &config->listen_client_urls, &how, ret_reason));
    how.accepted = accepted_http;
    TRY(listeners_add(&self->listeners, &config->listen_client_http_urls, &how, ret_reason));
    how.accepted = accepted_metrics;
    how.check_address = !config->metrics_skip_san;
    return listeners_add(&self->listeners, &config->listen_metrics_urls, &how, ret_reason);
}

/* ── Stop ───────────────────────────────────────────────────────────────────────────────────── */

static void stop_check(struct member_run *self)
{
    if (self->stopping && self->core_stopped && fronts_idle(&self->fronts))
        io_loop_stop(self->loop);
}

#define STOP_POLL_MS 5

static void stop_timer_fired(void *ctx)
{
    struct member_run *self = ctx;
    uint64_t now_ms = io_loop_now_ms(self->loop);
    stop_check(self);
    if (now_ms >= self->watch.stop_deadline_ms)
        io_loop_stop(self->loop);
    else
        io_loop_timer_after(self->loop, &self->stop_timer, STOP_POLL_MS);
}

static void begin_stop(struct member_run *self)
{
    self->stopping = true;
    if (!self->reborn)
        supervisor_stopping(self->supervisor);
    uint64_t now_ms = io_loop_now_ms(self->loop);
    LOGI("closing etcd server", LOG_STR("name", self->config->name),
         LOG_STR("data-dir", self->config->data_dir));
    listeners_close(&self->listeners);
    fronts_tell(&self->fronts, front_shutdown);
    replica_stop(self->replica, now_ms);
    core_wake(self->core);
    uint64_t hand_over_ms = 3 * self->config->heartbeat_interval_ms; /* as the replica has it */
    self->watch.stop_deadline_ms =
        now_ms + (hand_over_ms > STOP_TIMEOUT_MS ? hand_over_ms : STOP_TIMEOUT_MS);
    io_loop_timer_after(self->loop, &self->stop_timer, STOP_POLL_MS);
}

static void signal_arrived(void *ctx, int number)
{
    struct member_run *self = ctx;
    if (self->stopping && self->reborn) { /* a signal cancels the restart */
        self->reborn = false;
        self->signal_number = number;
        supervisor_stopping(self->supervisor);
        return;
    }
    if (self->stopping) {
        ending_by_signal(number); /* a second signal ends the process at once */
        return;
    }
    self->signal_number = number;
    LOGI("received signal; shutting down",
         LOG_STR("signal", number == SIGINT ? "interrupt" : "terminated"));
    begin_stop(self);
}

static void removed_timer_fired(void *ctx)
{
    struct member_run *self = ctx;
    if (self->stopping)
        return;
    if (io_loop_now_ms(self->loop) > self->leave_at_ms + LEAVE_LATE_MS) {
        self->leave_at_ms = 0; /* the process was paused and could not answer: wait again */
        leave_soon(self);
        return;
    }
    LOGW("server error",
         LOG_STR("error", "the member has been permanently removed from the cluster"));
    LOGW("data-dir used by this member must be removed");
    begin_stop(self);
}

static uint64_t stop_extra_ms(const struct member_run *self)
{
    uint64_t keys = mvcc_root_count(replica_view_get(self->replica)->mvcc->root, &MVCC_SPAN_ALL);
    uint64_t ms = keys / STOP_KEYS_PER_MS;
    return ms < STOP_EXTRA_MS_MAX ? ms : STOP_EXTRA_MS_MAX;
}

/* The rest of the shutdown waits for the disk, which may never answer. */
static void end_in_time(struct member_run *self, int result)
{
    ending_on_signals();
    if (self->reborn) /* nobody waits for the end */
        return;
    uint64_t extra_ms = stop_extra_ms(self);
    storage_store_extend_stop(self->boot.store.storage, extra_ms);
    ending_after(STOP_TIMEOUT_MS + (unsigned)extra_ms, result);
}

static void stop_threads(struct member_run *self)
{
    listeners_close(&self->listeners);
    idle_stop(&self->idle);
    fronts_stop(&self->fronts);
    if (self->core)
        core_stop(self->core);
    plain_passwords_stop(&self->plain_passwords);
    if (self->boot.log)
        storage_log_stop(self->boot.log);
    if (self->boot.store.storage)
        storage_store_stop(self->boot.store.storage);
}

static void take_down(struct member_run *self)
{
    stop_threads(self);
    if (self->started) {
        io_loop_timer_stop(self->loop, &self->stop_timer);
        io_loop_timer_stop(self->loop, &self->ready_timer);
        io_loop_timer_stop(self->loop, &self->removed_timer);
        member_changes_done(&self->changes);
    }
    listeners_done(&self->listeners);
    io_workers_free(TAKE(self->dialer.handshakes));
    fronts_close(&self->fronts);
    peer_bridge_give_up_states(&self->bridge);
    if (self->bulk)
        io_workers_free(self->bulk);
    if (self->loop)
        io_loop_run_tasks(self->loop);
    if (self->replica && self->started)
        core_drain(self->core, io_loop_now_ms(self->loop));
    else if (self->boot.store.storage)
        core_settle_store(self->core, self->boot.store.storage);
    peer_bridge_close(&self->bridge);
    corruption_free(self->corruption);
    if (self->replica) {
        opened_store_state_taken(&self->boot.store);
        replica_free(self->replica);
    }
    if (self->workers)
        io_workers_free(self->workers);
    auth_settings_close(&self->auth);
    struct storage_store *store = self->boot.store.storage;
    boot_done(&self->boot);
    fronts_free(&self->fronts);
    epoch_done(&self->epoch);
    storage_store_free(store);
    core_free(self->core);
    fronts_loops_free(&self->fronts);
    io_loop_free(self->loop);
    arena_done(&self->reasons);
}

/* ── Start ──────────────────────────────────────────────────────────────────────────────────── */

static err log_entries(void *ctx, uint64_t lo, uint64_t hi, uint64_t max_bytes, size_t room,
                       struct raft_entry *ret_entries, size_t *ret_count)
{
    return storage_log_entries(ctx, lo, hi, max_bytes, room, ret_entries, ret_count);
}

static err log_term(void *ctx, uint64_t index, uint64_t *ret_term)
{
    return storage_log_term(ctx, index, ret_term);
}

static uint64_t log_first_index(void *ctx)
{
    return storage_log_first_index(ctx);
}

static uint64_t log_first_within(void *ctx, uint64_t bytes)
{
    return storage_log_first_within(ctx, bytes);
}

static struct cluster_version version_max_of(const struct config *config)
{
    struct cluster_version max = {0};
    err e = config_version_max(config, &max);
    CHECK(err_ok(e));
    return max;
}

static err make_replica(struct member_run *self, const char **ret_reason)
{
    const struct config *config = self->config;
    struct boot *boot = &self->boot;
    size_t url_count = config->advertise_client_urls.count;
    const char **urls = ARENA_ARRAY(&boot->arena, const char *, url_count + 1);
    for (size_t i = 0; i < url_count; i++)
        urls[i] = config->advertise_client_urls.items[i].text;
    struct replica_config replica = {
        .member_id = boot->member_id,
        .cluster_id = boot->cluster_id,
        .name = config->name,
        .client_urls = {.items = urls, .count = url_count},
        .boot = boot->initial,
        .server_version = {ETCD_VERSION_MAJOR, ETCD_VERSION_MINOR},
        .version_max = version_max_of(config),
        .heartbeat_ms = (unsigned)config->heartbeat_interval_ms,
        .election_ticks = (unsigned)(config->election_timeout_ms / config->heartbeat_interval_ms),
        .pre_vote = config->pre_vote,
        .strict_reconfig = config->strict_reconfig_check,
        .snapshot_entries = (unsigned)config->snapshot_count,
        .kept_entries = (unsigned)config->snapshot_catchup_entries,
        .release_log = true,
        .lease_checkpoints = config->feature_gates.on[GATE_LeaseCheckpoint],
        .revoke_has_priority = config->feature_gates.on[GATE_PriorityRequest],
        .clock_ns = clock_mono_ns,
        .compaction = self->compaction,
        .seed = seed_new(),
        .now_ms = io_loop_now_ms(self->loop),
        .front_count = self->fronts.count + 1, /* the last: other members' questions */
        .state = boot->store.state,
        .tail = boot->store.tail,
        .log = {boot->log, log_entries, log_term, log_first_index, log_first_within},
        .start = boot->start,
        .ids = &self->ids,
        .epoch = &self->epoch,
        .trace = raft_trace};
    err e = replica_new(&replica, &self->replica);
    if (e.code)
        *ret_reason = "log and store contradict each other";
    else
        boot_handed_on(boot);
    return e;
}

static err make_fronts(struct member_run *self)
{
    const struct fronts_config fronts = {.config = self->config,
                                         .identity = &self->auth.identity,
                                         .loop = self->loop,
                                         .epoch = &self->epoch,
                                         .epoch_slot = self->slot,
                                         .replica = self->replica,
                                         .pins = mvcc_store_pins(self->boot.store.mvcc),
                                         .core = core_inbox(self->core),
                                         .ids = &self->ids,
                                         .workers = self->bulk,
                                         .cluster_id = self->boot.cluster_id,
                                         .member_id = self->boot.member_id,
                                         .seed = seed_new()};
    return fronts_open(&self->fronts, &fronts);
}

static err set_up(struct member_run *self, const char **ret_reason)
{
    int64_t period_ns, revisions;
    TRY(config_compaction(self->config, &self->reasons, &period_ns, &revisions, ret_reason));
    self->compaction = (struct replica_compaction){
        .period_ms = ((uint64_t)period_ns + NS_PER_MS - 1) / NS_PER_MS, .revisions = revisions};
    TRY(auth_settings_open(&self->auth, self->config, &self->reasons, ret_reason));
    *ret_reason = "out of descriptors or threads";
    TRY(io_loop_new(&self->loop));
    TRY(open_listeners(self, ret_reason));
    TRY(member_tls_open(self->tls, self->config, ret_reason));
    *ret_reason = "out of descriptors or threads";
    TRY(io_workers_new(2, &self->workers));
    TRY(io_workers_new_background(2, &self->bulk));
    self->dialer = self->tls->dialer;
    if (self->dialer.tls)
        TRY(io_workers_new(1, &self->dialer.handshakes));
    self->slot = epoch_register(&self->epoch);
    self->core = core_new(self->loop);
    struct boot_config boot = {.settings = store_settings_of(self->config),
                               .fs = &self->fs,
                               .epoch = &self->epoch,
                               .workers = self->workers,
                               .log_completions = core_log_completions(self->core),
                               .store_completions = core_store_completions(self->core),
                               .seed = seed_new(),
                               .fatal = storage_fatal};
    const struct startup_config startup = {
        .config = self->config, .boot = boot, .dialer = &self->tls->dialer, .may_ask = true};
    TRY(self->reopens ? boot_reopen(&self->boot, &boot, ret_reason)
                      : startup_open(&self->boot, &startup, ret_reason));
    request_ids_init(&self->ids, self->boot.member_id, clock_wall_ns() / 1000000);
    fronts_init(&self->fronts, self->config);
    TRY(make_replica(self, ret_reason));
    *ret_reason = "out of descriptors or threads";
    TRY(open_peer_bridge(self));
    TRY(make_fronts(self));
    *ret_reason = "out of threads";
    TRY(storage_log_start(self->boot.log));
    TRY(storage_store_start(self->boot.store.storage));
    TRY(io_loop_signal_add(self->loop, SIGTERM, signal_arrived, self));
    TRY(io_loop_signal_add(self->loop, SIGINT, signal_arrived, self));
    return check_corruption(self, ret_reason);
}

static void start(struct member_run *self)
{
    struct core_config core = {.loop = self->loop,
                               .replica = self->replica,
                               .log = self->boot.log,
                               .store = self->boot.store.storage,
                               .revlog = self->boot.store.recovery.log,
                               .pins = mvcc_store_pins(self->boot.store.mvcc),
                               .fronts = self->fronts.inboxes,
                               .front_count = self->fronts.count,
                               .send = core_send,
                               .send_snapshot = core_send_snapshot,
                               .installed = core_installed,
                               .ask_leader = core_ask_leader,
                               .ask_promotion = core_ask_promotion,
                               .promoted = core_promoted,
                               .member_replies = core_member_replies,
                               .members_changed = core_members_changed,
                               .view_changed = core_view_changed,
                               .notice = core_notice,
                               .warning_apply_ns = self->config->warning_apply_ns > 0
                                                       ? (uint64_t)self->config->warning_apply_ns
                                                       : 0,
                               .stopped = core_has_stopped,
                               .fatal = core_fatal,
                               .ctx = self};
    member_watch_init(&self->watch, self->config, self->boot.member_id, self->boot.cluster_id);
    member_changes_init(&self->changes, self->boot.member_id, self->boot.cluster_id,
                        state_members(self->boot.store.state));
    io_timer_init(&self->stop_timer, stop_timer_fired, self);
    io_timer_init(&self->ready_timer, ready_timer_fired, self);
    io_timer_init(&self->removed_timer, removed_timer_fired, self);
    io_loop_timer_after(self->loop, &self->ready_timer, READY_POLL_MS);
    event_log_start(self->config, &self->boot);
    peers_set_members(self->bridge.peers, replica_view_get(self->replica)->members);
    plain_passwords_start(&self->plain_passwords, self->boot.store.state, self->loop);
    core_start(self->core, &core);
    corruption_start(self->corruption);
    idle_start(&self->idle, self->loop, self->replica, &self->fronts);
    self->started = true;
    if (self->leave_at_ms) /* the removal became known during the start */
        io_loop_timer_at(self->loop, &self->removed_timer, self->leave_at_ms);
}

static void register_metrics(void)
{
    storage_log_register_metrics();
    storage_store_register_metrics();
    replica_register_metrics();
    state_in_register_metrics();
    defragment_register_metrics();
    idle_metrics_register();
    runtime_metrics_register();
}

/* Runs the member once. Returns a signal's number, 0 or -1. *ret_again asks for a restart within
 * the process. */
static int live(const struct config *config, struct supervisor *supervisor, struct member_tls *tls,
                bool *ret_again)
{
    struct member_run *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = config;
    self->fs = member_files(config);
    self->supervisor = supervisor;
    self->tls = tls;
    self->reopens = *ret_again;
    epoch_init(&self->epoch);
    arena_init(&self->reasons, 256);
    const char *reason = "";
    ending_on_signals();
    err e = set_up(self, &reason);
    if (err_ok(e))
        e = listeners_start(&self->listeners, tls->sides, &reason);
    if (err_ok(e)) {
        member_metrics_init(config, self->replica, mvcc_store_pins(self->boot.store.mvcc),
                            self->boot.member_id);
        start(self);
        e = fronts_start(&self->fronts);
    }
    if (err_ok(e)) {
        io_loop_run(self->loop);
        LOGI("closed etcd server", LOG_STR("name", config->name),
             LOG_STR("data-dir", config->data_dir));
    } else {
        LOGF("discovery failed", LOG_STR("error", reason));
    }
    bool left = err_ok(e) && self->leave_at_ms && !self->signal_number;
    bool to_hear_it = left && !self->watch.had_leader; /* restarted only to hear of it */
    if (to_hear_it)
        LOGF("listener failed", LOG_STR("error", "server is stopping"));
    int result = err_ok(e) && !to_hear_it ? self->signal_number : -1;
    *ret_again = err_ok(e) && self->reborn;
    if (err_ok(e))
        end_in_time(self, result);
    take_down(self);
    free(self);
    return result;
}

int member_run(const struct config *config)
{
    struct supervisor supervisor;
    struct member_tls tls = {0};
    (void)signal(SIGPIPE, SIG_IGN);
    listeners_raise_limit();
    pages_probe();
    member_services_register(config);
    register_metrics();
    supervisor_init(&supervisor, clock_mono_ms());
    bool again = false;
    int result;
    do
        result = live(config, &supervisor, &tls, &again);
    while (again);
    member_tls_done(&tls);
    supervisor_done(&supervisor);
    return result;
}
