/* Choices, with their reasons:
 *  - Raft itself counts the members with disk space. It decides for each message whether to
 *    leave a full member out, and the alarm must agree with that.
 *  - A member whose log hangs declines the reads that would wait for it only once a write to
 *    the log has taken an election timeout. Until then they wait. Shorter stalls are common on
 *    shared disks, and only some client libraries repeat a declined read. */
#include "base/bug.h"
#include "raft/borrowed.h"
#include "replica/replica_internal.h"
#include "state/alarms.h"
#include "wire/numbers.h"
#include "wire/splice.h"

#define DISK_ALARM_MASK (UINT64_MAX << 32)

/* Few entries follow an alarm, because writes are refused before they reach the log. */
enum { RECALL_ENTRIES_MAX = 5000, RECALL_BYTES_MAX = 64 << 20 };
/* Of AlarmRequest. */
enum { ACTION_ACTIVATE = 1, ACTION_DEACTIVATE = 2 };

bool disk_alarm_is_raised(const struct replica *self, uint64_t member_id)
{
    return alarms_has(state_alarms(self->state), ALARM_NOSPACE, member_id);
}

/* The id of a request that raises NOSPACE for a full disk begins like the member's id. So every
 * future leader knows which alarms to lower when the disk has space again. The quota's alarm is
 * left to relief.c or to an operator. */
static uint64_t disk_alarm_request(struct replica *self, uint64_t member_id)
{
    return (member_id & DISK_ALARM_MASK) | (request_ids_take(self->ids, 1) & ~DISK_ALARM_MASK);
}

void disk_alarm_applied(struct replica *self, uint64_t request_id)
{
    const struct alarms *alarms = state_alarms(self->state);
    uint64_t named[MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < alarms->count && count < MEMBERS_MAX; i++) {
        uint64_t id = alarms->items[i].member_id;
        bool is = ((id ^ request_id) & DISK_ALARM_MASK) == 0;
        for (size_t j = 0; j < self->disk.alarm_count; j++)
            is |= self->disk.alarms[j] == id;
        if (is && alarms->items[i].type == ALARM_NOSPACE)
            named[count++] = id;
    }
    /* The disk may be full again at once, and writers can use up its reserve within a second. */
    if (count == 0 && self->disk.alarm_count > 0)
        self->disk.alarm_retry_ms = 0;
    memcpy(self->disk.alarms, named, count * sizeof(named[0]));
    self->disk.alarm_count = count;
}

static uint64_t number_in(struct bytes request, uint32_t outer, uint32_t inner)
{
    struct bytes message = wire_field_find(request, outer, WIRE_BYTES).bytes;
    return wire_field_find(message, inner, WIRE_VARINT).value;
}

/* Stops where a present alarm was lifted, because it may have been raised for the quota since. */
void disk_recall_alarms(struct replica *self)
{
    if (!state_alarm_is_raised(self->state, ALARM_NOSPACE))
        return;
    const struct raft_storage log = log_cache_storage(&self->log);
    uint64_t index = self->applied_index;
    for (size_t read = 0, bytes = 0; read < RECALL_ENTRIES_MAX && bytes < RECALL_BYTES_MAX;
         read++, index--) {
        struct raft_entry entry;
        size_t count;
        if (index <= self->log.snapshot_index || index > self->log.last ||
            log.entries(log.ctx, index, index + 1, UINT64_MAX, 1, &entry, &count).code)
            return;
        uint64_t action = number_in(entry.data, ENTRY_FIELD_ALARM, ALARM_FIELD_ACTION);
        uint64_t member_id = number_in(entry.data, ENTRY_FIELD_ALARM, ALARM_FIELD_MEMBER_ID);
        if (action == ACTION_ACTIVATE) {
            disk_alarm_applied(self,
                               number_in(entry.data, ENTRY_FIELD_HEADER, ENTRY_HEADER_FIELD_ID));
            relief_note_alarm(self, entry.data);
        }
        bytes += entry.data.len;
        raft_entries_unref(&entry, count);
        if (action == ACTION_DEACTIVATE && disk_alarm_is_raised(self, member_id))
            return;
    }
}

bool disk_is_full(const struct replica *self)
{
    return self->disk.log_full || self->disk.store_full;
}

static bool follows(const struct replica *self)
{
    return !self->leading && self->leader != RAFT_NONE;
}

static bool is_overdue(const struct replica *self, uint64_t since_ms, unsigned elections)
{
    return self->now_ms > since_ms + elections * election_ms(self);
}

bool disk_store_hangs(const struct replica *self)
{
    return self->disk.store_stalled && (tail_is_half_full(self->tail) ||
                                        relief_holds_writes(self) || applying_read_hangs(self));
}

static bool hangs(const struct replica *self)
{
    return self->tracker.log.is_overdue || disk_store_hangs(self);
}

void disk_health_heard(struct replica *self, const struct raft_message *message)
{
    if (message->type != RAFT_MSG_HEARTBEAT || message->term != raft_term(self->raft))
        return;
    self->disk.reported_left_out = raft_heartbeat_left_out(message);
    if (self->disk.heartbeat_term != message->term)
        self->disk.first_heartbeat_ms = self->now_ms;
    self->disk.heartbeat_term = message->term;
}

bool disk_drops(const struct replica *self, const struct raft_message *message)
{
    return message->type == RAFT_MSG_APP && disk_is_full(self) &&
           message->index > raft_last_index(self->raft) &&
           (message->term > self->disk.heartbeat_term ||
            self->now_ms <
                self->disk.first_heartbeat_ms + tracker_heartbeats_ms(&self->tracker, 2));
}

/* The leader sends no entries to a full member, unless it has raised the alarm. Nor does it send
 * the entry that lowers the alarm, so only its heartbeats tell of that. */
static bool is_left_out(const struct replica *self)
{
    if (disk_is_full(self))
        return !disk_alarm_is_raised(self, self->member_id) || self->disk.reported_left_out;
    return self->settings.decline_without_leader && hangs(self) && !BUG(hung_member_serves);
}

void replica_await_snapshot(struct replica *self, uint64_t now_ms)
{
    self->now_ms = now_ms;
    if (!self->disk.snapshot_ms)
        self->disk.snapshot_ms = now_ms ? now_ms : 1;
    replica_fell_behind(self);
}

/* A member gets no entries while its new store travels, which can take minutes. */
static bool awaits_store(const struct replica *self)
{
    bool takes_long =
        self->disk.snapshot_ms && is_overdue(self, self->disk.snapshot_ms, DECLINE_AFTER_ELECTIONS);
    return self->settings.decline_without_leader && barriers_is_behind(self) &&
           (takes_long || self->renewal.files == FILES_WANT_STORE);
}

bool disk_stands_back(const struct replica *self)
{
    return follows(self) && (is_left_out(self) || self->disk.stood_back || awaits_store(self));
}

bool disk_declines_read(const struct replica *self, uint64_t index)
{
    return follows(self) && self->settings.decline_without_leader && self->tracker.log.is_stalled &&
           index > self->log.last;
}

/* On a full disk the tail may never empty, and a compaction must still get through. */
bool disk_holds_writes(const struct replica *self)
{
    const struct tail *tail = self->tail;
    bool is_clogged = tail_is_half_full(tail) &&
                      (disk_store_hangs(self) || tail_is_full(tail) ||
                       tail_unwritten_bytes(tail) > tail_unwritten_bytes_max(tail) / 4 * 3);
    return self->tracker.log.is_stalled || (is_clogged && !disk_is_full(self));
}

static void propose_alarm(struct replica *self, uint64_t member_id, bool raise)
{
    struct arena arena;
    arena_init(&arena, 1024);
    uint64_t request_id =
        raise ? disk_alarm_request(self, member_id) : request_ids_take(self->ids, 1);
    cluster_propose_or_drop(self,
                            request_alarm(&arena, request_id, member_id, ALARM_NOSPACE, raise));
    arena_done(&arena);
    self->disk.alarm_retry_ms = self->now_ms + election_ms(self);
}

/* A member whose disk is full steps back, and the others go on. Only if the members with space are
 * no quorum does the leader raise NOSPACE for each full member, so that all members refuse requests
 * that need space. It lowers these alarms when that ends, even for a member that is gone by then.
 */
static void watch_space(struct replica *self)
{
    if (!self->leading || !raft_committed_in_term(self->raft) ||
        self->now_ms < self->disk.alarm_retry_ms)
        return;
    bool enough = raft_quorum_has_space(self->raft, false);
    const struct membership *members = state_members(self->state);
    for (size_t i = 0; i < members->count && !enough; i++) {
        uint64_t id = members->members[i].id;
        bool full =
            id == self->member_id ? disk_is_full(self) : raft_peer_has_no_space(self->raft, id);
        if (full && !members->members[i].learner && !disk_alarm_is_raised(self, id))
            propose_alarm(self, id, true);
    }
    for (size_t i = 0; i < self->disk.alarm_count && enough; i++) {
        if (disk_alarm_is_raised(self, self->disk.alarms[i]))
            propose_alarm(self, self->disk.alarms[i], false);
    }
}

uint64_t disk_oldest_append_ms(const struct replica *self)
{
    return self->appends.first ? self->appends.first->issued_ms : self->now_ms;
}

static void watch_stall(struct replica *self)
{
    log_pace_tick(&self->tracker.log, disk_oldest_append_ms(self), election_ms(self), self->now_ms);
    self->disk.store_stalled = self->flush.pending && !self->disk.store_full &&
                               is_overdue(self, self->flush.moved_ms, DECLINE_AFTER_ELECTIONS);
    self->disk.store_stalled |= applying_read_hangs(self);
}

void disk_health_tick(struct replica *self)
{
    watch_stall(self);
    watch_space(self);
}

/* A follower that says it has no space gets no more entries, and the writes that it has sent would
 * time out. It has a reserve, so it says so only when they are answered. */
static void notify_raft(struct replica *self)
{
    bool full = disk_is_full(self);
    if (!full || self->leading)
        self->disk.may_write_ms = self->now_ms;
    bool finishes = !self->leading && self->proposals.pending_count &&
                    !is_overdue(self, self->disk.may_write_ms, FULL_GRACE_ELECTIONS);
    raft_set_no_space(self->raft, full && !finishes);
    unsigned troubles = self->tracker.troubles = troubles_own(self);
    raft_hold_elections(self->raft, troubles_imply(troubles, MUST_NOT_CAMPAIGN));
    raft_set_unfit(self->raft, troubles_imply(troubles, SHOULD_NOT_LEAD));
}

static void watch_return(struct replica *self)
{
    if (self->leader == RAFT_NONE)
        return;
    bool is_out = follows(self) && is_left_out(self);
    if (self->disk.stood_back && !is_out && follows(self) && !disk_is_full(self))
        decline_until_caught_up(self);
    self->disk.stood_back = is_out;
    if (!barriers_is_behind(self))
        self->disk.snapshot_ms = 0;
}

void disk_health_run(struct replica *self)
{
    notify_raft(self);
    watch_return(self);
}
