#include "health/campaign.h"

#include "base/bug.h"
#include "base/units.h"
#include "raft/borrowed.h"

#include <inttypes.h>

enum {
    FAST_START_MS = 5000,
    AWAIT_ABSENT_MS = 1000,
    AWAIT_CONNECTED_ELECTIONS = 5, /* a former leader needs two to step down, and two to campaign */
    TURN_MS_MIN = 15,              /* between two voters' campaigns, */
    TURN_PERCENT = 15,             /* or so much of a heartbeat interval */
    REPEAT_TURNS = 2,
    SPLIT_HEARTBEATS = 3, /* without a winner, until a vote counts as split */
    HASTE_TERMS_MAX = 2,
    HASTE_MORE_HEARTBEATS = 3,
};

void campaign_init(struct campaign *self, const struct tracker *tracker, uint64_t alone_wait_ms)
{
    uint64_t now_ms = tracker_now_ms(tracker);
    *self = (struct campaign){
        .tracker = tracker, .start_ms = now_ms, .alone_after_ms = now_ms + alone_wait_ms};
    /* After a bootstrap or a restore all logs are equal, and of term 1. */
    self->awaits_all = raft_term(tracker->raft) > 1;
}

void campaign_tick(struct campaign *self)
{
    self->tick_count++;
}

bool campaign_hears_leader(const struct campaign *self)
{
    return self->state == CAMPAIGN_FOLLOWING && self->leader == raft_leader(self->tracker->raft) &&
           tracker_now_ms(self->tracker) <=
               self->heard_ms + tracker_heartbeats_ms(self->tracker, TRACKER_HEARD_HEARTBEATS);
}

unsigned campaign_rank(const struct campaign *self, uint64_t except, uint64_t nor)
{
    const struct tracker *tracker = self->tracker;
    const struct raft_id_set *voters = &raft_conf(tracker->raft)->voters;
    unsigned rank = 0;
    for (uint32_t i = 0; i < voters->count && voters->ids[i] < tracker->member_id; i++) {
        uint64_t id = voters->ids[i];
        rank += id != except && id != nor &&
                tracker_connected_since(tracker, id, tracker_now_ms(tracker));
    }
    return rank;
}

/* The first election after a start need not wait for its whole timeout. A lone voter has no rival,
 * and if a quorum is connected an existing leader would be heard within two ticks. */
static void hasten_first_election(struct campaign *self)
{
    const struct tracker *tracker = self->tracker;
    uint64_t now_ms = tracker_now_ms(tracker);
    if (self->first_hastened || raft_leader(tracker->raft) != RAFT_NONE)
        return;
    const struct raft_conf_state *conf = raft_conf(tracker->raft);
    if (!raft_id_set_has(&conf->voters, tracker->member_id))
        return;
    if (conf->voters.count == 1 && conf->voters_outgoing.count == 0) {
        if (now_ms < self->alone_after_ms)
            return;
        self->first_hastened = true;
        raft_campaign(tracker->raft);
        return;
    }
    if (now_ms > self->start_ms + FAST_START_MS || self->leader != RAFT_NONE) {
        self->first_hastened = true;
        return;
    }
    if (!tracker_quorum_connected_since(tracker, now_ms))
        return;
    self->first_hastened = true;
    for (unsigned i = 0; i + 2 < tracker->election_ticks; i++)
        raft_tick(tracker->raft);
}

/* An answer to a pre-vote waits for the sender's log. A voter that was rolled back grants none, but
 * it may hold committed entries that all others lack. */
static bool is_worth_awaiting(const struct campaign *self, uint64_t id)
{
    const struct tracker *tracker = self->tracker;
    unsigned troubles = tracker_troubles_of_peer(tracker, id);
    return tracker_connected_since(tracker, id, tracker_now_ms(tracker)) &&
           !(troubles & (TROUBLE_DISK_FULL | TROUBLE_LOG_STALLED)) &&
           !((troubles & TROUBLE_ROLLED_BACK) && raft_id_set_has(&self->not_ahead, id));
}

static void note_pre_vote_answer(struct campaign *self, const struct raft_message *answer)
{
    struct raft *raft = self->tracker->raft;
    raft_id_set_remove(&self->not_ahead, answer->from);
    if (answer->commit > raft_commit(raft) &&
        raft_term_at(raft, answer->commit) != raft_vote_commit_term(answer))
        self->outdone_ms = tracker_now_ms(self->tracker);
    else if (!raft_id_set_add(&self->not_ahead, answer->from))
        self->not_ahead.count = 0; /* it is full of former voters */
}

static void await_voters(struct campaign *self)
{
    const struct tracker *tracker = self->tracker;
    const struct raft_id_set *voters = &raft_conf(tracker->raft)->voters;
    uint64_t now_ms = tracker_now_ms(tracker);
    struct raft_id_set awaited = {0};
    self->awaits_all = raft_leader(tracker->raft) == RAFT_NONE;
    self->quorum_ms =
        tracker_quorum_connected_since(tracker, now_ms) ? self->quorum_ms ?: now_ms : 0;
    uint64_t begin_ms = self->quorum_ms ?: self->start_ms;
    uint64_t end_ms = (begin_ms > self->outdone_ms ? begin_ms : self->outdone_ms) +
                      AWAIT_CONNECTED_ELECTIONS * tracker_election_ms(tracker);
    /* Members take turns, or those that have waited together would split the vote. */
    begin_ms += tracker_heartbeats_ms(tracker, campaign_rank(self, RAFT_NONE, RAFT_NONE));
    for (uint32_t i = 0; self->awaits_all && i < voters->count; i++) {
        uint64_t id = voters->ids[i];
        if (id != tracker->member_id && (now_ms < begin_ms + AWAIT_ABSENT_MS ||
                                         (now_ms < end_ms && is_worth_awaiting(self, id))))
            awaited.ids[awaited.count++] = id;
    }
    raft_await_pre_votes(tracker->raft, &awaited);
}

/* --- a missing leader -------------------------------------------------------------------- */

/* Between two voters' turns. A longer heartbeat interval means a slower network. */
static uint64_t turn_ms(const struct campaign *self)
{
    uint64_t scaled_ms = tracker_heartbeats_ms(self->tracker, TURN_PERCENT) / 100;
    return scaled_ms > TURN_MS_MIN ? scaled_ms : TURN_MS_MIN;
}

/* What an answer to a vote or pre-vote takes, going by this member's own disk and links. It may
 * wait for two syncs: the one under way, and its own. */
static uint64_t answer_ms(const struct campaign *self)
{
    const struct tracker *tracker = self->tracker;
    uint64_t ms = 2 * tracker->log.sync_ms + tracker_quorum_round_trip_us(tracker, 0) / US_PER_MS;
    return ms < tracker_election_ms(tracker) ? ms : tracker_election_ms(tracker);
}

/* Nearly every haste succeeds in this part. Afterwards pre-votes are repeated slowly, and nobody
 * waits any longer for a candidate that evidently cannot win. */
static bool haste_is_young(const struct campaign *self)
{
    return tracker_now_ms(self->tracker) <
           self->begin_ms + tracker_election_ms(self->tracker) / 3 + answer_ms(self);
}

/* A little longer than an election timeout. By then members of etcd answer pre-votes too, and
 * members that still hear the leader have seen enough to suspect a cut link (links.h). */
static uint64_t haste_end_ms(const struct campaign *self)
{
    return self->begin_ms + tracker_election_ms(self->tracker) +
           tracker_heartbeats_ms(self->tracker, HASTE_MORE_HEARTBEATS);
}

static void wait_for_turn(struct campaign *self, uint64_t first_turn_ms)
{
    self->term = raft_term(self->tracker->raft);
    self->next_ms = first_turn_ms + campaign_rank(self, self->leader, RAFT_NONE) * turn_ms(self);
}

static bool haste_is_wanted(const struct campaign *self)
{
    return self->tracker->fast_failover && (self->tracker->pre_vote || BUG(haste_without_pre_vote));
}

/* A learner never campaigns, so nothing else would make a read replica forget a lost leader. */
static bool may_hasten(const struct campaign *self)
{
    return self->state == CAMPAIGN_FOLLOWING &&
           self->leader_term == raft_term(self->tracker->raft) &&
           (haste_is_wanted(self) ||
            !raft_conf_state_is_voter(raft_conf(self->tracker->raft), self->tracker->member_id));
}

static void begin_haste(struct campaign *self, const char *reason)
{
    uint64_t now_ms = tracker_now_ms(self->tracker);
    tracker_say(self->tracker, "gives up on the leader %" PRIx64 ": %s", self->leader, reason);
    self->state = CAMPAIGN_HASTE;
    self->begin_ms = now_ms;
    raft_forget_leader(self->tracker->raft);
    wait_for_turn(self, now_ms);
}

/* Model: early_elections.pml. */
void campaign_peer_gone(struct campaign *self, uint64_t id)
{
    if (may_hasten(self) && id == self->leader)
        begin_haste(self, "its port refuses connections");
}

/* Rule 3. UINT64_MAX until enough ticks have passed; the last one may come a little after that
 * time. Model: early_elections.pml. */
static uint64_t silence_end_ms(const struct campaign *self)
{
    if (!may_hasten(self) ||
        self->tick_count + 1 < self->heard_tick + self->tracker->election_ticks)
        return UINT64_MAX;
    return self->heard_ms + tracker_election_ms(self->tracker);
}

/* Rule 4. */
static void give_way(struct campaign *self, const struct raft_message *pre_vote)
{
    const struct tracker *tracker = self->tracker;
    int order = raft_compare_log(tracker->raft, pre_vote);
    if (order > 0 || pre_vote->term <= raft_term(tracker->raft))
        return;
    if (order < 0 || pre_vote->from < tracker->member_id)
        raft_withdraw(tracker->raft);
    if (raft_role(tracker->raft) == RAFT_PRE_CANDIDATE)
        return; /* the other one withdraws */
    /* Its request for votes follows once it has our answer. */
    uint64_t later_ms =
        tracker_now_ms(tracker) + tracker->heartbeat_ms + turn_ms(self) + answer_ms(self);
    if (self->next_ms < later_ms)
        self->next_ms = later_ms;
}

/* Rule 7. */
bool campaign_passes_over(const struct campaign *self, const struct raft_message *message)
{
    const struct tracker *tracker = self->tracker;
    return message->type == RAFT_MSG_PRE_VOTE && self->state == CAMPAIGN_HASTE &&
           haste_is_young(self) && !tracker_can_dial(tracker, message->from) &&
           tracker_may_lead(tracker) && raft_compare_log(tracker->raft, message) >= 0;
}

/* Rule 6. */
static void note_vote(struct campaign *self, const struct raft_message *message)
{
    const struct raft *raft = self->tracker->raft;
    if (message->term != raft_term(raft))
        return;
    if (message->type == RAFT_MSG_VOTE && self->candidate_term != message->term &&
        raft_role(raft) == RAFT_FOLLOWER && raft_compare_log(raft, message) <= 0) {
        self->candidate = message->from;
        self->candidate_term = message->term;
    } else if (message->type == RAFT_MSG_VOTE || message->reject) {
        self->contested_term = message->term;
    }
}

static bool has_sole_candidate(const struct campaign *self)
{
    const struct tracker *tracker = self->tracker;
    uint64_t term = raft_term(tracker->raft);
    return term > self->leader_term && self->contested_term != term &&
           (raft_role(tracker->raft) == RAFT_CANDIDATE ||
            (self->candidate_term == term &&
             tracker_connected_since(tracker, self->candidate, tracker_now_ms(tracker))));
}

void campaign_heard(struct campaign *self, const struct raft_message *message)
{
    if (message->type == RAFT_MSG_VOTE || message->type == RAFT_MSG_VOTE_RESP)
        note_vote(self, message);
    if (message->type == RAFT_MSG_PRE_VOTE_RESP)
        note_pre_vote_answer(self, message);
    if (message->type == RAFT_MSG_PRE_VOTE && self->state == CAMPAIGN_HASTE && haste_is_young(self))
        give_way(self, message);
    if ((message->type != RAFT_MSG_HEARTBEAT && message->type != RAFT_MSG_APP) ||
        message->term != raft_term(self->tracker->raft) ||
        message->from != raft_leader(self->tracker->raft))
        return;
    self->state = CAMPAIGN_FOLLOWING;
    self->leader = message->from;
    self->leader_term = message->term;
    self->heard_ms = tracker_now_ms(self->tracker);
    self->heard_tick = self->tick_count;
}

/* A learner begins a haste under any settings, and may be promoted during it. */
static void take_turn(struct campaign *self)
{
    const struct tracker *tracker = self->tracker;
    if (BUG(haste_skips_pre_vote)) {
        const struct raft_message order = {.type = RAFT_MSG_TIMEOUT_NOW,
                                           .to = tracker->member_id,
                                           .from = self->leader,
                                           .term = raft_term(tracker->raft)};
        (void)raft_step(tracker->raft, &order);
    } else if (haste_is_wanted(self) && tracker_may_lead(tracker) && !has_sole_candidate(self)) {
        raft_campaign(tracker->raft);
    }
    self->next_ms = tracker_now_ms(tracker) +
                    (haste_is_young(self) ? REPEAT_TURNS * turn_ms(self) : tracker->heartbeat_ms);
}

static void run_haste(struct campaign *self)
{
    const struct tracker *tracker = self->tracker;
    uint64_t now_ms = tracker_now_ms(tracker);
    uint64_t terms = raft_term(tracker->raft) - self->leader_term;
    if (raft_leader(tracker->raft) != RAFT_NONE || now_ms >= haste_end_ms(self) ||
        terms > HASTE_TERMS_MAX) {
        self->state = CAMPAIGN_IDLE;
    } else if (self->term != raft_term(tracker->raft)) {
        /* An election is under way, and its votes wait for disks. A new campaign would end it, so
         * try again only when the vote must have been split. */
        wait_for_turn(self, now_ms + terms * tracker_heartbeats_ms(tracker, SPLIT_HEARTBEATS) +
                                answer_ms(self));
    } else if (now_ms >= self->next_ms) {
        take_turn(self);
    }
}

void campaign_run(struct campaign *self, bool has_replayed)
{
    if (self->awaits_all)
        await_voters(self);
    if (has_replayed)
        hasten_first_election(self);
    if (tracker_now_ms(self->tracker) >= silence_end_ms(self))
        begin_haste(self, "it has been silent for an election timeout");
    if (self->state == CAMPAIGN_HASTE)
        run_haste(self);
}

uint64_t campaign_deadline_ms(const struct campaign *self)
{
    return self->state == CAMPAIGN_HASTE ? self->next_ms : silence_end_ms(self);
}
