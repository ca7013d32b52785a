/* A member's start: the server's own settings, boot and core over a simulated disk and network. */
#include "member_internal.h"

#include "base/bug.h"
#include "base/check.h"
#include "datadir/startup.h"
#include "flow/write.h"
#include "histories.h"
#include "losses.h"
#include "raft/borrowed.h"
#include "replica/tuning.h"
#include "server/assembly.h"
#include "upkeep.h"

static void storage_fatal(void *ctx, const char *what, const char *file, err e)
{
    struct node *self = ctx;
    if (!self->error_hit && !self->suspect && !disk_has_reported(self->disk))
        sim_fail(self->sim, "m%u ends itself: %s %s: %s, but no call was made to fail", self->at,
                 what, file ? file : "", err_text(e));
    sim_say(self->sim, "m%u ends itself: %s: %s", self->at, what, err_text(e));
    if (disk_has_reported(self->disk))
        self->sim->disk_ended_us = self->sim->now_us;
    member_leave(self, LEAVE_FATAL);
}

static void core_fatal(void *ctx, const char *what, const char *file, err e)
{
    struct node *self = ctx;
    if (!self->suspect)
        sim_fail(self->sim, "m%u cannot go on: %s: %s", self->at, what, err_text(e));
    if (self->sim->upkeep)
        upkeep_ends(self);
    sim_say(self->sim, "m%u cannot go on: %s: %s", self->at, what, err_text(e));
    member_leave(self, LEAVE_FATAL);
}

static uint64_t now_ns(void *ctx)
{
    const struct node *self = ctx;
    return (self->sim->now_us * self->clock_rate / 1000 + self->clock_offset_us) * 1000;
}

/* ---- boot -------------------------------------------------------------------------------------
 */

static void load_config(struct node *self, struct life *life)
{
    char cluster[JOIN_TEXT_MAX];
    member_initial_cluster(self, cluster);
    char *url = self->url;
    const char *args[] = {"--name",
                          self->name,
                          "--data-dir",
                          "/data",
                          "--initial-cluster",
                          cluster,
                          "--initial-cluster-state",
                          self->joins ? "existing" : "new",
                          "--initial-advertise-peer-urls",
                          url,
                          "--listen-peer-urls",
                          url,
                          "--join",
                          member_join_seed(self),
                          "--learner-role",
                          learner_role_name(self->role),
                          self->is_forced ? "--force-new-cluster=true"
                                          : "--force-new-cluster=false",
                          "--force-new-cluster-bump-amount=0", /* the oracle follows only entries */
                          self->sim->plan.replaces                          ? "--auto-repair=all"
                          : self->sim->upkeep || sim_swaps_disks(self->sim) ? "--auto-repair=store"
                                                                            : "--auto-repair=off",
                          self->flags.pre_vote ? "--pre-vote=true" : "--pre-vote=false"};
    char *argv[24];
    int argc = 0;
    for (size_t i = 0; i < sizeof(args) / sizeof(args[0]); i++)
        argv[argc++] = (char *)(uintptr_t)args[i];
    char *none[] = {NULL};
    const char *reason = "";
    if (config_load(&life->config, argc, argv, none, &reason) != CONFIG_GO ||
        !err_ok(life_settings_init(&life->settings, &life->config, &reason)))
        sim_fail(self->sim, "the settings are refused: %s", reason);
}

static void core_send(void *ctx, const struct raft_message *messages, size_t count)
{
    struct node *self = ctx;
    for (size_t i = 0; i < count; i++) {
        struct raft_message message = messages[i];
        if (self->flags.is_older && message.type != RAFT_MSG_PROP)
            raft_set_leader_clock_ms(&message, 0);
        learners_sent(self, &message);
        network_send(self, &message, 1);
    }
}

static void core_send_snapshot(void *ctx, const struct raft_message *message)
{
    streams_send(ctx, message);
}

/* The log names the received store now. A power cut seldom falls just here, so a copy suffers one.
 */
static void check_staged_is_durable(struct node *self)
{
    const struct boot *boot = &self->life->boot;
    struct disk *copy =
        disk_copy_after(self->disk, &(struct disk_hooks){0}, self->sim->now_us, true);
    bool is_there = false;
    if (storage_store_there(disk_fs(copy), boot->store_parent, wal_log_first_index(boot->log) - 1,
                            ".staged", &is_there)
            .code ||
        !is_there)
        sim_fail(self->sim, "m%u has recorded a store that a power cut would take", self->at);
    disk_free(copy);
}

/* A second copy would replace the recorded store. It seldom arrives just here, so one is offered.
 */
static void check_copy_is_refused(struct node *self)
{
    const struct life *life = self->life;
    const struct raft_snapshot snapshot = {.index = wal_log_first_index(life->boot.log) - 1};
    const struct raft_message message = {.type = RAFT_MSG_SNAP, .snapshot = &snapshot};
    if (snapshot_receiver_begin(life->in, &message, life->boot.origin,
                                replica_history(life->replica), NULL))
        sim_fail(self->sim, "m%u accepts a state while it installs one", self->at);
}

/* As the server's: the next life opens what was received. */
static void core_installed(void *ctx)
{
    struct node *self = ctx;
    if (self->state == MEMBER_UP && !self->sim->ended && !self->life->stopping) {
        check_staged_is_durable(self);
        check_copy_is_refused(self);
    }
    if (self->sim->upkeep)
        upkeep_installs(self);
    member_stop(self);
}

static void core_stopped(void *ctx)
{
    struct node *self = ctx;
    self->life->stopped = true;
}

static void core_probe_peers(void *ctx)
{
    network_probe(ctx);
}

static void core_ask_leader(void *ctx, const struct replica_lease_forward *asks, size_t count)
{
    for (size_t i = 0; i < count; i++)
        network_ask(ctx, &asks[i]);
}

static void core_ask_promotion(void *ctx, const struct replica_promote_forward *asks, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (asks[i].ask == PROMOTION_OWN)
            learners_asked(ctx);
        network_ask_promotion(ctx, &asks[i]);
    }
}

static void core_promoted(void *ctx, err outcome)
{
    struct node *self = ctx;
    sim_say(self->sim, "m%u has judged a promotion: %s", self->at, err_name(outcome));
}

static void core_member_replies(void *ctx, const struct replica_replies *replies)
{
    struct node *self = ctx;
    for (size_t i = 0; i < replies->count; i++) {
        const struct replica_reply *reply = &replies->items[i];
        size_t at = (size_t)(reply->token & TOKEN_REST);
        CHECK(at > 0 && at <= self->served_count);
        const struct served_ask *served = &self->served[at - 1];
        if (served->is_claim)
            losses_replied(self->sim, served->ask, reply->result.error);
        else
            network_answer(self, served, reply->result.error, &reply->lease);
    }
}

/* As the server's: whom messages may go to is what the newest view says then. */
static void core_members_changed(void *ctx)
{
    struct node *self = ctx;
    const struct membership *members = replica_view_get(self->life->replica)->members;
    self->peer_count = 0;
    for (size_t i = 0; i < members->count; i++) {
        CHECK(self->peer_count < sizeof(self->peers) / sizeof(self->peers[0]));
        self->peers[self->peer_count++] = members->members[i].id;
    }
}

static void core_view_changed(void *ctx)
{
    struct node *self = ctx;
    if (self->sim->upkeep)
        upkeep_look(self);
}

static void core_notice(void *ctx, enum core_notice kind, const struct revlog_fault *fault)
{
    struct node *self = ctx;
    if (kind == CORE_STORE_FAULT && !self->suspect)
        sim_fail(self->sim, "m%u: cleaning met bad bytes in %s at %llu, change %llu", self->at,
                 fault->file, (unsigned long long)fault->offset, (unsigned long long)fault->seq);
    sim_say(self->sim, "m%u notices %d", self->at, (int)kind);
}

static void raft_trace(void *ctx, enum raft_trace_level level, const char *line)
{
    struct node *self = ctx;
    sim_say(self->sim, "m%u raft %s", self->at, line);
}

/* Replaces the settings that the seed decides. Compaction, scrub and repair are off, except in the
 * runs of upkeep.c. */
static void plan_settings(const struct node *self, struct life_settings *settings)
{
    static const char *const urls[] = {"http://client"};
    const struct sim *sim = self->sim;
    struct replica_config *replica = &settings->replica;
    replica->client_urls = (struct text_list){urls, 1};
    replica->heartbeat_ms = sim->plan.heartbeat_ms;
    replica->election_ticks = sim->plan.election_ticks;
    replica->decline_without_leader = self->flags.declines;
    replica->fast_failover = self->flags.fast_failover;
    replica->snapshot_entries = self->flags.snapshot_entries;
    replica->kept_entries = self->flags.kept_entries;
    if (self->flags.counts_log_bytes)
        replica->kept_bytes_max = KEPT_PARTS * self->flags.log_segment_bytes;
    replica->release_log = sim->plan.release_log;
    replica->strict_reconfig = sim->plan.strict_reconfig;
    replica->log_cache_bytes_max = self->flags.log_cache_bytes;
    replica->apply_ops_max = self->flags.apply_ops_max;
    replica->message_bytes_max = self->flags.message_bytes;
    replica->compaction = (struct replica_compaction){0};
    replica->auto_repair = false;
    settings->scrub_interval_ms = 0;
    settings->warning_apply_ns = 0; /* it reads the real clock */
    if (sim->upkeep)
        upkeep_configure(self, settings);
}

/* The network has no queues. So each link just seems full for one second in three. */
static size_t unsent_bytes(void *ctx, uint64_t to, enum raft_message_type type)
{
    const struct node *self = ctx;
    return (self->sim->now_us / SECOND + to) % 3 == 0 ? FLOW_UNSENT_BYTES : 0;
}

static err make_replica(struct node *self, struct life *life)
{
    struct replica_config replica = life->settings.replica;
    replica.seed = prng_next(&self->sim->prng);
    replica.now_ms = member_ms(self);
    replica.front_count = 2; /* one for what members ask */
    replica.ids = &life->ids;
    replica.epoch = &life->epoch;
    replica.trace = self->sim->options.verbose ? raft_trace : NULL;
    replica.trace_ctx = self;
    replica.send_queues = (struct replica_send_queues){unsent_bytes, self};
    replica.apply_reader = cold_reader_init(&life->cold[COLD_APPLY], self);
    replica.sweep_reader = cold_reader_init(&life->cold[COLD_SWEEP], self);
    if (losses_wants_vote(self))
        replica.learner_role = LEARNER_PROMOTE;
    return assembly_make_replica(&life->boot, &replica, &life->replica);
}

static void attach_core(struct node *self, struct life *life)
{
    struct core_config core =
        assembly_core_config(&life->boot, &life->settings, disk_fs(self->disk), life->replica);
    life->fronts[0] = &life->front;
    core.fronts = life->fronts;
    core.front_count = 1;
    core.repair.wall_s = self->sim->upkeep ? upkeep_wall_s : NULL;
    core.repair.ctx = self;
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
    core.stopped = core_stopped;
    core.fatal = core_fatal;
    core.ctx = self;
    core_attach(life->core, &core, member_ms(self));
    core_members_changed(self);
}

bool member_lacks_store(const struct node *self)
{
    return self->state == MEMBER_UP && self->life->boot.start.lacks_store;
}

err member_assemble(struct node *self, struct life *life, const char **ret_reason)
{
    struct sim *sim = self->sim;
    bool reopens = self->reopens;
    self->reopens = false;
    if (!reopens)
        self->is_forced = self->has_force_flag;
    load_config(self, life);
    plan_settings(self, &life->settings);
    epoch_init(&life->epoch);
    life->slot = epoch_register(&life->epoch);
    life->core = core_new(NULL);
    mailbox_init(&life->front.replies, NULL, NULL);
    mailbox_init(&life->front.batches, NULL, NULL);
    mailbox_init(&life->front.blobs, NULL, NULL);
    const struct join_wire join = {.ask = member_join_ask, .ctx = self};
    struct boot_config boot = {.settings = life->settings.store,
                               .fs = disk_fs(self->disk),
                               .epoch = &life->epoch,
                               .log_completions = core_log_completions(life->core),
                               .store_completions = core_store_completions(life->core),
                               .seed = prng_next(&sim->prng),
                               .fatal = storage_fatal,
                               .fatal_ctx = self,
                               .log_segment_bytes = self->flags.log_segment_bytes,
                               .store_segment_bytes = self->flags.store_segment_bytes,
                               .checkpoint_bytes = self->flags.checkpoint_bytes,
                               .tail.keep_bytes = self->flags.tail_bytes,
                               .tail.max_bytes = self->flags.tail_max_bytes,
                               .tail.mass_keys = self->flags.mass_keys,
                               .now_ns = now_ns,
                               .now_ctx = self};
    struct startup_config startup = {
        .config = &life->config, .boot = boot, .may_ask = self->joins, .join_wire = &join};
    startup.now_s = upkeep_now_s(sim);
    err e = reopens && !BUG(forces_again) ? boot_reopen(&life->boot, &boot, ret_reason)
            : sim->histories              ? histories_open(self, &startup, ret_reason)
            : sim->losses                 ? losses_open(self, &startup, ret_reason)
                                          : startup_open(&life->boot, &startup, ret_reason);
    if (sim->upkeep)
        upkeep_opened(self, e, *ret_reason);
    TRY(e);
    if (self->id && self->id != life->boot.member_id)
        sim_fail(sim, "m%u takes itself for another", self->at);
    self->id = life->boot.member_id;
    request_ids_init(&life->ids, self->id, UINT64_C(1700000000000) + sim->now_us / MS);
    *ret_reason = "log and store contradict each other";
    TRY(make_replica(self, life));
    life->pins = mvcc_store_pins(life->boot.store.mvcc);
    attach_core(self, life);
    streams_open(self, &boot);
    return OK;
}
