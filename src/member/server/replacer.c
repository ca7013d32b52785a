/* To be replaced, a running member executes its program again. Its ID is in every front, metric
 * and connection. An exit would need a service manager. */
#include "server/replacer.h"

#include "base/chronicle.h"
#include "base/clock.h"
#include "base/crc.h"
#include "base/metrics.h"
#include "base/seed.h"
#include "datadir/repair_record.h"
#include "datadir/startup.h"
#include "server/process_exit.h"
#include "server/repair.h"

#define PAUSE_MS       500
#define PAUSE_MS_MAX   10000
#define LOG_IS_DAMAGED "the write-ahead log is damaged"
#define LOCK_WAIT_MS   60000
#define LOCK_POLL_MS   100
#define SAY_MS         60000
/* A new log and its spare segments, and those of an empty store. */
#define FRESH_BYTES (4 * (uint64_t)WAL_SEGMENT_BYTES)

static struct metric replaced_at = {
    .name = "coracle_member_replaced_timestamp_seconds",
    .help = "When this process started as the successor of a lost member; 0 if it did not.",
    .kind = METRIC_GAUGE};

static uint64_t wall_s(void)
{
    return clock_wall_ns() / (uint64_t)NS_PER_S;
}

/* A new reason is logged at once, and an old one now and then. */
static bool should_log(struct replacer *self, const char *reason)
{
    uint32_t crc = crc32c(0, bytes_str(reason));
    uint64_t now_ms = io_loop_now_ms(self->config.loop);
    if (crc == self->said_crc && now_ms < self->said_ms + SAY_MS)
        return false;
    self->said_crc = crc;
    self->said_ms = now_ms;
    return true;
}

/* ── At a start ─────────────────────────────────────────────────────────────────────────────── */

static void pause_ended(void *loop)
{
    io_loop_stop(loop);
}

static err open_lobby(void *ctx, const char **ret_reason)
{
    struct replacer *self = ctx;
    const struct replacer_config *config = &self->config;
    if (!self->lobby)
        self->lobby = peer_lobby_new(config->loop, &self->replacement.facts);
    return listeners_start_side(config->listeners, TLS_SIDE_PEER, config->tls->sides, ret_reason);
}

void replacer_say_waiting(struct replacer *self, const char *reason, const char *cause)
{
    io_loop_refresh(self->config.loop);
    if (should_log(self, reason))
        LOGW("this member cannot start yet, and waits", LOG_STR("reason", reason),
             LOG_STR("cause", cause), LOG_PROBLEM("starting"));
    supervisor_waiting(self->config.supervisor, reason, cause, io_loop_now_ms(self->config.loop));
}

/* Each try loads the store again, so a long try is followed by a long pause. */
err replacer_pause(struct replacer *self, const char **ret_reason)
{
    struct io_loop *loop = self->config.loop;
    TRY(open_lobby(self, ret_reason));
    uint64_t pause_ms =
        PAUSE_MS + (self->replacement.facts.is_empty ? 0 : clock_mono_ms() - self->tried_ms);
    io_loop_timer_after(loop, &self->pause_timer,
                        pause_ms < PAUSE_MS_MAX ? pause_ms : PAUSE_MS_MAX);
    io_loop_run(loop);
    self->tried_ms = clock_mono_ms();
    return OK;
}

/* The peer port stays closed, because the process that has the lock speaks for this member. */
err replacer_await_lock(struct replacer *self, const char *log_dir, const char *cause)
{
    struct io_loop *loop = self->config.loop;
    self->locked_until_ms = self->locked_until_ms ?: clock_mono_ms() + LOCK_WAIT_MS;
    do {
        if (clock_mono_ms() >= self->locked_until_ms)
            return ERR_LOCKED;
        io_loop_refresh(loop);
        supervisor_locked_out(self->config.supervisor, io_loop_now_ms(loop));
        replacer_say_waiting(
            self, "another process uses the data directory; waiting up to a minute for it to exit",
            cause);
        io_loop_timer_after(loop, &self->pause_timer, LOCK_POLL_MS);
        io_loop_run(loop);
    } while (startup_log_is_locked(self->config.fs, log_dir));
    self->tried_ms = clock_mono_ms();
    return OK;
}

void replacer_opened(struct replacer *self)
{
    peer_lobby_free(TAKE(self->lobby));
    if (self->replacement.is_successor)
        metric_set(&replaced_at, (int64_t)wall_s());
}

/* ── While the member runs ──────────────────────────────────────────────────────────────────── */

void replacer_view_changed(struct replacer *self)
{
    replacement_finish(&self->replacement, self->config.fs, self->config.config->data_dir,
                       self->config.replica(self->config.ctx));
}

/* An operator who forces a cluster has given the others up, and wants this member's own data. */
static bool may_be_replaced(const struct config *config)
{
    return config_auto_repair(config) == AUTO_REPAIR_ALL && !config->force_new_cluster;
}

static err write_doubt(struct replacer *self, enum replacement_step step, struct bytes caller_urls)
{
    const struct replacer_config *config = &self->config;
    return replacement_doubt(&self->replacement, step, config->fs, config->config->data_dir,
                             replica_view_get(config->replica(config->ctx)), caller_urls);
}

/* Members have equal settings for TLS, so this member's own tell what the others will verify. */
static bool shows_certificate(const struct config *config)
{
    bool is_self_signed = config->peer_auto_tls && !config->peer_cert_file[0];
    return url_is_secure(&config->advertise_peer_urls.items[0]) && !is_self_signed &&
           (config->peer_client_cert_auth || config->peer_trusted_ca_file[0]);
}

/* The old files stay where they are. */
static bool lacks_space(const struct replacer_config *config, const struct replica_view *view)
{
    const char *data_dir = config->config->data_dir, *wal_dir = config->config->wal_dir;
    return repair_lacks_space(config->fs, data_dir, repair_disk_need(view) + FRESH_BYTES) ||
           (wal_dir[0] && repair_lacks_space(config->fs, wal_dir, FRESH_BYTES));
}

/* Why a stop now would only cost the cluster a member; NULL if it would not. */
static const char *obstacle_of(const struct replacer *self)
{
    const struct replacer_config *config = &self->config;
    const struct replica *replica = config->replica(config->ctx);
    if (repair_record_wait_s(config->fs, config->config->data_dir, wall_s()))
        return "this member has repaired itself less than an hour ago";
    if (replica_view_get(replica)->auth.enabled && !shows_certificate(config->config))
        return err_text(ERR_PEER_UNCERTIFIED);
    if (lacks_space(config, replica_view_get(replica)))
        return "its disk lacks the space for a new log and a second store";
    err e = replica_check_replaceable(replica);
    if (e.code)
        return replacement_refusal_text(e);
    if (!replica_may_stop_for_repair(replica, self->damaged_ms))
        return "too few of the others have reported intact files since the damage was found, or "
               "can store writes";
    return NULL;
}

static void damage_timer_fired(void *ctx)
{
    struct replacer *self = ctx;
    const char *obstacle = obstacle_of(self);
    err e = obstacle ? OK : write_doubt(self, REPLACEMENT_LOST, BYTES_NONE);
    if (err_is(e, ERR_MISMATCH))
        obstacle = "its data directory holds a restored member now; restart it to run that one";
    else if (e.code)
        obstacle = "member/" REPLACEMENT_MARK_NAME " cannot be written";
    if (obstacle) {
        if (should_log(self, obstacle))
            LOGW("this member cannot be replaced yet, and keeps serving",
                 LOG_STR("reason", obstacle), LOG_STR("cause", LOG_IS_DAMAGED),
                 LOG_PROBLEM("damaged"));
        io_loop_timer_lazy(self->config.loop, &self->damage_timer, 2 * PAUSE_MS);
        return;
    }
    CHRONICLE(CHRONICLE_REPAIR, LOG_WARN, "restarting to be replaced",
              LOG_STR("cause", LOG_IS_DAMAGED), LOG_PROBLEM("replaced"));
    self->config.restart(self->config.ctx);
}

void replacer_log_damaged(struct replacer *self)
{
    if (self->is_damaged || !may_be_replaced(self->config.config))
        return;
    self->is_damaged = true;
    self->damaged_ms = io_loop_now_ms(self->config.loop);
    io_loop_timer_after(self->config.loop, &self->damage_timer, 0);
}

err replacer_record(struct replacer *self, enum replica_verdict verdict, struct bytes caller_urls,
                    bool may_restart)
{
    bool is_lost = verdict == VERDICT_LOST_CLUSTER;
    err e = write_doubt(self, is_lost ? REPLACEMENT_LOST : REPLACEMENT_DOUBTED, caller_urls);
    if (e.code && !err_is(e, ERR_MISMATCH))
        LOGE("cannot record that this member has lost entries; do not start it again",
             LOG_STR("file", "member/" REPLACEMENT_MARK_NAME), LOG_ERR(e),
             LOG_PROBLEM("rolled-back"));
    if (e.code || !is_lost || !may_restart || !may_be_replaced(self->config.config))
        return e;
    LOGW("restarting to be replaced",
         LOG_STR("cause", "the write-ahead log has lost entries that this member acknowledged"),
         LOG_PROBLEM("replaced"));
    log_done();
    process_restart();
}

/* ── Life ───────────────────────────────────────────────────────────────────────────────────── */

void replacer_init(struct replacer *self, const struct replacer_config *config)
{
    *self = (struct replacer){.config = *config, .tried_ms = clock_mono_ms()};
    replacement_init(&self->replacement, seed_new());
    self->replacement.open_lobby = open_lobby;
    self->replacement.ctx = self;
    io_timer_init(&self->pause_timer, pause_ended, config->loop);
    io_timer_init(&self->damage_timer, damage_timer_fired, self);
    metric_register(&replaced_at);
}

void replacer_done(struct replacer *self)
{
    if (!self->config.loop)
        return;
    io_loop_timer_stop(self->config.loop, &self->damage_timer);
    peer_lobby_free(self->lobby);
    replacement_done(&self->replacement);
}
