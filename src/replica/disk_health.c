#include "replica/replica_internal.h"

#define DISK_ALARM_MASK (UINT64_MAX << 32)

static bool alarm_is_raised(const struct replica *self, uint64_t member_id)
{
    const struct alarms *alarms = state_alarms(self->state);
    for (size_t i = 0; i < alarms->count; i++) {
        if (alarms->items[i].member_id == member_id && alarms->items[i].type == ALARM_NOSPACE)
            return true;
    }
    return false;
}

/* The id of a request that raises NOSPACE for a full disk begins like the member's id. So every
 * future leader knows which alarms to lower when the disk has room again. An operator must lower
 * all other alarms, the quota's included. */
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

bool disk_is_full(const struct replica *self)
{
    return self->disk.log_full || self->disk.store_full;
}

/* The leader sends no entries to a full member, so its requests would never be answered. Refuse
 * them at once, so that clients go to another member. */
bool disk_stands_back(const struct replica *self)
{
    return disk_is_full(self) && !self->leading && self->leader != RAFT_NONE &&
           !alarm_is_raised(self, self->member_id);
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

/* A member whose disk is full steps back, and the others go on. Only if the members with room are
 * no quorum does the leader raise NOSPACE for each full member, so that all members refuse requests
 * that need room. It lowers these alarms when that ends, even for a member that is gone by then. */
static void watch_room(struct replica *self)
{
    raft_set_no_room(self->raft, disk_is_full(self));
    if (!self->leading || !raft_committed_in_term(self->raft) ||
        self->now_ms < self->disk.alarm_retry_ms)
        return;
    bool enough = raft_quorum_has_room(self->raft, false);
    const struct membership *members = state_members(self->state);
    for (size_t i = 0; i < members->count && !enough; i++) {
        uint64_t id = members->members[i].id;
        bool full =
            id == self->member_id ? disk_is_full(self) : raft_peer_has_no_room(self->raft, id);
        if (full && !members->members[i].learner && !alarm_is_raised(self, id))
            propose_alarm(self, id, true);
    }
    for (size_t i = 0; i < self->disk.alarm_count && enough; i++) {
        if (alarm_is_raised(self, self->disk.alarms[i]))
            propose_alarm(self, self->disk.alarms[i], false);
    }
}

static void watch_stall(struct replica *self)
{
    self->disk.stalled =
        self->appends.first && self->now_ms > self->appends.first->issued_ms + election_ms(self);
    raft_hold_elections(self->raft, self->disk.stalled || self->stopping);
}

void disk_health_tick(struct replica *self)
{
    watch_stall(self);
    watch_room(self);
}
