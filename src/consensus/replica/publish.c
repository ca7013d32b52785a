/* What leaves the core besides messages and batches: views, replies, flushes. */
#include "base/bug.h"
#include "replica/replica_internal.h"
#include "revlog/segment.h"
#include "state/v2_tree_apply.h"

#include <stdlib.h>

/* --- views ------------------------------------------------------------------------------- */

static void view_free(struct epoch_item *item)
{
    free((struct replica_view *)(void *)((char *)item - offsetof(struct replica_view, retired)));
}

static struct cluster_version storage_version(struct cluster_version cluster)
{
    const struct cluster_version oldest = {3, 5}; /* until a store has learnt its version */
    return cluster_version_compare(cluster, oldest) > 0 ? cluster : oldest;
}

/* The changes that were applied since the store's space was measured. */
static int64_t uncounted_bytes(const struct replica *self)
{
    return (int64_t)(tail_appended_bytes(self->tail) - self->flush.sized_at_bytes);
}

/* Pass `old` if entries were applied that cannot be published yet. The fields that apply changes
 * are then copied from it. Otherwise pass NULL. */
static struct replica_view view_of(struct replica *self, const struct mvcc_view *mvcc,
                                   const struct replica_view *old)
{
    const struct membership *members = old ? old->members : cluster_members(self);
    const struct member *own = membership_find(members, self->member_id);
    bool disk_full = disk_is_full(self);
    int64_t in_use_bytes = mvcc_space_in_use(&self->flush.space);
    return (struct replica_view){
        .mvcc = mvcc,
        .members = members,
        .alarms = old ? old->alarms : state_alarms(self->state),
        .lease_keys = old ? old->lease_keys : state_lease_keys(self->state),
        .lease_count = lease_table_count(state_leases(self->state)),
        .cluster_id = self->settings.cluster_id,
        .member_id = self->member_id,
        .leader_id = self->leader,
        .term = raft_term(self->raft),
        .commit_index = raft_commit(self->raft),
        .applied_index = self->published.index,
        .applied_term = self->published.term,
        .history_id = self->history.known.id,
        .history_version = self->history.version,
        .version = members->version,
        .versions = self->cluster.versions,
        .storage_version = storage_version(members->version),
        .space = self->flush.space,
        .size_bytes = mvcc_space_size(&self->flush.space),
        .size_in_use_bytes = in_use_bytes ? in_use_bytes : SEGMENT_HEADER_BYTES,
        .uncounted_bytes = uncounted_bytes(self),
        .leader_since_ms = self->leader_since_ms,
        .leaderless_since_ms = self->leaderless_since_ms,
        .proposals_pending = self->proposals.pending_count,
        .proposals_failed = self->proposals.failed_count,
        .leader_changes = self->leader_changes,
        .reads_failed = self->barriers.reads_failed,
        .reads_slow = self->barriers.reads_slow,
        .heartbeats_late = self->heartbeats_late,
        .leases_granted = self->leases.granted,
        .leases_revoked = self->leases.revoked,
        .leases_renewed = self->leases.renewed,
        .leases_expired = self->leases.expired,
        .compacted_count = mvcc_store_swept_count(state_store(self->state)),
        .compaction_done_ms = self->sweep.compaction_done_ms,
        .compaction_took_ms = self->sweep.compaction_took_ms,
        .is_swept = mvcc_store_is_swept(state_store(self->state)),
        .learners = self->settings.learners,
        .learner_places = learners_places(self),
        .is_learner = own && own->learner,
        .is_member = old ? old->is_member
                         : membership_find(state_members(self->state), self->member_id) != NULL,
        .is_behind = barriers_is_behind(self),
        .has_caught_up = barriers_has_caught_up(self),
        .awaits_leader = barriers_awaits_leader(self),
        .is_stranded = barriers_is_stranded(self),
        .is_rebuilding = self->published.index < self->applying.rebuild_until,
        .is_removed = self->is_removed,
        .is_published = cluster_is_published(self),
        .disk_stalled = !disk_full && (self->tracker.log.is_stalled || self->disk.store_stalled),
        .store_stalled = self->disk.store_stalled,
        .log_stalled = self->tracker.log.is_stalled,
        .disk_full = disk_full,
        .troubles = troubles_own(self),
        .files = self->renewal.files,
        .declines = decline_is_due(self),
        .auth = state_auth(self->state),
        .auth_standing = auth_peers_standing(self),
    };
}

static bool view_equal(const struct replica_view *a, const struct replica_view *b)
{
    return a->mvcc == b->mvcc && a->members == b->members && a->alarms == b->alarms &&
           a->auth.tokens == b->auth.tokens && a->history_version == b->history_version &&
           memcmp(&a->auth_standing, &b->auth_standing, sizeof(a->auth_standing)) == 0 &&
           a->leader_id == b->leader_id && a->term == b->term &&
           a->commit_index == b->commit_index && a->applied_index == b->applied_index &&
           memcmp(&a->space, &b->space, sizeof(a->space)) == 0 &&
           a->leader_since_ms == b->leader_since_ms &&
           a->leaderless_since_ms == b->leaderless_since_ms && a->is_removed == b->is_removed &&
           a->store_stalled == b->store_stalled && a->log_stalled == b->log_stalled &&
           a->disk_full == b->disk_full && a->files == b->files && a->troubles == b->troubles &&
           /* these can change alone, and would then never be published */
           a->declines == b->declines && a->is_behind == b->is_behind &&
           a->has_caught_up == b->has_caught_up && a->awaits_leader == b->awaits_leader &&
           a->is_stranded == b->is_stranded && a->learner_places == b->learner_places &&
           a->versions.unreached_id == b->versions.unreached_id &&
           cluster_version_compare(a->versions.lowest, b->versions.lowest) == 0 &&
           a->reads_failed == b->reads_failed && a->reads_slow == b->reads_slow &&
           a->proposals_failed == b->proposals_failed && a->heartbeats_late == b->heartbeats_late;
}

void publish_view(struct replica *self)
{
    bool now = self->published.stale && !state_is_busy(self->state);
    const struct mvcc_view *mvcc;
    if (now) {
        mvcc = state_publish(self->state);
        self->published.index = self->applied_index;
        self->published.term = self->applied_term;
        self->published.conf = self->flush.next.conf;
        self->published.stale = false;
    } else {
        mvcc = mvcc_store_view(state_store(self->state));
    }
    struct replica_view *old = atomic_load_explicit(&self->published.view, memory_order_relaxed);
    struct replica_view next = view_of(self, mvcc, self->published.stale ? old : NULL);
    if (!old || !view_equal(old, &next)) {
        struct replica_view *view = malloc(sizeof(*view));
        CHECK(view);
        *view = next;
        atomic_store_explicit(&self->published.view, view, memory_order_release);
        /* Report changed members with the view that shows them. Their entry may have been applied
         * passes ago, if a long entry after it held this view back. */
        bool reported = !BUG(member_never_called) || self->applying.conf_applied;
        self->effects.members_changed |= !old || (old->members != next.members && reported);
        if (old)
            epoch_retire(self->epoch, &old->retired, view_free);
        self->effects.view_changed = true;
    }
    if (now) /* only now does no view show what was replaced */
        state_retire(self->state);
}

uint64_t replica_view_index(const struct replica *self)
{
    uint64_t index = self->published.index;
    return index > self->applying.skip_until ? index : self->applying.skip_until;
}

const struct replica_view *replica_view_get(const struct replica *self)
{
    return atomic_load_explicit(&self->published.view, memory_order_acquire);
}

/* --- replies ----------------------------------------------------------------------------- */

static struct replica_replies *replies_for(struct replica *self, unsigned front)
{
    struct replica_replies *r = self->published.open_replies[front];
    if (r)
        return r;
    r = self->published.spare_replies;
    if (r) {
        self->published.spare_replies = r->next;
    } else {
        r = calloc(1, sizeof(*r));
        CHECK(r);
        arena_init(&r->arena, 4096);
    }
    r->front = front;
    r->count = 0;
    r->next = NULL;
    self->published.open_replies[front] = r;
    return r;
}

/* Children copied into the batch's arena, level by level: a list of what is still to be copied
 * instead of recursion. */
struct copy_job {
    struct state_op *op;
    struct copy_job *next;
};

static void copy_children(struct arena *arena, struct state_op *root)
{
    struct copy_job first = {root, NULL};
    struct copy_job *last = &first;
    for (struct copy_job *job = &first; job; job = job->next) {
        struct state_op *op = job->op;
        if (op->child_count == 0)
            continue;
        struct state_op *children = ARENA_ARRAY(arena, struct state_op, op->child_count);
        memcpy(children, op->children, op->child_count * sizeof(*children));
        op->children = children;
        for (uint32_t i = 0; i < op->child_count; i++) {
            if (children[i].child_count == 0)
                continue;
            last->next = ARENA_NEW(arena, struct copy_job);
            last = last->next;
            last->op = &children[i];
        }
    }
}

void publish_act(struct replica *self, struct replica_act act)
{
    CHECK(self->effects.act_count < REPLICA_ACTS_MAX);
    self->effects.acts[self->effects.act_count++] = act;
}

void publish_reply(struct replica *self, uint64_t token, enum replica_reply_kind kind,
                   const struct state_result *result)
{
    if (token == TOKEN_NONE)
        return;
    unsigned front = token_front(token);
    CHECK(front < self->settings.front_count);
    struct replica_replies *r = replies_for(self, front);
    r->items = array_grow(r->items, r->count, &r->cap, sizeof(r->items[0]));
    struct replica_reply *reply = &r->items[r->count++];
    *reply = (struct replica_reply){.token = token, .kind = kind, .result = *result};
    copy_children(&r->arena, &reply->result.op);
    reply->result.v2 = result->v2 ? v2_tree_outcome_copy(result->v2, &r->arena) : NULL;
    if (result->alarm_count) {
        struct alarm *alarms = ARENA_ARRAY(&r->arena, struct alarm, result->alarm_count);
        memcpy(alarms, result->alarms, result->alarm_count * sizeof(*alarms));
        reply->result.alarms = alarms;
    }
    if (result->seq_min && (r->seq_min == 0 || result->seq_min < r->seq_min))
        r->seq_min = result->seq_min;
}

void publish_outcome(struct replica *self, uint64_t token, enum replica_reply_kind kind,
                     const struct state_result *result, struct bytes data)
{
    publish_reply(self, token, kind, result);
    if (token == TOKEN_NONE || !err_is(result->error, ERR_AUTH_OLD_REVISION))
        return;
    struct replica_replies *r = self->published.open_replies[token_front(token)];
    r->items[r->count - 1].stale_entry = arena_copy(&r->arena, data);
}

void publish_lease(struct replica *self, const struct replica_lease_ask *ask, err error,
                   const struct replica_lease_answer *answer)
{
    const struct state_result result = {.error = error};
    publish_reply(self, ask->token, REPLY_LEASE, &result);
    struct replica_replies *r = self->published.open_replies[token_front(ask->token)];
    struct replica_reply *reply = &r->items[r->count - 1];
    reply->number = ask->number;
    reply->lease = *answer;
    if (answer->id_count == 0)
        return;
    int64_t *ids = ARENA_ARRAY(&r->arena, int64_t, answer->id_count);
    memcpy(ids, answer->ids, answer->id_count * sizeof(*ids));
    reply->lease.ids = ids;
}

void publish_error(struct replica *self, uint64_t token, enum replica_reply_kind kind, err error)
{
    const struct state_result result = {.error = error};
    publish_reply(self, token, kind, &result);
}

void publish_hand_out(struct replica *self)
{
    if (self->published.stale)
        return;
    for (unsigned front = self->settings.front_count; front-- > 0;) {
        struct replica_replies *r = self->published.open_replies[front];
        if (!r)
            continue;
        self->published.open_replies[front] = NULL;
        r->applied_index = replica_view_get(self)->applied_index;
        struct mvcc_pins *pins = mvcc_store_pins(state_store(self->state));
        /* No sweep runs between apply and here, so the changes that the results refer to still
         * exist. */
        if (r->seq_min)
            mvcc_pin_take(pins, r->seq_min, self->now_ms, &r->pin);
        r->next = self->effects.replies;
        self->effects.replies = r;
    }
}

void replica_replies_give_back(struct replica *self, struct replica_replies *replies)
{
    mvcc_pin_drop(mvcc_store_pins(state_store(self->state)), &replies->pin);
    arena_reset(&replies->arena);
    replies->seq_min = 0;
    replies->count = 0;
    replies->next = self->published.spare_replies;
    self->published.spare_replies = replies;
}

/* --- flushes ----------------------------------------------------------------------------- */

static void note_frame(struct replica *self)
{
    if (self->flush.frame_count == FRAMES_MAX)
        self->flush
            .frame_count--; /* the newest note gives way: the log is let go of a little later */
    struct frame_note *note =
        &self->flush.frames[(self->flush.frame_first + self->flush.frame_count) % FRAMES_MAX];
    self->flush.frame_count++;
    note->index = self->flush.next.index;
    note->term = self->flush.next.term;
    note->conf = self->flush.next.conf;
}

/* A sync is wanted if the log waits for it to release entries, or a compaction to sweep. A sync
 * counts only up to the newest frame, so it is useless for the records of an unfinished entry. */
static bool sync_is_wanted(const struct replica *self)
{
    if (self->flush.written_index <= self->flush.synced_index)
        return false;
    bool sweep_waits = self->flush.written_seq > self->flush.synced_seq &&
                       !mvcc_store_is_swept(state_store(self->state));
    return sweep_waits || appends_record_due(self, self->flush.written_index);
}

/* Asks for a flush after flush_bytes or flush_ms, one at a time. If the tail is half full it
 * flushes at once, even in the middle of an entry. */
void publish_flush(struct replica *self)
{
    bool moved = self->flush.next.open_seq > self->flush.asked.open_seq ||
                 self->flush.next.index > self->flush.asked.index;
    bool due = tail_unwritten_bytes(self->tail) >= self->settings.flush_bytes ||
               (self->flush.dirty_since_ms &&
                self->now_ms >= self->flush.dirty_since_ms + self->settings.flush_ms) ||
               tail_is_half_full(self->tail) || !list_empty(&self->proposals.sweeping) ||
               self->stopping;
    if (moved && due && !self->flush.pending) {
        if (self->flush.next.index > self->flush.asked.index)
            note_frame(self);
        CHECK(self->flush.next.seq <= self->flush.next.open_seq);
        self->flush.asked = self->flush.next;
        self->flush.pending = true;
        self->flush.moved_ms = self->now_ms;
        self->flush.dirty_since_ms = 0;
        self->effects.flush = &self->flush.asked;
    }
    if (self->flush.sync_asked_index <= self->flush.synced_index && sync_is_wanted(self)) {
        self->flush.sync_asked_index = self->flush.written_index;
        self->effects.sync_store = true;
    }
}

void replica_flush_done(struct replica *self, const struct replica_flushed *flushed,
                        uint64_t now_ms)
{
    CHECK(flushed->synced_seq <= flushed->written_seq);
    self->now_ms = self->flush.moved_ms = now_ms;
    self->flush.written_seq = flushed->written_seq;
    self->flush.written_index = flushed->written_index;
    if (self->flush.written_seq >= self->flush.asked.open_seq &&
        self->flush.written_index >= self->flush.asked.index)
        self->flush.pending = false;
    tail_trim(self->tail, flushed->written_seq);
    while (self->flush.frame_count &&
           self->flush.frames[self->flush.frame_first].index <= flushed->synced_index) {
        self->flush.synced = self->flush.frames[self->flush.frame_first];
        self->flush.frame_first = (self->flush.frame_first + 1) % FRAMES_MAX;
        self->flush.frame_count--;
    }
    self->flush.synced_index = flushed->synced_index;
    if (flushed->synced_seq > self->flush.synced_seq) {
        self->flush.synced_seq = flushed->synced_seq;
        mvcc_store_synced(state_store(self->state), flushed->synced_seq);
        self->sweep.more = true;
    }
    self->disk.store_full = flushed->disk_full;
    self->flush.disk_free_bytes = flushed->disk_free_bytes;
    replica_store_resized(self, &flushed->space);
}

void replica_store_resized(struct replica *self, const struct mvcc_space *space)
{
    self->flush.space = *space;
    self->flush.sized_at_bytes = tail_appended_bytes(self->tail);
}

int64_t publish_in_use_bytes(const struct replica *self)
{
    return mvcc_space_in_use(&self->flush.space) + uncounted_bytes(self);
}

/* --- the end ----------------------------------------------------------------------------- */

static void replies_free(struct replica *self, struct replica_replies *r)
{
    mvcc_pin_drop(mvcc_store_pins(state_store(self->state)), &r->pin);
    arena_done(&r->arena);
    free(r->items);
    free(r);
}

void publish_free_spares(struct replica *self)
{
    while (self->published.spare_replies) {
        struct replica_replies *r = self->published.spare_replies;
        self->published.spare_replies = r->next;
        replies_free(self, r);
    }
}

void publish_free(struct replica *self)
{
    for (unsigned front = 0; front < self->settings.front_count; front++) {
        if (self->published.open_replies[front])
            replies_free(self, self->published.open_replies[front]);
    }
    publish_free_spares(self);
    free(self->published.open_replies);
    free(atomic_load_explicit(&self->published.view, memory_order_relaxed));
}
