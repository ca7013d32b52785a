/* Choices, with their reasons:
 *  - One of two voters gets a snapshot that its log already covers. It writes an ordinary
 *    snapshot record, and keeps its log. Nothing can be committed without it, so no snapshot is
 *    ever ahead of its log. It may have acknowledged later entries.
 *  - The leader doubles its pause after each try to renew a store. A member that cannot store
 *    the snapshot would otherwise get one after another. */
#include "base/bug.h"
#include "replica/replica_internal.h"

#define TRY_PAUSE_ELECTIONS 5
#define TRY_DOUBLINGS_MAX   10 /* 85 minutes, with the usual election timeout */
/* A halted leader serves nobody. It has so long to hand over. */
#define HALTED_LEADER_ELECTIONS 3
/* Enough to receive a store of many gigabytes. */
#define HALTED_MS_MAX (UINT64_C(15) * 60 * 1000)

void replica_set_files(struct replica *self, enum files_state state)
{
    if (!self->renewal.lacks_store)
        self->renewal.files = state;
}

void renewal_begin_halted(struct replica *self)
{
    self->renewal = (struct renewal){.files = FILES_WANT_STORE,
                                     .halted_ms = self->now_ms ? self->now_ms : 1,
                                     .lacks_store = true};
}

void renewal_note_files(struct replica *self, uint64_t id, enum files_state state)
{
    if (!membership_find(cluster_members(self), id))
        return;
    struct renewal_peer *peer = &peer_health_of(self, id)->renewal;
    if (state == FILES_SOUND)
        *peer = (struct renewal_peer){0};
    peer->files = state;
    peer->reported_ms = self->now_ms;
    peer->is_known = peer->is_fresh = true;
}

bool replica_can_be_renewed(const struct replica *self)
{
    const struct raft_conf_state *conf = raft_conf(self->raft);
    uint32_t others = conf->voters.count - raft_conf_state_is_voter(conf, self->member_id);
    return others > conf->voters.count / 2;
}

bool replica_is_halted(const struct replica *self)
{
    return self->renewal.halted_ms != 0;
}

void renewal_halt_or_fail(struct replica *self, err e)
{
    const struct revlog *log = mvcc_store_view(state_store(self->state))->log;
    if (self->settings.auto_repair && err_is(e, ERR_CORRUPT) && revlog_is_damaged(log, NULL) &&
        !BUG(damage_ends_member))
        self->renewal.halted_ms = self->now_ms ? self->now_ms : 1;
    else
        self->failure = e;
}

static void watch_halt(struct replica *self)
{
    if (!self->renewal.halted_ms)
        return;
    uint64_t halted_for_ms = self->now_ms - self->renewal.halted_ms;
    if (self->renewal.files != FILES_WANT_STORE || halted_for_ms > HALTED_MS_MAX ||
        (self->leading && halted_for_ms > HALTED_LEADER_ELECTIONS * election_ms(self)))
        self->failure = ERR_CORRUPT;
}

static void renew(struct replica *self, struct replica_peer *peer)
{
    struct renewal_peer *renewal = &peer->renewal;
    if (self->now_ms < renewal->try_after_ms || !err_ok(raft_renew_peer(self->raft, peer->id)))
        return;
    renewal->try_after_ms =
        self->now_ms + (TRY_PAUSE_ELECTIONS * election_ms(self) << renewal->tries);
    renewal->tries += renewal->tries < TRY_DOUBLINGS_MAX;
    publish_act(self, (struct replica_act){.kind = ACT_SENDS_STORE, .member_id = peer->id});
}

static void take_over(struct replica *self, uint64_t wanting_id)
{
    const struct replica_peer *leader = peer_health_find(self, self->leader);
    if (!leader || !leader->renewal.is_known || leader->renewal.files == FILES_SOUND ||
        leader->id == wanting_id || !tracker_may_lead(&self->tracker) ||
        !tracker_hand_over(&self->tracker, HANDOVER_RESYNC, self->member_id))
        return;
    publish_act(self, (struct replica_act){.kind = ACT_ASKS_TO_LEAD, .member_id = wanting_id});
}

void renewal_tick(struct replica *self)
{
    watch_halt(self);
    bool may_help =
        self->renewal.files == FILES_SOUND && !state_alarm_is_raised(self->state, ALARM_CORRUPT);
    for (size_t i = 0; i < self->peers.count; i++) {
        struct replica_peer *peer = &self->peers.items[i];
        bool wants = peer->renewal.is_fresh && peer->renewal.files == FILES_WANT_STORE;
        peer->renewal.is_fresh = false;
        if (wants && may_help && self->leading)
            renew(self, peer);
        else if (wants && may_help)
            take_over(self, peer->id);
    }
}
