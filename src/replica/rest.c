#include "base/prng.h"
#include "replica/replica_internal.h"

static uint64_t longest_pause_ms(const struct replica *self)
{
    return election_ms(self) / REST_BEATS_AN_ELECTION;
}

/* Ticks end leases and requests that wait, and take the samples of automatic compaction. */
static bool needs_ticks(const struct replica *self)
{
    return self->proposals.pending_count || self->barriers.collecting.count ||
           self->barriers.round_flies || self->barriers.groups || self->appends.first ||
           self->applied_index != raft_last_index(self->raft) ||
           lease_table_count(state_leases(self->state)) || !list_empty(&self->leases.waiting) ||
           !list_empty(&self->leases.away) || !list_empty(&self->promotions.waiting) ||
           raft_transferee(self->raft) != RAFT_NONE || self->stopping || cluster_is_full(self) ||
           self->compactor.interval_ms < longest_pause_ms(self);
}

static bool is_idle(const struct replica *self)
{
    return self->now_ms >= self->rest.busy_ms + self->settings.rest_after_ms;
}

static bool leads(const struct replica *self)
{
    return raft_role(self->raft) == RAFT_LEADER;
}

static bool all_are_willing(const struct replica *self)
{
    const struct raft_conf_state *conf = raft_conf(self->raft);
    return self->rest.willing_count + 1 == conf->voters.count + conf->learners.count;
}

static uint64_t own_delay_ms(const struct replica *self)
{
    return leads(self) ? 0 : self->rest.phase_ms;
}

uint64_t rest_tick_due_ms(const struct replica *self)
{
    const struct rest *rest = &self->rest;
    /* A follower ticks once for each heartbeat, for all else that ticks do. */
    if (!rest->pause_ms || self->next_tick_ms <= rest->beat_ms ||
        (leads(self) && !all_are_willing(self)))
        return self->next_tick_ms;
    uint64_t end_ms = rest->beat_ms + rest->pause_ms + own_delay_ms(self);
    return end_ms > self->next_tick_ms ? end_ms : self->next_tick_ms;
}

/* The ticks that the pause has left out do not count as missed. */
static void end_pause(struct replica *self, uint64_t delay_ms)
{
    uint64_t due_ms = rest_tick_due_ms(self);
    uint64_t next_ms =
        (self->next_tick_ms > self->now_ms ? self->next_tick_ms : self->now_ms) + delay_ms;
    self->next_tick_ms = next_ms < due_ms ? next_ms : due_ms;
    self->rest.pause_ms = 0;
}

void rest_init(struct replica *self, uint64_t seed)
{
    struct prng prng;
    prng_init(&prng, ~seed); /* raft draws its timeouts from the seed itself */
    self->rest.phase_ms = 1 + prng_below(&prng, self->settings.heartbeat_ms);
    self->rest.busy_ms = self->now_ms;
}

static void note_busy(struct replica *self)
{
    self->rest.busy_ms = self->now_ms;
    if (leads(self))
        end_pause(self, 0);
}

static void note_willing(struct rest *self, uint64_t id, uint64_t pause_ms)
{
    for (size_t i = 0; i < self->willing_count; i++) {
        if (self->willing[i] == id)
            return;
    }
    if (self->willing_count < RAFT_MEMBERS_MAX)
        self->willing[self->willing_count++] = id;
    if (pause_ms < self->accepted_ms)
        self->accepted_ms = pause_ms;
}

void rest_heard(struct replica *self, const struct raft_message *message)
{
    struct rest *rest = &self->rest;
    bool is_current = message->term == raft_term(self->raft);
    if (is_current && message->type == RAFT_MSG_HEARTBEAT) {
        end_pause(self, message->reject_hint ? 0 : rest->phase_ms);
        rest->beat_ms = self->now_ms;
        rest->pause_ms = message->reject_hint < longest_pause_ms(self) ? message->reject_hint
                                                                       : longest_pause_ms(self);
    } else if (is_current && message->type == RAFT_MSG_HEARTBEAT_RESP) {
        if (message->reject_hint)
            note_willing(rest, message->from, message->reject_hint);
    } else {
        rest->busy_ms = self->now_ms;
        end_pause(self, own_delay_ms(self));
    }
}

void rest_peer_lost(struct replica *self, uint64_t id)
{
    if (leads(self) || id == raft_leader(self->raft))
        end_pause(self, own_delay_ms(self));
    self->rest.willing_count = 0;
}

void rest_watch(struct replica *self)
{
    uint64_t last_index = raft_last_index(self->raft);
    if (last_index != self->rest.last_index || needs_ticks(self))
        note_busy(self);
    self->rest.last_index = last_index;
}

void rest_tick(struct replica *self)
{
    struct rest *rest = &self->rest;
    if (!leads(self))
        return;
    rest->beat_ms = self->now_ms;
    rest->pause_ms = is_idle(self) && all_are_willing(self) ? rest->accepted_ms : 0;
    rest->willing_count = 0;
    rest->accepted_ms = longest_pause_ms(self);
}

uint64_t rest_hint(const struct replica *self, enum raft_message_type type)
{
    if (type == RAFT_MSG_HEARTBEAT)
        return self->rest.pause_ms;
    return is_idle(self) ? longest_pause_ms(self) : 0;
}
