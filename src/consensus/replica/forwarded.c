/* A MsgProp is bound to a term by the message's own field `term`, which etcd leaves at 0. Any raft
 * drops a message of a past term. So the bond holds even if the leader that announced it has been
 * started again as etcd by the time that the message arrives.
 *
 * Choices, with their reasons:
 *  - A follower forwards another member's proposal in its own name. After a change of leader,
 *    the proposal may go to the member that made it.
 *  - Each forwarded write has its own time left, and its message an estimate of the leader's
 *    clock. A leader that stood still must tell the writes that lay in its socket from fresh
 *    ones. Only lateness depends on these times, and never whether a write takes effect twice. */
#include "base/bug.h"
#include "raft/borrowed.h"
#include "replica/replica_internal.h"

#include <stdlib.h>

/* Bounds on the proposals that are held. Further ones are lost, as all are in etcd. */
#define HELD_MESSAGES_MAX 4096
#define HELD_BYTES_MAX    ((size_t)16 << 20)
/* Two clocks drift apart by less than one part in so many. */
#define DRIFT_PARTS 32

/* --- the announcement -------------------------------------------------------------------- */

static bool is_leaders(const struct raft_message *message)
{
    return message->type == RAFT_MSG_APP || message->type == RAFT_MSG_HEARTBEAT;
}

void forwarded_announce(const struct replica *self, struct raft_message *message)
{
    if (is_leaders(message))
        raft_set_leader_clock_ms(message, self->now_ms);
}

/* A message that was slow shows the leader's clock too low, so the highest reading counts. */
void forwarded_heard(struct replica *self, const struct raft_message *message)
{
    struct forwarded *forwarded = &self->forwarded;
    uint64_t clock_ms = raft_leader_clock_ms(message);
    if (!is_leaders(message) || message->term != raft_term(self->raft) || clock_ms == 0 ||
        clock_ms > INT64_MAX / 2)
        return;
    int64_t ahead_ms = (int64_t)clock_ms - (int64_t)self->now_ms;
    if (forwarded->announced_term != message->term || ahead_ms > forwarded->leader_ahead_ms)
        forwarded->leader_ahead_ms = ahead_ms;
    forwarded->announced_term = message->term;
}

void forwarded_tick(struct replica *self)
{
    self->forwarded.has_swept = false;
    self->forwarded.leader_ahead_ms -= 1 + self->settings.heartbeat_ms / DRIFT_PARTS;
}

/* Model: writes.pml. */
bool forwarded_bind(const struct replica *self, struct raft_message *message)
{
    if (raft_role(self->raft) == RAFT_LEADER)
        return true; /* they enter our own log now */
    if (self->forwarded.announced_term != raft_term(self->raft))
        return BUG(repeated_without_promise);
    int64_t clock_ms = (int64_t)self->now_ms + self->forwarded.leader_ahead_ms;
    if (message->entries[0].type == RAFT_ENTRY_NORMAL)
        message->term = raft_term(self->raft);
    raft_set_leader_clock_ms(message, clock_ms > 0 ? (uint64_t)clock_ms : 0);
    return true;
}

/* Model: writes.pml. */
static bool is_bound_to_another_term(const struct replica *self, const struct raft_message *message)
{
    return message->term &&
           (message->term != raft_term(self->raft) || raft_role(self->raft) != RAFT_LEADER);
}

/* --- callers that have given up ---------------------------------------------------------- */

/* For how long the message may have lain in the socket while this process stood still. Only the
 * time at which it was sent tells it from a message that was sent after the pause. */
static uint64_t unread_ms(const struct replica *self, const struct raft_message *message)
{
    uint64_t paused_ms = leases_paused_ms(self);
    uint64_t sent_ms = raft_leader_clock_ms(message);
    if (sent_ms == 0)
        return paused_ms;
    uint64_t age_ms = self->now_ms > sent_ms ? self->now_ms - sent_ms : 0;
    return age_ms < paused_ms ? age_ms : paused_ms;
}

/* The message as it is waited_ms later. The entries whose callers still wait are put in `scratch`.
 */
static struct raft_message aged(const struct replica *self, const struct raft_message *message,
                                uint64_t waited_ms, struct raft_entry scratch[RAFT_ENTRIES_MAX])
{
    struct raft_message later = *message;
    uint64_t common_ms = raft_proposal_time_left_ms(message);
    later.entries = scratch;
    later.entry_count = 0;
    if (common_ms)
        raft_proposal_set_time_left_ms(&later, common_ms > waited_ms ? common_ms - waited_ms : 1);
    for (size_t i = 0; i < message->entry_count; i++) {
        struct raft_entry entry = message->entries[i];
        uint64_t own_ms = raft_proposed_entry_time_left_ms(&entry);
        uint64_t left_ms = own_ms ? own_ms : common_ms;
        bool is_reported = left_ms != 0;
        if (!is_reported || left_ms > request_timeout_ms(self))
            left_ms = request_timeout_ms(self);
        if (waited_ms >= left_ms)
            continue;
        raft_proposed_entry_set_time_left_ms(&entry, is_reported ? left_ms - waited_ms : 0);
        scratch[later.entry_count++] = entry;
    }
    return later;
}

/* --- holding ----------------------------------------------------------------------------- */

/* NULL: the message proposes no change of members that could be read. */
static const struct raft_conf_change *change_in(const struct raft_message *message,
                                                struct raft_conf_change *scratch)
{
    for (size_t i = 0; i < message->entry_count; i++) {
        const struct raft_entry *entry = &message->entries[i];
        if (entry->type != RAFT_ENTRY_NORMAL)
            return err_ok(raft_conf_change_decode(entry->type, entry->data, scratch)) ? scratch
                                                                                      : NULL;
    }
    return NULL;
}

static bool is_admitted(const struct replica *self, const struct raft_message *message,
                        bool overlaps)
{
    struct raft_conf_change scratch;
    const struct raft_conf_change *change = change_in(message, &scratch);
    return !change || change->count == 0 || raft_proposal_unchecked(message) ||
           members_admit_forwarded(self, change->changes[0], overlaps);
}

/* A leader that cannot hand over would gather proposals for as long as its log hangs. */
static bool log_is_clogged(const struct replica *self)
{
    return raft_role(self->raft) == RAFT_LEADER && self->tracker.log.is_stalled &&
           appends_are_many(self);
}

static bool all_must_wait(const struct replica *self)
{
    return raft_transferee(self->raft) != RAFT_NONE || log_is_clogged(self);
}

static bool must_wait(struct replica *self, const struct raft_message *message)
{
    struct raft_conf_change scratch;
    if (all_must_wait(self))
        return true;
    const struct raft_conf_change *change = change_in(message, &scratch);
    if (!change || change->count == 0)
        return false;
    bool removes_us = change->changes[0].type == RAFT_REMOVE_NODE &&
                      change->changes[0].node_id == self->member_id;
    return members_change_must_wait(self) ||
           (removes_us && is_admitted(self, message, false) && handover_before_removal(self));
}

static size_t bytes_of_entries(const struct raft_message *message)
{
    return (size_t)raft_entries_bytes(message->entries, message->entry_count);
}

static bool should_hold(struct replica *self, const struct raft_message *message)
{
    const struct forwarded *forwarded = &self->forwarded;
    bool between_leaders =
        raft_leader(self->raft) == RAFT_NONE &&
        (self->stopping || self->handover.was_for_removal || forwarded->held_count);
    return (must_wait(self, message) || between_leaders) &&
           forwarded->held_count < HELD_MESSAGES_MAX &&
           forwarded->held_bytes + bytes_of_entries(message) <= HELD_BYTES_MAX;
}

/* `entries` are the message's. */
static void hold(struct replica *self, const struct raft_message *message,
                 struct raft_entry *entries)
{
    struct forwarded *forwarded = &self->forwarded;
    struct raft_conf_change scratch;
    bool overlaps = change_in(message, &scratch) && members_change_is_under_way(self);
    uint64_t longest_ms = 0;
    for (size_t i = 0; i < message->entry_count; i++) {
        /* etcd does not say how long its clients wait. Allow for as long as a handover may take. */
        if (!raft_proposed_entry_time_left_ms(&entries[i]))
            raft_proposed_entry_set_time_left_ms(&entries[i], election_ms(self));
        if (raft_proposed_entry_time_left_ms(&entries[i]) > longest_ms)
            longest_ms = raft_proposed_entry_time_left_ms(&entries[i]);
    }
    forwarded->held = array_grow(forwarded->held, forwarded->held_count, &forwarded->held_cap,
                                 sizeof(struct held));
    forwarded->held[forwarded->held_count++] = (struct held){
        raft_message_copy(message), self->now_ms, self->now_ms + longest_ms, overlaps};
    forwarded->held_bytes += bytes_of_entries(message);
}

static void step(struct replica *self, const struct raft_message *message, bool overlaps)
{
    if (message->entry_count && is_admitted(self, message, overlaps))
        (void)raft_step(self->raft, message); /* refused: as if it had been lost */
}

void forwarded_take(struct replica *self, const struct raft_message *message)
{
    struct raft_entry entries[RAFT_ENTRIES_MAX];
    if (message->entry_count > RAFT_ENTRIES_MAX)
        return;
    struct raft_message timely = aged(self, message, unread_ms(self, message), entries);
    if (BUG(named_term_ignored))
        timely.term = 0;
    if (is_bound_to_another_term(self, &timely))
        return;
    if (should_hold(self, &timely))
        hold(self, &timely, entries);
    else if (!log_is_clogged(self))
        step(self, &timely, false);
}

/* False if the message has to wait on. */
static bool release(struct replica *self, const struct held *held)
{
    struct raft_entry entries[RAFT_ENTRIES_MAX];
    if ((self->now_ms >= held->end_ms && !BUG(held_without_end)) ||
        is_bound_to_another_term(self, held->message))
        return true;
    if (raft_leader(self->raft) == RAFT_NONE || must_wait(self, held->message))
        return false;
    uint64_t waited_ms = BUG(held_without_end) ? 0 : self->now_ms - held->since_ms;
    struct raft_message timely = aged(self, held->message, waited_ms, entries);
    step(self, &timely, held->overlaps);
    return true;
}

void forwarded_release(struct replica *self)
{
    struct forwarded *forwarded = &self->forwarded;
    if (forwarded->has_swept && (all_must_wait(self) || raft_leader(self->raft) == RAFT_NONE))
        return;
    forwarded->has_swept = true;
    size_t kept = 0;
    for (size_t i = 0; i < forwarded->held_count; i++) {
        struct held held = forwarded->held[i];
        if (!release(self, &held)) {
            forwarded->held[kept++] = held;
            continue;
        }
        forwarded->held_bytes -= bytes_of_entries(held.message);
        raft_message_free(held.message);
    }
    forwarded->held_count = kept;
}

void forwarded_free(struct replica *self)
{
    for (size_t i = 0; i < self->forwarded.held_count; i++)
        raft_message_free(self->forwarded.held[i].message);
    free(self->forwarded.held);
}
