#include "base/bug.h"
#include "replica/replica_internal.h"
#include "state/alarms.h"

static_assert(MEMBERS_MAX <= HEALTH_MEMBERS_MAX, "a record for each member");

static unsigned when(bool holds, enum trouble trouble)
{
    return holds ? trouble : 0;
}

/* All members know the alarms, so this holds for members of etcd too. */
static unsigned by_alarms(const struct replica *self, uint64_t id)
{
    return when(alarms_has(state_alarms(self->state), ALARM_CORRUPT, id), TROUBLE_CORRUPT);
}

unsigned troubles_own(const struct replica *self)
{
    const struct auth_standing users = auth_peers_standing(self);
    bool is_damaged = self->renewal.files != FILES_SOUND;
    bool repairs = self->settings.auto_repair && !BUG(damaged_leader_stays);
    return by_alarms(self, self->member_id) | when(disk_is_full(self), TROUBLE_DISK_FULL) |
           when(self->tracker.log.is_stalled, TROUBLE_LOG_STALLED) |
           when(self->tracker.log.is_slow, TROUBLE_LOG_SLOW) |
           when(self->disk.store_stalled, TROUBLE_STORE_STALLED) |
           when(disk_store_hangs(self), TROUBLE_STORE_HUNG) |
           when(self->disk.unreadable, TROUBLE_UNREADABLE) | when(is_damaged, TROUBLE_DAMAGED) |
           when(is_damaged && repairs, TROUBLE_AWAITS_REPAIR) |
           when(self->renewal.halted_ms != 0, TROUBLE_HALTED) |
           when(self->leader == RAFT_NONE || barriers_is_behind(self), TROUBLE_BEHIND) |
           when(users.differs, TROUBLE_LACKS_USERS) |
           when(users.refuses_writes, TROUBLE_WRITES_DROPPED) |
           when(flow_is_overloaded(&self->proposals.flow, self->now_ms), TROUBLE_OVERLOADED) |
           when(replica_is_rolled_back(self), TROUBLE_ROLLED_BACK) |
           when(replica_sees_split_brain(self), TROUBLE_OTHER_CALLER) |
           when(replica_is_fenced(self), TROUBLE_FENCED) |
           when(self->stop.resigned, TROUBLE_STOPPING);
}

void replica_health(const struct replica *self, struct health_cluster *ret_cluster)
{
    const struct membership *members = cluster_members(self);
    uint64_t settled_ms = self->now_ms > HEALTH_MS ? self->now_ms - HEALTH_MS : 0;
    CHECK(members->count <= HEALTH_MEMBERS_MAX);
    ret_cluster->count = members->count;
    for (size_t i = 0; i < members->count; i++) {
        const struct member *member = &members->members[i];
        bool is_own = member->id == self->member_id;
        ret_cluster->members[i] = (struct health_member){
            .id = member->id,
            .troubles = is_own ? troubles_own(self)
                               : tracker_troubles_of_peer(&self->tracker, member->id) |
                                     by_alarms(self, member->id),
            .is_voter = !member->learner,
            .has_started = member->name[0] != '\0',
            .is_settled = is_own || tracker_connected_since(&self->tracker, member->id, settled_ms),
        };
    }
}
