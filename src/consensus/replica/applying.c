/* Applies committed, locally durable entries in order. A budget of operations ends the pass; an
 * entry that needs more continues in the next pass. */
#include "base/bug.h"
#include "base/metrics.h"
#include "base/units.h"
#include "replica/replica_internal.h"
#include "state/op_metrics.h"
#include "state/plain_password.h"

#include <stdlib.h>

/* etcd's histograms here count milliseconds. */
static struct metric compaction_ms = {
    .name = "etcd_debugging_mvcc_db_compaction_total_duration_milliseconds",
    .help = "Duration of a compaction, until all removed versions were marked.",
    .kind = METRIC_HISTOGRAM,
    .bucket_start = 100,
    .bucket_factor = 2,
    .bucket_count = 14};
static struct metric compaction_entry_ms = {
    .name = "etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
    .help = "How long applying a compaction paused consensus.",
    .kind = METRIC_HISTOGRAM,
    .bucket_start = 0.5,
    .bucket_factor = 2,
    .bucket_count = 14};
static struct metric sweep_ms = {
    .name = "etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds",
    .help = "How long each background step of a compaction paused consensus.",
    .kind = METRIC_HISTOGRAM,
    .bucket_start = 1,
    .bucket_factor = 2,
    .bucket_count = 13};

void applying_register_metrics(void)
{
    metric_register(&compaction_ms);
    metric_register(&compaction_entry_ms);
    metric_register(&sweep_ms);
}

static void observe_ms(struct metric *metric, uint64_t took_ns)
{
    metric_observe(metric, (double)took_ns / NS_PER_MS);
}

static uint64_t clock_now_ns(const struct replica *self)
{
    return self->settings.clock_ns ? self->settings.clock_ns() : 0;
}

/* The time since the last call, which is charged to the current entry. */
static uint64_t entry_time_ns(struct replica *self)
{
    uint64_t now_ns = clock_now_ns(self);
    uint64_t took_ns = now_ns - self->applying.clock_seen_ns;
    self->applying.clock_seen_ns = now_ns;
    return took_ns;
}

void applying_queue(struct replica *self, const struct raft_entry *entries, size_t count)
{
    if (self->applying.committed_at == self->applying.committed_count)
        self->applying.committed_at = self->applying.committed_count = 0;
    for (size_t i = 0; i < count; i++) {
        if (self->applying.committed_count == self->applying.committed_cap &&
            self->applying.committed_at > 0) {
            size_t left = self->applying.committed_count - self->applying.committed_at;
            memmove(self->applying.committed,
                    self->applying.committed + self->applying.committed_at,
                    left * sizeof(self->applying.committed[0]));
            self->applying.committed_at = 0;
            self->applying.committed_count = left;
        }
        self->applying.committed =
            array_grow(self->applying.committed, self->applying.committed_count,
                       &self->applying.committed_cap, sizeof(self->applying.committed[0]));
        self->applying.committed[self->applying.committed_count++] = entries[i];
    }
    raft_entries_ref(entries, count);
}

void applying_free(struct replica *self)
{
    raft_entries_unref(self->applying.committed + self->applying.committed_at,
                       self->applying.committed_count - self->applying.committed_at);
    free(self->applying.committed);
}

/* --- conf changes ------------------------------------------------------------------------ */

/* The only voter is never removed, because nothing could be committed afterwards. Only a proposer
 * that skips the checks asks for that. */
static bool is_only_voter(const struct replica *self, uint64_t id)
{
    const struct raft_conf_state *conf = raft_conf(self->raft);
    return conf->voters.count == 1 && conf->voters_outgoing.count == 0 && conf->voters.ids[0] == id;
}

static err conf_change_apply(struct replica *self, const struct raft_conf_change *change)
{
    static const enum state_conf_type types[] = {
        [RAFT_ADD_NODE] = STATE_CONF_ADD,
        [RAFT_REMOVE_NODE] = STATE_CONF_REMOVE,
        [RAFT_UPDATE_NODE] = STATE_CONF_UPDATE,
        [RAFT_ADD_LEARNER] = STATE_CONF_ADD_LEARNER,
    };
    const struct raft_conf_single *single = &change->changes[0];
    enum state_conf_type type = types[single->type];
    if (type == STATE_CONF_REMOVE && is_only_voter(self, single->node_id))
        return ERR_MEMBER_NOT_ENOUGH_STARTED;
    TRY(state_apply_conf_change(self->state, type, single->node_id, change->context));
    struct raft_conf_state conf;
    err e = raft_apply_conf_change(self->raft, change, &conf);
    if (!err_ok(e)) { /* the state's membership and raft's have diverged */
        self->failure = ERR_CORRUPT;
        return e;
    }
    if (!BUG(change_unflushed))
        self->flush.next.conf = conf;
    if (type == STATE_CONF_REMOVE)
        peer_health_forget(self, single->node_id);
    /* Proposals sent to a removed leader would be lost. Make them wait for the next leader. */
    if (type == STATE_CONF_REMOVE && single->node_id == raft_leader(self->raft) && !self->leading)
        raft_forget_leader(self->raft);
    if (type == STATE_CONF_REMOVE && single->node_id == self->member_id)
        self->is_removed = true;
    return OK;
}

/* Applies a ConfChange of one member. etcd never logs the joint form, so it is ignored. */
static void conf_entry_apply(struct replica *self, const struct raft_entry *entry)
{
    CHECK(!self->applying.entry_begun);
    struct raft_conf_change change;
    self->applying.conf_applied = true;
    err e = raft_conf_change_decode(entry->type, entry->data, &change);
    if (!err_ok(e) || entry->type != RAFT_ENTRY_CONF_CHANGE || change.count != 1)
        return;
    struct state_result result = {.error = conf_change_apply(self, &change)};
    result.op.kind = STATE_MEMBERS;
    struct pending *pending = proposals_take(self, change.id);
    if (pending)
        proposals_answer(self, pending, &result);
}

/* --- entries ----------------------------------------------------------------------------- */

/* Between two entries: the next frame closes all changes so far. */
static void close_changes(struct replica *self)
{
    uint64_t seq = mvcc_store_seq(state_store(self->state));
    if (!self->flush.dirty_since_ms)
        self->flush.dirty_since_ms = self->now_ms ? self->now_ms : 1;
    self->flush.next.seq = BUG(frame_index_ahead) ? self->flush.next.open_seq : seq;
    self->flush.next.open_seq = seq;
}

/* A frame will close this entry, so it must be whole. It has made one revision at most. */
static void check_finished(const struct replica *self, const struct raft_entry *entry)
{
    const struct replica_flush *before = &self->flush.next;
    const struct mvcc_store *store = state_store(self->state);
    CHECK(!state_is_busy(self->state) && entry->index > before->index);
    CHECK(mvcc_store_seq(store) >= before->open_seq);
    CHECK(mvcc_store_revision(store) >= before->revision);
    CHECK(mvcc_store_compact_revision(store) >= before->compact_revision);
    DCHECK(mvcc_store_revision(store) - before->revision <= 1);
}

static void entry_finish(struct replica *self, const struct raft_entry *entry)
{
    struct mvcc_store *store = state_store(self->state);
    check_finished(self, entry);
    self->applied_index = entry->index;
    self->applied_term = entry->term;
    own_history_applied(self, entry);
    rollback_applied(self, entry);
    self->published.stale = true;
    close_changes(self);
    self->flush.next.index = entry->index - BUG(frame_index_behind);
    self->flush.next.term = entry->term;
    self->flush.next.revision = mvcc_store_revision(store);
    self->flush.next.compact_revision = mvcc_store_compact_revision(store);
    if (self->applying.entry_begun && self->applying.entry_passes) {
        self->effects.long_entry_index = entry->index;
        self->effects.long_entry_begin_ms = self->applying.entry_begin_ms;
    }
    raft_entries_unref(entry, 1);
    self->applying.committed_at++;
    self->applying.entry_begun = false;
}

static void note_took(struct replica *self, const struct state_result *result)
{
    if (!self->settings.clock_ns)
        return;
    uint64_t took_ns = self->applying.entry_took_ns + entry_time_ns(self);
    state_metrics_applied(self->state, took_ns);
    if (result->op.kind == STATE_COMPACTION && err_ok(result->error))
        observe_ms(&compaction_entry_ms, took_ns);
}

static void normal_entry_finish(struct replica *self, const struct raft_entry *entry)
{
    const struct state_result *result = state_result_of(self->state);
    /* Rule 2 of state.h. */
    DCHECK(err_ok(result->error) ||
           mvcc_store_revision(state_store(self->state)) == self->flush.next.revision);
    note_took(self, result);
    if (result->op.kind == STATE_COMPACTION && err_ok(result->error)) {
        self->sweep.more = true;
        if (!self->sweep.compaction_begin_ms)
            self->sweep.compaction_begin_ms = self->now_ms ? self->now_ms : 1;
    }
    if (result->op.kind == STATE_ALARM) {
        disk_alarm_applied(self, self->applying.entry_id);
        relief_note_alarm(self, entry->data);
    }
    if (result->op.kind == STATE_MEMBERS)
        own_history_read_id(self, entry);
    leases_applied(self, result);
    lease_asks_applied(self, entry);
    if (entry->data.len == 0)
        self->applying.empty_applied = true;
    if (self->applying.entry_id) {
        struct pending *pending = proposals_take(self, self->applying.entry_id);
        flow_window_count(&self->proposals.flow.window, entry->data.len, pending != NULL,
                          self->now_ms);
        if (pending)
            proposals_answer(self, pending, result);
    }
    entry_finish(self, entry);
    auth_peers_applied(self, self->applying.entry_id, result->error);
}

static void slice_begin(const struct replica *self, struct revlog_slice *slice,
                        struct revlog_reader *reader, unsigned *budget)
{
    const struct revlog *log = mvcc_store_view(state_store(self->state))->log;
    revlog_slice_begin(slice, reader, log, budget, self->now_ms);
}

/* False: the pass is to end here. */
static bool normal_entry_run(struct replica *self, const struct raft_entry *entry, unsigned *budget)
{
    if (!self->applying.entry_begun) {
        self->applying.entry_id = state_begin(self->state, entry->data);
        state_place_entry(self->state, entry->index, self->now_ms);
        self->applying.entry_begun = true;
        self->applying.entry_begin_ms = self->now_ms;
        self->applying.entry_passes = 0;
        self->applying.entry_took_ns = 0;
        if (self->published.stale && state_is_long(self->state))
            return false;
    }
    bool done = false;
    struct revlog_slice slice;
    slice_begin(self, &slice, self->settings.apply_reader, budget);
    err e = revlog_slice_end(&slice, state_run(self->state, budget, &done));
    CHECK(!(done && slice.miss)); /* the result would depend on this member's page cache */
    if (!err_ok(e)) {
        renewal_halt_or_fail(self, e);
        return false;
    }
    if (!done) {
        self->applying.entry_passes++;
        self->applying.entry_paused_ms = self->now_ms;
        self->applying.entry_took_ns += entry_time_ns(self);
        self->flush.next.open_seq = mvcc_store_seq(state_store(self->state));
        return false;
    }
    normal_entry_finish(self, entry);
    /* Views, answers and sweeps need a pass that ends between two entries. With a queue of
     * transactions, the budget would hardly ever run out there. */
    return self->applying.entry_passes == 0;
}

/* A short entry that holds back the view is finished all the same. Otherwise all answers, renewals
 * of leases among them, would wait for the store's disk. */
static bool waits_for_store(const struct replica *self)
{
    return tail_is_full(self->tail) && !(self->published.stale && state_is_busy(self->state));
}

/* An operator may switch a member off as soon as its removal is answered. If it was one of two
 * voters, the other can elect itself only if it still knows of the commit after a power cut. */
static bool waits_for_log(const struct replica *self)
{
    const struct raft_entry *entry = &self->applying.committed[self->applying.committed_at];
    struct raft_conf_change change;
    return entry->type == RAFT_ENTRY_CONF_CHANGE && raft_conf(self->raft)->voters.count == 2 &&
           appends_change_is_unsynced(self) &&
           err_ok(raft_conf_change_decode(entry->type, entry->data, &change)) &&
           change.changes[0].type == RAFT_REMOVE_NODE;
}

static bool may_apply(const struct replica *self)
{
    return err_ok(self->failure) && !self->renewal.halted_ms &&
           self->applying.committed_at < self->applying.committed_count && !waits_for_store(self) &&
           !waits_for_log(self) && !self->sweep.owed_slices &&
           !revlog_reader_is_waiting(self->settings.apply_reader) &&
           !(self->applying.entry_begun && state_waits_for_hash(self->state));
}

bool applying_read_hangs(const struct replica *self)
{
    return revlog_reader_is_waiting(self->settings.apply_reader) &&
           self->now_ms >
               self->applying.entry_paused_ms + DECLINE_AFTER_ELECTIONS * election_ms(self);
}

static void prefetch_keys(struct replica *self)
{
    struct applying *queue = &self->applying;
    struct bytes keys[MVCC_PREFETCH_KEYS];
    unsigned count = 0;
    size_t end = queue->committed_at + MVCC_PREFETCH_KEYS;
    for (size_t i = queue->committed_at; i < end && i < queue->committed_count; i++) {
        keys[count] = request_first_key(queue->committed[i].data);
        count += keys[count].len > 0;
        queue->prefetched = queue->committed[i].index;
    }
    if (count > 1)
        mvcc_store_prefetch(state_store(self->state), keys, count);
}

bool applying_run(struct replica *self)
{
    unsigned budget = self->settings.apply_ops_max;
    uint64_t before = self->applied_index;
    (void)entry_time_ns(self);
    while (budget && may_apply(self)) {
        const struct raft_entry *entry = &self->applying.committed[self->applying.committed_at];
        CHECK(entry->index == self->applied_index + 1);
        /* The store must never hold an entry that a crash could take from the log. */
        CHECK(entry->index <= self->log.last || BUG(frame_ahead_of_log));
        if (entry->index > self->applying.prefetched)
            prefetch_keys(self);
        if (entry->index <= self->applying.skip_until) {
            self->applied_index = entry->index;
            raft_entries_unref(entry, 1);
            self->applying.committed_at++;
        } else if (entry->type == RAFT_ENTRY_NORMAL) {
            if (!normal_entry_run(self, entry, &budget))
                break;
        } else {
            conf_entry_apply(self, entry);
            entry_finish(self, entry);
            (void)entry_time_ns(self);
            budget--;
        }
    }
    if (self->applied_index != before)
        raft_applied(self->raft, self->applied_index);
    return may_apply(self);
}

/* --- what compactions leave to do -------------------------------------------------------- */

static void note_compaction(struct replica *self)
{
    if (!self->sweep.compaction_begin_ms)
        return;
    self->sweep.compaction_took_ms = self->now_ms - self->sweep.compaction_begin_ms;
    metric_observe(&compaction_ms, (double)self->sweep.compaction_took_ms);
    self->sweep.compaction_done_ms = self->now_ms;
    self->sweep.compaction_begin_ms = 0;
}

/* A slice is small, so that clients hardly notice it. It grows with the changes since the last one,
 * because fast writers would otherwise outrun their compactions and fill the quota. */
static unsigned rows_to_sweep(const struct replica *self, uint64_t changes)
{
    unsigned most = self->settings.sweep_rows * SWEEP_HASTE_MAX;
    uint64_t rows = self->settings.sweep_rows + changes * SWEEP_ROWS_A_CHANGE;
    bool is_quiet = self->now_ms >= self->sweep.busy_ms + SWEEP_QUIET_MS;
    return is_quiet || self->sweep.owed_slices || rows > most ? most : (unsigned)rows;
}

/* Nothing is swept inside an entry, so the slices that a long one displaced are made up after it.
 */
static unsigned slices_owed(const struct replica *self, uint64_t changes)
{
    if (!self->sweep.more)
        return 0;
    if (self->sweep.owed_slices)
        return self->sweep.owed_slices - 1;
    uint64_t passes = changes / self->settings.apply_ops_max;
    if (passes > self->applying.entry_passes) /* a mass deletion, or many short entries */
        passes = self->applying.entry_passes;
    if (passes > SWEEP_OWED_MAX)
        return SWEEP_OWED_MAX;
    return passes ? (unsigned)passes - 1 : 0;
}

/* A sweep ends in a frame. While an imported store is ahead of the log, that frame would name an
 * older entry than the store holds, and the next start would apply the entries between again. */
static bool may_sweep(const struct replica *self)
{
    return !state_is_busy(self->state) && !self->renewal.halted_ms &&
           !revlog_reader_is_waiting(self->settings.sweep_reader) &&
           self->flush.next.index >= self->applying.skip_until;
}

static uint64_t bucket_changes_min(const struct replica *self)
{
    return self->settings.sweep_rows * UINT64_C(4);
}

bool applying_buckets_are_due(const struct replica *self)
{
    return mvcc_store_buckets_are_due(state_store(self->state), bucket_changes_min(self));
}

void applying_sweep(struct replica *self)
{
    struct mvcc_store *store = state_store(self->state);
    if (self->now_ms >= self->sweep.retry_ms) {
        mvcc_store_expire_pins(store, self->now_ms);
        self->sweep.retry_ms = self->now_ms + PIN_CHECK_MS;
        self->sweep.more |= !mvcc_store_is_swept(store);
    }
    if (!may_sweep(self))
        return;
    self->sweep.more |= mvcc_store_compact_buckets(store, bucket_changes_min(self));
    if (self->sweep.slice_ms == self->now_ms)
        return;
    uint64_t seq = mvcc_store_seq(store), changes = seq - self->sweep.slice_seq;
    self->sweep.slice_seq = seq;
    if (changes)
        self->sweep.busy_ms = self->now_ms;
    if (!self->sweep.more)
        return;
    self->sweep.slice_ms = self->now_ms;
    unsigned rows = rows_to_sweep(self, changes), budget = rows;
    uint64_t begin_ns = clock_now_ns(self);
    struct revlog_slice slice;
    slice_begin(self, &slice, self->settings.sweep_reader, &budget);
    err e = revlog_slice_end(&slice, mvcc_store_sweep(store, &budget, &self->sweep.more, NULL));
    if (self->settings.clock_ns && budget < rows)
        observe_ms(&sweep_ms, clock_now_ns(self) - begin_ns);
    if (!err_ok(e)) {
        renewal_halt_or_fail(self, e);
        return;
    }
    self->sweep.owed_slices = slice.miss ? 0 : slices_owed(self, changes);
    self->effects.space_changed = !self->sweep.more && budget < rows;
    if (mvcc_store_waits_for_views(store))
        self->sweep.more = self->published.stale = true;
    /* A sweep notes its end in the store. Until that is flushed no checkpoint can be finished, and
     * a quiet store would keep its tombstones. */
    if (mvcc_store_seq(store) != seq)
        close_changes(self);
    if (budget < rows || mvcc_store_seq(store) != seq) {
        self->published.stale = true;
        proposals_sweep_advanced(self);
    }
    if (mvcc_store_is_swept(store)) {
        self->published.stale |= !replica_view_get(self)->is_swept;
        proposals_sweep_done(self);
        note_compaction(self);
    }
    /* A long entry is about to run. A stale view would hold back all answers until its end. */
    if (self->applying.entry_begun)
        publish_view(self);
}

uint64_t applying_deadline_ms(const struct replica *self)
{
    return self->sweep.more && may_sweep(self) ? self->sweep.slice_ms + 1 : UINT64_MAX;
}
