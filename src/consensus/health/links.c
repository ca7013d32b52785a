#include "health/links.h"

#include "base/bug.h"
#include "base/units.h"
#include "raft/borrowed.h"

#include <inttypes.h>

enum {
    PRE_VOTE_GAP_ELECTIONS = 3, /* raft's timer repeats a pre-vote within two */
    LINK_TURN_HEARTBEATS = 3,   /* between two followers' requests to lead */
    PROBE_AGE_MS = 10000,       /* peers are probed every four seconds */
    SLOW_WATCH_MS = 10000,      /* long enough for the followers to probe twice */
    SLOW_FACTOR = 4,  /* a leader is slow if it takes so many times as long as a follower, */
    SLOW_MS_MIN = 20, /* and this much more */
    SLOW_PASSES = 4,  /* of the loop, that a probe may wait for */
    CONGESTED_BYTES = 256 << 10,
    AWAITED_TTL_S = 600,
    RECURRENCE_S = 86400,
};

void links_init(struct links *self, struct tracker *tracker, const struct campaign *campaign)
{
    *self = (struct links){.tracker = tracker, .campaign = campaign};
}

uint64_t links_offer_us(const struct links *self)
{
    return tracker_may_lead(self->tracker) ? self->quorum_us : 0;
}

/* --- handing over ------------------------------------------------------------------------ */

static bool is_paused(const struct links *self)
{
    return !tracker_may_hand_over(self->tracker, HANDOVER_LINKS);
}

static bool all_voters_answer(const struct tracker *tracker)
{
    return tracker_answering_voters(tracker) == raft_conf(tracker->raft)->voters.count;
}

/* This member is to lead in that term because of another's links. */
static void expect_move(struct links *self, uint64_t term)
{
    self->moved_term = term;
    self->has_recurred = tracker_now_ms(self->tracker) < self->recurs_until_ms;
}

int64_t links_awaited_ttl_s(const struct links *self)
{
    return self->has_recurred ? RECURRENCE_S : AWAITED_TTL_S;
}

/* True if the handover that made this member the leader must not be repeated yet. */
static bool must_stay(const struct links *self)
{
    const struct tracker *tracker = self->tracker;
    return self->moved_term == raft_term(tracker->raft) &&
           (self->helped_term != self->moved_term ||
            tracker_now_ms(tracker) < tracker->inherited_until_ms + tracker_election_ms(tracker));
}

/* This member is to lead in that term for a reason that outranks the speed of its links. */
static void accept_slowness(struct links *self, uint64_t term)
{
    self->accepted_term = term;
    self->accepted_us = self->quorum_us;
}

static uint64_t accepted_us(const struct links *self)
{
    return self->accepted_term == raft_term(self->tracker->raft) ? self->accepted_us : 0;
}

/* --- a cut link -------------------------------------------------------------------------- */

static void note_pre_vote(struct links *self, uint64_t from)
{
    struct tracker *tracker = self->tracker;
    uint64_t now_ms = tracker_now_ms(tracker);
    if (!campaign_hears_leader(self->campaign) || from == raft_leader(tracker->raft) ||
        !raft_conf_state_is_voter(raft_conf(tracker->raft), from))
        return;
    struct link *link = &tracker_peer_of(tracker, from)->link;
    if (!link->last_pre_vote_ms ||
        now_ms > link->last_pre_vote_ms + PRE_VOTE_GAP_ELECTIONS * tracker_election_ms(tracker))
        link->first_pre_vote_ms = now_ms;
    link->last_pre_vote_ms = now_ms;
    if (now_ms < link->first_pre_vote_ms + tracker_election_ms(tracker) || self->stranded ||
        is_paused(self))
        return;
    self->stranded = from;
    self->stranded_ms = now_ms;
}

static void watch_stranded(struct links *self)
{
    struct tracker *tracker = self->tracker;
    uint64_t now_ms = tracker_now_ms(tracker);
    uint64_t leader = raft_leader(tracker->raft);
    uint64_t turn_ms = self->stranded_ms + campaign_rank(self->campaign, leader, self->stranded) *
                                               tracker_heartbeats_ms(tracker, LINK_TURN_HEARTBEATS);
    if (now_ms > turn_ms + tracker_election_ms(tracker) || is_paused(self)) {
        self->stranded = RAFT_NONE;
        return;
    }
    self->wants_probes = true;
    bool reaches = tracker_round_trip_us(tracker, self->stranded, self->stranded_ms) &&
                   tracker_quorum_round_trip_us(tracker, self->stranded_ms);
    /* The leader takes no writes while it waits for a successor to catch up. */
    if (now_ms < turn_ms || !(reaches || BUG(link_handover_unprobed)) ||
        !campaign_hears_leader(self->campaign) || !tracker_may_lead(tracker) ||
        (tracker->troubles & TROUBLE_BEHIND))
        return;
    tracker_say(tracker, "asks to lead: %" PRIx64 " does not hear the leader %" PRIx64,
                self->stranded, leader);
    self->stranded = RAFT_NONE;
    expect_move(self, raft_term(tracker->raft) + 1);
    accept_slowness(self, self->moved_term);
    tracker_hand_over(tracker, HANDOVER_LINKS, tracker->member_id);
}

/* --- a slow leader ----------------------------------------------------------------------- */

static bool is_much_slower(uint64_t ours_us, uint64_t theirs_us)
{
    return ours_us > SLOW_MS_MIN * US_PER_MS &&
           (ours_us - SLOW_MS_MIN * US_PER_MS) / SLOW_FACTOR > theirs_us;
}

/* The follower that reaches a quorum soonest. NULL if none offers to lead. */
static const struct tracker_peer *nearest_follower(const struct links *self)
{
    struct tracker *tracker = self->tracker;
    const struct tracker_peer *best = NULL;
    for (size_t i = 0; i < tracker->peer_count; i++) {
        const struct tracker_peer *peer = &tracker->peers[i];
        if (peer->link.quorum_us && tracker_can_dial(tracker, peer->id) &&
            tracker_now_ms(tracker) <= peer->link.reported_ms + tracker_election_ms(tracker) &&
            (!best || peer->link.quorum_us < best->link.quorum_us))
            best = peer;
    }
    return best;
}

/* A leader's own appends may fill its links and delay its probes. Any other leader would fare the
 * same. A follower that is catching up counts as congested too. */
static bool is_congested(const struct links *self, uint64_t id)
{
    struct raft_status status;
    raft_status(self->tracker->raft, &status);
    for (uint32_t i = 0; i < status.peer_count; i++) {
        const struct raft_peer_status *peer = &status.peers[i];
        if (peer->id == id)
            return peer->state != RAFT_REPLICATE || peer->inflight_bytes > CONGESTED_BYTES;
    }
    return true;
}

/* The best round trip, less what a busy loop may have added. Late ticks show how busy it was. */
static uint64_t network_share_us(const struct links *self)
{
    const struct slowness *slow = &self->slow;
    uint64_t tick_us = (tracker_now_ms(self->tracker) - slow->since_ms) * US_PER_MS / slow->ticks;
    uint64_t busy_us = SLOW_PASSES * (tick_us - self->tracker->heartbeat_ms * US_PER_MS);
    return slow->best_us > busy_us ? slow->best_us - busy_us : 0;
}

static void watch_slowness(struct links *self)
{
    struct tracker *tracker = self->tracker;
    uint64_t now_ms = tracker_now_ms(tracker);
    struct slowness *slow = &self->slow;
    uint64_t quorum_us = self->quorum_us;
    const struct tracker_peer *heir = nearest_follower(self);
    if (!heir || !is_much_slower(quorum_us, accepted_us(self)) || is_paused(self) ||
        must_stay(self) || (tracker->troubles & TROUBLE_STOPPING)) {
        *slow = (struct slowness){0};
        return;
    }
    if (!slow->since_ms) {
        if (is_much_slower(quorum_us, heir->link.quorum_us))
            *slow = (struct slowness){.since_ms = now_ms, .best_us = quorum_us};
        return;
    }
    self->wants_probes = true;
    bool congested = is_congested(self, heir->id);
    slow->ticks++;
    slow->congested_ticks += congested;
    if (quorum_us < slow->best_us)
        slow->best_us = quorum_us;
    if (now_ms < slow->since_ms + SLOW_WATCH_MS)
        return;
    if (!congested && slow->congested_ticks <= slow->ticks / 2 &&
        is_much_slower(network_share_us(self), heir->link.quorum_us)) {
        tracker_say(tracker,
                    "has slow links: it reaches a quorum in %" PRIu64 " ms, and %" PRIx64
                    " does in %" PRIu64 " ms",
                    slow->best_us / US_PER_MS, heir->id, heir->link.quorum_us / US_PER_MS);
        tracker_hand_over(tracker, HANDOVER_LINKS, heir->id);
    } else if (now_ms >= slow->since_ms + 2 * SLOW_WATCH_MS) {
        *slow = (struct slowness){0};
    }
}

/* --- when -------------------------------------------------------------------------------- */

/* What was seen under one leader says nothing about the next. */
static void watch_term(struct links *self)
{
    struct tracker *tracker = self->tracker;
    if (self->term == raft_term(tracker->raft))
        return;
    if (self->stranded) /* another follower had the earlier turn */
        tracker_note_handover(tracker, HANDOVER_LINKS);
    self->term = raft_term(tracker->raft);
    self->stranded = RAFT_NONE;
    self->slow = (struct slowness){0};
    for (size_t i = 0; i < tracker->peer_count; i++)
        tracker->peers[i].link.last_pre_vote_ms = 0;
}

/* A voter that returns asks for pre-votes until its link to the leader is up too. To a follower
 * that looks like a cut link. */
static bool needs_no_successor(const struct links *self)
{
    struct tracker *tracker = self->tracker;
    return raft_role(tracker->raft) == RAFT_LEADER &&
           !(tracker->troubles & ~(unsigned)(TROUBLE_OVERLOADED | TROUBLE_LOG_SLOW)) &&
           (all_voters_answer(tracker) || must_stay(self));
}

bool links_refuse(const struct links *self, const struct raft_message *message)
{
    return message->type == RAFT_MSG_TRANSFER_LEADER &&
           (is_paused(self) || needs_no_successor(self));
}

/* etcd does not say why it hands over. */
static bool may_be_operators(const struct links *self, const struct raft_message *timeout_now)
{
    return self->leader_is_etcd || raft_timeout_now_by_operator(timeout_now);
}

void links_heard(struct links *self, const struct raft_message *message)
{
    struct tracker *tracker = self->tracker;
    if (!tracker->fast_failover)
        return;
    watch_term(self);
    if (message->type == RAFT_MSG_PRE_VOTE) {
        note_pre_vote(self, message->from);
    } else if (message->type == RAFT_MSG_HEARTBEAT) {
        self->leader_is_etcd = raft_leader_clock_ms(message) == 0;
    } else if (message->type == RAFT_MSG_HEARTBEAT_RESP) {
        struct link *link = &tracker_peer_of(tracker, message->from)->link;
        link->reported_ms = tracker_now_ms(tracker);
        link->quorum_us = raft_heartbeat_answer_quorum_us(message);
    } else if (message->type == RAFT_MSG_TIMEOUT_NOW && may_be_operators(self, message)) {
        accept_slowness(self, message->term + 1);
    } else if (message->type == RAFT_MSG_TIMEOUT_NOW &&
               is_much_slower(tracker_round_trip_us(tracker, message->from, 0), self->quorum_us)) {
        expect_move(self, message->term + 1);
    } else if (message->type == RAFT_MSG_TRANSFER_LEADER &&
               message->from == raft_transferee(tracker->raft)) {
        tracker_note_handover(tracker, HANDOVER_LINKS);
    }
}

bool links_tick(struct links *self)
{
    struct tracker *tracker = self->tracker;
    uint64_t now_ms = tracker_now_ms(tracker);
    if (!tracker->fast_failover)
        return false;
    self->wants_probes = false;
    watch_term(self);
    self->quorum_us =
        tracker_quorum_round_trip_us(tracker, now_ms > PROBE_AGE_MS ? now_ms - PROBE_AGE_MS : 0);
    if (!self->accepted_us) /* it was chosen before its first probes */
        self->accepted_us = self->quorum_us;
    if (all_voters_answer(tracker))
        self->helped_term = self->term;
    bool leads = raft_role(tracker->raft) == RAFT_LEADER;
    if (leads && self->term == self->moved_term)
        self->recurs_until_ms = now_ms + RECURRENCE_S * MS_PER_S;
    if (leads)
        watch_slowness(self);
    else if (self->stranded)
        watch_stranded(self);
    return self->wants_probes;
}
