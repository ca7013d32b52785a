#include "health/tracker.h"

#include "base/bug.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define SLOW_ELECTIONS 3 /* for which slowness is remembered, and after which a sync hangs */

void tracker_say(const struct tracker *self, const char *format, ...)
{
    if (!self->trace)
        return;
    char line[192];
    size_t len = (size_t)snprintf(line, sizeof(line), "%" PRIx64 " ", self->member_id);
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line + len, sizeof(line) - len, format, args);
    va_end(args);
    self->trace(self->trace_ctx, RAFT_TRACE_WARN, line);
}

/* --- facts ------------------------------------------------------------------------------- */

static const struct tracker_peer *find(const struct tracker *self, uint64_t id)
{
    for (size_t i = 0; i < self->peer_count; i++)
        if (self->peers[i].id == id)
            return &self->peers[i];
    return NULL;
}

/* A late report can bring a removed member back, and so fill the table. Members must stay, because
 * a standing connection is not reported again. */
static struct tracker_peer *free_record(struct tracker *self)
{
    if (self->peer_count < HEALTH_MEMBERS_MAX)
        return &self->peers[self->peer_count++];
    const struct raft_conf_state *conf = raft_conf(self->raft);
    size_t at = 0;
    while (at + 1 < self->peer_count && (raft_conf_state_is_voter(conf, self->peers[at].id) ||
                                         raft_id_set_has(&conf->learners, self->peers[at].id)))
        at++;
    return &self->peers[at];
}

struct tracker_peer *tracker_peer_of(struct tracker *self, uint64_t id)
{
    const struct tracker_peer *known = find(self, id);
    if (known)
        return &self->peers[known - self->peers];
    struct tracker_peer *peer = free_record(self);
    *peer = (struct tracker_peer){.id = id, .troubles = TROUBLE_UNREPORTED};
    return peer;
}

void tracker_note_connected(struct tracker *self, uint64_t id)
{
    struct tracker_peer *peer = tracker_peer_of(self, id);
    if (!peer->connected_ms)
        peer->connected_ms = tracker_now_ms(self) ? tracker_now_ms(self) : 1;
}

void tracker_note_disconnected(struct tracker *self, uint64_t id)
{
    struct tracker_peer *peer = tracker_peer_of(self, id);
    *peer = self->peers[--self->peer_count];
}

void tracker_note_probe(struct tracker *self, uint64_t id, uint64_t round_trip_us)
{
    struct link *link = &tracker_peer_of(self, id)->link;
    link->answered_ms = tracker_now_ms(self);
    link->round_trip_us = round_trip_us ? round_trip_us : 1;
}

static bool others_have_stored(const struct tracker *self, uint64_t index)
{
    const struct raft_id_set *voters = &raft_conf(self->raft)->voters;
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        uint64_t match;
        count += voters->ids[i] != self->member_id &&
                 raft_peer_match(self->raft, voters->ids[i], &match) && match >= index;
    }
    return count > voters->count / 2;
}

void tracker_tick(struct tracker *self)
{
    uint64_t now_ms = tracker_now_ms(self);
    raft_remind_transferee(self->raft);
    if (raft_role(self->raft) != RAFT_LEADER || others_have_stored(self, self->timed_index)) {
        self->timed_index = raft_last_index(self->raft);
        self->timed_ms = now_ms;
    } else if (now_ms > self->timed_ms + tracker_election_ms(self) / 2) {
        self->others_slow_until_ms = now_ms + SLOW_ELECTIONS * tracker_election_ms(self);
    }
}

void tracker_note_leader(struct tracker *self)
{
    self->leader_term = raft_term(self->raft);
    self->leader_since_ms = self->timed_ms = tracker_now_ms(self);
    self->timed_index = 0;
}

void tracker_heard(struct tracker *self, const struct raft_message *message)
{
    if (message->type != RAFT_MSG_HEARTBEAT_RESP || message->term != raft_term(self->raft))
        return;
    struct tracker_peer *peer = tracker_peer_of(self, message->from);
    peer->answered_term = message->term;
    peer->answered_ms = tracker_now_ms(self);
}

/* --- answers ----------------------------------------------------------------------------- */

bool tracker_connected_since(const struct tracker *self, uint64_t id, uint64_t since_ms)
{
    const struct tracker_peer *peer = find(self, id);
    return peer && peer->connected_ms && peer->connected_ms <= since_ms;
}

bool tracker_can_dial(const struct tracker *self, uint64_t id)
{
    const struct tracker_peer *peer = find(self, id);
    return peer && peer->connected_ms && !peer->is_undialable;
}

bool tracker_quorum_connected_since(const struct tracker *self, uint64_t since_ms)
{
    const struct raft_id_set *voters = &raft_conf(self->raft)->voters;
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++)
        count += voters->ids[i] == self->member_id ||
                 tracker_connected_since(self, voters->ids[i], since_ms);
    return count > voters->count / 2;
}

uint64_t tracker_round_trip_us(const struct tracker *self, uint64_t id, uint64_t since_ms)
{
    const struct tracker_peer *peer = find(self, id);
    return peer && peer->connected_ms && peer->link.answered_ms > since_ms
               ? peer->link.round_trip_us
               : 0;
}

uint64_t tracker_quorum_round_trip_us(const struct tracker *self, uint64_t since_ms)
{
    const struct raft_id_set *voters = &raft_conf(self->raft)->voters;
    uint64_t sorted_us[RAFT_MEMBERS_MAX];
    size_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++) {
        uint64_t trip_us = tracker_round_trip_us(self, voters->ids[i], since_ms);
        if (!trip_us)
            continue;
        size_t at = count++;
        for (; at && sorted_us[at - 1] > trip_us; at--)
            sorted_us[at] = sorted_us[at - 1];
        sorted_us[at] = trip_us;
    }
    size_t needed = voters->count / 2; /* besides this member */
    return needed && count >= needed ? sorted_us[needed - 1] : 0;
}

static bool answers_now(const struct tracker *self, uint64_t id)
{
    const struct tracker_peer *peer = find(self, id);
    return peer && peer->answered_term == raft_term(self->raft) &&
           tracker_now_ms(self) <=
               peer->answered_ms + tracker_heartbeats_ms(self, TRACKER_HEARD_HEARTBEATS);
}

uint32_t tracker_answering_voters(const struct tracker *self)
{
    const struct raft_id_set *voters = &raft_conf(self->raft)->voters;
    uint32_t count = 0;
    for (uint32_t i = 0; i < voters->count; i++)
        count += voters->ids[i] == self->member_id || answers_now(self, voters->ids[i]);
    return count;
}

/* Shorter than the time for which a change that etcd has forwarded is held. */
static bool leads_newly(const struct tracker *self)
{
    return raft_role(self->raft) == RAFT_LEADER &&
           (self->leader_term != raft_term(self->raft) ||
            tracker_now_ms(self) < self->leader_since_ms + tracker_election_ms(self) / 2);
}

unsigned tracker_troubles_of_peer(const struct tracker *self, uint64_t id)
{
    const struct tracker_peer *peer = find(self, id);
    if (!peer || !peer->connected_ms)
        return TROUBLE_UNREACHABLE;
    unsigned troubles = peer->troubles;
    if (raft_peer_has_no_space(self->raft, id))
        troubles |= TROUBLE_DISK_FULL;
    if (raft_role(self->raft) == RAFT_LEADER && !leads_newly(self) &&
        !raft_peer_is_active(self->raft, id))
        troubles |= TROUBLE_SILENT;
    return troubles;
}

bool tracker_knows_peers(const struct tracker *self)
{
    for (size_t i = 0; i < self->peer_count && leads_newly(self); i++)
        if (self->peers[i].connected_ms && self->peers[i].answered_term != raft_term(self->raft))
            return false;
    return true;
}

bool tracker_may_lead(const struct tracker *self)
{
    return raft_conf_state_is_voter(raft_conf(self->raft), self->member_id) &&
           !troubles_imply(self->troubles, SHOULD_NOT_LEAD);
}

/* --- handovers --------------------------------------------------------------------------- */

bool tracker_should_yield(const struct tracker *self, const struct health_cluster *cluster)
{
    unsigned troubles = self->troubles;
    if (self->no_disk_failover) /* --auto-repair decides about these */
        troubles &= TROUBLE_AWAITS_REPAIR | TROUBLE_HALTED;
    /* Without a quorum that has disk space, the leader stays and raises the alarm. */
    if (!raft_quorum_has_space(self->raft, true))
        troubles &= ~(unsigned)TROUBLE_DISK_FULL;
    /* An election among slow disks stops writes for long, and its winner commits no sooner. */
    if (tracker_now_ms(self) < self->others_slow_until_ms &&
        self->log.sync_ms <= SLOW_ELECTIONS * tracker_election_ms(self))
        troubles &= ~(unsigned)TROUBLE_LOG_STALLED;
    return troubles_imply(troubles, HANDS_OVER) && tracker_knows_peers(self) &&
           health_margin(cluster, CANNOT_VOTE, self->member_id) >= 0;
}

uint64_t tracker_heir(const struct tracker *self)
{
    const struct raft_id_set *voters = &raft_conf(self->raft)->voters;
    struct raft_id_set dialable = {0};
    for (uint32_t i = 0; i < voters->count; i++)
        if (tracker_can_dial(self, voters->ids[i]))
            dialable.ids[dialable.count++] = voters->ids[i];
    return raft_heir(self->raft, &dialable) ?: raft_heir(self->raft, voters);
}

bool tracker_may_hand_over(const struct tracker *self, enum handover_reason reason)
{
    return arbiter_allows(&self->arbiter, reason, raft_transferee(self->raft) != RAFT_NONE,
                          tracker_now_ms(self));
}

void tracker_note_handover(struct tracker *self, enum handover_reason reason)
{
    if (reason != HANDOVER_LINKS || !BUG(link_handover_unpaced))
        arbiter_record(&self->arbiter, reason, tracker_election_ms(self), tracker_now_ms(self));
}

bool tracker_hand_over(struct tracker *self, enum handover_reason reason, uint64_t to)
{
    if (to == RAFT_NONE || !tracker_may_hand_over(self, reason))
        return false;
    tracker_note_handover(self, reason);
    raft_transfer_leader(self->raft, to);
    return true;
}
