#include "replica/replica.h"

#include "base/bug.h"

#include "replica/replica_internal.h"

#include <stdlib.h>

/* --- life -------------------------------------------------------------------------------- */

static void trace_line(void *ctx, enum raft_trace_level level, const char *text)
{
    struct replica *self = ctx;
    if (level != RAFT_TRACE_DEBUG)
        self->settings.trace(self->settings.trace_ctx, level, text);
}

static err log_start(struct replica *self, const struct replica_config *config)
{
    const struct replica_start *from = &config->start;
    const struct log_cache_start start = {.hard_state = from->hard_state,
                                          .conf = from->conf,
                                          .snapshot_index = from->snapshot_index,
                                          .snapshot_term = from->snapshot_term,
                                          .last_index = from->last_index,
                                          .entries = from->entries,
                                          .entry_count = from->entry_count};
    size_t bytes = config->log_cache_bytes_max ? config->log_cache_bytes_max : LOG_CACHE_BYTES;
    return log_cache_init(&self->log, &config->log, &start, bytes);
}

static void check_start(struct replica *self, const struct replica_config *config)
{
    self->tracker = (struct tracker){.raft = self->raft,
                                     .now_ms = &self->now_ms,
                                     .member_id = config->member_id,
                                     .heartbeat_ms = config->heartbeat_ms,
                                     .election_ticks = config->election_ticks,
                                     .pre_vote = config->pre_vote,
                                     .fast_failover = config->fast_failover,
                                     .no_disk_failover = config->no_disk_failover,
                                     .trace = config->trace,
                                     .trace_ctx = config->trace_ctx};
    bool is_founder = config->start.began_empty && !config->start.history.is_forced;
    campaign_init(&self->campaign, &self->tracker, is_founder ? config->founder_wait_ms : 0);
    links_init(&self->links, &self->tracker, &self->campaign);
}

static err raft_start(struct replica *self, const struct replica_config *config)
{
    const struct raft_config raft = {
        .id = config->member_id,
        .election_ticks = config->election_ticks,
        .heartbeat_ticks = 1,
        .applied = config->start.applied_index,
        .max_size_per_msg =
            config->message_bytes_max ? config->message_bytes_max : MESSAGE_BYTES_MAX,
        .max_inflight_msgs = INFLIGHT_MESSAGES_MAX,
        .max_inflight_bytes = INFLIGHT_BYTES_MAX,
        .read_mode = RAFT_READ_SAFE,
        .check_quorum = true,
        .pre_vote = config->pre_vote,
        .async_storage_writes = true,
        .group_appends = true,
        .idle_acks_wait = true,
        .light_probes = true,
        .commit_in_votes = !BUG(votes_without_commit),
        .term_in_reads = true,
        .reads_ask_voters = !BUG(learner_confirms_reads),
        /* etcd's releases apply some entries by other rules than ours. A member that has etcd's
         * own store and merely lags keeps that store, and with it its way back to etcd. */
        .inherited_index = config->release_log ? config->start.base_index : 0,
        .prefers_snapshot = config->start.base_index == 0,
        .seed = config->seed,
        .trace = config->trace ? trace_line : NULL,
        .trace_ctx = self,
    };
    self->log.snapshot = snapshots_offer;
    self->log.snapshot_ctx = self;
    struct raft_storage storage = log_cache_storage(&self->log);
    return raft_new(&raft, &storage, &self->raft);
}

static void take_config(struct replica *self, const struct replica_config *config)
{
    self->member_id = config->member_id;
    self->settings.cluster_id = config->cluster_id;
    arena_init(&self->settings.arena, 1024);
    self->settings.name =
        arena_copy_str(&self->settings.arena, bytes_str(config->name ? config->name : ""));
    const char **urls = ARENA_ARRAY(&self->settings.arena, const char *, config->client_urls.count);
    for (size_t i = 0; i < config->client_urls.count; i++)
        urls[i] = arena_copy_str(&self->settings.arena, bytes_str(config->client_urls.items[i]));
    self->settings.client_urls = (struct text_list){urls, config->client_urls.count};
    if (config->boot)
        self->settings.boot = membership_versioned(config->boot, config->boot->version);
    self->settings.version_max =
        config->version_max.major ? config->version_max : config->server_version;
    self->settings.heartbeat_ms = config->heartbeat_ms;
    self->settings.election_ticks = config->election_ticks;
    self->settings.apply_ops_max = config->apply_ops_max ? config->apply_ops_max : 512;
    self->settings.sweep_rows = SWEEP_ROWS;
    self->settings.revoke_has_priority = config->revoke_has_priority;
    self->settings.backlog_max = config->backlog_max ? config->backlog_max : 5000;
    self->settings.front_count = config->front_count;
    self->settings.flush_bytes = config->flush_bytes ? config->flush_bytes : (size_t)1 << 20;
    self->settings.flush_ms = config->flush_ms ? config->flush_ms : 100;
    self->settings.snapshot_entries =
        config->snapshot_entries ? config->snapshot_entries : SNAPSHOT_ENTRIES;
    self->settings.kept_entries = config->kept_entries ? config->kept_entries : KEPT_ENTRIES;
    self->settings.release_log = config->release_log;
    self->settings.strict_reconfig = config->strict_reconfig;
    self->settings.learners = (struct learner_report){.role = config->learner_role,
                                                      .has_limit = true,
                                                      .limit = state_learners_max(config->state)};
    self->settings.decline_without_leader = config->decline_without_leader;
    self->settings.auto_repair = config->auto_repair;
    self->settings.kept_bytes_max =
        config->kept_bytes_max ? config->kept_bytes_max : KEPT_BYTES_MAX;
    self->settings.lease_checkpoints = config->lease_checkpoints;
    self->settings.renewals_await_apply = config->renewals_await_apply;
    self->settings.compaction = config->compaction;
    self->settings.send_queues = config->send_queues;
    self->settings.clock_ns = config->clock_ns;
    self->settings.apply_reader = config->apply_reader;
    self->settings.sweep_reader = config->sweep_reader;
    self->ids = config->ids;
    self->epoch = config->epoch;
    self->settings.trace = config->trace;
    self->settings.trace_ctx = config->trace_ctx;
    self->tail = config->tail;
    self->state = config->state;
}

static void take_start(struct replica *self, const struct replica_config *config)
{
    const struct replica_start *start = &config->start;
    struct mvcc_store *store = state_store(config->state);
    self->now_ms = self->start_ms = config->now_ms;
    self->next_tick_ms = config->now_ms + config->heartbeat_ms;
    self->leaderless_since_ms = config->now_ms ? config->now_ms : 1;
    self->applied_index = self->published.index = start->applied_index;
    self->applied_term = self->published.term = start->applied_term;
    if (start->lacks_store)
        renewal_begin_halted(self);
    self->applying.skip_until = start->skip_until;
    self->applying.rebuild_until =
        start->applied_index ? start->recorded_index : start->hard_state.commit;
    self->appends.snapshot_recorded = start->recorded_index;
    self->appends.released = start->snapshot_index;
    self->flush.next = (struct replica_flush){
        .seq = mvcc_store_seq(store),
        .open_seq = mvcc_store_seq(store),
        .index = start->applied_index,
        .term = start->applied_term,
        .revision = mvcc_store_revision(store),
        .compact_revision = mvcc_store_compact_revision(store),
        .conf = start->conf,
    };
    self->flush.asked = self->flush.next;
    self->flush.written_seq = self->flush.synced_seq = self->flush.asked.seq;
    /* An opened store is durable. Without this, an interrupted compaction would wait for a write.
     */
    mvcc_store_synced(state_store(self->state), self->flush.synced_seq);
    self->flush.written_index = self->flush.synced_index = start->applied_index;
    self->flush.synced =
        (struct frame_note){start->applied_index, start->applied_term, start->conf};
    self->is_removed = membership_was_removed(state_members(config->state), config->member_id);
    replica_store_resized(self, &start->space);
}

err replica_new(const struct replica_config *config, struct replica **ret_replica)
{
    CHECK(config->heartbeat_ms > 0 && config->election_ticks > 1);
    CHECK(config->front_count > 0 && config->front_count <= 1u << TOKEN_FRONT_BITS);
    struct replica *self = calloc(1, sizeof(*self));
    CHECK(self);
    list_init(&self->promotions.waiting);
    leases_init(self);
    lease_asks_init(self);
    self->appends.end = &self->appends.first;
    self->barriers.groups_end = &self->barriers.groups;
    self->appends.next_batch = 1;
    take_config(self, config);
    take_start(self, config);
    proposals_init(self);
    compactor_init(self);
    self->published.open_replies =
        calloc(self->settings.front_count, sizeof(struct replica_replies *));
    CHECK(self->published.open_replies);
    err e = log_start(self, config);
    if (err_ok(e))
        e = raft_start(self, config);
    if (!err_ok(e)) {
        self->state = NULL;
        replica_free(self);
        return e;
    }
    check_start(self, config);
    own_history_init(self, config);
    auth_peers_init(self, config);
    disk_recall_alarms(self);
    if (!config->start.began_empty && config->start.hard_state.term == HISTORY_FIRST_TERM)
        relief_note_restore(self);
    if (config->start.is_rolled_back && !BUG(rollback_forgotten))
        rollback_resume(self);
    state_watch_leases(self->state, leases_on_removed, self);
    self->published.stale = true;
    publish_view(self);
    *ret_replica = self;
    return OK;
}

void replica_free(struct replica *self)
{
    if (!self)
        return;
    proposals_free(self);
    forwarded_free(self);
    barriers_free(self);
    lease_asks_free(self);
    leases_free(self);
    members_free(self);
    compactor_free(self);
    appends_free(self);
    snapshots_free(self);
    applying_free(self);
    if (self->state)
        publish_free(self);
    else
        free(self->published.open_replies);
    raft_free(self->raft);
    log_cache_done(&self->log);
    state_free(self->state);
    membership_free(self->settings.boot);
    arena_done(&self->settings.arena);
    free(self);
}

void replica_set_slices(struct replica *self, unsigned apply_ops_max, unsigned sweep_rows)
{
    self->settings.apply_ops_max = apply_ops_max;
    self->settings.sweep_rows = sweep_rows;
}

bool replica_drop_caches(struct replica *self)
{
    publish_free_spares(self);
    log_cache_evict(&self->log, self->log.last, 0);
    return tail_evict(self->tail, RECLAIM_MAX);
}

/* --- events ------------------------------------------------------------------------------ */

static bool has_joint_change(const struct raft_message *message)
{
    for (size_t i = 0; i < message->entry_count; i++) {
        if (message->entries[i].type == RAFT_ENTRY_CONF_CHANGE_V2)
            return true;
    }
    return false;
}

static void step(struct replica *self, const struct raft_message *message)
{
    /* The log has too much to write. The leader will send these entries again. Even the answer to
     * an empty append would wait for the log, and one comes for each round of reads. */
    if (message->type == RAFT_MSG_APP && appends_are_many(self))
        return;
    if (snapshots_ignore(self, message))
        return;
    if (message->type == RAFT_MSG_SNAP || links_refuse(&self->links, message) ||
        campaign_passes_over(&self->campaign, message) ||
        (message->type == RAFT_MSG_PROP && has_joint_change(message)))
        return;
    if (message->type == RAFT_MSG_PROP) {
        forwarded_take(self, message);
        return;
    }
    if (err_ok(raft_step(self->raft, message))) { /* refused: as if it had been lost */
        appends_heard(self, message);
        forwarded_heard(self, message);
        decline_heard(self, message);
        disk_health_heard(self, message);
        tracker_heard(&self->tracker, message);
        campaign_heard(&self->campaign, message);
        links_heard(&self->links, message);
    }
}

enum replica_verdict replica_step(struct replica *self, const struct raft_message *message,
                                  uint64_t now_ms)
{
    self->now_ms = now_ms;
    enum replica_verdict verdict = own_history_check(self, message);
    if (verdict == VERDICT_NONE && !disk_drops(self, message))
        step(self, message);
    return verdict;
}

void replica_task_done(struct replica *self, uint64_t token, err error)
{
    publish_error(self, token, REPLY_TASK, error);
}

void replica_log_done(struct replica *self, uint64_t batch, uint64_t now_ms)
{
    self->now_ms = now_ms;
    CHECK(batch < self->appends.next_batch);
    log_pace_answered(&self->tracker.log, disk_oldest_append_ms(self), election_ms(self), now_ms);
    appends_done(self, batch);
}

void replica_log_full(struct replica *self, bool full, uint64_t now_ms)
{
    self->now_ms = now_ms;
    self->disk.log_full = full;
}

/* --- the pass ---------------------------------------------------------------------------- */

static void pass_begin(struct replica *self, uint64_t now_ms)
{
    self->now_ms = now_ms;
    bool stopped = self->effects.stopped;
    self->effects = (struct replica_effects){.stopped = stopped};
    self->appends.out_count = 0;
    self->promotions.outcome_count = self->promotions.forward_count = 0;
    self->proposals.has_new_space = false;
    self->applying.empty_applied = false;
    self->applying.conf_applied = false;
}

/* Frees the effects that the last pass lent out, and keeps those that were added since. */
static void pass_free_spent(struct replica *self)
{
    snapshots_free_spent(self);
    for (size_t i = 0; i < self->sends.spent_given; i++)
        raft_message_free(self->sends.spent[i]);
    self->sends.spent_count -= self->sends.spent_given;
    if (self->sends.spent_count)
        memmove(self->sends.spent, self->sends.spent + self->sends.spent_given,
                self->sends.spent_count * sizeof(struct raft_message *));
    self->sends.count -= self->sends.given;
    if (self->sends.count)
        memmove(self->sends.items, self->sends.items + self->sends.given,
                self->sends.count * sizeof(self->sends.items[0]));
    self->sends.spent_given = self->sends.given = 0;
    self->lease_asks.forward_count -= self->lease_asks.forward_given;
    if (self->lease_asks.forward_count)
        memmove(self->lease_asks.forwards,
                self->lease_asks.forwards + self->lease_asks.forward_given,
                self->lease_asks.forward_count * sizeof(self->lease_asks.forwards[0]));
    self->lease_asks.forward_given = 0;
}

/* A heartbeat that is overdue by more than an interval counts as late, once for each peer. */
static void note_late_heartbeat(struct replica *self, uint64_t due_ms)
{
    const struct raft_conf_state *conf = raft_conf(self->raft);
    if (self->leading && self->led_at_tick && self->now_ms - due_ms > self->settings.heartbeat_ms)
        self->heartbeats_late += conf->voters.count + conf->learners.count - 1; /* not itself */
    self->led_at_tick = self->leading;
}

static void pass_tick(struct replica *self)
{
    uint64_t due_ms = self->next_tick_ms;
    if (self->now_ms < due_ms)
        return;
    note_late_heartbeat(self, due_ms);
    self->next_tick_ms = self->now_ms + self->settings.heartbeat_ms; /* missed ones are dropped */
    self->tick_count++;
    /* As in etcd, an election does not time out while this member syncs its part in it. */
    if (raft_leader(self->raft) != RAFT_NONE || !self->appends.first)
        raft_tick(self->raft);
    disk_health_tick(self);
    self->tracker.troubles = troubles_own(self);
    tracker_tick(&self->tracker);
    handover_tick(self);
    campaign_tick(&self->campaign);
    self->effects.probe_peers |= links_tick(&self->links);
    cluster_tick(self);
    rollback_tick(self);
    own_history_tick(self);
    compactor_tick(self);
    auth_peers_update(self);
    leases_tick(self);
    learners_tick(self);
    renewal_tick(self);
    self->published.stale |= state_sweep_tokens(self->state, self->now_ms);
    decline_tick(self);
    forwarded_tick(self);
    proposals_expire(self);
    barriers_expire(self);
}

static void pass_leadership(struct replica *self, const struct raft_soft_state *soft)
{
    bool changed = soft->leader != self->leader;
    self->leading = soft->role == RAFT_LEADER;
    if (!changed)
        return;
    self->leader = soft->leader;
    if (self->leader == RAFT_NONE) {
        self->leader_since_ms = 0;
        self->leaderless_since_ms = self->now_ms ? self->now_ms : 1;
        return;
    }
    /* A usual election is over sooner. This member may have been cut off. */
    if (self->leaderless_since_ms && self->now_ms > self->leaderless_since_ms + election_ms(self))
        replica_fell_behind(self);
    self->leader_since_ms = self->now_ms ? self->now_ms : 1;
    self->leaderless_since_ms = 0;
    tracker_note_leader(&self->tracker);
    self->leader_changes++;
    lease_asks_leader_changed(self);
    self->cluster.publish_retry_ms = 0;
    self->cluster.version_check_ms = 0;
    barriers_leader_changed(self);
}

/* The commit of a membership change is synced at once. A removed member stops soon, and if it was
 * one of two, the survivor could not elect itself after forgetting the commit in a crash. An
 * earlier ready may already have carried that commit index, but without a sync. */
static bool commits_change(const struct raft_ready *ready)
{
    if (BUG(change_commit_unsynced))
        return false;
    for (size_t i = 0; i < ready->committed_count; i++)
        if (ready->committed[i].type != RAFT_ENTRY_NORMAL)
            return true;
    return false;
}

static void pass_ready(struct replica *self)
{
    struct raft_ready ready;
    if (!raft_has_ready(self->raft))
        return;
    err e = raft_ready_take(self->raft, &ready);
    if (err_is(e, ERR_AGAIN))
        return;
    if (!err_ok(e)) {
        self->failure = e;
        return;
    }
    if (ready.has_soft_state)
        pass_leadership(self, &ready.soft_state);
    bool has_change = commits_change(&ready), sync = has_change;
    for (size_t i = 0; i < ready.message_count; i++) {
        const struct raft_message *m = &ready.messages[i];
        if (m->type == RAFT_MSG_STORAGE_APPEND) {
            proposals_appended(self, m->entries, m->entry_count);
            lease_asks_appended(self, m->entries, m->entry_count);
            appends_issue(self, m, ready.must_sync || sync);
            sync = false;
        } else if (m->type == RAFT_MSG_SNAP)
            snapshots_take(self, m);
        else if (m->type != RAFT_MSG_STORAGE_APPLY)
            appends_send(self, m);
    }
    if (sync)
        appends_sync_state(self);
    if (has_change)
        self->appends.after_change_batch = self->appends.next_batch;
    applying_queue(self, ready.committed, ready.committed_count);
    for (size_t i = 0; i < ready.read_state_count; i++)
        barriers_confirmed(self, ready.read_states[i].context, ready.read_states[i].index);
}

/* An applied entry is read again only for a follower that lacks it. Each member keeps a few, so
 * that as a new leader it can commit without opening a file. */
static void pass_evict_entries(struct replica *self)
{
    uint64_t held = self->leading ? raft_match_min(self->raft) : UINT64_MAX;
    log_cache_evict(&self->log, held < self->applied_index ? held : self->applied_index,
                    self->log.bytes_max / LOG_CACHE_KEPT_PARTS);
}

static uint64_t pass_deadline(const struct replica *self)
{
    uint64_t deadline = self->next_tick_ms;
    /* While one flush is under way the next waits for its end, which is an event. */
    if (self->flush.dirty_since_ms && (!self->flush.pending || BUG(core_spins_in_flush)) &&
        self->flush.dirty_since_ms + self->settings.flush_ms < deadline)
        deadline = self->flush.dirty_since_ms + self->settings.flush_ms;
    uint64_t sweep = applying_deadline_ms(self);
    if (sweep < deadline)
        deadline = sweep;
    uint64_t leases = leases_deadline_ms(self);
    if (leases < deadline)
        deadline = leases;
    uint64_t asks = lease_asks_deadline_ms(self);
    if (asks < deadline)
        deadline = asks;
    uint64_t campaign = campaign_deadline_ms(&self->campaign);
    if (campaign < deadline)
        deadline = campaign;
    uint64_t round = barriers_deadline_ms(self);
    if (round < deadline)
        deadline = round;
    uint64_t stop = stop_deadline_ms(self);
    if (stop < deadline)
        deadline = stop;
    return deadline > self->now_ms ? deadline : self->now_ms;
}

static void pass_end(struct replica *self, bool more)
{
    struct replica_effects *e = &self->effects;
    e->appends = self->appends.out;
    e->append_count = self->appends.out_count;
    e->sends = self->sends.items;
    e->send_count = self->sends.given = self->sends.count;
    self->sends.spent_given = self->sends.spent_count;
    snapshots_hand_out(self);
    e->installed = self->snapshots.install == INSTALL_RECORDED;
    e->lease_forwards = self->lease_asks.forwards;
    e->lease_forward_count = self->lease_asks.forward_given = self->lease_asks.forward_count;
    e->promoted = self->promotions.outcomes;
    e->promoted_count = self->promotions.outcome_count;
    e->promote_forwards = self->promotions.forwards;
    e->promote_forward_count = self->promotions.forward_count;
    e->failure = self->failure;
    e->floor_seq = mvcc_store_marked_seq(state_store(self->state));
    e->bucket_floor_seq = mvcc_store_bucket_marked_seq(state_store(self->state));
    /* The change that others waited for is done. */
    bool next_change = self->applying.conf_applied &&
                       (self->forwarded.held_count || !list_empty(&self->proposals.unsent_changes));
    e->more = err_ok(self->failure) && (more || next_change || raft_has_ready(self->raft));
    e->deadline_ms = pass_deadline(self);
}

const struct replica_effects *replica_pass(struct replica *self, uint64_t now_ms)
{
    pass_begin(self, now_ms);
    pass_free_spent(self);
    snapshots_record_covered(self);
    pass_tick(self);
    relief_run(self);
    slow_readers_run(self);
    members_run(self);
    campaign_run(&self->campaign, self->applied_index >= self->log.hard_state.commit);
    decline_run(self);
    barriers_start_round(self);
    forwarded_release(self);
    proposals_send(self);
    if (err_ok(self->failure))
        pass_ready(self);
    applying_sweep(self); /* first, so that it cannot drop what this pass's results refer to */
    bool more = applying_run(self);
    more |= proposals_requeue_lost(self);
    if (self->applying.empty_applied || self->barriers.leader_is_new)
        barriers_start_round(self);
    appends_note_frame(self);
    disk_health_run(self);
    publish_view(self);
    barriers_release(self);
    cluster_hasten_readiness(self);
    handover_run(self);
    stop_run(self);
    more |= leases_run(self);
    lease_asks_run(self);
    publish_hand_out(self);
    publish_flush(self);
    pass_evict_entries(self);
    tail_shed(self->tail);
    (void)epoch_reclaim(self->epoch, RECLAIM_MAX);
    pass_end(self, more || self->proposals.has_new_space);
    return &self->effects;
}

/* --- looking in -------------------------------------------------------------------------- */

bool replica_is_swept(const struct replica *self)
{
    return mvcc_store_is_swept(state_store(self->state));
}

void replica_status_get(const struct replica *self, struct replica_status *ret_status)
{
    *ret_status = (struct replica_status){
        .leader_id = self->leader,
        .term = raft_term(self->raft),
        .commit_index = raft_commit(self->raft),
        .applied_index = self->applied_index,
        .last_index = raft_last_index(self->raft),
        .recorded_index = self->appends.snapshot_recorded,
        .is_leader = self->leading,
        .proposals_pending = self->proposals.pending_count,
        .proposals_failed = self->proposals.failed_count,
        .leader_changes = self->leader_changes,
        .reads_failed = self->barriers.reads_failed,
        .reads_slow = self->barriers.reads_slow,
        .heartbeats_late = self->heartbeats_late,
        .appends_in_flight = self->appends.count,
        .oldest_append_ms = self->appends.first ? self->appends.first->issued_ms : 0,
        .conf = raft_conf(self->raft),
    };
}

bool replica_progress_get(const struct replica *self, uint64_t id, uint64_t *ret_match)
{
    return raft_peer_match(self->raft, id, ret_match);
}
