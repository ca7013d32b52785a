#include "server/member.h"

#include "base/check.h"
#include "base/chronicle.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/pages.h"
#include "base/seed.h"
#include "datadir/forced_out.h"
#include "datadir/startup.h"
#include "observe/runtime_metrics.h"
#include "server/acts.h"
#include "server/auth_settings.h"
#include "server/constant_metrics.h"
#include "server/container_health.h"
#include "server/defragment.h"
#include "server/event_log.h"
#include "server/examination.h"
#include "server/fronts.h"
#include "server/idle_memory.h"
#include "server/isolation.h"
#include "server/largest_prefixes.h"
#include "server/life.h"
#include "server/listeners.h"
#include "server/lone_monitor.h"
#include "server/member_files.h"
#include "server/member_metrics.h"
#include "server/member_tls.h"
#include "server/process_exit.h"
#include "server/rejection.h"
#include "server/replacer.h"
#include "server/scrub.h"
#include "server/services.h"
#include "server/superseded.h"
#include "server/supervisor.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define DRAIN_MS        3000
#define STOP_TIMEOUT_MS 500
/* A large store gets more time for its last checkpoint. Service managers often wait only 10 s. */
#define STOP_KEYS_PER_MS  4000
#define STOP_EXTRA_MS_MAX 7000
#define READY_POLL_MS     100
/* Seven members may lose three, and the lookup of a lost member's name may take long. */
#define RESOLVERS 4
/* A member that has applied its own removal keeps running until a peer tells it that it is removed.
 * Peers that do not know yet that the removal is committed still count it as a voter, and may lack
 * a quorum without it; its answers to their vote requests tell them the commit index. If no peer
 * ever tells it, it stops after LEAVE_MS. Once notified, it stays for LEAVE_REPORTED_MS, to answer
 * a request whose entry may still be on its way to the disk. */
#define LEAVE_MS          300000
#define LEAVE_REPORTED_MS 200
#define LEAVE_LATE_MS     200

/* All of it lasts for the whole process, except `life`. */
struct member_run {
    const struct config *config;
    struct life_settings settings;
    struct io_fs fs;
    struct io_loop *loop;
    struct io_workers *resolvers;
    struct request_ids ids;
    struct auth_settings auth;
    struct member_tls tls;
    struct supervisor supervisor;
    struct container_health container_health;
    struct arena reasons; /* of refusals that come before the boot */
    const char *problem;  /* the identifier of a failed start */
    struct listeners listeners;
    struct fronts fronts;
    struct life *life;
    struct member_watch watch;
    struct examination examination;
    struct idle idle;
    struct superseded superseded;
    struct lone_monitor lone_monitor;
    struct largest_prefixes largest;
    struct replacer replacer;
    struct io_timer stop_timer, ready_timer, removed_timer, restart_timer;
    int signal_number;
    bool serves;    /* the start is over */
    bool installed; /* a received snapshot waits for the next life */
    bool stopping, drained, core_stopped;
    bool restarts;             /* after the stop, for a repair */
    uint64_t stop_deadline_ms; /* of the present step */
    uint64_t leave_at_ms;      /* it was removed from the cluster; 0: it was not */
    bool knows_removal, was_forced_out;
};

/* ── Members ────────────────────────────────────────────────────────────────────────────────── */

/* This member has been removed. Like etcd, it stops by itself. */
static void leave(struct member_run *self, uint64_t after_ms)
{
    uint64_t at_ms = io_loop_now_ms(self->loop) + after_ms;
    if (self->leave_at_ms && self->leave_at_ms <= at_ms)
        return;
    self->leave_at_ms = at_ms;
    if (self->serves)
        io_loop_timer_at(self->loop, &self->removed_timer, at_ms);
}

static void leave_soon(struct member_run *self)
{
    leave(self, LEAVE_MS);
}

static void record_forced_out(struct member_run *self)
{
    const char *dir = self->life->boot.member_dir;
    err e = forced_out_record(&self->fs, dir);
    if (e.code)
        LOGE("cannot record that a new cluster goes on without this member; disable its service",
             LOG_STR("dir", dir), LOG_ERR(e), LOG_PROBLEM("forced-out"));
}

static void learn_removal(void *ctx, bool by_force)
{
    struct member_run *self = ctx;
    self->knows_removal = true;
    if (by_force && !self->was_forced_out)
        record_forced_out(self);
    self->was_forced_out |= by_force;
    replica_learn_removal(self->life->replica, io_loop_now_ms(self->loop));
    leave(self, LEAVE_REPORTED_MS);
}

/* ── Views ───────────────────────────────────────────────────────────────────────────────────── */

static void log_largest_prefixes(struct member_run *self)
{
    largest_prefixes_log(&self->largest, (struct usage_job_config){.loop = self->loop,
                                                                   .workers = self->life->bulk,
                                                                   .epoch = &self->life->epoch,
                                                                   .replica = self->life->replica});
}

static enum start_progress progress_of(const struct member_run *self,
                                       const struct replica_view *view)
{
    if (!self->watch.ready || replacement_wants_vote(&self->replacer.replacement))
        return PROGRESS_WAITS;
    return view->leader_id && view->has_caught_up ? PROGRESS_STARTED : PROGRESS_SERVES;
}

static void notify_supervisor(struct member_run *self, const struct replica_view *view,
                              enum start_progress progress, uint64_t now_ms)
{
    if (self->stopping || !supervisor_listens(&self->supervisor))
        return;
    char obstacle[ISOLATION_TEXT_MAX];
    obstacle[0] = '\0';
    if (!view->leader_id)
        isolation_describe(self->life->replica, self->life->bridge.refusal,
                           member_tls_dial_failure(&self->tls), obstacle);
    if (!view->leader_id && self->watch.ready) /* the obstacle may change without a new view */
        io_loop_timer_after(self->loop, &self->ready_timer, READY_POLL_MS);
    supervisor_view(&self->supervisor, view, progress, obstacle, now_ms);
}

static bool is_rejected(void *ctx, uint64_t since_ms)
{
    const struct member_run *self = ctx;
    return rejection_has_happened(self->config, &self->tls, self->life ? &self->life->bridge : NULL,
                                  since_ms);
}

static void view_changed(void *ctx)
{
    struct member_run *self = ctx;
    const struct replica_view *view = replica_view_get(self->life->replica);
    /* The log may hold a newer version than the store that the start has checked. */
    if (view->has_caught_up && membership_is_too_new(view->members)) {
        LOGF("invalid downgrade; server version is lower than determined cluster version",
             LOG_STR("error", REMEDY_TOO_NEW), LOG_PROBLEM("version"));
        supervisor_exit(PROBLEM_ID("version"), REMEDY_TOO_NEW, NULL);
    }
    const char *void_guard = auth_settings_check_view(&self->auth, view);
    if (void_guard) {
        LOGF("failed to start etcd", LOG_STR("error", void_guard), LOG_PROBLEM("start"));
        supervisor_exit(PROBLEM_ID("start"), void_guard, NULL);
    }
    bool was_ready = self->watch.ready, was_full = self->watch.no_space;
    member_metrics_alarms(view);
    uint64_t now_ms = io_loop_now_ms(self->loop);
    member_watch_view(&self->watch, view, now_ms);
    if (self->watch.no_space && !was_full && !self->stopping)
        log_largest_prefixes(self);
    replacer_view_changed(&self->replacer);
    enum start_progress progress = progress_of(self, view);
    notify_supervisor(self, view, progress, now_ms);
    if (progress == PROGRESS_STARTED)
        container_health_serves(&self->container_health);
    if (self->watch.ready != was_ready) {
        listeners_log_ready(&self->listeners);
        fronts_wake(&self->fronts);
    }
    fronts_view_changed(&self->fronts, view);
    auth_settings_note_view(&self->auth, view);
    if (view->is_removed)
        leave_soon(self);
}

/* Readiness can change with time alone, so it is polled. */
static void ready_timer_fired(void *ctx)
{
    struct member_run *self = ctx;
    view_changed(self);
    if (!self->watch.ready || supervisor_waits(&self->supervisor))
        io_loop_timer_after(self->loop, &self->ready_timer, READY_POLL_MS);
    metrics_order(); /* now, so that the first scrape need not do it */
}

/* ── Listeners ──────────────────────────────────────────────────────────────────────────────── */

static void accepted_client(void *ctx, int fd, struct tls_session *session)
{
    struct member_run *self = ctx;
    /* A member that starts after its removal never becomes ready. A client that still lists it
     * would send it a share of its calls, and those would wait until the member leaves. */
    if (self->leave_at_ms && !self->watch.ready)
        (void)shutdown(fd, SHUT_RDWR); /* the front sees the end, and frees the connection */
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
    if (self->replacer.lobby)
        peer_lobby_accept(self->replacer.lobby, fd, session);
    else
        peers_accept(self->life->bridge.peers, fd, session);
}

static err open_listeners(struct member_run *self, const char **ret_reason)
{
    static void (*const accepted[PORT_KINDS])(void *, int, struct tls_session *) = {
        accepted_peer, accepted_client, accepted_http, accepted_metrics};
    for (enum member_port kind = 0; kind < PORT_KINDS; kind++) {
        const struct listen_how how = {.loop = self->loop,
                                       .stage_order = kind == PORT_PEERS ? PEERS_STAGE_INPUT - 1
                                                                         : FRONT_STAGE_JOBS - 1,
                                       .accepted = accepted[kind],
                                       .ctx = self,
                                       .arena = &self->reasons};
        err e = listeners_add_member(&self->listeners, self->config, kind, how, ret_reason);
        if (err_is(e, ERR_EXISTS))
            self->problem = PROBLEM_ID("port-in-use");
        if (e.code && kind == PORT_PEERS)
            LOGE("creating peer listener failed", LOG_STR("error", *ret_reason),
                 LOG_PROBLEM(self->problem));
        TRY(e);
    }
    return OK;
}

/* ── Stop ───────────────────────────────────────────────────────────────────────────────────── */

/* A stop has two steps, each with a deadline. First the member drains: clients are told to go
 * elsewhere and leadership moves, but every call is still served. Then the replica stops, and what
 * is left fails. */

#define STOP_POLL_MS 5

static void core_has_stopped(void *ctx)
{
    struct member_run *self = ctx;
    self->core_stopped = true;
    io_loop_timer_after(self->loop, &self->stop_timer, 0);
}

static void end_drain(struct member_run *self, uint64_t now_ms)
{
    self->drained = true;
    replica_stop(self->life->replica, now_ms);
    core_wake(self->life->core);
    uint64_t hand_over_ms = 3 * self->config->heartbeat_interval_ms; /* as the replica has it */
    self->stop_deadline_ms =
        now_ms + (hand_over_ms > STOP_TIMEOUT_MS ? hand_over_ms : STOP_TIMEOUT_MS);
}

/* Without peers, a leader or a disk, calls in progress would only wait for their timeouts. */
static bool can_finish_calls(const struct member_run *self, uint64_t now_ms)
{
    const struct replica_view *view = replica_view_get(self->life->replica);
    return !self->knows_removal && !view->log_stalled &&
           (view->leader_id ||
            now_ms < view->leaderless_since_ms + self->config->election_timeout_ms);
}

static void stop_timer_fired(void *ctx)
{
    struct member_run *self = ctx;
    uint64_t now_ms = io_loop_now_ms(self->loop);
    fronts_notify(&self->fronts, front_check_drained);
    bool is_late = now_ms >= self->stop_deadline_ms, is_quiet = fronts_are_drained(&self->fronts);
    if (!self->drained) {
        if (is_late || is_quiet || !can_finish_calls(self, now_ms))
            end_drain(self, now_ms);
    } else if (is_late || (is_quiet && self->core_stopped)) {
        io_loop_stop(self->loop);
    }
    io_loop_timer_after(self->loop, &self->stop_timer, STOP_POLL_MS);
}

static void begin_stop(struct member_run *self)
{
    self->stopping = true;
    if (!self->restarts)
        supervisor_stopping(&self->supervisor);
    uint64_t now_ms = io_loop_now_ms(self->loop);
    LOGI("closing etcd server", LOG_STR("name", self->config->name),
         LOG_STR("data-dir", self->config->data_dir));
    listeners_close(&self->listeners);
    fronts_notify(&self->fronts, front_shutdown);
    replica_resign(self->life->replica, now_ms);
    core_wake(self->life->core);
    self->stop_deadline_ms = now_ms + DRAIN_MS;
    stop_timer_fired(self);
}

static void signal_arrived(void *ctx, int number)
{
    struct member_run *self = ctx;
    if (self->stopping) {
        ending_by_signal(number); /* a second signal ends the process at once */
        return;
    }
    self->signal_number = number;
    LOGI("received signal; shutting down",
         LOG_STR("signal", number == SIGINT ? "interrupt" : "terminated"));
    begin_stop(self);
}

static void report_removed(void)
{
    LOGW("server error",
         LOG_STR("error", "the member has been permanently removed from the cluster"),
         LOG_PROBLEM("removed"));
    LOGW("data-dir used by this member must be removed", LOG_PROBLEM("removed"));
    supervisor_exiting(PROBLEM_ID("removed"),
                       "the member has been permanently removed from the cluster",
                       "to bring it back, move its data away and run etcdctl member add");
}

static void report_forced_out(struct member_run *self)
{
    const char *remedy = forced_out_remedy(self->life->boot.member_dir, &self->reasons);
    LOGW("keep this member's data: it may hold writes that the forced member lacks",
         LOG_STR("data-dir", self->config->data_dir), LOG_STR("way-out", remedy),
         LOG_PROBLEM("forced-out"));
    supervisor_exiting(PROBLEM_ID("forced-out"), peer_notice_text(PEER_NOTICE_FORCED_OUT), remedy);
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
    if (self->was_forced_out)
        report_forced_out(self);
    else
        report_removed();
    begin_stop(self);
}

static void restart(void *ctx)
{
    struct member_run *self = ctx;
    if (self->stopping)
        return;
    self->restarts = true;
    begin_stop(self);
}

static uint64_t stop_extra_ms(const struct member_run *self)
{
    uint64_t keys =
        mvcc_root_count(replica_view_get(self->life->replica)->mvcc->root, &MVCC_SPAN_ALL);
    uint64_t ms = keys / STOP_KEYS_PER_MS;
    return ms < STOP_EXTRA_MS_MAX ? ms : STOP_EXTRA_MS_MAX;
}

/* The rest of the shutdown waits for the disk, which may never answer. */
static void end_in_time(struct member_run *self, int result)
{
    ending_on_signals();
    uint64_t extra_ms = stop_extra_ms(self);
    storage_store_extend_stop(self->life->boot.store.storage, extra_ms);
    ending_after(STOP_TIMEOUT_MS + (unsigned)extra_ms, result);
}

static void take_down(struct member_run *self)
{
    container_health_done(&self->container_health);
    listeners_done(&self->listeners);
    replacer_done(&self->replacer);
    lone_monitor_stop(&self->lone_monitor);
    examination_stop(&self->examination);
    idle_stop(&self->idle);
    superseded_stop(&self->superseded);
    largest_prefixes_stop(&self->largest);
    fronts_stop(&self->fronts);
    life_stop(self->life);
    fronts_close(&self->fronts);
    life_free(self->life);
    io_workers_free(self->resolvers);
    auth_settings_close(&self->auth);
    if (self->loop) {
        io_loop_timer_stop(self->loop, &self->stop_timer);
        io_loop_timer_stop(self->loop, &self->ready_timer);
        io_loop_timer_stop(self->loop, &self->removed_timer);
        io_loop_timer_stop(self->loop, &self->restart_timer);
        io_loop_run_tasks(self->loop);
    }
    fronts_free(&self->fronts);
    fronts_loops_free(&self->fronts);
    io_loop_free(self->loop);
    member_tls_done(&self->tls);
    life_settings_done(&self->settings);
    arena_done(&self->reasons);
}

/* ── For each store ──────────────────────────────────────────────────────────────────────────── */

/* Lives change between two runs of the loop, so no stage or timer ever meets half of one. */
static void core_installed(void *ctx)
{
    struct member_run *self = ctx;
    if (self->stopping)
        return;
    self->installed = true;
    io_loop_stop(self->loop);
}

static err lost_entries(void *ctx, enum replica_verdict verdict, struct bytes caller_urls)
{
    struct member_run *self = ctx;
    return replacer_record(&self->replacer, verdict, caller_urls, !self->signal_number);
}

static void log_damaged(void *ctx)
{
    struct member_run *self = ctx;
    replacer_log_damaged(&self->replacer);
}

static void reads_recovered(void *ctx)
{
    struct member_run *self = ctx;
    if (self->stopping || self->installed ||
        self->config->force_new_cluster) /* it would force again */
        return;
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN,
              "the disk returns all files again; read errors have stopped, so restarting to reload "
              "the store",
              LOG_PROBLEM("repaired"));
    io_loop_timer_after(self->loop, &self->restart_timer, 0);
}

static err make_life(struct member_run *self)
{
    const struct life_config life = {.settings = &self->settings,
                                     .fs = &self->fs,
                                     .loop = self->loop,
                                     .dialer = &self->tls.dialer,
                                     .resolvers = self->resolvers,
                                     .identity = &self->auth.identity,
                                     .token_cache_bytes = self->fronts.bounds.token_cache_bytes,
                                     .ids = &self->ids,
                                     .front_count = self->fronts.count,
                                     .view_changed = view_changed,
                                     .installed = core_installed,
                                     .stopped = core_has_stopped,
                                     .removed = learn_removal,
                                     .lost_entries = lost_entries,
                                     .log_damaged = log_damaged,
                                     .reads_recovered = reads_recovered,
                                     .ctx = self};
    return life_new(&life, &self->life);
}

static struct front_store store_for_fronts(struct life *life)
{
    return (struct front_store){.epoch = &life->epoch,
                                .epoch_slot = life->slot,
                                .replica = life->replica,
                                .pins = life->pins,
                                .core = core_inbox(life->core),
                                .workers = life->bulk};
}

static err run_life(struct member_run *self)
{
    member_metrics_use(self->life->replica, self->life->pins);
    life_start(self->life, self->fronts.inboxes);
    examination_start(&self->examination, self->life);
    idle_start(&self->idle, self->loop, self->life->replica, &self->fronts);
    superseded_start(&self->superseded, self->loop, self->life->replica, &self->fs, self->config);
    return fronts_start(&self->fronts);
}

/* Without its store a member knows neither keys nor users, so no client may reach it. A probe of
 * liveness must, or a restart would cut every long transfer short. */
static err start_listeners(struct member_run *self, const char **ret_reason)
{
    if (!self->life->boot.start.lacks_store)
        return listeners_start(&self->listeners, self->tls.sides, ret_reason);
    TRY(listeners_start_side(&self->listeners, TLS_SIDE_PEER, self->tls.sides, ret_reason));
    return listeners_start_metrics(&self->listeners, self->tls.sides, ret_reason);
}

static err next_life(struct member_run *self, const char **ret_reason)
{
    *ret_reason = "out of descriptors or threads";
    TRY(make_life(self));
    TRY(boot_reopen(&self->life->boot, &self->life->boot_config, ret_reason));
    TRY(life_assemble(self->life, ret_reason));
    TRY(start_listeners(self, ret_reason));
    *ret_reason = "out of descriptors or threads";
    const struct front_store store = store_for_fronts(self->life);
    TRY(fronts_enter_store(&self->fronts, &store));
    return run_life(self);
}

/* Meanwhile no loop runs, and what clients send waits in their sockets. */
static void install(struct member_run *self)
{
    struct ending_handlers handlers = ending_on_signals_for_now();
    const char *reason;
    self->installed = false;
    LOGI("applying snapshot");
    listeners_drop_handshakes(&self->listeners, TLS_SIDE_PEER);
    examination_stop(&self->examination);
    idle_stop(&self->idle);
    superseded_stop(&self->superseded);
    largest_prefixes_stop(&self->largest);
    fronts_leave_store(&self->fronts);
    life_stop(self->life);
    life_free(TAKE(self->life));
    idle_trim_heap();
    member_files_set_starting(true);
    if (next_life(self, &reason).code) {
        LOGF("the received snapshot cannot be opened", LOG_STR("error", reason),
             LOG_PROBLEM("snapshot-transfer"));
        supervisor_exit(PROBLEM_ID("snapshot-transfer"), reason, NULL);
    }
    member_files_set_starting(false);
    ending_restore(&handlers);
}

/* ── Once ────────────────────────────────────────────────────────────────────────────────────── */

static const struct replica *current_replica(void *ctx)
{
    const struct member_run *self = ctx;
    return self->life->replica;
}

static struct peer_fetch_config fetch_config(struct member_run *self)
{
    return (struct peer_fetch_config){
        .loop = self->loop, .workers = self->resolvers, .dialer = &self->tls.dialer};
}

static err try_directory(struct member_run *self, unsigned failed_reads, const char **ret_reason)
{
    *ret_reason = "out of descriptors or threads";
    TRY(make_life(self));
    const struct startup_config startup = {.config = self->config,
                                           .boot = self->life->boot_config,
                                           .may_ask = true,
                                           .fetch = fetch_config(self),
                                           .now_s = clock_wall_ns() / NS_PER_S,
                                           .failed_reads = failed_reads,
                                           .replacement = &self->replacer.replacement};
    err e = startup_open(&self->life->boot, &startup, ret_reason);
    /* A forced start that waited would strike at the running member's next restart. */
    if (!err_is(e, ERR_LOCKED) || self->config->force_new_cluster)
        return e;
    TRY(replacer_await_lock(&self->replacer, self->life->boot.log_dir, *ret_reason));
    life_stop(self->life);
    life_free(TAKE(self->life));
    return try_directory(self, failed_reads, ret_reason);
}

static err open_directory(struct member_run *self, const char **ret_reason)
{
    replacer_init(&self->replacer, &(struct replacer_config){.config = self->config,
                                                             .fs = &self->fs,
                                                             .loop = self->loop,
                                                             .listeners = &self->listeners,
                                                             .tls = &self->tls,
                                                             .supervisor = &self->supervisor,
                                                             .replica = current_replica,
                                                             .restart = restart,
                                                             .ctx = self});
    err e = try_directory(self, 0, ret_reason);
    for (unsigned failed_reads = 0; err_is(e, ERR_AGAIN);) {
        failed_reads = self->life->boot.read_failed ? failed_reads + 1 : 0;
        replacer_say_waiting(&self->replacer, *ret_reason, self->life->boot.cause);
        life_stop(self->life);
        life_free(TAKE(self->life));
        TRY(replacer_pause(&self->replacer, ret_reason));
        e = try_directory(self, failed_reads, ret_reason);
    }
    if (self->life && self->life->boot.problem)
        self->problem = self->life->boot.problem;
    TRY(e);
    replacer_opened(&self->replacer);
    if (replacement_wants_vote(&self->replacer.replacement))
        self->settings.replica.learner_role = LEARNER_PROMOTE;
    return OK;
}

static err make_fronts(struct member_run *self)
{
    const struct fronts_config fronts = {.config = self->config,
                                         .identity = &self->auth.identity,
                                         .loop = self->loop,
                                         .store = store_for_fronts(self->life),
                                         .ids = &self->ids,
                                         .cluster_id = self->life->boot.cluster_id,
                                         .member_id = self->life->boot.member_id,
                                         .seed = seed_new()};
    return fronts_open(&self->fronts, &fronts);
}

/* A restarted member may compare its hash with the other members' before it serves clients. */
static err check_corruption(struct member_run *self, const char **ret_reason)
{
    const struct config *config = self->config;
    char id[ID_TEXT_MAX];
    if (self->life->boot.is_new || self->life->boot.start.lacks_store ||
        !config->feature_gates.on[GATE_InitialCorruptCheck])
        return OK;
    *ret_reason = arena_printf(&self->reasons, "%s found data inconsistency with peers",
                               id_text(self->life->boot.member_id, id));
    return corruption_check_first(self->life->corruption);
}

static err set_up(struct member_run *self, const char **ret_reason)
{
    TRY(life_settings_init(&self->settings, self->config, ret_reason));
    TRY(auth_settings_open(&self->auth, self->config, &self->reasons, ret_reason));
    *ret_reason = "out of descriptors or threads";
    TRY(io_loop_new(&self->loop));
    TRY(io_workers_new(RESOLVERS, &self->resolvers));
    container_health_init(&self->container_health, self->loop, CONTAINER_HEALTH_MEMBER_PATIENCE_MS,
                          is_rejected, self);
    io_timer_init(&self->stop_timer, stop_timer_fired, self);
    io_timer_init(&self->ready_timer, ready_timer_fired, self);
    io_timer_init(&self->removed_timer, removed_timer_fired, self);
    io_timer_init(&self->restart_timer, restart, self);
    examination_init(&self->examination, self->config, self->auth.jwt, &self->tls, self->loop);
    TRY(open_listeners(self, ret_reason));
    TRY(member_tls_open(&self->tls, self->config, ret_reason));
    member_tls_report_idle_guards(&self->tls);
    fronts_init(&self->fronts, self->config);
    TRY(open_directory(self, ret_reason));
    request_ids_init(&self->ids, self->life->boot.member_id, clock_wall_ns() / 1000000);
    TRY(life_assemble(self->life, ret_reason));
    *ret_reason = "out of descriptors or threads";
    TRY(make_fronts(self));
    TRY(io_loop_signal_add(self->loop, SIGTERM, signal_arrived, self));
    TRY(io_loop_signal_add(self->loop, SIGINT, signal_arrived, self));
    return check_corruption(self, ret_reason);
}

static err start(struct member_run *self, const char **ret_reason)
{
    struct boot *boot = &self->life->boot;
    TRY(start_listeners(self, ret_reason));
    member_metrics_init(self->config, boot->member_id);
    member_watch_init(&self->watch, self->config, boot->member_id, boot->cluster_id);
    event_log_start(self->config, boot);
    const struct lone_monitor_config lone = {self->config, fetch_config(self), boot->member_id,
                                             current_replica, self};
    lone_monitor_start(&self->lone_monitor, &lone);
    io_loop_timer_after(self->loop, &self->ready_timer, READY_POLL_MS);
    self->serves = true;
    if (self->leave_at_ms) /* the removal became known during the start */
        io_loop_timer_at(self->loop, &self->removed_timer, self->leave_at_ms);
    *ret_reason = "out of threads";
    return run_life(self);
}

/* Returns as member_run does. */
static int serve(struct member_run *self)
{
    io_loop_run(self->loop);
    while (self->installed && !self->stopping) {
        install(self);
        io_loop_run(self->loop);
    }
    LOGI("closed etcd server", LOG_STR("name", self->config->name),
         LOG_STR("data-dir", self->config->data_dir));
    bool left = self->leave_at_ms && !self->signal_number;
    bool to_hear_it = left && !self->watch.had_leader; /* restarted only to hear of it */
    if (to_hear_it && !self->was_forced_out)
        LOGF("listener failed", LOG_STR("error", "server is stopping"), LOG_PROBLEM("removed"));
    int result = self->restarts ? MEMBER_RESTARTS : to_hear_it ? -1 : self->signal_number;
    end_in_time(self, result);
    return result;
}

/* etcd calls nearly every failed start "discovery failed", which misleads. */
static void report_failed_start(const struct member_run *self, const char *reason)
{
    const char *problem = self->problem;
    supervisor_exiting(problem, reason, self->life ? self->life->boot.remedy : NULL);
    if (strcmp(problem, "discovery") == 0)
        LOGF("discovery failed", LOG_STR("error", reason), LOG_PROBLEM("discovery"));
    else
        LOGF("failed to start etcd", LOG_STR("error", reason), LOG_PROBLEM(problem));
}

static void register_metrics(void)
{
    wal_log_register_metrics();
    storage_store_register_metrics();
    replica_register_metrics();
    snapshot_receiver_register_metrics();
    defragment_register_metrics();
    scrub_register_metrics();
    repair_register_metrics();
    acts_register_metrics();
    constant_metrics_register();
    runtime_metrics_register();
}

int member_run(const struct config *config)
{
    struct member_run *self = calloc(1, sizeof(*self));
    CHECK(self);
    self->config = config;
    self->problem = PROBLEM_ID("start");
    self->fs = member_files(config);
    arena_init(&self->reasons, 256);
    process_ignore_signals();
    listeners_raise_limit();
    pages_probe();
    member_services_register(config);
    register_metrics();
    supervisor_init(&self->supervisor, clock_mono_ms());
    ending_on_signals();
    const char *reason = "";
    member_files_set_starting(true);
    err e = set_up(self, &reason);
    if (err_ok(e))
        e = start(self, &reason);
    member_files_set_starting(false);
    if (e.code)
        report_failed_start(self, reason);
    int result = e.code ? -1 : serve(self);
    take_down(self);
    supervisor_done(&self->supervisor);
    free(self);
    return result;
}
