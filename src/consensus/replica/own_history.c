/* A restored or forced member that a former leader reaches exits without the marker
 * `replacing`, unless it is alone and holds data. It has acknowledged nothing in its new
 * history. A restore that goes host by host must end with all members, as with etcd. */
#include "base/array.h"
#include "base/prng.h"
#include "replica/replica_internal.h"
#include "state/v2_history.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#define NEW_MS   60000 /* members that run have called a new founder by then */
#define CALLS_MS 15000 /* a member that runs calls again within this time */

/* --- the log ----------------------------------------------------------------------------- */

void own_history_logged(struct replica *self, const struct raft_entry *entries, size_t count)
{
    struct own_history *own = &self->history;
    for (size_t i = 0; i < count; i++) {
        const struct raft_entry *entry = &entries[i];
        uint64_t prior_term = i ? entries[i - 1].term : raft_term_at(self->raft, entry->index - 1);
        own->wants_probe |=
            history_note_logged(&own->known, entry->index, entry->term, prior_term, entry->data);
        if (entry->index <= own->known.disputed.index && entry->term > own->known.disputed.term) {
            own->known.disputed = (struct entry_digest){0}; /* that entry is replaced */
            own->version++;
        }
        if (i + 1 == count)
            own->known.newest = entry_digest_of(entry->index, entry->term, entry->data);
    }
}

/* The first later entry of a higher term, or else the end of the log. */
static uint64_t next_term_start(struct raft *raft, uint64_t index)
{
    uint64_t term = raft_term_at(raft, index), end = raft_last_index(raft) + 1;
    while (index + 1 < end) {
        uint64_t middle = index + (end - index) / 2;
        if (raft_term_at(raft, middle) > term)
            end = middle;
        else
            index = middle;
    }
    return end;
}

static void read_logged_entry(struct replica *self, uint64_t index)
{
    const struct raft_storage log = log_cache_storage(&self->log);
    struct raft_entry entry;
    size_t count;
    if (index > self->log.last ||
        log.entries(log.ctx, index, index + 1, UINT64_MAX, 1, &entry, &count).code)
        return;
    own_history_logged(self, &entry, count);
    raft_entries_unref(&entry, count);
}

/* Reads the newest term starts. A crash may have kept even applied ones out of the file. */
static void read_logged(struct replica *self)
{
    uint64_t starts[HISTORY_LOGGED_MAX];
    size_t count = 0;
    for (uint64_t index = next_term_start(self->raft, self->log.snapshot_index);
         index <= self->log.last; index = next_term_start(self->raft, index))
        starts[count++ % HISTORY_LOGGED_MAX] = index;
    self->history.known.logged_count = 0;
    for (size_t i = count < HISTORY_LOGGED_MAX ? 0 : count - HISTORY_LOGGED_MAX; i < count; i++) {
        read_logged_entry(self, starts[i % HISTORY_LOGGED_MAX]);
        read_logged_entry(self, starts[i % HISTORY_LOGGED_MAX] + 1);
    }
    self->history.known.newest = (struct entry_digest){
        .index = self->log.last, .term = raft_term_at(self->raft, self->log.last)};
    read_logged_entry(self, self->log.last);
}

void own_history_init(struct replica *self, const struct replica_config *config)
{
    const struct replica_start *start = &config->start;
    struct own_history *own = &self->history;
    struct prng prng;
    prng_init(&prng, ~config->seed);
    *own = (struct own_history){.known = start->history,
                                .drawn_id = prng_next(&prng) | 1,
                                .replay_index = start->hard_state.commit,
                                .began_empty = start->began_empty};
    history_truncate(&own->known, start->last_index);
    /* The log's term, because the one in a store that was imported may be a guess. */
    own->known.index = start->applied_index;
    own->known.term = raft_term_at(self->raft, start->applied_index);
    own->has_seen_all = start->skip_until <= start->applied_index &&
                        (!start->applied_index || own->known.term == HISTORY_FIRST_TERM);
    own->known.is_restored |= !start->began_empty && own->known.term == HISTORY_FIRST_TERM &&
                              !own->known.start_count && !own->known.id;
    own->known.has_leader = false;
    own->known.is_rolled_back = start->is_rolled_back;
    if (start->hard_state.term == HISTORY_FIRST_TERM)
        own->new_until_ms = config->now_ms + NEW_MS;
    if (own->known.is_fenced)
        raft_hold_elections(self->raft, true);
    read_logged(self);
}

const struct history *replica_history(const struct replica *self)
{
    return &self->history.known;
}

/* --- the ID ------------------------------------------------------------------------------ */

/* Model: restore.pml. */
static void set_id(struct own_history *own, uint64_t id)
{
    own->known.id = id;
    own->known.id_index = own->known.index;
    own->known.is_restored = false;
    memset(own->known.replaced_ids, 0, sizeof(own->known.replaced_ids));
    own->pending_id = 0;
    own->version++;
}

static bool has_leader(const struct replica *self)
{
    return self->history.known.index >= self->history.replay_index &&
           raft_leader(self->raft) != RAFT_NONE;
}

/* True if the entries of earlier terms are applied, and have left this member without an ID. */
static bool lacks_id(const struct replica *self)
{
    const struct history *known = &self->history.known;
    return !known->id && known->term == raft_term(self->raft) && has_leader(self);
}

/* Model: history_id.pml. */
static bool all_others_lack_id(struct replica *self)
{
    const struct membership *members = state_members(self->state);
    for (size_t i = 0; i < members->count; i++) {
        const struct replica_peer *peer = peer_health_find(self, members->members[i].id);
        if (members->members[i].id != self->member_id &&
            (!peer || peer->term_without_id != raft_term(self->raft)))
            return false;
    }
    return true;
}

/* Model: history_id.pml. */
bool own_history_needs_id(struct replica *self)
{
    return lacks_id(self) && raft_role(self->raft) == RAFT_LEADER &&
           self->history.drawn_term != raft_term(self->raft) &&
           (self->history.has_seen_all || all_others_lack_id(self));
}

void own_history_propose_id(struct replica *self, struct bytes attributes, struct arena *arena)
{
    uint64_t id = self->history.drawn_id;
    size_t len = attributes.len + wire_varint_field_size(ENTRY_FIELD_HISTORY_ID, id);
    uint8_t *data = arena_alloc_bytes(arena, len);
    memcpy(data, attributes.data, attributes.len);
    (void)wire_put_varint_field(data + attributes.len, ENTRY_FIELD_HISTORY_ID, id);
    if (err_ok(cluster_propose_own(self, bytes_of(data, len))))
        self->history.drawn_term = raft_term(self->raft);
}

/* Model: history_id.pml. */
void own_history_read_id(struct replica *self, const struct raft_entry *entry)
{
    struct wire_field_iter iter = wire_field_iter_of(entry->data);
    struct wire_field field;
    while (wire_field_iter_next(&iter, &field)) {
        if (field.number != ENTRY_FIELD_HISTORY_ID || field.type != WIRE_VARINT)
            continue;
        self->history.has_seen_all = false;
        if (entry->index > self->history.known.id_index &&
            membership_find(state_members(self->state), self->member_id))
            self->history.pending_id = field.value;
    }
}

void own_history_applied(struct replica *self, const struct raft_entry *entry)
{
    struct own_history *own = &self->history;
    own->version += history_note_entry(&own->known, entry->index, entry->term, entry->data);
    if (own->pending_id && entry->index >= own->replay_index)
        set_id(own, own->pending_id);
}

/* A probe and its answer carry both members' histories. Members that are connected while a second
 * history begins must compare them again before the next election can mix their entries. */
void own_history_tick(struct replica *self)
{
    struct own_history *own = &self->history;
    own->known.has_leader = has_leader(self);
    own->known.is_rolled_back = replica_is_rolled_back(self);
    bool asks = lacks_id(self) && !own->has_seen_all && own->asked_term != own->known.term;
    if (asks)
        own->asked_term = own->known.term;
    self->effects.probe_peers |= asks || own->wants_probe || own->reported_version != own->version;
    own->reported_version = own->version;
    own->wants_probe = false;
}

/* --- other members ----------------------------------------------------------------------- */

static bool is_alone(struct replica *self)
{
    const struct membership *members = state_members(self->state);
    return members->count == 1 && members->members[0].id == self->member_id &&
           !raft_has_pending_change(self->raft);
}

/* A member that has been alone since its bootstrap has every entry of its history. A caller with
 * its cluster ID was therefore added to a clone, or in a history that this member has forgotten.
 * After a restore or a forcing, the operator has chosen to forget. */
static bool has_always_been_alone(struct replica *self)
{
    return self->history.began_empty && !self->history.known.is_forced &&
           !state_members(self->state)->removed_count && is_alone(self);
}

/* True if no leader has reached this member since its restore. */
static bool is_newly_restored(struct replica *self)
{
    return !self->history.began_empty &&
           raft_term_at(self->raft, raft_last_index(self->raft)) == HISTORY_FIRST_TERM;
}

bool replica_state_has_client_data(struct state *state)
{
    struct mvcc_store *store = state_store(state);
    return mvcc_store_revision(store) > 1 || lease_table_count(state_leases(state)) ||
           state_auth(state).revision > 1 || v2_history_shows_clients(mvcc_store_view(store));
}

/* After a restart the data may still be in the log alone. */
static bool may_hold_client_data(struct replica *self)
{
    return replica_state_has_client_data(self->state) ||
           (!self->history.new_until_ms && self->applied_index < raft_last_index(self->raft));
}

/* Returns true if another stranger calls too. */
static bool note_stranger(struct replica *self, uint64_t id)
{
    struct stranger *strangers = self->history.strangers;
    if (!id)
        return false;
    if (strangers[0].id != id)
        strangers[1] = strangers[0];
    strangers[0] = (struct stranger){id, self->now_ms};
    return strangers[1].id && self->now_ms < strangers[1].called_ms + CALLS_MS;
}

bool replica_sees_split_brain(const struct replica *self)
{
    return self->history.known.is_fenced || self->now_ms < self->history.split_until_ms;
}

static enum replica_verdict refuse(struct replica *self)
{
    self->history.has_met_another = true;
    return VERDICT_OTHER_HISTORY;
}

static enum replica_verdict refuse_and_alert(struct replica *self)
{
    self->history.split_until_ms = self->now_ms + CALLS_MS;
    return refuse(self);
}

void replica_caller_refused(struct replica *self)
{
    if (is_alone(self))
        self->history.split_until_ms = self->now_ms + CALLS_MS;
}

/* What a lone member knows when a stranger with its cluster ID calls. */
enum {
    IS_FOUNDER = 1 << 0,   /* it has always been alone */
    IS_EMPTY = 1 << 1,     /* it holds no client's data */
    CALLER_LEADS = 1 << 2, /* and treats it as a follower; etcd tells no more than that */
    CALLER_LIVES = 1 << 3, /* it has a leader, or has called right after our bootstrap */
    TWO_CALL = 1 << 4,     /* and nothing shows that either belongs to a clone of this member */
};

/* The first row whose facts all hold decides. Without one the member serves on and alerts: one old
 * host must not stop a cluster that was bootstrapped anew, nor may a clone stop its original. */
static const struct {
    unsigned facts;
    enum replica_verdict verdict;
} lone_exits[] = {
    {IS_FOUNDER | IS_EMPTY | CALLER_LIVES, VERDICT_LOST_CLUSTER},
    {IS_EMPTY | CALLER_LEADS, VERDICT_FORMER_LEADER},
    {IS_FOUNDER | TWO_CALL | CALLER_LEADS, VERDICT_FORMER_LEADER},
    {IS_FOUNDER | TWO_CALL | CALLER_LIVES, VERDICT_LOST_CLUSTER},
};

/* A member that has just joined a clone is still replaying our log. */
static bool replays_our_log(struct replica *self, const struct history *theirs)
{
    return theirs->index <= raft_last_index(self->raft) &&
           !histories_differ(&self->history.known, theirs);
}

static bool may_be_of_clone(struct replica *self, const struct history *theirs)
{
    return histories_are_related(&self->history.known, theirs) || replays_our_log(self, theirs);
}

/* True if the caller has our present term, which a lone member begins anew at each start. */
static bool was_cloned_in_this_run(const struct own_history *own, const struct history *theirs)
{
    if (!own->known.start_count)
        return false;
    const struct history run = {.start_count = 1,
                                .starts = {own->known.starts[own->known.start_count - 1]}};
    return run.starts[0].index > own->replay_index && histories_are_related(&run, theirs);
}

/* A clone that was not forced keeps our ID, too. But an older copy is called as soon as it starts,
 * by a working cluster that holds all that the copy has started with. */
static bool is_older_copy_of(struct replica *self, const struct history *theirs)
{
    struct history at_start = self->history.known;
    history_truncate(&at_start, self->history.replay_index);
    at_start.logged_count = 0;
    at_start.index = self->history.replay_index;
    at_start.term = raft_term_at(self->raft, at_start.index);
    return self->tick_count * self->settings.heartbeat_ms < NEW_MS && theirs->has_leader &&
           theirs->id && theirs->id == self->history.known.id && theirs->index > at_start.index &&
           !histories_differ(&at_start, theirs) && !replays_our_log(self, theirs) &&
           !was_cloned_in_this_run(&self->history, theirs);
}

/* Its cluster would never get the writes that an older copy acknowledges. An original that has been
 * idle since it was cloned looks the same, so the member is not marked as lost, and keeps its data.
 * The fence is stored, because after a restart the member would lead before its peers call. */
static void fence(struct replica *self)
{
    self->history.known.is_fenced = true;
    self->history.version++;
    raft_hold_elections(self->raft, true);
    raft_step_down(self->raft);
}

bool replica_is_fenced(const struct replica *self)
{
    return self->history.known.is_fenced;
}

/* theirs is NULL if the call is a leader's raft message. Tried by stranger_test.c. */
static enum replica_verdict check_stranger(struct replica *self, uint64_t id,
                                           const struct history *theirs)
{
    if (self->history.known.is_fenced)
        return refuse_and_alert(self);
    bool lives = !theirs || theirs->has_leader || self->now_ms < self->history.new_until_ms;
    unsigned facts = (has_always_been_alone(self) ? IS_FOUNDER : 0) |
                     (may_hold_client_data(self) ? 0 : IS_EMPTY) | (theirs ? 0 : CALLER_LEADS) |
                     (lives ? CALLER_LIVES : 0);
    if (lives && !(theirs && may_be_of_clone(self, theirs)) && note_stranger(self, id))
        facts |= TWO_CALL;
    for (size_t i = 0; i < COUNT(lone_exits); i++)
        if ((facts & lone_exits[i].facts) == lone_exits[i].facts)
            return lone_exits[i].verdict;
    if (theirs && is_older_copy_of(self, theirs) && note_stranger(self, id))
        fence(self);
    return refuse_and_alert(self);
}

static enum replica_verdict note_rollback(struct replica *self, uint64_t lost_index)
{
    rollback_begin(self, lost_index);
    replica_fell_behind(self);
    return VERDICT_ROLLED_BACK;
}

enum replica_verdict own_history_check(struct replica *self, const struct raft_message *message)
{
    if (!message->term || message->term > RAFT_NUMBER_MAX || message->commit > RAFT_NUMBER_MAX)
        return VERDICT_NONE; /* raft refuses it */
    if ((message->type == RAFT_MSG_HEARTBEAT || message->type == RAFT_MSG_APP) && is_alone(self) &&
        !membership_was_removed(state_members(self->state), message->from))
        return check_stranger(self, message->from, NULL);
    if (rollback_refuses(self, message))
        return refuse_and_alert(self);
    if (!replica_is_rolled_back(self) && rollback_is_shown_by(self, message)) {
        if (is_newly_restored(self))
            return VERDICT_FORMER_LEADER;
        return note_rollback(self, message->commit);
    }
    /* A leader that resigns as soon as we connect has sent us no heartbeat. Raft would then ignore
     * its order to campaign, and the members with older data could elect each other. */
    if (message->type == RAFT_MSG_TIMEOUT_NOW && message->term == raft_term(self->raft) &&
        raft_role(self->raft) == RAFT_PRE_CANDIDATE)
        raft_step_down(self->raft);
    /* The follower has committed entries that its leader lacks. Its history will tell more. */
    if (message->type == RAFT_MSG_APP_RESP && !message->reject &&
        message->index > raft_last_index(self->raft))
        self->history.wants_probe = true;
    return VERDICT_NONE;
}

static bool replicates_with(const struct replica *self, uint64_t id)
{
    uint64_t match = 0;
    return id == raft_leader(self->raft) || (raft_peer_match(self->raft, id, &match) && match);
}

enum replica_verdict replica_peer_history(struct replica *self, uint64_t id,
                                          const struct history *theirs)
{
    struct own_history *own = &self->history;
    const struct membership *members = cluster_members(self);
    if (id == self->member_id)
        return VERDICT_NONE;
    /* Without a verdict, the caller gets the answer that makes it exit. */
    if (membership_was_removed(members, id))
        return history_removal_binds(&own->known, theirs) ? VERDICT_NONE : VERDICT_OTHER_HISTORY;
    if (theirs->index && has_always_been_alone(self))
        return check_stranger(self, id, theirs);
    if (!theirs->index && is_alone(self))
        (void)note_stranger(self, id);
    if (histories_differ(&own->known, theirs)) {
        own->version += history_dispute(&own->known, theirs);
        return refuse(self);
    }
    if (rollback_disputes(self, theirs->disputed) || rollback_disputes(self, theirs->newest))
        return refuse(self);
    if (membership_find(members, id)) {
        peer_health_of(self, id)->term_without_id =
            theirs->id || !theirs->has_leader ? 0 : theirs->term;
        if (rollback_compare_ends(self, id, theirs))
            return note_rollback(self, theirs->newest.index);
        if (own->known.is_restored && theirs->has_unknown_origin && !theirs->id) {
            own->known.is_restored = false; /* that member may get our ID before we do */
            own->version++;
        }
    }
    if (theirs->id && lacks_id(self) && theirs->term == own->known.term &&
        replicates_with(self, id))
        set_id(own, theirs->id);
    return VERDICT_NONE;
}
