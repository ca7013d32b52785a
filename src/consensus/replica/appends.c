/* Batches for the log. A batch carries what raft wants stored. The messages that vouch for it stay
 * here until the log reports it durable. */
#include "base/bug.h"
#include "replica/replica_internal.h"

#include <stdlib.h>

bool appends_are_many(const struct replica *self)
{
    return self->appends.bytes > APPEND_BYTES_MAX || self->appends.count > APPENDS_MAX;
}

bool appends_change_is_unsynced(const struct replica *self)
{
    return self->appends.first && self->appends.first->out.batch < self->appends.after_change_batch;
}

void appends_send(struct replica *self, const struct raft_message *message)
{
    self->sends.items = array_grow(self->sends.items, self->sends.count, &self->sends.cap,
                                   sizeof(*self->sends.items));
    struct raft_message *out = &self->sends.items[self->sends.count++];
    *out = *message;
    forwarded_announce(self, out);
    if (message->type == RAFT_MSG_HEARTBEAT && self->leading)
        raft_heartbeat_set_held_by_all(out, raft_match_min(self->raft));
    if (message->type == RAFT_MSG_TIMEOUT_NOW)
        raft_timeout_now_set_by_operator(out, handover_is_ordered(self, message->to));
    if (message->type == RAFT_MSG_HEARTBEAT_RESP)
        raft_heartbeat_answer_set_quorum_us(out, links_offer_us(&self->links));
}

static struct append *append_new(struct replica *self, const struct raft_entry *entries,
                                 size_t entry_count)
{
    struct append *a = calloc(1, sizeof(*a) + entry_count * sizeof(a->entries[0]));
    CHECK(a);
    a->out.batch = self->appends.next_batch++;
    a->out.entries = a->entries;
    a->out.entry_count = entry_count;
    a->issued_ms = self->now_ms;
    if (entry_count)
        memcpy(a->entries, entries, entry_count * sizeof(a->entries[0]));
    raft_entries_ref(a->entries, entry_count);
    a->bytes = (size_t)raft_entries_bytes(entries, entry_count);
    self->appends.bytes += a->bytes;
    self->appends.life_bytes += a->bytes;
    self->appends.count++;
    *self->appends.end = a;
    self->appends.end = &a->next;
    self->appends.out = array_grow(self->appends.out, self->appends.out_count,
                                   &self->appends.out_cap, sizeof(const struct replica_append *));
    self->appends.out[self->appends.out_count++] = &a->out;
    return a;
}

static void add_received(struct append *a, const struct raft_snapshot *snapshot)
{
    a->snapshot_conf = snapshot->conf_state;
    a->out.has_snapshot = a->out.must_sync = a->ends_life = true;
    a->out.snapshot_index = snapshot->index;
    a->out.snapshot_term = snapshot->term;
    a->out.snapshot_conf = &a->snapshot_conf;
}

void appends_record_received(struct replica *self, const struct raft_snapshot *snapshot)
{
    CHECK(snapshot->index <= self->log.hard_state.commit);
    add_received(append_new(self, NULL, 0), snapshot);
}

/* The log never takes back a term, a vote or a commit, and replaces no committed entry. */
static bool keeps_promises(const struct raft_hard_state *old, const struct raft_message *batch)
{
    if (batch->entry_count && batch->entries[0].index <= old->commit)
        return false;
    if (!batch->term && !batch->vote && !batch->commit)
        return true;
    return batch->term >= old->term && batch->commit >= old->commit &&
           (batch->term > old->term || old->vote == RAFT_NONE || batch->vote == old->vote ||
            BUG(vote_twice));
}

void appends_issue(struct replica *self, const struct raft_message *message, bool must_sync)
{
    DCHECK(keeps_promises(&self->log.hard_state, message));
    struct append *a = append_new(self, message->entries, message->entry_count);
    own_history_logged(self, message->entries, message->entry_count);
    rollback_logged(self, message->entries, message->entry_count);
    a->out.must_sync = must_sync;
    a->out.has_hard_state = message->term != 0 || message->vote != 0 || message->commit != 0;
    a->out.hard_state = (struct raft_hard_state){message->term, message->vote, message->commit};
    if (a->out.has_hard_state)
        self->log.hard_state = a->out.hard_state;
    a->out.installs = message->snapshot != NULL;
    if (message->snapshot)
        add_received(a, message->snapshot);
    a->responses = calloc(message->response_count ? message->response_count : 1,
                          sizeof(struct raft_message *));
    CHECK(a->responses);
    for (size_t i = 0; i < message->response_count; i++)
        a->responses[i] = raft_message_copy(&message->responses[i]);
    for (size_t i = 0; i < message->response_count && a->out.installs; i++)
        if (BUG(snapshot_acknowledged_early) && a->responses[i]->to != self->member_id)
            appends_send(self, a->responses[i]);
    a->response_count = message->response_count;
}

void appends_sync_state(struct replica *self)
{
    struct append *a = append_new(self, NULL, 0);
    a->out.must_sync = a->out.has_hard_state = true;
    a->out.hard_state = self->log.hard_state;
}

static uint64_t segment_bytes(const struct replica *self)
{
    return self->settings.kept_bytes_max / KEPT_PARTS;
}

static uint64_t first_of_newest_segment(const struct replica *self)
{
    return log_cache_first_within(&self->log, segment_bytes(self));
}

void replica_release_early(struct replica *self, uint64_t index)
{
    self->appends.early_index = index;
    /* Cached entries may refer to the mapping of their segment, which then cannot go. */
    if (index <= self->appends.released)
        log_cache_evict(&self->log, index, 0);
    if (index <= raft_last_index(self->raft) || self->leader == RAFT_NONE || disk_is_full(self) ||
        self->stopping || self->now_ms < self->appends.filler_after_ms)
        return;
    self->appends.filler_after_ms = self->now_ms + election_ms(self);
    /* Not an empty entry: etcd takes that for a new term, and extends all leases. */
    replica_lift_alarm(self, self->member_id, ALARM_NONE);
}

/* A record lets old segments go, so one is also due for each segment. Until this life has written a
 * segment's worth, only a much longer log counts: the first write after a takeover may cut etcd's
 * large segment, and a record would end the way back to etcd at once. */
bool appends_record_due(const struct replica *self, uint64_t index)
{
    uint64_t recorded = self->appends.snapshot_recorded;
    bool by_segment = self->appends.life_bytes >= segment_bytes(self) || disk_is_full(self);
    uint64_t bytes = by_segment ? segment_bytes(self) : self->settings.kept_bytes_max / 2;
    uint64_t early = self->appends.early_index;
    return index >= recorded + self->settings.snapshot_entries ||
           (recorded < early && early <= index) ||
           (index > recorded && log_cache_first_within(&self->log, bytes) > recorded);
}

void appends_heard(struct replica *self, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_HEARTBEAT && message->term == raft_term(self->raft))
        self->appends.held_by_all = raft_heartbeat_held_by_all(message);
}

/* The end of the old segments that all members hold; 0 if there is no old segment. A segment goes
 * only with the first entry of the next one. */
static uint64_t unneeded_end(const struct replica *self)
{
    uint64_t first = first_of_newest_segment(self);
    uint64_t held = self->leading ? raft_match_min(self->raft) : self->appends.held_by_all;
    if (first <= self->appends.released + 1)
        return 0;
    return held < first ? held : first;
}

static uint64_t first_within_bound(const struct replica *self)
{
    return log_cache_first_within(&self->log, self->settings.kept_bytes_max);
}

/* A follower that makes progress needs more than kept_bytes_max. */
static bool needs_long_log(const struct replica *self)
{
    return self->leading && !disk_is_full(self) &&
           raft_advancing_match_min(self->raft) + 1 < first_within_bound(self);
}

/* The oldest entry that stays for such a follower. It gets as much more log as the store is large;
 * beyond that, a snapshot is the shorter way. */
static uint64_t first_of_long_log(const struct replica *self)
{
    uint64_t store = (uint64_t)mvcc_space_size(&self->flush.space);
    uint64_t spare = self->log.older.free_bytes(self->log.older.ctx) / 2;
    uint64_t bytes = self->settings.kept_bytes_max + (store < spare ? store : spare);
    uint64_t first = log_cache_first_within(&self->log, bytes);
    uint64_t needed = raft_advancing_match_min(self->raft) + 1;
    return first > needed ? first : needed;
}

/* The index up to which the log may be released. Keep the newest entries, except old segments that
 * all members hold, and those that active followers lack. A follower that lacks more than
 * we can afford gets a snapshot. */
static uint64_t releasable(const struct replica *self, uint64_t recorded)
{
    uint64_t kept = disk_is_full(self) ? 0 : self->settings.kept_entries;
    uint64_t index = recorded > kept ? recorded - kept : 0;
    uint64_t unneeded = unneeded_end(self);
    if (unneeded > index)
        index = unneeded;
    if (self->leading && raft_active_match_min(self->raft) < index)
        index = raft_active_match_min(self->raft);
    uint64_t within = first_within_bound(self);
    if (needs_long_log(self))
        index = first_of_long_log(self) - 1;
    else if (within > index + 1)
        index = within - 1;
    if (index < self->appends.early_index && self->appends.early_index <= recorded)
        index = self->appends.early_index;
    return index < recorded ? index : recorded;
}

/* No further record may become due: a member with a full disk takes no more entries, and a cluster
 * may be idle. */
static bool release_cannot_wait(const struct replica *self)
{
    return disk_is_full(self) || self->appends.early_index ||
           (first_within_bound(self) > self->appends.released + 1 && !needs_long_log(self));
}

/* Entries may go only if the durable store holds them, and a record in the log says so. */
static void release(struct replica *self, struct append *a, uint64_t index)
{
    CHECK((index <= self->flush.synced.index && index <= self->appends.snapshot_recorded) ||
          BUG(log_released_early));
    DCHECK(self->settings.release_log || BUG(log_released_early));
    a->out.release_index = self->appends.released = index;
}

static void release_recorded(struct replica *self)
{
    uint64_t recorded = self->appends.snapshot_recorded, stored = self->flush.synced.index;
    uint64_t old = releasable(self, recorded < stored ? recorded : stored);
    if (old > self->appends.released)
        release(self, append_new(self, NULL, 0), old);
}

/* If due, writes a snapshot record at the store's newest durable frame and releases older
 * entries. */
void appends_note_frame(struct replica *self)
{
    uint64_t index = self->flush.synced.index;
    if (self->snapshots.install != INSTALL_NONE)
        return;
    if (!appends_record_due(self, index) || index > self->log.hard_state.commit) {
        if (self->settings.release_log && release_cannot_wait(self))
            release_recorded(self);
        return;
    }
    /* The record lets entries go, so the store must hold them. */
    CHECK(index <= self->applied_index);
    struct append *a = append_new(self, NULL, 0);
    a->snapshot_conf = self->flush.synced.conf;
    a->out.has_snapshot = true;
    a->out.snapshot_index = index;
    a->out.snapshot_term = self->flush.synced.term;
    a->out.snapshot_conf = &a->snapshot_conf;
    a->out.must_sync = true;
    DCHECK(index >= self->appends.snapshot_recorded);
    self->appends.snapshot_recorded = index;
    uint64_t old = self->settings.release_log ? releasable(self, index) : 0;
    if (BUG(log_released_early))
        old = self->applied_index;
    if (old > self->appends.released)
        release(self, a, old);
}

static void append_finish(struct replica *self, struct append *a)
{
    log_cache_append(&self->log, a->entries, a->out.entry_count);
    raft_entries_unref(a->entries, a->out.entry_count);
    for (size_t i = 0; i < a->response_count; i++) {
        struct raft_message *m = a->responses[i];
        if (m->to == self->member_id) {
            /* Raft refuses a response whose entries were replaced meanwhile. */
            (void)raft_step_local(self->raft, m);
            raft_message_free(m);
            continue;
        }
        appends_send(self, m);
        self->sends.spent = array_grow(self->sends.spent, self->sends.spent_count,
                                       &self->sends.spent_cap, sizeof(struct raft_message *));
        self->sends.spent[self->sends.spent_count++] = m;
    }
    CHECK(self->appends.count > 0 && self->appends.bytes >= a->bytes);
    self->appends.bytes -= a->bytes;
    self->appends.count--;
    free(a->responses);
    free(a);
}

void appends_done(struct replica *self, uint64_t batch)
{
    while (self->appends.first && self->appends.first->out.batch <= batch) {
        struct append *a = self->appends.first;
        if (a->ends_life) {
            /* It is acknowledged after the member has restarted. */
            snapshots_note_recorded(self);
            return;
        }
        self->appends.first = a->next;
        if (!self->appends.first)
            self->appends.end = &self->appends.first;
        if (a->out.must_sync)
            log_pace_synced(&self->tracker.log, a->issued_ms, self->now_ms);
        append_finish(self, a);
    }
}

void appends_free(struct replica *self)
{
    while (self->appends.first) {
        struct append *a = self->appends.first;
        self->appends.first = a->next;
        raft_entries_unref(a->entries, a->out.entry_count);
        for (size_t i = 0; i < a->response_count; i++)
            raft_message_free(a->responses[i]);
        free(a->responses);
        free(a);
    }
    self->appends.end = &self->appends.first;
    for (size_t i = 0; i < self->sends.spent_count; i++)
        raft_message_free(self->sends.spent[i]);
    free(self->sends.spent);
    free(self->sends.items);
    free(self->appends.out);
}
